// A release leaves two masters on record, and at first only one comes back with today's version. The other's old feature
// level must not keep the cluster below the level that today's decisions assume.

import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient } from "skein/client";
import { describe, expect, test } from "vitest";
import { featureLevels, lowestLevelCap } from "../../src/core/masters/feature-level.ts";
import { Said } from "../faults/tools.ts";
import { MasterProcess } from "../processes/master-process.ts";
import { endProcess, ProcessCluster } from "../processes/process-cluster.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { installRelease, releases, releasesSince, storedFile, unpackData } from "./releases.ts";
import type { Release } from "./releases.ts";
import { dumpEnv, expectDumpToContinue } from "./stored-dumps.ts";
import { expectRecordedAnswers, stories } from "./stored-work.ts";

const alone = { workers: 0, cpus: 4 };

test.for(releases)("the data of %s opens whole on SQLite", async (release) => {
  const dir = unpackData(release);
  await recordSecondMaster(release, dir);
  await using cluster = await ProcessCluster.start({ ...alone, dir });
  await expectRecordedAnswers(release, cluster);
  await expectToContinue(cluster, () => stories[release](cluster));
});

describe.skipIf(!hasPostgres())("needs PostgreSQL", () => {
  const withDumps = releasesSince("0.7.0");

  test.for(withDumps)("the dump of %s opens whole", async (release) => {
    await using postgres = await Postgres.start();
    await postgres.restore(storedFile(release, "postgres.sql").toString());
    const [journal, env] = [postgres.journalUrl({ schema: "skein" }), dumpEnv(release)];
    const dir = mkdtempSync(join(tmpdir(), "skein-"));
    await recordSecondMaster(release, dir, { ...env, SKEIN_JOURNAL: journal });
    await using cluster = await ProcessCluster.start({ ...alone, dir, journal, env: () => env });
    await expectToContinue(cluster, () => expectDumpToContinue(release, cluster, postgres));
  });

  test.for(releases.filter((release) => !withDumps.includes(release)))(
    "the data of %s, which had no PostgreSQL, opens whole after a move there",
    async (release) => {
      await using postgres = await Postgres.start();
      const dir = unpackData(release);
      await recordSecondMaster(release, dir);
      const move = new Said(["journal", "move", postgres.journalUrl(), "--data", dir]);
      expect(await move.ended(), move.stderr).toBe(0);
      await using cluster = await ProcessCluster.start({ ...alone, dir });
      expect(await cluster.masters[0]?.status()).toMatchObject({ journal: { engine: "postgres" } });
      await expectRecordedAnswers(release, cluster);
      await stories[release](cluster);
    },
  );
});

/** Runs the release's master m2 until it leads, and kills it. */
async function recordSecondMaster(release: Release, dir: string, env = {}): Promise<void> {
  using installed = installRelease(release);
  const args = ["master", "--data", dir, "--id", "m2", "--port", "0"];
  const { child } = new Said(args, env, "ignore", [], [installed.cli]);
  const read = (file: string) => readFileSync(join(dir, file), "utf8").trim();
  const status = async () => {
    const headers = { authorization: `Bearer ${read("token")}` };
    return (await fetch(`${read("masters/m2/address")}/v1/status`, { headers })).json();
  };
  try {
    await expect.poll(status).toMatchObject({ master: { id: "m2", leads: true } });
  } finally {
    await endProcess(child, "SIGKILL");
  }
}

/** The first master finishes the work, and then the second one, which has kept its old files, takes over. */
async function expectToContinue(cluster: ProcessCluster, finishWork: () => Promise<void>) {
  const [first] = cluster.masters;
  expect(await first?.status()).toMatchObject({ featureLevel: lowestLevelCap });
  await finishWork();

  const succeeded = async ({ url }: Pick<MasterProcess, "url">) => {
    const client = createClient({ masters: [url], token: cluster.token });
    const { items } = await client.jobs({ filter: "state:succeeded", limit: 1_000 });
    return items.map(({ id }) => id);
  };
  const before = await succeeded(cluster);
  const second = new MasterProcess(cluster, "m2");
  try {
    await second.restart();
    await first?.stop();
    await expect.poll(() => second.status()).toMatchObject({ master: { leads: true } });
    await expect.poll(() => second.status()).toMatchObject({ featureLevel: featureLevels[1] });
    expect(await succeeded(second)).toEqual(expect.arrayContaining(before));
    expect(cluster.errors).toEqual([]);
  } finally {
    await second.kill();
  }
}
