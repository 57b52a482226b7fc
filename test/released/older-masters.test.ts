// Real masters that are older than the previous release, or capped below its level, meet this version. Either side
// must refuse or halt with the step to take, and none that is stopped may delay an upgrade.

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { featureLevels, lowestLevelCap } from "../../src/core/masters/feature-level.ts";
import { openJournal } from "../../src/journal/engines.ts";
import { version } from "../../src/lib/version.ts";
import { decodeEntries } from "../../src/master/deciding/state-machine/codec.ts";
import type { MasterProcess } from "../processes/master-process.ts";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { EtcdCluster } from "../tools/etcd.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { installRelease, previousRelease, type Installed, type Release } from "./releases.ts";

const installed = new Map<Release, Installed>();
afterAll(() => installed.forEach((one) => one[Symbol.dispose]()));

interface Program {
  readonly cli: string;
  readonly cap: string;
}

const current: Program = { cli, cap: "" };
const patient = { timeout: 30_000 };
const stopAll = "Stop all masters before you start this version";

test.for([
  { release: "0.1.0", cap: "", engine: "SQLite" },
  { release: "0.6.0", cap: "", engine: "SQLite" },
  { release: "0.10.0", cap: "", engine: "SQLite" },
  { release: "0.11.0", cap: "10", engine: "SQLite" },
  { release: "0.10.0", cap: "", engine: "PostgreSQL (needs PostgreSQL)" },
  { release: "0.10.0", cap: "", engine: "etcd (needs etcd)" },
] as const)(
  "a master does not start beside $release (cap $cap), but right after its crash, on $engine",
  async ({ release, cap, engine }, { skip }) => {
    const [isPostgres, isEtcd] = [engine.startsWith("PostgreSQL"), engine.startsWith("etcd")];
    skip((isPostgres && !hasPostgres()) || (isEtcd && !findEtcd()));
    await using postgres = isPostgres ? await Postgres.start() : undefined;
    await using etcd = isEtcd ? await EtcdCluster.start({ members: 1 }) : undefined;
    const journal = postgres?.journalUrl() ?? etcd?.url("/skein");
    await using site = await startSite(programOf(release, cap), journal);
    const { cluster, m1, m2, start } = site;
    await m2.stop();

    const held = cap && ` with the feature level held at ${cap}`;
    const refusal = `Master m1 is running Skein ${release}${held}, and cannot share a cluster`;
    await expect(start(m2, current)).rejects.toThrow(refusal);
    expect([m2.child.exitCode, cluster.stderr]).toEqual([5, expect.stringContaining(stopAll)]);
    expect(await leads(m1)).toBe(true);

    await m1.kill();
    await start(m2, current);
    await expect.poll(() => leads(m2), patient).toBe(true);
    // The record of m1 holds back the newest level until m1 is upgraded or forgotten.
    expect(await m2.status()).toMatchObject({ featureLevel: lowestLevelCap });
    expect(await m2.status()).not.toHaveProperty("levelHold");
    await start(m1, current);
    await expect.poll(() => m2.status(), patient).toMatchObject({ featureLevel: featureLevels[1] });
  },
);

test("a frozen leader of an older release does not delay the upgrade, and halts when it wakes", async () => {
  await using site = await startSite(programOf("0.10.0"));
  const { cluster, m1, m2, start } = site;
  await m2.stop();
  m1.pause();
  await start(m2, current);
  await expect.poll(() => leads(m2), patient).toBe(true);
  m1.resume();
  await expect.poll(() => m1.lives, patient).toBe(false);
  expect(await leads(m2)).toBe(true);
  expect(cluster.stderr).toContain("too old for the journal");
});

// A release that checks no level fails at the first batch that it cannot decode, or runs until its hello is refused.
test.for([
  { release: "0.1.0", cap: "11", says: "entries of format 2 are unknown" },
  { release: "0.6.0", cap: "11", says: "entries of format 2 are unknown" },
  {
    release: "0.8.0",
    cap: "11",
    says: `cannot read what this cluster writes. Upgrade it to ${version}`,
  },
  { release: "0.1.0", cap: "", says: "storageSeen" },
  { release: "0.8.0", cap: "", says: "Upgrade this master to the version that the others run" },
  { release: "0.10.0", cap: "", says: "too old for the journal" },
] as const)(
  "a master of $release does not join a newer cluster (cap $cap), and is not recorded",
  async ({ release, cap, says }) => {
    await using site = await startSite({ ...current, cap });
    const { cluster, m1, m2, spawn } = site;
    await m2.stop();
    rmSync(m2.own, { recursive: true });
    const recorded = await mastersOnRecord(cluster);
    spawn(m2, programOf(release));
    await expect.poll(() => cluster.stderr, patient).toContain(says);
    expect((await m1.status())?.masters.standingBy).toEqual([]);
    expect(await mastersOnRecord(cluster)).toEqual(recorded);
  },
);

test("a standby follows the previous release below its level, and raises the level when it takes over", async () => {
  await using site = await startSite(programOf("0.10.0"), undefined, 3);
  const { cluster, m1, m2, start } = site;
  // The record of m3 keeps the level at 10.
  await cluster.killAll();
  await start(m1, programOf(previousRelease));
  await expect.poll(() => leads(m1), patient).toBe(true);
  await start(m2, current);
  await expect.poll(async () => (await m1.status())?.masters.standingBy, patient).toEqual(["m2"]);
  expect(await m2.status()).toMatchObject({ featureLevel: 10 });
  await m1.stop();
  await expect.poll(() => leads(m2), patient).toBe(true);
  expect(await m2.status()).toMatchObject({ featureLevel: lowestLevelCap });
});

test("the launcher replaces the local master of an older release", async () => {
  const data = mkdtempSync(join(tmpdir(), "skein-older-"));
  // With the variables of a test runner, a local master would exit with its launcher.
  const { PATH, XDG_STATE_HOME, XDG_CONFIG_HOME } = process.env;
  const options = { ...patient, env: { PATH, XDG_STATE_HOME, XDG_CONFIG_HOME } };
  const run = (program: Program, ...args: string[]) =>
    promisify(execFile)(process.execPath, [program.cli, ...args, "--data", data], options);
  onTestFinished(async () => {
    await run(current, "master", "stop");
    rmSync(data, { recursive: true });
  });
  await run(programOf("0.8.0"), "master", "--ensure");
  await run(current, "master", "--ensure");
  const status = async (): Promise<unknown> =>
    JSON.parse((await run(current, "status", "--json")).stdout);
  const upgraded = { master: { version }, featureLevel: featureLevels[1] };
  await expect.poll(status, patient).toMatchObject(upgraded);
});

function programOf(release: Release, cap = ""): Program {
  const one = installed.get(release) ?? installRelease(release);
  installed.set(release, one);
  return { cli: one.cli, cap };
}

/** Starts a cluster that m1 leads, and waits until the other masters are on record. */
async function startSite(first: Program, journal?: string, masters = 2) {
  let program = first;
  const cluster = await ProcessCluster.start({
    workers: 0,
    masters,
    ...(journal && { journal }),
    cli: () => program.cli,
    env: () => ({ SKEIN_FEATURE_LEVEL: program.cap }),
  });
  const [m1, m2] = cluster.masters;
  if (!m1 || !m2) throw new Error("a site has at least two masters");
  const spawn = (master: MasterProcess, next: Program) => {
    program = next;
    master.spawn();
  };
  const start = async (master: MasterProcess, next: Program) => {
    spawn(master, next);
    await master.answers();
  };
  const standbys = async () => (await m1.status())?.masters.standingBy;
  onTestFinished(() => cluster.killAll());
  await expect.poll(standbys, patient).toHaveLength(masters - 1);
  return {
    cluster,
    m1,
    m2,
    spawn,
    start,
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

/** The entries that have recorded a master in the cluster's SQLite journal. */
async function mastersOnRecord({ dir }: ProcessCluster) {
  await using journal = await openJournal(`sqlite:${join(dir, "journal.db")}`);
  return (await journal.readAfter(0))
    .flatMap(({ bytes, format }) => decodeEntries(bytes, format))
    .filter(({ kind }) => kind === "elected" || kind === "masterJoined");
}

async function leads(master: MasterProcess): Promise<boolean> {
  return (await master.status())?.master.leads === true;
}
