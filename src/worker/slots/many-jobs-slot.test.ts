import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { idOf, Trial } from "./slot-trial.fixture.ts";

const module = `import { existsSync, writeFileSync, writeSync } from "node:fs";
  const run = (name) => (input, ctx) => {
    if (input === "warm") return null;
    if (input === "raw") return void writeSync(1, ctx.job);
    if (input === "large") return "x".repeat(60_000);
    if (input === "exit") process.exit(3);
    if (input === "leave") return void Promise.resolve().then(() => { console.log("left"); throw new Error("left"); });
    if (input === "async") return Promise.resolve(null);
    if (input.gate) {
      writeSync(1, ctx.job);
      writeFileSync(input.gate + ".printed", "");
      while (!existsSync(input.gate)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
      return null;
    }
    console.log(ctx.job);
    if (input === "throw") throw Object.assign(new Error("no"), { name: "Hopeless" });
    if (input === "kill") process.kill(process.pid, "SIGKILL");
    if (input === "spin") for (const end = performance.now() + 60; performance.now() < end; );
    return [name, ctx.job, ctx.labels];
  };
  export const t = task("t", run("t"));
  export const u = task("u", run("u"));`;

/** A slot that has measured its runs as short, so that its process gets many at once. */
async function warmTrial(): Promise<Trial> {
  const trial = new Trial({ module });
  await trial.run(...Array(100).fill("warm"));
  trial.ends.length = trial.events.length = 0;
  return trial;
}

test("jobs that share a frame keep their own name, labels, final errors and output", async () => {
  await using trial = await warmTrial();
  trial.giveJobs([0, 0, "spin", "throw", "throw"], (task) => ({
    task: task === 101 ? "u" : "t",
    labels: { order: String(task) },
    finalErrors: task === 103 ? ["Hopeless"] : [],
  }));
  await trial.until(() => trial.ends.length === 5);
  expect(trial.ends).toMatchObject([
    { value: ["t", idOf(100), { order: "100" }] },
    { value: ["u", idOf(101), { order: "101" }] },
    { reason: "succeeded" },
    { reason: "final_error" },
    { reason: "error" },
  ]);
  // The watchdog has sent a copy of the output during the spin.
  for (const { task } of trial.ends) expect(await trial.output(task)).toBe(`${idOf(task)}\n`);

  trial.giveJobs(["raw"]);
  await trial.until(() => trial.ends.length === 6);
  trial.giveJobs(["raw", "raw", "raw"]);
  await trial.until(() => trial.ends.length === 9);
  for (const task of [106, 107, 108]) expect(await trial.output(task)).toBe(idOf(task));
});

test("a job that kills the slot is blamed alone, and those before it keep their outcomes", async () => {
  await using trial = await warmTrial();
  trial.giveJobs(["warm", 0, "warm", "kill", 0]);
  await trial.until(() => trial.exit !== undefined);
  expect(trial.events).toEqual([
    ...[100, 101, 102].map((task) => `succeeded ${task}`),
    "crashed 103",
    "dropped 104",
    "exit",
  ]);
  for (const task of [101, 103]) expect(await trial.output(task)).toBe(`${idOf(task)}\n`);
});

test("the promises that a job leaves behind neither fail the next job nor print as it", async () => {
  await using trial = await warmTrial();
  trial.giveJobs(["leave", "async"]);
  await trial.until(() => trial.exit !== undefined);
  expect(trial.events).toEqual(["succeeded 100", "dropped 101", "exit"]);
  expect(await trial.output(100)).toBe("left\n");
});

test("results that wait for room in the pipe survive the exit of a later job", async () => {
  await using trial = await warmTrial();
  trial.giveJobs([...Array(12).fill("large"), "exit"]);
  await trial.until(() => trial.exit !== undefined);
  const failed = trial.ends.filter(({ reason }) => reason !== "succeeded");
  expect(failed).toMatchObject([{ task: 112, reason: "crashed" }]);
  expect(trial.dropped).toEqual([]);
});

test("at its first raw output, a slot gives back the jobs that wait in its process", async () => {
  await using trial = await warmTrial();
  const gate = join(trial.dataDir, "gate");
  trial.giveJobs([{ gate }, "raw", "raw"]);
  await trial.until(() => existsSync(`${gate}.printed`));
  // The pipes are read between these two turns.
  await setImmediate();
  await setImmediate();
  // A slot that has measured slow runs on a busy machine has not sent them, and needs to give nothing back.
  await trial.until(() => trial.dropped.length === 2 || !trial.isMixed);
  writeFileSync(gate, "");
  await trial.until(() => trial.ends.length + trial.dropped.length === 3);
  for (const { task } of trial.ends) expect(await trial.output(task)).toBe(idOf(task));
});

test("the raw output of a task's first run in a slot goes to its own job", async () => {
  await using trial = await warmTrial();
  trial.giveJobs(["warm", "raw", "raw"], (task) => ({ task: task > 100 ? "u" : "t" }));
  await trial.until(() => trial.ends.length === 3);
  for (const task of [101, 102]) expect(await trial.output(task)).toBe(idOf(task));
});
