// What masters, `skein status` and `skein doctor` do and say when PostgreSQL misbehaves or its credentials change.
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { CheckResult } from "../../../src/cli/doctor/check-result.ts";
import { run } from "../../../src/cli/fakes.fixture.ts";
import { fill } from "../../../src/journal/batches.fixture.ts";
import { openJournal } from "../../../src/journal/engines.ts";
import { databaseOf } from "../../../src/journal/postgres/database.ts";
import { logTable } from "../../../src/journal/postgres/logs.ts";
import { partsStore } from "../../../src/journal/postgres/parts.ts";
import { swapSecrets } from "../../../src/journal/postgres/secrets.ts";
import { MemoryStore } from "../../../src/lib/objects/memory-store.fixture.ts";
import { filesOf } from "../../../src/master/storage/checkpoints/manifest.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { CheckpointCluster, spec, type Started } from "./checkpoint-cluster.ts";

let postgres: Postgres;

/** A cluster with a role of its own, whose URL is in a file. */
async function withOwnRole() {
  const cluster = new CheckpointCluster(postgres);
  const role = cluster.schema;
  await postgres.query(
    `create role ${role} login password 'first'; create schema ${role} authorization ${role}`,
  );
  const urlWith = (password: string) =>
    cluster.journalUrl.replace(/\/\/.*@/, `//${role}:${password}@`);
  const file = join(cluster.newFolder(), "url");
  writeFileSync(file, urlWith("first"));
  const master = await cluster.start({ journalUrl: urlWith("first"), journalUrlFile: file });
  await cluster.work(master);
  /** Changes the role, and ends its sessions. */
  const alter = (how: string) =>
    postgres
      .query(`alter role ${role} ${how}`)
      .then(() =>
        postgres.query(
          `select pg_terminate_backend(pid, 5000) from pg_stat_activity where usename = '${role}'`,
        ),
      );
  return { cluster, master, file, urlWith, alter };
}

function cli(line: string, { url, token, dataDir }: Started, more = {}) {
  const SKEIN_DATA = join(dataDir, "elsewhere");
  return run(line, { env: { SKEIN_URL: url, SKEIN_TOKEN: token, SKEIN_DATA, ...more } });
}

async function doctor(master: Started, more = {}) {
  const { stdout } = await cli("doctor --json", master, more);
  // The command's output has this form.
  const { checks } = JSON.parse(stdout) as { checks: CheckResult[] };
  return (name: string) => JSON.stringify(checks.find(({ check }) => check === name));
}

const statusOf = (master: Started) => cli("status", master).then((ran) => ran.stdout + ran.stderr);

function refusalOf({ client }: Started): Promise<string> {
  return client.submit({ spec, inputs: ["input"] }, { retryMs: 0 }).then(
    () => "accepted",
    (error: Error & { code?: string; hint?: string }) =>
      `${error.code}: ${error.message} ${error.hint}`,
  );
}

describe.skipIf(!hasPostgres())("the diagnosis (needs PostgreSQL)", () => {
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());

  test("a read-only database is named while the leader is idle, gets no writes, and costs no rebuild", async () => {
    const { cluster, master, urlWith, alter } = await withOwnRole();
    await using journal = await openJournal(urlWith("first"));
    await alter("set default_transaction_read_only = on");
    await expect.poll(() => statusOf(master)).toMatch(/is\s+read-only.*writable/s);
    await expect.poll(() => cluster.log).toContain("the database is read-only");
    const logged = cluster.log.length;
    expect(await refusalOf(master)).toMatch(/^stalled.*read-only.*writable again/);
    expect(cluster.log.slice(logged)).not.toContain("rebuilding");
    const found = await doctor(master, { SKEIN_JOURNAL: urlWith("first") });
    for (const check of ["database", "cluster"]) expect(found(check)).toMatch(/"bad".*read-only/);
    const store = partsStore(databaseOf(journal) ?? expect.unreachable());
    await expect(store.put("a", { size: 0, chunks: [] })).rejects.toThrow("read-only");
    await alter("reset default_transaction_read_only");
    await cluster.work(master);
    await expect.poll(() => statusOf(master)).toContain("Healthy");
  });

  test("a refused password is named, and the next one is taken from the file", async () => {
    const { cluster, master, file, urlWith, alter } = await withOwnRole();
    await alter("password 'second'");
    const cause = /^stalled.*password authentication failed.*SKEIN_JOURNAL_FILE/;
    await expect.poll(() => refusalOf(master)).toMatch(cause);
    expect(await statusOf(master)).toMatch(/password\s+authentication\s+failed/);
    writeFileSync(file, `${urlWith("second")}\n`);
    await cluster.work(master);
    expect(readFileSync(join(master.dataDir, "journal"), "utf8")).toContain(":second@");
    expect(cluster.log).not.toMatch(/:(first|second)@/);
  });

  test("a file that is empty, ahead of the server or names another journal stops nothing", async () => {
    const { cluster, master, file, urlWith, alter } = await withOwnRole();
    for (const [text, warning] of [
      ["", /SKEIN_JOURNAL_FILE.*empty/],
      [`${urlWith("first")}_other`, /names another database or schema/],
      [urlWith("next"), /Healthy/],
    ] as const) {
      writeFileSync(file, text);
      await alter("login");
      await cluster.work(master);
      await expect.poll(async () => (await master.client.status()).verdict).toMatch(warning);
    }
    const other = `select 1 from pg_namespace where nspname = '${cluster.schema}_other'`;
    expect(await postgres.query(other)).toEqual([]);
  });

  test("a warning from the server is reported, and the write counts", async () => {
    const cluster = new CheckpointCluster(postgres);
    const master = await cluster.start();
    await postgres.query(`create function grumble() returns trigger language plpgsql
        as 'begin raise warning ''vacuum soon''; return new; end';
      create trigger grumble before insert on ${cluster.schema}.batches for each row execute function grumble()`);
    await cluster.work(master);
    expect((await doctor(master))("cluster")).toMatch(/"warn".*warns: vacuum soon/);
    await expect.poll(() => cluster.log).toContain("warns: vacuum soon");
    expect(await cluster.query("select barrier from cluster")).toEqual(["0"]);
  });

  test("doctor asks the leader, and a standby also reports the leader's alerts", async () => {
    const cluster = new CheckpointCluster(postgres);
    const leader = await cluster.start();
    await cluster.work(leader);
    const standby = await cluster.start({ id: "m2" });
    await cluster.query("select enqueue('misspelled')");
    // An alert must last before it is recorded. Larger steps would look like a sleep of the machine.
    const levels = async () => {
      cluster.skippedMs += 1_000;
      const { master, attention } = await standby.client.overview();
      return attention.map(({ level, text }) => `${master} ${level} ${text}`).join("\n");
    };
    await expect.poll(levels, { interval: 350 }).toMatch(/m2 bad .*outbox/);
    const found = await doctor(standby);
    expect(found("cluster")).toMatch(/"bad".*outbox/);
    expect(found("database link")).toContain('"ok"');
  });

  test("doctor warns of logged statements and publications, and says how old a backup may be", async () => {
    const cluster = new CheckpointCluster(postgres, { trashMs: { bucket: 2 * 86_400_000 } });
    const journalUrl = `${cluster.journalUrl}&options=-clog_statement%3Dmod`;
    const master = await cluster.start({ journalUrl, objects: { bucket: new MemoryStore() } });
    await postgres.query(`create table public.orders (n int); create publication orders for table public.orders;
      create publication everything for all tables; create publication part for table ${cluster.schema}.logs`);
    await expect
      .poll(async () => (await master.client.status()).database?.publications)
      .toEqual(["everything", "part"]);
    const found = await doctor(master);
    expect(found("database publications")).toMatch(/"warn".*everything/);
    expect(found("database log")).toMatch(/"warn".*log_statement=mod.*skein.enqueue/);
    expect(found("database backups")).toMatch(/"unknown".*usable for 2.*--store-grace/);
    await cluster.query("drop publication orders, everything, part");
  });

  test("no secret or data reaches the log, whether its statement succeeds or fails", async () => {
    const options =
      "-clog_statement=all -clog_min_duration_statement=0 -clog_parameter_max_length_on_error=-1";
    const url = postgres.journalUrl({ schema: "logged" });
    await using journal = await openJournal(`${url}&options=${encodeURIComponent(options)}`);
    const database = databaseOf(journal) ?? expect.unreachable();
    const secret = randomBytes(15).toString("base64url");
    const bytes = Buffer.from(secret.repeat(3));
    const secrets = { tokenHash: secret, pin: "pin", token: secret, key: secret };
    const start = postgres.log.length;
    expect(await swapSecrets(database, undefined, secrets)).toEqual(secrets);
    await logTable(database, "m1").add(0, bytes);
    await partsStore(database).put("a", { size: bytes.length, chunks: [bytes] });
    await fill(journal, { count: 1, size: 50_000 });
    await postgres.query("alter table logged.batches rename to away");
    await expect(database.callAppend([1, "", 1, "", "", bytes])).rejects.toThrow("does not exist");
    await postgres.query("alter table logged.away rename to batches");
    const again = partsStore(database).put("a", { size: bytes.length, chunks: [bytes] });
    await expect(again).rejects.toThrow("duplicate key");
    await postgres.query("alter table logged.cluster add check (token is null) not valid");
    await expect(swapSecrets(database, secrets, secrets)).rejects.toThrow("check constraint");
    await expect
      .poll(() => postgres.log.slice(start))
      .toMatch(/ERROR.*check constraint.*STATEMENT/s);
    const log = postgres.log.slice(start);
    expect(log).toContain('fastpath function call: "append"');
    const encoded = Buffer.from(secret.slice(0, 18));
    for (const form of ["utf8", "hex", "base64"] as const)
      expect(log).not.toContain(encoded.toString(form));
    expect(log).not.toMatch(/[\w+/]{200}/);
  });

  test("a database whose checkpoints have left the bucket is called an old backup", async () => {
    const bucket = new MemoryStore();
    const cluster = new CheckpointCluster(postgres, { objects: { bucket } });
    await (await cluster.startAndTrim()).stop();
    await bucket.delete((await cluster.rows()).flatMap(filesOf).map(({ key }) => key));
    await expect(cluster.start()).rejects.toMatchObject({
      code: "older_copy",
      message: expect.stringContaining("older than --store-grace"),
    });
  });
});
