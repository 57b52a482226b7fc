// Checks that readers miss no logs or events when workers and leaders die.

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "skein/client";
import { createClient } from "skein/client";
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import { chromiumFound, Dashboard } from "../browser/dashboard.fixture.ts";
import { Said, skein as cli } from "../faults/tools.ts";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import { until } from "../processes/process-cluster.ts";

describe.skipIf(chromiumFound === undefined)("without Chromium this is skipped", () => {
  let dashboard: Dashboard;
  let cluster: ProcessCluster;
  let client: Client;
  beforeAll(async () => {
    dashboard = await Dashboard.open({ masters: 3, cpus: 3 });
    ({ cluster, client } = dashboard);
  });
  afterAll(async () => {
    await dashboard[Symbol.asyncDispose]();
  });

  test("what a task printed is there when its worker was killed and its disk is gone, by API, CLI and page", async () => {
    const lines = Array.from({ length: 50 }, (_, i) => `line ${i}`);
    const script = "i=0; while [ $i -lt 50 ]; do echo line $i; i=$((i+1)); done; sleep 600";
    const { id } = await dashboard.job(script);
    await until(async () => (await keptBy(cluster, id)) >= 2);
    const { worker } = await client.task(id, 0);
    await cluster.killWorker(worker ?? "");
    rmSync(join(cluster.dir, "workers", worker ?? ""), { recursive: true });

    const readMs = performance.now();
    expect(await printed(client, id)).toEqual(lines);
    console.log(`killed → read: ${Math.round(performance.now() - readMs)} ms`);
    // The task has restarted elsewhere, so ask for the first attempt.
    const { stdout, stderr } = await cli(cluster, "logs", `${id}/0`, "--attempt", "1");
    expect(stdout.split("\n").slice(0, -1)).toEqual(lines);
    expect(stderr).toContain("may be missing");
    const page = await dashboard.page();
    await page.goto(`${cluster.url}/jobs/${id}/0`);
    await page.getByRole("button", { name: "1", exact: true }).click();
    await page.getByRole("log").getByText("line 49").waitFor();
    await page.getByRole("note").filter({ hasText: "may be missing" }).waitFor();

    // Another master has the log too.
    const leader = await cluster.leader();
    await leader.kill();
    await cluster.leader();
    expect(await printed(client, id)).toEqual(lines);
    const found = await client.jobLogs(id, { grep: "line 4" });
    expect(new Set(found.items.map(({ text }) => text)).size).toBe(11);
    await client.cancelJob(id);
    await leader.restart();
    cluster.startWorker(worker ?? "");
    await cluster.workersActive(2);
  });

  test("leaders die and step down under all who watch: no event and no line is lost, doubled or out of order", async () => {
    onTestFailed(() => console.log(cluster.stderr));
    const gate = join(cluster.dir, "gate");
    const count = `i=0; while [ ! -e ${gate} ]; do echo line $i; i=$((i+1)); sleep 0.05; done`;
    const counting = (await dashboard.job(count)).id;
    await until(async () => (await client.task(counting, 0)).state === "running");
    const page = await dashboard.page();
    // Load the page from the master that will be killed first.
    await page.goto(`${(await cluster.leader()).url}/masters`);
    await page.getByText("standing by").first().waitFor();
    // The CLI finds the addresses and token in the data directory.
    const type = (...words: readonly string[]) => new Said(words, { SKEIN_DATA: cluster.dir });
    const said = {
      events: type("events", "-f", "--json"),
      logs: type("logs", "-f", counting),
      run: type("run", "--", "sh", "-c", count),
      watch: type("watch", "--json"),
    };
    onTestFinished(() => {
      for (const { child } of Object.values(said)) child.kill("SIGKILL");
    });
    // Each follower starts at a different master and knows all of them.
    const followers = cluster.masters.map(({ url }) =>
      follow(createClient({ masters: [url, ...cluster.urls], token: cluster.token })),
    );
    await until(() => followers.every(({ start }) => start() !== ""));
    await until(() => Object.values(said).every(({ stdout }) => stdout !== ""));

    for (const fault of ["kill", "step down", "kill"]) {
      const leader = await cluster.leader();
      if (fault === "kill") await leader.kill();
      else await client.stepDown({});
      await cluster.leader();
      if (fault === "kill") await page.locator(".state", { hasText: "away" }).first().waitFor();
      if (!leader.lives) await leader.restart();
      for (let n = 0; n < 5; n++) await dashboard.ended((await dashboard.job("true")).id);
    }
    writeFileSync(gate, "");
    await dashboard.ended(counting);
    for (const one of [said.logs, said.run]) {
      expect(await one.ended()).toBe(0);
      const lines = linesOf(one);
      expect(lines.length).toBeGreaterThan(20);
      expect(lines).toEqual(lines.map((_, i) => `line ${i}`));
    }

    // Wait for the standbys and the streams to catch up.
    const told = () => linesOf(said.events).map((line) => (JSON.parse(line) as { id: string }).id);
    await until(async () => {
      const lists = await timelines(cluster);
      const last = lists[0]?.at(-1)?.id;
      const all = [
        ...lists.map((rows) => rows.at(-1)?.id),
        ...followers.map(({ rows }) => rows.at(-1)),
      ];
      return all.every((id) => id === last) && told().at(-1) === last;
    });
    const [rows = [], ...others] = await timelines(cluster);
    for (const other of others) expect(other).toEqual(rows);
    const ids = rows.map(({ id }) => id);
    for (const follower of followers) {
      expect(follower.resets).toEqual([]);
      // Each follower started at a batch boundary, and received every later event once and in order.
      expect(follower.start()).toMatch(/^\d+\.0$/);
      expect(follower.rows.length).toBeGreaterThan(20);
      expect(follower.rows).toEqual(ids.filter((id) => indexOf(id) >= indexOf(follower.start())));
      follower.leave();
    }
    expect(told()).toEqual(ids.slice(ids.indexOf(told()[0] ?? "")));
    const { term } = (await client.status({ strong: true })).master;
    await until(() => linesOf(said.watch).at(-1)?.includes(`"term":${term},`) ?? false);
    await page.getByRole("link", { name: "Events", exact: true }).click();
    const newest = rows.at(-1);
    const table = page.getByRole("table", { name: "Events" });
    await table
      .getByRole("row")
      .nth(1)
      .filter({ hasText: newest?.job?.slice(0, 8) ?? "?" })
      .waitFor();
    const silences = followers.map(({ silenceMs }) => Math.round(silenceMs()));
    console.log(
      `${ids.length} rows; the longest silence of each stream: ${silences.join(", ")} ms`,
    );

    await Promise.all(cluster.masters.map((master) => master.kill()));
    await page.getByText("No master is reachable.").waitFor();
    await cluster.startMasters();
    await page.getByText("No master is reachable.").waitFor({ state: "detached", timeout: 60_000 });
    await page.locator(".fresh", { hasText: "live" }).waitFor();
  });
});

const linesOf = ({ stdout }: Said): string[] => stdout.split("\n").slice(0, -1);
const indexOf = (id: string): number => Number(id.split(".", 1)[0]);

/** Counts the live masters that have a copy of the first attempt's log. */
async function keptBy({ masters, token }: ProcessCluster, job: string): Promise<number> {
  const ask = encodeURIComponent(JSON.stringify({ job, task: 0, attempt: 1, from: 0 }));
  const headers = { authorization: `Bearer ${token}` };
  const answers = await Promise.all(
    masters.map(({ url }) => fetch(`${url}/v1/peer/logs?ask=${ask}`, { headers })),
  );
  return answers.filter(({ ok }) => ok).length;
}

/** Lines of the first attempt. */
async function printed(client: Client, job: string): Promise<string[]> {
  let text = "";
  for await (const { missing, bytes } of client.logs(job, 0, { attempt: 1 })) {
    if (!missing) text += Buffer.from(bytes).toString();
  }
  return text.split("\n").slice(0, -1);
}

/** All rows that each master has, oldest first. */
function timelines({ urls, token }: ProcessCluster) {
  return Promise.all(
    urls.map(async (url) => {
      const client = createClient({ masters: [url], token });
      const rows = [];
      let cursor: string | undefined;
      do {
        const page = await client.eventList({ limit: 500, ...(cursor && { cursor }) });
        rows.push(...page.items);
        cursor = page.nextCursor ?? undefined;
      } while (cursor !== undefined);
      return rows.toReversed();
    }),
  );
}

/** Follows the event stream and records what arrives. */
function follow(client: Client) {
  const rows: string[] = [];
  const resets: string[] = [];
  const leaving = new AbortController();
  let start = "";
  let heardAt = performance.now();
  let silenceMs = 0;
  const run = async () => {
    for await (const event of client.events({ signal: leaving.signal })) {
      silenceMs = Math.max(silenceMs, performance.now() - heardAt);
      heardAt = performance.now();
      start ||= event.id ?? "";
      if (event.event === "timeline") rows.push(event.data.id);
      else if (event.event === "reset") resets.push(event.data.why);
    }
  };
  run().catch(() => {}); // aborted at the end of the test
  return {
    /** The position of the first message, after which events are recorded. */
    start: () => start,
    silenceMs: () => silenceMs,
    rows,
    resets,
    leave: () => leaving.abort(),
  };
}
