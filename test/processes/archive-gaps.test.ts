// Masters that a trim has overtaken, and those that an earlier release left with gaps, repair their archives.
import { execFile } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { createClient, type Client } from "skein/client";
import { expect, test } from "vitest";
import { clientFactoryOf } from "../released/old-cluster.ts";
import { installRelease } from "../released/releases.ts";
import type { MasterProcess } from "./master-process.ts";
import { cli, ProcessCluster, until } from "./process-cluster.ts";

const env = () => ({ SKEIN_SNAPSHOT_BATCHES: "20" });

/** Submits jobs that no worker runs, and remembers them. */
class Jobs {
  readonly ids: string[] = [];
  readonly #cluster: ProcessCluster;

  createClient = createClient;

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
  }

  clientOf({ url }: MasterProcess): Client {
    return this.createClient({ masters: [url], token: this.#cluster.token });
  }

  /** Returns when the journal no longer has the batches that an absent master needs. */
  async pastTrim(): Promise<void> {
    const leader = await this.#cluster.leader();
    const client = this.clientOf(leader);
    const { index } = (await client.status()).journal;
    const spec = { task: "t", code: { kind: "command", argv: ["true"] } };
    const authorization = `Bearer ${this.#cluster.token}`;
    const submit = async () => {
      const response = await fetch(`${leader.url}/v1/jobs`, {
        method: "POST",
        headers: { authorization, "content-type": "application/x-ndjson" },
        body: `${JSON.stringify({ spec })}\n"input"\n`,
      });
      const { id } = (await response.json()) as { id: string };
      await client.cancelJob(id);
      this.ids.push(id);
    };
    await until(async () => {
      for (let n = 0; n < 5; n++) await submit();
      return (await client.status()).journal.trimmed > index + 5;
    });
  }

  async gapsOf(master: MasterProcess) {
    return (await master.status())?.archive.gaps;
  }

  /** A list comes from the archive, even while its jobs are still in memory. */
  async expectAllOn(master: MasterProcess): Promise<void> {
    await until(async () => (await this.gapsOf(master)) === null);
    const listed = async () => {
      const page = await this.clientOf(master).jobs({ filter: "state:cancelled", limit: 1_000 });
      return page.items.map(({ id }) => id).toSorted();
    };
    await expect.poll(listed, { timeout: 20_000 }).toEqual(this.ids.toSorted());
  }
}

async function skein({ dir }: ProcessCluster, ...args: string[]) {
  const run = promisify(execFile)(process.execPath, [cli, ...args, "--data", dir]);
  return run.catch((failed: { stdout: string; stderr: string }) => failed);
}

test("a standby that a trim overtakes, stopped or running, gets every job again", async () => {
  await using cluster = await ProcessCluster.start({ masters: 3, workers: 0, env });
  const jobs = new Jobs(cluster);
  const [stopped, paused] = await cluster.standbys();
  if (!stopped || !paused) throw new Error("there are two standbys");
  await stopped.stop();
  await jobs.pastTrim();
  await stopped.restart();
  await jobs.expectAllOn(stopped);
  paused.pause();
  await jobs.pastTrim();
  paused.resume();
  await jobs.expectAllOn(paused);
  expect(cluster.errors).toEqual([]);
});

test("a master that lost its archive rebuilds it from its history, or else reports the gap", async () => {
  await using cluster = await ProcessCluster.start({ workers: 0, env });
  const [jobs, master] = [new Jobs(cluster), await cluster.leader()];
  const restartWithout = async (...names: string[]) => {
    await master.stop();
    for (const name of names) rmSync(join(master.own, name), { recursive: true });
    await cluster.startMaster();
  };
  await jobs.pastTrim();
  await restartWithout("archive.db");
  await jobs.expectAllOn(master);
  const earlier = join(cluster.dir, "earlier");
  await skein(cluster, "backup", earlier);
  const complete = readFileSync(earlier);
  await restartWithout("archive.db", "history");
  await jobs.pastTrim();
  await expect.poll(() => jobs.gapsOf(master)).toMatchObject({ repair: "impossible" });
  expect(await skein(cluster, "backup", earlier)).toMatchObject({ code: 8 });
  expect(readFileSync(earlier).equals(complete)).toBe(true);
  const [status, doctor, backup] = await Promise.all([
    skein(cluster, "status"),
    skein(cluster, "doctor"),
    skein(cluster, "backup", join(cluster.dir, "backup")),
  ]);
  expect(doctor).toMatchObject({ code: 1 });
  expect(backup).not.toHaveProperty("code");
  for (const said of [status.stdout, doctor.stdout, backup.stderr]) {
    expect(said.replaceAll(/\s+/g, " ")).toMatch(/archive is missing batches 1 to \d+/);
  }
});

test("a backup is incomplete while an absent master may have the missing batches", async () => {
  await using cluster = await ProcessCluster.start({ masters: 2, workers: 0, env });
  const [jobs, master, file] = [
    new Jobs(cluster),
    await cluster.leader(),
    join(cluster.dir, "backup"),
  ];
  await jobs.pastTrim();
  await cluster.killAll();
  for (const name of ["archive.db", "archive.db-wal", "history"])
    rmSync(join(master.own, name), { recursive: true, force: true });
  await master.restart();
  await cluster.leader();
  expect(await skein(cluster, "backup", file)).toMatchObject({ code: 8 });
  const doctor = await skein(cluster, "doctor", "--backup", file);
  expect(doctor.stdout).toContain("the newest is incomplete");
});

test("masters that 0.7.0 left with different gaps repair each other after the upgrade", async () => {
  using old = installRelease("0.7.0");
  let current = old.cli;
  await using cluster = await ProcessCluster.start({
    masters: 3,
    workers: 0,
    env,
    cli: () => current,
  });
  const jobs = new Jobs(cluster);
  jobs.createClient = await clientFactoryOf(old);
  for (const master of cluster.masters) {
    await master.stop();
    await jobs.pastTrim();
    await master.restart();
    expect((await master.status())?.verdict).toContain("The archive lacks batches");
  }
  for (const master of cluster.masters) await master.stop();
  current = cli;
  jobs.createClient = createClient;
  // None of them has a complete archive.
  await cluster.startMasters();
  for (const master of cluster.masters) await jobs.expectAllOn(master);
});
