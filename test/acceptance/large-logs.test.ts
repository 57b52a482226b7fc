// Checks that a dead worker's 100 MB logs, 1 MB lines and binary output can be read without stalling the
// master or the browser.

import { createHash } from "node:crypto";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { chromiumFound, countBytes, Dashboard } from "../browser/dashboard.fixture.ts";
import { until } from "../processes/process-cluster.ts";

const mib = 1024 * 1024;
const scripts = {
  huge: "const l='z'.repeat(99)+'\\n';for(let i=0;i<1000;i++)process.stdout.write(l.repeat(1049))",
  binary:
    "const b=Buffer.alloc(3e6);for(let i=0;i<b.length;i++)b[i]=(i*7919)>>3;" +
    "process.stdout.write(b,()=>process.stdout.write('\\n'+'y'.repeat(1<<20)+'\\n'))",
  gaudy:
    "let l='';for(let i=0;i<3000;i++)l+=`\\x1b[3${1+i%6}mx`;process.stdout.write((l+'\\n').repeat(200))",
};
type Kind = keyof typeof scripts;

describe.skipIf(chromiumFound === undefined)("large logs (skipped without Chromium)", () => {
  let dashboard: Dashboard;
  const ids: Record<Kind, string> = { huge: "", binary: "", gaudy: "" };
  beforeAll(async () => {
    dashboard = await Dashboard.open({ workers: 1 });
    const { client, cluster } = dashboard;
    for (const kind of ["binary", "gaudy", "huge"] as const) {
      const code = { kind: "command" as const, argv: [process.execPath, "-e", scripts[kind]] };
      ids[kind] = (await client.submit({ spec: { task: kind, code }, inputs: [1] })).id;
    }
    for (const id of Object.values(ids)) await dashboard.ended(id);
    await until(async () => (await Promise.all(Object.values(ids).map(isKept))).every(Boolean));
    await cluster.killWorker("w1");
  });
  afterAll(async () => {
    await dashboard[Symbol.asyncDispose]();
  });

  /** Whether the master has the whole log. */
  async function isKept(id: string): Promise<boolean> {
    const { url, token } = dashboard.cluster;
    const ask = encodeURIComponent(JSON.stringify({ job: id, task: 0, attempt: 1, from: 1e12 }));
    const headers = { authorization: `Bearer ${token}` };
    const answer = await fetch(`${url}/v1/peer/logs?ask=${ask}`, { headers });
    return Number(answer.headers.get("skein-log-end") ?? 0) > 0;
  }

  test("come back byte by byte, and say where they were cut", async () => {
    const { client, cluster } = dashboard;
    const hash = createHash("sha256");
    for await (const { bytes, missing } of client.logs(ids.binary, 0)) {
      expect(missing).toBe(false);
      hash.update(bytes);
    }
    const noText = Buffer.alloc(3e6);
    for (let i = 0; i < noText.length; i++) noText[i] = (i * 7919) >> 3;
    const wanted = createHash("sha256")
      .update(noText)
      .update(`\n${"y".repeat(mib)}\n`);
    expect(hash.digest("hex")).toBe(wanted.digest("hex"));

    let all = 0;
    for await (const { bytes } of client.logs(ids.huge, 0)) all += bytes.length;
    expect(all).toBeGreaterThan(64 * mib);
    const tail: string[] = [];
    for await (const { bytes } of client.logs(ids.huge, 0, { tail: 2 })) {
      tail.push(Buffer.from(bytes).toString());
    }
    expect(tail.join("")).toContain("output truncated");
    // A killed worker is not a master error. A stalled loop would have lost the worker earlier.
    expect(cluster.errors).toEqual([]);
  });

  test.each([
    ["huge", "output truncated"],
    ["binary", "yyyyyyyy"],
    ["gaudy", "xxxxxxxx"],
  ] as const)("%s: the page takes a part, says so, and can be used", async (kind, shown) => {
    const page = await dashboard.page();
    const received = await countBytes(page);
    await page.goto(`${dashboard.cluster.url}/jobs/${ids[kind]}/0`);
    const lines = page.getByRole("log");
    await lines.getByText(shown).first().waitFor();
    if (kind === "huge") await page.getByText(/These are the last (10,000|9,99\d) lines/).waitFor();
    const find = page.getByRole("searchbox", { name: "Find in the output" });
    await find.fill("no such text");
    await lines.getByText(shown).first().waitFor({ state: "detached" });
    await find.fill("");
    await lines.getByText(shown).first().waitFor();
    await page.goto(`${dashboard.cluster.url}/jobs/${ids[kind]}?tab=logs`);
    await lines.locator(".line").first().waitFor();
    expect(await page.locator("*").count()).toBeLessThan(20_000);
    expect(received()).toBeLessThan(24 * mib);
  });
});
