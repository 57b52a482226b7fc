/** Runs the soak of deploys: a deployment from one database URL, one planned change after the other, and the audit. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { JobView } from "skein";
import type { Page } from "skein/client";
import { readNotes } from "../../../bench/lib/task-notes.ts";
import { auditFlows, countEffects } from "../../processes/jobs/flow-audit.ts";
import type { Told } from "../../processes/jobs/flow-load.ts";
import { startPgBouncer } from "../../tools/pgbouncer.ts";
import { Postgres, postgresPassword } from "../../tools/postgres.ts";
import { eventually } from "../fleet.ts";
import { Platform } from "../platform.ts";
import { Deployment } from "./deployment.ts";
import { publicName } from "./front.ts";
import { auditParcels } from "./parcels.ts";
import { drain, isConnectedToDatabase, Site, stop, type SiteOptions } from "./site.ts";

export interface SoakOptions extends Omit<SiteOptions, "folder"> {
  readonly print: (line: string) => void;
}

interface Run extends SoakOptions {
  readonly site: Site;
  readonly postgres: Postgres;
  readonly deployment: Deployment;
  readonly outage: { from: number; to: number };
}

type Change = readonly [name: string, make: (run: Run) => Promise<void>];

const deploy: Change = ["deploy", ({ deployment }) => deployment.deploy()];

/** Ten deploys, five replacements and a restart. A replacement comes last, so the instances at rest have followed one. */
const changes: readonly Change[] = [
  deploy,
  ["brief overlap", ({ deployment }) => deployment.overlapBriefly()],
  deploy,
  deploy,
  ["stop, pause, start", ({ deployment }) => deployment.stopThenStart({ pauses: true })],
  deploy,
  ["switched overlap with a deploy", ({ deployment }) => deployment.overlapSwitched()],
  deploy,
  ["restart of PostgreSQL", restartPostgres],
  deploy,
  deploy,
  ["shared overlap", ({ deployment }) => deployment.overlapShared()],
  deploy,
  deploy,
  ["stop, start", ({ deployment }) => deployment.stopThenStart()],
];

/** A replacement needs one election. Masters that depose each other in turns need at least three. */
const electionsMax = 2;

/** Returns what is wrong. */
export async function soakDeploys(options: SoakOptions): Promise<string[]> {
  await using postgres = await Postgres.start();
  await createRole(postgres);
  await using pooler = options.router ? undefined : await startPgBouncer(postgres, "shop");
  const socket = { folder: postgres.folder, port: (pooler ?? postgres).port };
  await using platform = await Platform.start(socket, ["database", publicName]);
  const folder = mkdtempSync(join(tmpdir(), "skein-deploys-"));
  const site = new Site(platform, await platform.addHost("operator"), { ...options, folder });
  const wrong: string[] = [];
  try {
    const deployment = await Deployment.start(site);
    const run = { ...options, site, postgres, deployment, outage: { from: 0, to: 0 } };
    await makeChanges(run);
    await comeToRest(run);
    wrong.push(...(await audit(run)));
  } catch (error) {
    wrong.push(String(error));
  }
  wrong.unshift(...notesOf(site, "wrong").map((note) => String(note[2])));
  for (const { host, process } of site.instances) {
    const output = process.stdout + process.stderr;
    if (output.includes(postgresPassword)) wrong.push(`${host.name} has printed the password`);
  }
  if (wrong.length > 0) return [`The ledger and the logs are in ${folder}.`, ...wrong];
  rmSync(folder, { recursive: true });
  return [];
}

/** The role owns only Skein's schema. It needs its password even on the socket, through which the hosts connect. */
async function createRole(postgres: Postgres): Promise<void> {
  const rules = [
    "local all test trust",
    "local all shop scram-sha-256",
    "host all shop all scram-sha-256",
  ];
  const [file = ""] = await postgres.query("show hba_file");
  writeFileSync(file, `${rules.join("\n")}\n`);
  await postgres.query(`create role shop login password '${postgresPassword}';
    create schema skein authorization shop;
    revoke temporary on database postgres from public;
    create table parcels (n int);
    grant insert on parcels to shop;
    select pg_reload_conf()`);
}

async function makeChanges(run: Run): Promise<void> {
  const { site, print } = run;
  let term = await termOf(run);
  for (const [name, make] of changes) {
    const [began, before] = [Date.now(), notesOf(site, "enqueued").length];
    await make(run);
    await untilAllEnqueue(run);
    const elections = (await termOf(run)) - term;
    term += elections;
    const slowestMs = slowestOf(notesOf(site, "enqueued").slice(before));
    const seconds = Math.round((Date.now() - began) / 1_000);
    print(`${name}: ${seconds} s, elections: ${elections}, slowest enqueue: ${slowestMs} ms`);
    if (elections > electionsMax) throw new Error(`${name}: there were ${elections} elections`);
  }
}

async function restartPostgres(run: Run): Promise<void> {
  run.outage.from = Date.now();
  await run.postgres.stop();
  await sleep(5_000);
  await run.postgres.restart();
  // PgBouncer refuses its clients for a little longer.
  await untilAllEnqueue(run);
  run.outage.to = Date.now();
}

/** Every instance must recover on its own, before the next deploy replaces it. */
async function untilAllEnqueue({ site, deployment }: Run): Promise<void> {
  const since = Date.now();
  await eventually(async () => {
    const later = notesOf(site, "enqueued").filter(([, , began]) => Number(began) >= since);
    return new Set(later.map(([, instance]) => instance)).size === deployment.shops.length;
  });
}

async function termOf({ postgres }: Run): Promise<number> {
  const [term] = await postgres.query("select max(term) from skein.batches");
  return Number(term);
}

async function comeToRest({ site, deployment: { shops, master } }: Run): Promise<void> {
  await Promise.all(shops.map(drain));
  // The last parcels sleep for much longer than the outbox and the hook take to create a job.
  await eventually(async () => {
    await sleep(2_000);
    return (await site.command<Page<JobView>>("job list --state unfinished")).total === 0;
  });
  if (!isConnectedToDatabase(master)) throw new Error("the master's connections are not visible");
  if (shops.some(isConnectedToDatabase))
    throw new Error("an instance at rest is connected to the database");
  await Promise.all(shops.map(stop));
}

async function audit({ site, postgres, outage, print }: Run): Promise<string[]> {
  const { items } = await site.command<Page<JobView>>("job list --children --limit 100000");
  const notes = readNotes(site.ledger);
  const told = new Map(
    notesOf(site, "told").map(([, n, text = ""]) => [Number(n), JSON.parse(text) as Told]),
  );
  const committed = await postgres.query("select n from parcels");
  const enqueues = notesOf(site, "enqueued");
  const counts = {
    jobs: items.length,
    effects: countEffects(notes).distinct + notesOf(site, "parcel").length,
    "orders and mails": told.size,
    streams: notesOf(site, "accepted").length,
    "committed enqueues in SQL": committed.length,
    "calls of enqueue": enqueues.length,
  };
  const totals = Object.entries(counts);
  print(`audited: ${totals.map(([what, count]) => `${count} ${what}`).join(", ")}.`);
  print(`The slowest enqueue took ${slowestOf(enqueues)} ms.`);
  print(`${notesOf(site, "aborted").length} of the application's own transactions failed.`);
  const jobs = items.filter(({ task, state }) => task !== "parcel" || state !== "succeeded");
  return [
    ...auditFlows({ told, notes, jobs, killed: new Set() }),
    ...auditParcels({ notes, committed, outage }),
    ...totals.flatMap(([what, count]) => (count === 0 ? `there were no ${what}` : [])),
  ];
}

function notesOf(site: Site, what: string): string[][] {
  return readNotes(site.ledger).filter(([first]) => first === what);
}

function slowestOf(enqueues: readonly string[][]): number {
  return Math.max(...enqueues.map((note) => Number(note[3])));
}
