// `--at` as a user types it, against a real master whose present differs from the point in time in every respect.

import { afterAll, beforeAll, expect, test } from "vitest";
import { until } from "../processes/tools.ts";
import { startTestCluster, type TestCluster } from "../../src/testing/cluster.ts";
import { fakeIo, wordsOf } from "../../src/cli/fakes.fixture.ts";
import { runCli } from "../../src/cli/program.ts";
import { PointInTime } from "../../src/cli/point-in-time/look-back.ts";

let cluster: TestCluster;
let job = "";
let worker = "";
/** The batch after which task 0 ran and task 1 waited. */
let then = 0;

async function skein(line: string) {
  const io = fakeIo({ env: { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token } });
  const code = await runCli(wordsOf(line), { ...io, now: () => Date.now() });
  return { code, ...io.text };
}
const json = async (line: string) => JSON.parse((await skein(`${line} --json`)).stdout);

beforeAll(async () => {
  cluster = await startTestCluster({ cpus: 1 });
  job = (await skein("map --detach --input 600..601 -- sleep {}")).stdout.slice(0, 8);
  await skein("schedule set nightly --every 24h -- true");
  await until(async () => (await json("status")).tasks.assigned === 1);
  worker = (await json("worker list")).items[0].id;
  then = (await json("status")).journal.index;
  for (const line of [
    `job cancel ${job}`,
    `worker cordon ${worker}`,
    "queue pause default",
    "schedule remove nightly",
  ]) {
    expect(await skein(line)).toMatchObject({ code: 0 });
  }
});
afterAll(() => cluster[Symbol.asyncDispose]());

test.each([
  ["status", /1 task running, 1 ready/],
  ["job list", /running +sleep/],
  ["job get JOB", /1 ready, 1 running/],
  ["task list JOB", /\/0 +assigned[^]*\/1 +ready/],
  ["task get JOB/0", /state +assigned/],
  ["why JOB", /\/1, ready: No worker can run it right now/],
  ["worker list", /active +1\/1/],
  ["worker get WORKER", /tasks +\w{8}\/0\n/],
  ["queue list", /default +open +1 +1 +1/],
  ["queue get default", /state +open/],
  ["schedule list", /nightly/],
  ["schedule get nightly", /state +active/],
  ["service list", /^$/],
])("skein %s --at shows that point in time, and says so once", async (typed, shown) => {
  const line = `${typed.replace("JOB", job).replace("WORKER", worker)} --at ${then}`;
  const { code, stdout, stderr } = await skein(line);
  expect(code).toBe(0);
  expect(stdout).toMatch(shown);
  expect(stdout).not.toMatch(/undefined|NaN|not connected/);
  expect(stderr).toMatch(new RegExp(`^As of [\\d-]{10} [\\d:]{8}, after batch ${then}:\\n`));
  expect(stderr.match(/As of/g)).toHaveLength(1);
  expect((await json(line)).asOf.batch).toBe(then);
});

test("ages count from the point in time, and suggested commands stay there and change nothing", async () => {
  const { stdout } = await skein(`job get ${job} --at ${then}`);
  expect(stdout.trimEnd().split("\n").at(-1)).toBe(`why: skein why ${job} --at ${then}`);
  expect((await skein("status --at 1")).stdout).toContain("elected just now");
});

test("--waited says what a task waited for, although it has ended", async () => {
  expect((await skein(`why ${job}/1 --waited`)).stdout).toMatch(/waited .* 1 cpu free/);
});

test.each([
  ["status --at 2h", 3, /history on m1 begins at .*\d{4}-\d\d-\d\d \d\d:\d\d:\d\d/],
  ["what-if --since 8h", 3, /history on m1 begins at \d{4}-\d\d-\d\d \d\d:\d\d:\d\d \(/],
  ["what-if --until 1", 3, /between [\d-]+ [\d:]+ and [\d-]+ [\d:]+, so/],
  ["status --at 99999", 2, /Batch 99999 is in the future/],
  ["status --at noon", 2, /"noon" is not a valid time/],
  ["job get JOB --at 1", 3, /was submitted at [\d-]+ [\d:]+, after the requested time/],
  ["job get JOB --at 1 --wait", 2, /--wait cannot be combined with --at/],
  ["why web --waited", 2, /--waited requires a task/],
])("skein %s is refused", async (line, code, said) => {
  const stderr = expect.stringMatching(said);
  expect(await skein(line.replace("JOB", job))).toMatchObject({ code, stdout: "", stderr });
});

test("why says of a job's tasks that they have succeeded, and that they are cancelled", async () => {
  await skein("queue resume default");
  await skein(`worker uncordon ${worker}`);
  const done = (await skein("map --detach --input 1..2 -- true")).stdout.slice(0, 8);
  await skein(`job get ${done} --wait`);
  expect((await skein(`why ${done}`)).stdout).toContain("The first of 2 that have succeeded:");
  expect((await skein(`why ${job}`)).stdout).toContain("The first of 2 that are cancelled:");
});

test("a contradiction comes first, and a silence is named", () => {
  const said: string[] = [];
  const at = (day: number, hour: number) => new Date(2026, 10, day, hour).toISOString();
  new PointInTime("7", 0, (line) => said.push(line)).onAsOf({
    time: at(17, 3),
    batch: 7,
    recorded: at(16, 23),
    silentUntil: at(17, 8),
    contradiction: "It differs.",
  });
  expect(said).toEqual([
    "It differs. Query another master with --url.",
    "As of 2026-11-17 03:00:00, after batch 7, which was recorded at 2026-11-16 23:00:00:",
    "Nothing was recorded from 2026-11-16 23:00:00 to 08:00:00. The cluster may have been down.",
  ]);
});
