// Retries on a real cluster. Effects are counted in a ledger that Skein does not write.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import type { Skein } from "../sdk/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";
import { bill, keyed, type Item } from "./step-retries.fixture.ts";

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
    expect(counted("receipt", "abcde")).toBe("1/1 3/1 1/1 2/1 4/2");
    expect(new Set("abcde".split("").flatMap((name) => keysOf(`receipt ${name}`))).size).toBe(6);
  },
);

test("the cache does not reuse a result that may depend on a key", async () => {
  const run = () => skein.run(keyed, null, { cache: true });
  expect(await run()).not.toBe(await run());
});
