// Results of attempts that ran, while masters cannot store them.

import { join } from "node:path";
import { expect, test } from "vitest";
import { keptLevel } from "../../../protocol/data/kept-files.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { StoreResultOptions } from "../../payloads/results.ts";
import { Trial } from "../slot-trial.fixture.ts";

const why = "the master's disk has no space for its 400 MB";
const leavesOutput = {
  argv: ["sh", "-c", "echo x > $SKEIN_OUT/x"],
  env: {},
  stdin: "none",
} as const;

/** A slot whose results wait for a master's disk until they are not wanted, or `giveUp` is called. */
function waiting(runMs = 0) {
  const told: (string | undefined)[] = [];
  const all: StoreResultOptions[] = [];
  let giveUp = (): void => {};
  const trial = new Trial({
    command: leavesOutput,
    job: { timeouts: { queuedMs: 0, runMs, silenceMs: 0 } },
    executor: {
      storeResult: (_source, _encoding, wishes) =>
        new Promise((_resolve, reject) => {
          all.push(wishes);
          wishes.onWaits?.(why);
          giveUp = () => reject(new SkeinError("journal_full", why));
          wishes.signal?.addEventListener("abort", () => reject(wishes.signal?.reason as Error));
        }),
      onUnstored: (_at, said) => told.push(said),
    },
  });
  return { trial, told, all, giveUp: () => giveUp() };
}

test("a cancel ends the wait, and the attempt as cancelled", async () => {
  const { trial, told } = waiting();
  await using _ = trial;
  trial.give(null);
  await trial.until(() => told.length > 0);
  trial.cancel(0, endReasons.cancelled.code, 5_000);
  await trial.until(() => trial.ends.length > 0);
  expect(trial.ends.map(({ reason }) => reason)).toEqual(["cancelled"]);
  expect(told).toEqual([why, undefined]);
});

test("a master that never has room fails the task once, in words that say whose disk it is", async () => {
  const { trial, told, all, giveUp } = waiting();
  await using _ = trial;
  trial.give(null);
  await trial.until(() => told.length > 0);
  giveUp();
  const place = join(trial.dataDir, "kept", `${trial.job.id}-0-1`);
  await trial.until(() => trial.ends.length > 0);
  expect(trial.ends).toMatchObject([
    {
      reason: "error",
      value: {
        message: `its result could not be stored: ${why}. Its files are in ${place} on worker w1`,
      },
    },
  ]);
  expect(all).toHaveLength(1);
});

test("a run timeout bounds how long such a master is waited for", async () => {
  const { trial, told, all } = waiting(30_000);
  await using _ = trial;
  trial.give(null);
  await trial.until(() => told.length > 0);
  expect(all[0]?.retryForMs).toBeLessThanOrEqual(30_000);
  expect(all[0]?.retryForMs).toBeGreaterThanOrEqual(10_000);
  trial.cancel(0, endReasons.cancelled.code, 0);
  await trial.until(() => trial.ends.length > 0);
});

test("a cancel does not abort the upload of a command's outputs", async () => {
  const uploads: (() => void)[] = [];
  await using trial = new Trial({
    command: leavesOutput,
    job: { featureLevel: keptLevel },
    executor: {
      storeResult: (_source, encoding, { signal }) =>
        new Promise((resolve, reject) => {
          uploads.push(() => resolve({ hash: "a".repeat(64), size: 2, encoding }));
          signal?.addEventListener("abort", () => reject(signal.reason as Error));
        }),
    },
  });
  trial.give(null);
  await trial.until(() => uploads.length > 0);
  trial.cancel(0, endReasons.cancelled.code, 5_000);
  uploads[0]?.();
  await trial.until(() => trial.ends.length > 0);
  expect(trial.ends).toMatchObject([{ reason: "succeeded", value: { outputs: { x: {} } } }]);
});
