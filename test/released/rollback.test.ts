// An upgrade that caps the feature level is rolled back to the real package of the previous release, and repeated.

import { execFile } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { createProducer } from "skein/producer";
import { afterAll, expect, test } from "vitest";
import { lowestLevelCap } from "../../src/core/masters/feature-level.ts";
import { version } from "../../src/lib/version.ts";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { projectOf } from "../tools/document-programs.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { installRelease, previousRelease } from "./releases.ts";

const old = installRelease(previousRelease);
afterAll(() => old[Symbol.dispose]());

const cap = String(lowestLevelCap);
const previous = { version: previousRelease, cli: old.cli, cap, featureLevel: lowestLevelCap };
const capped = { ...previous, version, cli };
const raised = { ...capped, cap: "", featureLevel: lowestLevelCap + 1 };
type Stage = typeof capped;

/** An input of this size is stored outside the journal. */
const inputBytes = 1_000_000;
const patient = { timeout: 60_000 };

test("an application with `data` is upgraded, rolled back and upgraded again in one folder", async () => {
  await using project = await projectOf(new Map());
  const [data, ledger] = [join(project.folder, "data"), join(project.folder, "ledger")];
  const stages = [previous, capped, previous, raised];
  try {
    for (const [n, stage] of stages.entries()) {
      await deploy(n + 1, stage, { DATA: data, LEDGER: ledger, SKEIN_FEATURE_LEVEL: stage.cap });
      const status: unknown = JSON.parse(await node([cli, "status", "--json", "--data", data]));
      expect(status).toMatchObject(statusOf(stage));
      if (stage !== capped) continue;
      // An operator's shell lacks the variable.
      await node([cli, "master", "stop", "--data", data]);
      await node([cli, "master", "--ensure", "--data", data]);
      expect(await node([cli, "status", "--data", data])).toContain(`held at ${cap} by m1`);
      // An application replaces only an older master.
      await node([old.cli, "master", "stop", "--data", data]);
    }
  } finally {
    await node([cli, "master", "stop", "--data", data]);
  }
  expectEffects(ledger, stages);
});

test.for(["SQLite", "PostgreSQL (needs PostgreSQL)"])(
  "the previous release continues from the snapshots of a capped master on %s",
  async (engine, { skip }) => {
    skip(engine !== "SQLite" && !hasPostgres());
    await using postgres = engine !== "SQLite" ? await Postgres.start() : undefined;
    let stage: Stage = previous;
    const journal = postgres?.journalUrl({ schema: "skein" });
    await using cluster = await ProcessCluster.start({
      workers: 0,
      ...(journal && { journal }),
      cli: () => stage.cli,
      env: () => ({ SKEIN_FEATURE_LEVEL: stage.cap, SKEIN_SNAPSHOT_BATCHES: "20" }),
    });
    await using skein = await cluster.connect();
    const jobs = createProducer({ skein });
    const ledger = join(cluster.dir, "ledger");
    const token = await cluster.appToken("travel");
    const env = { LEDGER: ledger, SKEIN_URL: cluster.url, SKEIN_TOKEN: token };
    const enqueue = (bytes: number, id: string) =>
      postgres?.query(`select skein.enqueue('measure', to_json(repeat('x', ${bytes})), '${id}')`);

    const masters = [previous, capped, capped, previous, raised];
    const apps = [previous, previous, capped, previous, raised];
    for (const [n, next] of masters.entries()) {
      if (next !== stage) {
        await cluster.stopMaster();
        if (postgres) rmSync(join(cluster.dir, "masters"), { recursive: true });
        stage = next;
        await cluster.startMaster();
      }
      const status = await skein.client.status();
      expect(status).toMatchObject(statusOf(stage));
      // Each version must also accept the tokens that the other has derived from the database.
      const derived = journal && n > 0 && { LEDGER: ledger, DATABASE_URL: journal };
      if (derived && stage === capped)
        expect(await node([cli, "status", "--database"], derived)).toContain("held at");
      await deploy(n + 1, apps[n] ?? stage, derived || env);
      // The next master then depends on a snapshot or a cluster checkpoint that this one has written.
      const trimmed = async () => {
        await jobs.enqueue("measure", "", { delay: "1d" });
        return (await skein.client.status()).journal.trimmed;
      };
      await expect.poll(trimmed, patient).toBeGreaterThan(status.journal.index);
      if (!postgres) continue;
      if (n > 0) expect(await jobs.job("measure", `row-${n - 1}`).result()).toBe(300_000 + n - 1);
      await enqueue(300_000 + n, `row-${n}`);
    }
    expectEffects(ledger, apps);
    expect(cluster.errors).toEqual([]);
  },
);

test("two masters are upgraded and rolled back one at a time, and the level rises with the last cap", async () => {
  let stage: Stage = previous;
  const env = () => ({ SKEIN_FEATURE_LEVEL: stage.cap });
  const options = { workers: 0, masters: 2, cli: () => stage.cli, env };
  await using cluster = await ProcessCluster.start(options);
  const status = async () => (await cluster.leader()).status();
  const restart = async (place: number, next: Stage) => {
    await expect.poll(async () => (await status())?.masters.standingBy, patient).toHaveLength(1);
    const master = cluster.masters[place];
    await master?.stop();
    stage = next;
    master?.spawn();
    await master?.answers();
    return expect.poll(() => master?.status(), patient);
  };
  // The leader that records this cap runs the previous release.
  await (await restart(1, capped)).toMatchObject({ levelHold: { masters: ["m2"] } });
  await (await restart(0, capped)).toMatchObject({ levelHold: { masters: ["m1", "m2"] } });
  await (await restart(0, previous)).toMatchObject(statusOf(previous));
  await (await restart(1, capped)).toMatchObject({ leader: { id: "m1" } });
  await (await restart(0, raised)).toMatchObject(statusOf(capped));
  await (await restart(1, raised)).toMatchObject(statusOf(raised));
  expect(cluster.errors).toEqual([]);
  await expect(restart(1, capped)).rejects.toThrow(`cannot be held at ${cap}`);
});

function statusOf({ version, featureLevel }: Stage) {
  return { master: { version }, featureLevel };
}

async function deploy(n: number, stage: Stage, env: NodeJS.ProcessEnv): Promise<void> {
  const app = readFileSync(join(import.meta.dirname, "rollback-app.mjs"), "utf8");
  const skein = stage === previous ? old.folder : undefined;
  await using project = await projectOf(new Map([["app.mjs", app]]), skein);
  const own = { ...env, INPUT_BYTES: String(inputBytes) };
  await node(["app.mjs", String(n)], own, project.folder);
}

async function node(args: readonly string[], env: NodeJS.ProcessEnv = {}, cwd?: string) {
  // With the variables of a test runner, a local master would exit with its application.
  const { PATH, XDG_STATE_HOME, XDG_CONFIG_HOME } = process.env;
  const options = { ...patient, cwd, env: { PATH, XDG_STATE_HOME, XDG_CONFIG_HOME, ...env } };
  return (await promisify(execFile)(process.execPath, args, options)).stdout;
}

function expectEffects(ledger: string, apps: readonly Stage[]): void {
  const expected = apps.flatMap((_, place) => {
    const n = place + 1;
    const finished = [
      `ship paid-${n}`,
      `undo cancelled-${n} book`,
      `quote-${n} in ${n + 1}`,
      `later-${n} ${inputBytes}`,
    ];
    const begun = [`paid-${n}`, `cancelled-${n}`].flatMap((id) => [`book ${id}`, `notify ${id}`]);
    return [...begun, `quote-${n} in ${n}`, ...(n < apps.length ? finished : [])];
  });
  expect(readFileSync(ledger, "utf8").trimEnd().split("\n").toSorted()).toEqual(
    expected.toSorted(),
  );
}
