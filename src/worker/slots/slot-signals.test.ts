import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { Trial } from "./slot-trial.fixture.ts";

/** Signals every process, as a service manager does. */
function stopService(...pids: (number | undefined)[]): void {
  for (const pid of pids) if (pid !== undefined) process.kill(pid, "SIGTERM");
}

describe("when its service is told to end", () => {
  test("a function runs on: the worker lets end what runs", async () => {
    await using trial = new Trial({
      module: `import { existsSync } from "node:fs"; export const t = task("t", async (file) => {
        while (!existsSync(file)) await new Promise((done) => setTimeout(done, 2)); });`,
    });
    const file = join(trial.dataDir, "go");
    trial.give(file);
    await trial.until(() => trial.started.includes(0));
    stopService(trial.slot.pid);
    writeFileSync(file, "");
    await trial.until(() => trial.ends.length === 1);
    expect(trial.ends[0]?.reason).toBe("succeeded");
    expect(trial.exit).toBe(undefined);
  });

  test.each([
    ["throws", `fail(new Error("its browser is gone"))`],
    ["ends its process", `process.exit(143)`],
    ["returns", `done("half")`],
  ])("a function that %s for that reason is given back", async (_, reaction) => {
    await using trial = new Trial({
      executor: { isLeaving: () => true },
      module: `export const t = task("t", () => new Promise((done, fail) =>
        process.on("SIGTERM", () => ${reaction})));`,
    });
    trial.give(1);
    await trial.until(() => trial.started.includes(0));
    stopService(trial.slot.pid);
    await trial.until(() => trial.ends.length === 1);
    expect(trial.ends[0]?.reason).toBe("drained");
  });

  test.each([
    ["dies of it", "true"],
    ["ends with a code of its own", "trap 'exit 255' TERM"],
    ["exits with 0 after a long run", "trap 'exit 0' TERM; sleep 1"],
  ])("a command that %s is given back; the next one that fails is not", async (_, prepare) => {
    const script = `cd ../../../..; [ -e pid ] && exit 3; ${prepare}
      echo $$ > draft; mv draft pid; while :; do sleep 0.02; done`;
    await using trial = new Trial({
      executor: { isLeaving: () => true },
      command: { argv: ["sh", "-c", script], env: {}, stdin: "none" },
    });
    trial.give(1);
    const file = join(trial.dataDir, "pid");
    await trial.until(() => existsSync(file));
    stopService(trial.slot.pid, Number(readFileSync(file, "utf8")));
    await trial.until(() => trial.ends.length === 1);
    expect(trial.ends[0]?.reason).toBe("drained");
    expect((await trial.one()).reason).toBe("exit");
  });
});

test("a task that signals its own slot has failed by itself, if nobody told the worker to end", async () => {
  await using trial = new Trial({
    module: `export const t = task("t", () => new Promise((_, fail) => {
      process.on("SIGTERM", () => fail(new Error("oh")));
      process.kill(0, "SIGTERM"); }));`,
  });
  expect((await trial.one()).reason).toBe("error");
});
