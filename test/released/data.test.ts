import { hash } from "node:crypto";
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { CommandResult, StoredFile } from "skein";
import { expect, test } from "vitest";
import { savedBy } from "../../src/core/saves/save.ts";
import { createState } from "../../src/core/state.ts";
import { createDigestCheck, foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import type { StatusView } from "../../src/protocol/views.ts";
import { at, Said } from "../faults/tools.ts";
import { startGatewayProcess } from "../processes/gateway-process.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { askAll, recordedFor } from "./ask.ts";
import { batchesOf, releases, unpackData, type Release } from "./releases.ts";
import { expectShopToContinue, startShopWorker } from "./shop.ts";
import { expectAppToContinue } from "./stored-apps.ts";

/** What each data directory holds besides its recorded responses, and how its unfinished work ends. */
const stories: Record<Release, (cluster: ProcessCluster) => Promise<void>> = {
  "0.1.0": pausedJobEnds,
  "0.6.0": everyKindOfWorkGoesOn,
  "0.7.0": async (cluster) => {
    await startShopWorker(cluster);
    await expectShopToContinue(cluster);
  },
  "0.8.0": (cluster) => expectAppToContinue({ release: "0.8.0", file: "app.cjs" }, cluster),
  "0.9.0": (cluster) => expectAppToContinue({ release: "0.9.0", file: "app.cjs" }, cluster),
  "0.10.0": (cluster) => expectAppToContinue({ release: "0.10.0", file: "app.cjs" }, cluster),
  "0.11.0": (cluster) => expectAppToContinue({ release: "0.11.0", file: "app.cjs" }, cluster),
};

test.for(releases)(
  "a data directory of %s opens whole, and its cluster goes on working",
  async (release) => {
    const { lastBatch, answers } = recordedFor(release);
    await using cluster = await ProcessCluster.start({
      workers: 0,
      cpus: 4,
      dir: unpackData(release),
    });
    await cancelScheduledRuns(cluster);
    const now = await askAll(cluster, lastBatch);
    // Fields may be added, but not removed.
    for (const [question, answer] of Object.entries(answers)) {
      expect({ [question]: now[question] }).toMatchObject({ [question]: answer });
    }

    // The history begins at batch 1, so all of its moments can be rebuilt.
    const headers = { authorization: `Bearer ${cluster.token}` };
    const past = async (at: number) =>
      (await fetch(`${cluster.url}/v1/status?at=${at}`, { headers })).json() as Promise<StatusView>;
    const { journal, jobs, history } = (await cluster.masters[0]?.status()) ?? {};
    expect(history?.batch).toBe(1);
    expect((await past(1)).jobs).toEqual({ unfinished: 0, finished: 0 });
    const last = await past(journal?.index ?? 0);
    expect(last.jobs).toEqual(jobs);
    expect(last).not.toHaveProperty("asOf.contradiction");

    await stories[release](cluster);
  },
);

// The job is from `skein map --input 'in/*.txt' --out out --cache -- cp {} {out}/{/}`. Each in/N.txt has the line "file N".
test("the small files of a map of 0.10.0 are read from their pack", async () => {
  const dir = unpackData("0.10.0", tmpdir(), "batch.tar");
  expect(readdirSync(join(dir, "masters", "m1", "payloads", "packs"))).toHaveLength(1);
  await using cluster = await ProcessCluster.start({ workers: 0, dir });
  await using skein = await cluster.connect();
  const results = await skein.job<CommandResult>("8337c085a037d3ba").results();
  const copies = results
    .flatMap(({ outputs }) => Object.entries(outputs))
    .map(async ([name, file]) => `${basename(name)}: ${await file.text()}`);
  const expected = Array.from({ length: 60 }, (_, n) => `${n + 1}.txt: file ${n + 1}\n`);
  expect((await Promise.all(copies)).toSorted()).toEqual(expected.toSorted());
  for (let n = 1; n <= 60; n++) {
    const input = await fetch(`${cluster.url}/v1/payloads/${hash("sha256", `file ${n}\n`)}`, {
      headers: { authorization: `Bearer ${cluster.token}` },
    });
    expect(await input.text()).toBe(`file ${n}\n`);
  }
  expect(cluster.errors).toEqual([]);
});

// Only a running attempt can ask for its save, and this flow's next attempt would replace it.
test("the journal of 0.6.0 still has what its flow saved", async () => {
  const batches = await batchesOf("0.6.0");
  const state = createState(batches[0]?.journalId ?? "");
  const check = createDigestCheck((index) => expect.fail(`batch ${index} has another digest`));
  for (const batch of batches) foldBatch(state, batch, check);
  const saves = [...state.jobs.values()].flatMap((job) => savedBy(job, 0) ?? []);
  expect(saves).toMatchObject([{ step: 1, value: '{"first":9}' }]);
});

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

async function everyKindOfWorkGoesOn(cluster: ProcessCluster): Promise<void> {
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
