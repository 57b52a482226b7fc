// Masters notice a restore of PostgreSQL by its identity, although no process remembers the newer batches (X35).
import { cpSync } from "node:fs";
import { beforeEach, describe, expect, test } from "vitest";
import { silentLog } from "../../../src/lib/log.ts";
import { listening, newFolder, patient } from "../../../src/master/listening.fixture.ts";
import { discardCluster, takeOverCluster } from "../../../src/master/rename-cluster.ts";
import { moveJournal } from "../../../src/master/storage/moving/move-journal.ts";
import { hasPgBouncer, startPgBouncer } from "../../tools/pgbouncer.ts";
import { hasPostgres, Postgres, postgresPassword } from "../../tools/postgres.ts";

type Master = Awaited<ReturnType<typeof listening>>;

const role = `create role app login password '${postgresPassword}'; grant create on database postgres to app`;
const functions = "function pg_control_system(), pg_current_wal_lsn()";

function urlOf(...servers: { readonly port: number }[]): string {
  const hosts = servers.map(({ port }) => `127.0.0.1:${port}`).join();
  return `postgres://app:${postgresPassword}@${hosts}/postgres`;
}

const start = (journalUrl: string, id = "m1") => listening(newFolder(), { journalUrl, id });

async function lossesOf(master: Master): Promise<string[]> {
  await master.shows("/v1/status", /"leads":true/);
  const { json } = await master.call("/v1/overview");
  const attention = json["attention"] as { text: string; loss?: number }[]; // The route's schema says so.
  return attention.filter(({ loss }) => loss !== undefined).map(({ text }) => text);
}

/** Runs a master on an empty disk, and returns the losses that are open when it begins to lead. */
async function lossesAt(server: { readonly port: number }): Promise<string[]> {
  await using master = await start(urlOf(server));
  return await lossesOf(master);
}

const oneLoss = (cause: string) => [expect.stringContaining(cause)];

/** Waits until the leader has recorded an identity after this many earlier ones. */
const hasVouched = (server: Postgres, earlier: number) =>
  expect
    .poll(
      () => server.query("select 1 from skein.batches where position('storageSeen' in bytes) > 0"),
      patient,
    )
    .toHaveLength(earlier + 1);

async function reloadData(server: Postgres): Promise<void> {
  const tables = await server.query(
    "select 'skein.' || tablename from pg_tables where schemaname = 'skein'",
  );
  const dump = await server.dump("--data-only");
  await server.restore(`begin; truncate ${tables.join()};\n${dump}\ncommit;`);
}

describe.skipIf(!hasPostgres())("a master with an unprivileged role (needs PostgreSQL)", () => {
  let postgres: Postgres;
  beforeEach(async () => {
    postgres = await Postgres.start();
    await postgres.query(role);
    expect(await lossesAt(postgres)).toEqual([]);
    return () => postgres[Symbol.asyncDispose]();
  });

  test("opens no loss after a restart, a crash or a vacuum", async () => {
    await postgres.restart();
    expect(await lossesAt(postgres)).toEqual([]);
    await postgres.query("vacuum freeze");
    await postgres.query("vacuum full");
    await postgres.crash();
    await postgres.restart();
    expect(await lossesAt(postgres)).toEqual([]);
  });

  test("opens one loss for each dump that is restored into the same server", async () => {
    await postgres.restore(await postgres.dump("--clean"));
    expect(await lossesAt(postgres)).toEqual(oneLoss("restored from a dump"));
    expect(await lossesAt(postgres)).toHaveLength(1);
    await reloadData(postgres);
    expect(await lossesAt(postgres)).toHaveLength(2);
  });

  test("opens a loss in a new server", async () => {
    await using other = await Postgres.start();
    await other.query(role);
    await other.restore(await postgres.dump());
    expect(await lossesAt(other)).toEqual(oneLoss("another PostgreSQL server"));
  });

  test("opens a loss after a point-in-time recovery", async () => {
    await using recovered = await postgres.recovered();
    expect(await lossesAt(recovered)).toEqual(oneLoss("recovered to an earlier time"));
  });

  test("opens one loss after a take-over of an identical copy, and none after a discard", async () => {
    await using copy = await postgres.copy();
    expect(await lossesAt(copy)).toEqual([]);
    const url = urlOf(copy);
    const lossesAs = async (clusterName: string) => {
      await using master = await listening(newFolder(), { journalUrl: url, clusterName });
      return await lossesOf(master);
    };
    for (const wasDone of [false, true]) {
      expect(await takeOverCluster({ url, name: "staging" })).toMatchObject({ wasDone });
      expect(await lossesAs("staging")).toEqual(oneLoss("taken over"));
    }
    await discardCluster({ url, name: "preview", confirm: `127.0.0.1:${copy.port}/postgres` });
    expect(await lossesAs("preview")).toEqual([]);
  });

  test("opens no loss after a move from SQLite, unless the directory was a copy", async () => {
    const [original, copy] = [newFolder(), newFolder()];
    {
      await using master = await listening(original);
      expect(await lossesOf(master)).toEqual([]);
    }
    cpSync(original, copy, { recursive: true });
    for (const dataDir of [original, copy]) {
      await moveJournal({ dataDir, url: postgres.journalUrl(), log: silentLog });
      await using moved = await listening(dataDir);
      expect(await lossesOf(moved)).toEqual(dataDir === copy ? oneLoss("was copied") : []);
    }
  });

  test("records no identity while the level is capped, and adopts it afterward", async () => {
    const journalUrl = `${urlOf(postgres)}?skein_schema=capped`;
    const partsAt = async (featureLevel?: number) => {
      await using master = await listening(newFolder(), { journalUrl, featureLevel });
      expect(await lossesOf(master)).toEqual([]);
      return (await master.call("/v1/masters")).json["storageParts"];
    };
    expect(await partsAt(11)).toBeUndefined();
    await postgres.restore(await postgres.dump("--clean"));
    expect(await partsAt()).toEqual(["system", "timeline", "database", "row"]);
  });

  test("takes no revoked or granted function for a change, and still notices a dump", async () => {
    await postgres.query(`revoke execute on ${functions} from public`);
    {
      await using master = await start(urlOf(postgres));
      expect(await lossesOf(master)).toEqual([]);
      const { storageParts } = (await master.call("/v1/masters")).json;
      expect(storageParts).toEqual(["database", "row"]);
    }
    await postgres.query(`grant execute on ${functions} to public`);
    expect(await lossesAt(postgres)).toEqual([]);
    await postgres.query(`revoke execute on ${functions} from public`);
    await reloadData(postgres);
    expect(await lossesAt(postgres)).toEqual(oneLoss("restored from a dump"));
    expect(postgres.log).not.toContain("permission denied");
  });

  test.for([
    ["no loss if the leader survives", true],
    ["a loss if only a standby survives", false],
  ] as const)("opens, after a promotion, %s", async ([, survives]) => {
    await using replica = await postgres.synchronousStandby();
    const url = urlOf(postgres, replica);
    await using leader = await start(url);
    expect(await lossesOf(leader)).toEqual([]);
    await using standby = await start(url, "m2");
    await leader.shows("/v1/masters", /"standing by"/);
    await postgres.crash();
    // Both masters stay without a database for longer than a standby waits for a silent leader.
    await expect.poll(async () => (await standby.call("/readyz")).status, patient).toBe(503);
    if (!survives) await leader.stop();
    await replica.promote();
    if (survives) await hasVouched(replica, 1);
    await leader.stop();
    expect(await lossesOf(standby)).toEqual(survives ? [] : oneLoss("a replica was promoted"));
  });

  test("halts if the promoted replica lacks a batch, and its successor opens one loss", async () => {
    await using replica = await postgres.synchronousStandby();
    await using leader = await start(urlOf(postgres, replica));
    expect(await lossesOf(leader)).toEqual([]);
    await postgres.set("synchronous_standby_names", "");
    await replica.stop();
    const body = { spec: { task: "pay", code: { kind: "command", argv: ["true"] } }, inputs: [1] };
    expect((await leader.call("/v1/jobs", { body })).status).toBe(201);
    await postgres.crash();
    await replica.restart();
    await replica.promote();
    expect(await leader.closed).toContain("seen earlier");
    await leader.stop();
    await using successor = await start(urlOf(replica));
    expect(await lossesOf(successor)).toHaveLength(1);
    const memos = "select 1 from skein.memos where name like 'lost-batches-%'";
    await expect.poll(() => replica.query(memos), patient).toEqual([]);
    expect(await lossesOf(successor)).toEqual(oneLoss("a replica was promoted"));
  });

  test.skipIf(!hasPgBouncer())(
    "vouches and notices through a pooler (needs PgBouncer)",
    async () => {
      await using pooler = await startPgBouncer(postgres, "app");
      {
        await using leader = await start(urlOf(pooler));
        expect(await lossesOf(leader)).toEqual([]);
        await postgres.query("update skein.memos set text = text where name = 'seal'");
        await hasVouched(postgres, 1);
      }
      expect(await lossesAt(pooler)).toEqual([]);
      await reloadData(postgres);
      expect(await lossesAt(pooler)).toEqual(oneLoss("restored from a dump"));
    },
  );
});
