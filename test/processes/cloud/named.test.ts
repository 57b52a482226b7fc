// A named cluster keeps other masters away from its database and from every copy of it (M13).
import { beforeEach, describe, expect, test } from "vitest";
import { shownUrl } from "../../../src/locations/journal-url.ts";
import { MemoryStore } from "../../../src/lib/objects/memory-store.fixture.ts";
import { listening, newFolder, patient } from "../../../src/master/listening.fixture.ts";
import type { MasterOptions } from "../../../src/master/master.ts";
import {
  confirmationOf,
  discardCluster,
  takeOverCluster,
} from "../../../src/master/rename-cluster.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";

let masters = 0;
const urlOf = (server: Postgres) => server.journalUrl({ schema: "skein" });
const start = (server: Postgres, clusterName?: string, more: Partial<MasterOptions> = {}) =>
  listening(newFolder(), { journalUrl: urlOf(server), id: `m${++masters}`, clusterName, ...more });
/** The options of a discard that was confirmed for this server. */
const confirmed = (server: Postgres, name: string) => {
  const url = urlOf(server);
  return { url, name, confirm: confirmationOf(shownUrl(url)) };
};
type Master = Awaited<ReturnType<typeof start>>;

async function submit(master: Master): Promise<void> {
  const body = { spec: { task: "payout", code: { kind: "command", argv: ["true"] } }, inputs: [1] };
  await master.shows("/v1/status", /"leads":true/);
  expect((await master.call("/v1/jobs", { body })).json).toHaveProperty("id");
}
const jobsOf = async (master: Master) => (await master.call("/v1/jobs")).json["items"];

async function dumped(original: Postgres): Promise<Postgres> {
  const copy = await Postgres.start();
  await copy.restore(await original.dump());
  return copy;
}

test("a master on SQLite refuses a name", async () => {
  await expect(listening(newFolder(), { clusterName: "production" })).rejects.toThrow(
    "the journal is not in PostgreSQL",
  );
});

describe.skipIf(!hasPostgres())("a named cluster (needs PostgreSQL)", () => {
  let postgres: Postgres;
  beforeEach(async () => {
    postgres = await Postgres.start();
    return () => postgres[Symbol.asyncDispose]();
  });

  test.for([
    ["dump", dumped],
    ["physical copy", (original: Postgres) => original.copy()],
  ] as const)("runs from a %s only after a take-over", async ([, copyOf]) => {
    await using production = await start(postgres, "production");
    await submit(production);
    await using copy = await copyOf(postgres);
    const before = await copy.dump();
    await expect(start(copy)).rejects.toThrow('"production", but SKEIN_CLUSTER is not set');
    await expect(start(copy, "staging")).rejects.toThrow('but SKEIN_CLUSTER is "staging"');
    await submit(production);
    await expect(start(copy, "production")).rejects.toThrow("this database is an older copy");
    expect(await copy.dump()).toBe(before);

    for (const command of [takeOverCluster, discardCluster]) {
      const onOriginal = command(confirmed(postgres, "staging"));
      await expect(onOriginal).rejects.toThrow("A leader or another process is using");
    }
    const renamed = await takeOverCluster({ url: urlOf(copy), name: "staging" });
    expect(renamed).toEqual({ formerName: "production", wasDone: false });
    await expect(start(copy, "production")).rejects.toThrow('is named "staging"');
    await using staging = await start(copy, "staging");
    expect(await jobsOf(staging)).toHaveLength(1);
  });

  test("is discarded in a copy without touching the original's objects", async () => {
    const bucket = new MemoryStore();
    const withBucket = { objects: { bucket }, trashMs: { bucket: 400 } };
    await using production = await start(postgres, "production", withBucket);
    await submit(production);
    await expect.poll(() => [...bucket.objects.keys()].join(), patient).toMatch(/markers\/[1-9]/);
    await production.stop();
    await using copy = await postgres.copy();
    await copy.query("select skein.enqueue('payout')");
    const [original = ""] = await copy.query("select journal_id from skein.cluster");
    const touched: string[] = [];
    bucket.before = (verb, key) => touched.push(`${verb} ${key}`);

    const options = confirmed(copy, "staging");
    // The original's masters are down, so only the confirmation protects it from a wrong URL.
    const before = await postgres.dump();
    for (const confirm of [undefined, options.confirm]) {
      const onOriginal = discardCluster({ ...options, url: urlOf(postgres), confirm });
      await expect(onOriginal).rejects.toThrow('permanently delete the cluster "production"');
    }
    expect(await postgres.dump()).toBe(before);
    await Promise.all([
      expect(takeOverCluster(options)).rejects.toThrow("stores data in s3://memory"),
      expect(discardCluster({ ...options, name: "production" })).rejects.toThrow("already named"),
      takeOverCluster({ url: urlOf(postgres), name: "renamed", force: true }),
    ]);
    expect(await discardCluster(options)).toMatchObject({ wasDone: false });
    expect(await discardCluster(options)).toMatchObject({ wasDone: true });
    const tables = await copy.query("select tablename from pg_tables where schemaname = 'skein'");
    for (const table of tables) {
      const rows = ["batches", "cluster", "memos"].includes(table) ? 1 : 0;
      expect(await copy.query(`select 1 from skein.${table}`), table).toHaveLength(rows);
    }

    await using staging = await start(copy, "staging", withBucket);
    expect(await jobsOf(staging)).toEqual([]);
    expect(staging.token).not.toBe(production.token);
    // The second marker replaces the first, so the collector has made a complete round.
    await expect.poll(() => touched.join("\n"), patient).toMatch(/delete \S+\/markers\/[1-9]/);
    expect(touched.filter((call) => call.includes(original))).toEqual([]);
  });

  test("gets its name in a rolling deploy, from only one of two masters", async () => {
    await using unnamed = await start(postgres);
    await submit(unnamed);
    await using copy = await postgres.copy();
    await submit(unnamed);
    await expect(start(copy, "staging")).rejects.toThrow("this database is an older copy");
    expect(await copy.query("select 1 from skein.memos where name = 'cluster'")).toEqual([]);

    const starts = await Promise.allSettled([start(postgres, "a"), start(postgres, "b")]);
    await Promise.all(starts.flatMap((one) => ("value" in one ? [one.value.stop()] : [])));
    expect(starts.flatMap((one) => ("reason" in one ? [String(one.reason)] : []))).toEqual([
      expect.stringContaining("but SKEIN_CLUSTER is"),
    ]);
    await submit(unnamed);
    await expect(start(postgres)).rejects.toThrow("SKEIN_CLUSTER is not set");
  });

  test("is changed by only one of two commands, and not at all by one that fails", async () => {
    await using production = await start(postgres, "production");
    await production.stop();
    const url = urlOf(postgres);
    await postgres.query("alter table skein.memos add constraint last_step check (text <> 'a')");
    const before = await postgres.dump();
    await expect(discardCluster(confirmed(postgres, "a"))).rejects.toThrow("last_step");
    expect(await postgres.dump()).toBe(before);

    const commands = [
      discardCluster(confirmed(postgres, "b")),
      takeOverCluster({ url, name: "c" }),
    ];
    const outcomes = (await Promise.allSettled(commands)).map(({ status }) => status);
    expect(outcomes.toSorted()).toEqual(["fulfilled", "rejected"]);
  });
});
