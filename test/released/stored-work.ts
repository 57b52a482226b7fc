// Checks what each release left in its data directory, and finishes its work.

import type { CommandResult, StoredFile } from "skein";
import { expect } from "vitest";
import { at, Said } from "../faults/tools.ts";
import { startGatewayProcess } from "../processes/gateway-process.ts";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import { askAll, recordedFor } from "./ask.ts";
import type { Release } from "./releases.ts";
import { expectShopToContinue, startShopWorker } from "./shop.ts";
import { expectAppToContinue } from "./stored-apps.ts";

/** What each data directory holds besides its recorded responses, and how its unfinished work ends. */
export const stories: Record<Release, (cluster: ProcessCluster) => Promise<void>> = {
  "0.1.0": pausedJobEnds,
  "0.6.0": everyKindOfWorkContinues,
  "0.7.0": async (cluster) => {
    await startShopWorker(cluster);
    await expectShopToContinue(cluster);
  },
  "0.8.0": (cluster) => expectAppToContinue({ release: "0.8.0", file: "app.cjs" }, cluster),
  "0.9.0": (cluster) => expectAppToContinue({ release: "0.9.0", file: "app.cjs" }, cluster),
  "0.10.0": (cluster) => expectAppToContinue({ release: "0.10.0", file: "app.cjs" }, cluster),
  "0.11.0": (cluster) => expectAppToContinue({ release: "0.11.0", file: "app.cjs" }, cluster),
};

export async function expectRecordedAnswers(
  release: Release,
  cluster: ProcessCluster,
): Promise<void> {
  const { lastBatch, answers } = recordedFor(release);
  await cancelScheduledRuns(cluster);
  const now = await askAll(cluster, lastBatch);
  // Fields may be added, but not removed.
  for (const [question, answer] of Object.entries(answers))
    expect({ [question]: now[question] }).toMatchObject({ [question]: inTodaysWords(answer) });
}

/** A `retryWarning` is not stored, but says what a retry would do under today's rules. */
const retryWarnings = new Map([
  [
    "Job f4fda743d55f0763 cannot be retried, because its undo, job 1e25771064df2eee, did not succeed.",
    "Job f4fda743d55f0763 cannot be retried, because its undo, job 1e25771064df2eee, did not succeed. Job f4fda743d55f0763 was cancelled.",
  ],
  [
    "Job 6c8d806a92531402 cannot be retried, because its undo, job 722692c97b3ac110, has not finished.",
    "Job 6c8d806a92531402 cannot be retried, because its undo, job 722692c97b3ac110, has not finished. Job 6c8d806a92531402 was cancelled.",
  ],
  [
    "Job 591ca1a4babc22b9 is a child of job d28d0361266c99df, which has not finished. If that job has handled the failure, it will not learn of the retry's outcome.",
    "Job 591ca1a4babc22b9 is part of job d28d0361266c99df, which has continued without it. That job may never use the retry's outcome.",
  ],
]);

function inTodaysWords(answer: unknown): unknown {
  return JSON.parse(JSON.stringify(answer), (name, value) =>
    name === "retryWarning" ? (retryWarnings.get(value) ?? value) : value,
  );
}

/** A schedule may have come due since the release, and its run would change the counts of its queue. */
async function cancelScheduledRuns(cluster: ProcessCluster): Promise<void> {
  await using skein = await cluster.connect();
  const { client } = skein;
  for (const { name } of (await client.schedules()).items) {
    await client.pauseSchedule(name, { paused: true });
    await client.cancelJobs({ filter: `schedule:${name}` });
  }
}

const squaresUpTo = (last: number) => Array.from({ length: last }, (_, n) => (n + 1) ** 2);

async function pausedJobEnds(cluster: ProcessCluster): Promise<void> {
  cluster.startWorker("new");
  await using skein = await cluster.connect();
  await skein.client.setQueue("night", { paused: false });
  expect(await skein.job("b1349661b1dc4ef5").results()).toEqual(squaresUpTo(50));
}

async function everyKindOfWorkContinues(cluster: ProcessCluster): Promise<void> {
  // These two have the only copies of the blobs.
  for (const id of ["vm-1", "vm-2"]) cluster.startWorker(id);
  await cluster.workersActive(2);
  await using gateway = await startGatewayProcess(cluster, "gateway");
  await using skein = await cluster.connect();
  const { client } = skein;

  expect(await skein.job("104f406d").results()).toEqual(squaresUpTo(100));
  const filled = [1, 2].map((n) => new Float64Array(20_000).fill(n));
  expect(await skein.job("ecc47d22").results()).toEqual(filled);
  const [command] = await skein.job<CommandResult>("07d7309d").results();
  expect(await command?.outputs["made.txt"]?.text()).toBe("made\n");
  expect((await client.jobLogs("07d7309d")).items).toMatchObject([{ text: "kept line" }]);
  await expect(skein.job("85d45a80").results()).rejects.toThrow("code 3");
  const numbers = Array.from({ length: 50_000 }, (_, n) => `${n + 1}\n`).join("");
  expect(await (await skein.kept<StoredFile>("numbers"))?.text()).toBe(numbers);
  const yearly = { cron: "30 2 1 1 *", timezone: "Europe/Berlin" };
  expect(await client.schedule("yearly")).toMatchObject(yearly);
  expect((await client.tokens()).items).toMatchObject([{ name: "ci", role: "submitter" }]);
  // The color comes from a sealed variable.
  await expect.poll(async () => (await fetch(gateway.url)).text()).toBe("color blue");

  // The same command with the same key is still the same job.
  const reminder = "run -d --key reminder-1 --delay 3000d --label kind=delayed -- echo later";
  const again = new Said(reminder.split(" "), at(cluster));
  expect([await again.ended(), again.stdout], again.stderr).toEqual([0, "850fe7460cddf49f\n"]);
  expect((await client.job("850fe746")).state).toBe("waiting");

  expect(await client.task("f00877ed", 0)).toMatchObject({ asks: {} });
  await client.cancelTask("f00877ed", 0);
  await skein.job("f00877ed").wait();

  // The flow finds both of its children again, and submits no other.
  await client.setQueue("held", { paused: false });
  expect(await skein.job("4f8219e5").results()).toEqual([25]);
  expect((await client.jobs({ filter: "task:square" })).total).toBe(3);
}
