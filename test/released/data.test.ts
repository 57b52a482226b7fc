import { hash } from "node:crypto";
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { CommandResult } from "skein";
import { expect, test } from "vitest";
import { savedBy } from "../../src/core/saves/save.ts";
import { createState } from "../../src/core/state.ts";
import { createDigestCheck, foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import type { StatusView } from "../../src/protocol/views.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { batchesOf, releases, unpackData } from "./releases.ts";
import { expectRecordedAnswers, stories } from "./stored-work.ts";

test.for(releases)(
  "a data directory of %s opens whole, and its cluster keeps working",
  async (release) => {
    await using cluster = await ProcessCluster.start({
      workers: 0,
      cpus: 4,
      dir: unpackData(release),
    });
    await expectRecordedAnswers(release, cluster);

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

// The paused queue has a map with `--silence 1h --on-failure ask --shell 'false | echo {}'`, and one with `--bash 'false; echo {}'`.
test("the stored commands of 0.11.0 keep their meaning", async () => {
  const dir = unpackData("0.11.0", tmpdir(), "batch.tar");
  await using cluster = await ProcessCluster.start({ workers: 1, dir });
  await using skein = await cluster.connect();
  const resultsOf = (job: string) => skein.job<CommandResult>(job).results();
  const written = (await resultsOf("95939b43")).flatMap(({ outputs }) => Object.values(outputs));
  const texts = await Promise.all(written.map((file) => file.text()));
  expect(texts).toEqual(["FILE 1\n", "FILE 2\n", "FILE 3\n"]);
  await skein.client.setQueue("slow", { paused: false });
  for (const job of ["e5cfdda5", "e543d6ae"])
    expect(await resultsOf(job)).toMatchObject([{ stdout: "1\n" }, { stdout: "2\n" }]);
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
