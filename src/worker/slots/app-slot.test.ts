// The process of an app, without a cluster.

import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { Project } from "../apps/project.fixture.ts";
import { type AppLaunch, hashOfNames } from "./common/app-launch.ts";
import { taskPrelude, Trial } from "./slot-trial.fixture.ts";

const module = `${taskPrelude}
  import { existsSync } from "node:fs";
  import { setTimeout as sleep } from "node:timers/promises";
  let rows = 0;
  const flush = async () => (await sleep(20), console.log("flushed", rows));
  async function run(mib) {
    rows++;
    if (mib === 0) return;
    const lines = ("x".repeat(2 ** 20 - 1) + "\\n").repeat(mib);
    process.stdout.write(lines);
    while (!existsSync("read")) await sleep(5);
    process.stdout.write(lines);
  }
  export const t = task("t", run, { setup: ({ signal }) => signal.addEventListener("abort", flush) });`;

function appTrial(perSlot: number | undefined, recycleAfter = 100) {
  const project = new Project({ "jobs.mjs": module });
  const output = { bytes: 0, last: "" };
  const announced = { app: "depot", namesHash: hashOfNames([{ name: "t" }]), codeHash: "v1" };
  const launch: AppLaunch = {
    dir: project.dir,
    nodeFlags: [],
    order: { file: project.path("jobs.mjs"), announced },
    graceMs: 600_000,
    onOutput: (_, lines) => {
      output.bytes += lines.length;
      output.last = Buffer.from(lines.subarray(-20)).toString();
    },
  };
  const trial = new Trial({
    job: { code: { kind: "app", app: "depot" }, ...(perSlot && { perSlot }) },
    executor: { app: () => launch, recycleAfter, recycleAgeMs: 0 },
  });
  return Object.assign(trial, { printed: output, project });
}

test.each([
  ["idle", undefined],
  ["idle", 4],
  ["recycled", undefined],
  ["recycled", 4],
])("a process that is stopped as %s cleans up first, with perSlot %s", async (why, perSlot) => {
  await using trial = appTrial(perSlot, why === "recycled" ? 2 : 100);
  await trial.until(() => trial.ready);
  await trial.run(0, 0);
  if (why === "idle") trial.slot.stop(false);
  await trial.until(() => trial.exit !== undefined);
  expect(trial.printed.last).toBe("flushed 2\n");
});

test("output beyond the limit of a job's log still reaches the worker", async () => {
  await using trial = appTrial(undefined);
  const bytes = limits.logBytesMax / 2 + 2 ** 20;
  const end = trial.one(bytes / 2 ** 20);
  await trial.until(() => trial.printed.bytes === bytes);
  trial.project.write("read", "");
  const { logBytes } = await end;
  expect(trial.printed.bytes).toBe(2 * bytes);
  expect(logBytes).toBeLessThan(2 * bytes);
});
