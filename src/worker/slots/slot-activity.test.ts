import { expect, test } from "vitest";
import { isLinux } from "../../lib/platform.ts";
import { Trial } from "./slot-trial.fixture.ts";

const shell = { argv: ["sh", "-c", "{}"], env: {}, stdin: "none" } as const;
const module = `import { execSync } from "node:child_process";
  export const t = task("t", (how, ctx) => {
    if (how === "child") execSync("while :; do :; done");
    if (how === "large") return "x".repeat(100_000);
    if (how === "print") console.log("hello");
    if (how === "log") ctx.log.info("hello");
    if (how === "emit") ctx.emit("hello");
    return new Promise(() => setInterval(() => {}, 100));
  });`;

test.for([undefined, 4])("output is activity, with perSlot %s", async (perSlot) => {
  for (const how of ["print", "log", "emit"]) {
    await using trial = new Trial({
      module,
      job: perSlot ? { perSlot } : {},
    });
    await trial.until(() => trial.ready);
    trial.give(how);
    await trial.until(() => trial.active.has(0));
  }
});

test.for([undefined, 4])("storing a result is a transfer, with perSlot %s", async (perSlot) => {
  await using trial = new Trial({ module, job: perSlot ? { perSlot } : {} });
  await trial.until(() => trial.ready);
  expect([(await trial.one("large")).stored, trial.transfers]).toEqual([true, [true]]);
});

test.runIf(isLinux)("using the CPU is progress, and waiting is not (Linux only)", async () => {
  await using hung = new Trial({ module });
  await using asleep = new Trial({ command: shell });
  await using parent = new Trial({ module });
  await using orphan = new Trial({ command: shell });
  hung.give("hang");
  asleep.give("while :; do sleep 1; done");
  await hung.until(() => hung.started.length + asleep.started.length === 2);
  parent.give("child");
  orphan.give("(setsid nice -n 19 sh -c 'while :; do :; done' &); sleep 1000");
  // By the second report, the idle attempts have been measured for several windows.
  for (let round = 0; round < 2; round++) {
    await parent.until(() => parent.active.has(0) && orphan.active.has(0));
    for (const { active } of [parent, orphan]) active.clear();
  }
  expect([...hung.active, ...asleep.active]).toEqual([]);
});
