import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { loadTasks, type Task } from "../sdk/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";

let cluster: TestCluster;
let dir: string;
let ten: Task<{ readonly n: number; readonly gate: string }, number | string>;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), "skein-whole-"));
  cluster = await startTestCluster({ cpus: 4 });
  const file = join(dir, "ten.mjs");
  await writeFile(
    file,
    `import { existsSync } from "node:fs";
     import { defineTask } from "skein";
     export const ten = defineTask({ name: "ten", run: ({ n, gate }) => {
       if (!existsSync(gate)) throw new Error("no gate for " + n);
       return n === 2 ? "large".repeat(100_000) : n * 10;
     } });`,
  );
  ten = (await loadTasks(file)).get("ten") as typeof ten;
});
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  await rm(dir, { recursive: true, force: true });
});

const large = "large".repeat(100_000);
const gate = (name: string) => join(dir, name);
const openGate = (name: string) => writeFile(gate(name), "");
async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

test("a job that was retried twice gives all results, in the order of its inputs", async () => {
  await openGate("first");
  const gates = ["first", "second", "first", "third", "second", "third", "first"];
  const inputs = gates.map((name, n) => ({ n, gate: gate(name) }));
  const one = await cluster.skein.map(ten, inputs);
  expect((await one.wait()).counts).toMatchObject({ succeeded: 3, failed: 4 });

  await openGate("second");
  const two = await one.retry();
  await two.wait();
  // Its task 1 repeats task 3, and has failed again.
  await expect(two.results({ whole: true })).rejects.toMatchObject({
    code: "task_failed",
    message: expect.stringMatching(
      `^2 of 7 tasks did not succeed; the first: task ${two.id}/1 failed .*no gate for 3$`,
    ),
  });

  await openGate("third");
  const three = await two.retry();
  const whole = [0, 10, large, 30, 40, 50, 60];
  expect(await three.results({ whole: true })).toEqual(whole);
  expect(await all(three.resultsInOrder({ whole: true }))).toEqual(whole);
  expect(await three.results()).toEqual([30, 50]);
  expect((await all(three.outcomes())).map(({ task }) => task).toSorted((a, b) => a - b)).toEqual([
    0, 1,
  ]);

  const outcomes = await all(three.outcomes({ whole: true }));
  const places = outcomes.toSorted((a, b) => a.task - b.task).map(({ ranAs }) => ranAs);
  expect(places).toEqual([
    { job: one.id, task: 0 },
    { job: two.id, task: 0 },
    { job: one.id, task: 2 },
    { job: three.id, task: 0 },
    { job: two.id, task: 2 },
    { job: three.id, task: 1 },
    { job: one.id, task: 6 },
  ]);
});

test("the whole of a job that retries no other is that job", async () => {
  await openGate("first");
  const job = await cluster.skein.map(ten, [{ n: 4, gate: gate("first") }]);
  expect(await job.results({ whole: true })).toEqual([40]);
});
