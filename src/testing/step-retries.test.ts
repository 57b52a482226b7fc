// Retries on a real cluster. Effects are counted in a ledger that Skein does not write.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { createProducer } from "../producer/index.ts";
import type { Skein } from "../sdk/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";
import { bill, company, keyed, payroll, type Item } from "./step-retries.fixture.ts";

let cluster: TestCluster;
let skein: Skein;
let folder: string;
beforeAll(async () => {
  const app = fileURLToPath(new URL("step-retries.fixture.ts", import.meta.url));
  cluster = await startTestCluster({ cpus: 2, app });
  skein = cluster.skein;
});
afterAll(() => cluster[Symbol.asyncDispose]());
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), "skein-ledger-"))));
afterEach(() => rmSync(folder, { recursive: true }));

const items = (names: string): Item[] => names.split("").map((name) => ({ folder, name }));

/** Makes these items fail, and no others. */
function failing(names: string): void {
  for (const name of "abcde") rmSync(join(folder, name), { force: true });
  for (const name of names) writeFileSync(join(folder, name), "");
}

/** The key of each run of an effect. */
function keysOf(effect: string): string[] {
  const lines = readFileSync(join(folder, "ledger"), "utf8").split("\n");
  return lines.filter((line) => line.startsWith(`${effect}\t`)).map((line) => line.slice(-36));
}

/** For each item, how often it had the effect, and with how many keys. */
function counted(effect: string, names: string): string {
  const all = names.split("").map((name) => keysOf(`${effect} ${name}`));
  return all.map((keys) => `${keys.length}/${new Set(keys).size}`).join(" ");
}

async function retried(id: string, options: { fromStart?: boolean } = {}): Promise<string> {
  await skein.job(id).wait();
  return (await skein.client.retryJob(id, options)).id;
}

test.each([1, 4])(
  "each task of a map keeps its keys through retries that renumber it, with perSlot %i",
  async (perSlot) => {
    failing("bde");
    const job = await skein.map(bill, items("abcde"), { perSlot });
    await job.wait();
    failing("be");
    const second = await retried(job.id);
    await skein.job(second).wait();
    failing("e");
    const third = await retried(second);
    await skein.job(await retried(third, { fromStart: true })).wait();
    expect(counted("charge", "abcde")).toBe("1/1 1/1 1/1 1/1 2/2");
    expect(counted("receipt", "abcde")).toBe("1/1 3/1 1/1 2/1 4/2");
    expect(new Set("abcde".split("").flatMap((name) => keysOf(`receipt ${name}`))).size).toBe(6);
  },
);

test("the cache does not reuse a result that may depend on a key", async () => {
  const run = () => skein.run(keyed, null, { cache: true });
  expect(await run()).not.toBe(await run());
});

test.each(["bundled", "named"])(
  "the children of a %s flow keep their progress at every depth, through several retries",
  async (how) => {
    failing("bde");
    const all = items("abcde");
    let id =
      how === "named"
        ? (await createProducer({ skein }).enqueue("company", all)).jobId
        : (await skein.submit(company, all)).id;
    for (const names of ["be", "b", ""]) {
      expect((await skein.job(id).wait()).state).toBe("failed");
      failing(names);
      id = await retried(id);
    }
    expect(await skein.job(id).results()).toEqual([["a", "b", "c", "d", "e"]]);
    expect(counted("charge", "abcde")).toBe("1/1 1/1 1/1 1/1 1/1");
    expect(counted("receipt", "abcde")).toBe("1/1 4/1 1/1 2/1 3/1");
  },
);

test("a parent's retry uses the manual retry of a child whose inputs came in parts", async () => {
  failing("c");
  const all = items("abcde").map((item) => ({ ...item, padding: "x".repeat(60_000) }));
  const { job } = await skein.submit(payroll, all);
  await job.wait();
  failing("");
  const [child] = (await skein.client.steps(job.id)).items;
  await skein.job(await retried(child?.child ?? "")).wait();
  expect(await (await job.retry()).results()).toEqual([["a", "b", "c", "d", "e"]]);
  expect(counted("receipt", "abcde")).toBe("1/1 1/1 2/1 1/1 1/1");
});

test("a plain retry replays a caught error, and a retry from its step continues the child", async () => {
  failing("a");
  const job = createProducer({ skein }).job(
    "order",
    (await createProducer({ skein }).enqueue("order", { folder, name: "a" })).id,
  );
  await expect(job.result()).rejects.toThrow("no receipt");
  failing("");
  expect((await job.retry()).warnings).toEqual([expect.stringContaining("--from bill")]);
  await expect(job.result()).rejects.toThrow("no receipt");
  await job.retry({ from: "bill", later: "keep" });
  expect(await job.result()).toBe("a");
  expect(["charge", "receipt", "notify"].map((one) => counted(one, "a"))).toEqual([
    "1/1",
    "2/1",
    "1/1",
  ]);
});
