// Two masters of a release are killed, and only one comes back with today's version. The other stays on record with
// its old feature level, which must not keep the cluster below the level that today's decisions assume.

import { describe, expect, test } from "vitest";
import { featureLevels, lowestLevelCap } from "../../src/core/masters/feature-level.ts";
import { Closer } from "../../src/lib/closer.ts";
import { Said } from "../faults/tools.ts";
import { cli, ProcessCluster, type ProcessClusterOptions } from "../processes/process-cluster.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { installRelease, releases, releasesSince, storedFile, unpackData } from "./releases.ts";
import type { Release } from "./releases.ts";
import { dumpEnv, expectDumpToContinue } from "./stored-dumps.ts";
import { expectRecordedAnswers, stories } from "./stored-work.ts";

test.for(releases)("the data of %s opens whole on SQLite", async (release) => {
  await using cluster = await killedCluster(release, { dir: unpackData(release) });
  await cluster.startMaster();
  await expectRecordedAnswers(release, cluster);
  await stories[release](cluster);
  await expectSecondMasterToTakeOver(cluster);
});

describe.skipIf(!hasPostgres())("needs PostgreSQL", () => {
  const withDumps = releasesSince("0.7.0");

  test.for(withDumps)("the dump of %s opens whole", async (release) => {
    await using postgres = await Postgres.start();
    await postgres.restore(storedFile(release, "postgres.sql").toString());
    const journal = postgres.journalUrl({ schema: "skein" });
    await using cluster = await killedCluster(release, { journal, env: () => dumpEnv(release) });
    await cluster.startMaster();
    await expectDumpToContinue(release, cluster, postgres);
    await expectSecondMasterToTakeOver(cluster);
  });

  test.for(releases.filter((release) => !withDumps.includes(release)))(
    "the data of %s, which had no PostgreSQL, opens whole after a move there",
    async (release) => {
      await using postgres = await Postgres.start();
      await using cluster = await killedCluster(release, { dir: unpackData(release) });
      const move = new Said(["journal", "move", postgres.journalUrl(), "--data", cluster.dir]);
      expect(await move.ended(), move.stderr).toBe(0);
      await cluster.startMaster();
      expect(await cluster.masters[0]?.status()).toMatchObject({ journal: { engine: "postgres" } });
      await expectRecordedAnswers(release, cluster);
      await stories[release](cluster);
      await expectSecondMasterToTakeOver(cluster);
    },
  );
});

/** Runs two masters of the release until both are on record. Whatever the cluster starts afterward is today's version. */
async function killedCluster(release: Release, place: Partial<ProcessClusterOptions>) {
  await using opening = new Closer();
  using installed = installRelease(release);
  let program = installed.cli;
  const options = { ...place, masters: 2, workers: 0, cpus: 4, cli: () => program };
  const cluster = opening.use(await ProcessCluster.start(options));
  const headers = { authorization: `Bearer ${cluster.token}` };
  const onRecord = async () => (await fetch(`${cluster.url}/v1/masters`, { headers })).json();
  await expect.poll(onRecord).toMatchObject({ items: [{ id: "m1" }, { id: "m2" }] });
  await cluster.killAll();
  program = cli;
  opening.move();
  return cluster;
}

async function expectSecondMasterToTakeOver(cluster: ProcessCluster): Promise<void> {
  const [first, second] = cluster.masters;
  await using skein = await cluster.connect();
  const succeeded = async () => {
    const { items } = await skein.client.jobs({ filter: "state:succeeded", limit: 1_000 });
    return items.map(({ id }) => id);
  };
  const before = await succeeded();
  expect(await first?.status()).toMatchObject({ featureLevel: lowestLevelCap });
  await second?.restart();
  await expect.poll(() => second?.status()).toMatchObject({ featureLevel: featureLevels[1] });
  await first?.stop();
  expect(await cluster.leader()).toBe(second);
  expect(await succeeded()).toEqual(expect.arrayContaining(before));
  expect(cluster.errors).toEqual([]);
}
