import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { createClient } from "../../../src/client/client.ts";
import { openJournal } from "../../../src/journal/engines.ts";
import { insertCheckpoint } from "../../../src/journal/postgres/checkpoints.ts";
import { databaseOf } from "../../../src/journal/postgres/database.ts";
import { present } from "../../../src/core/invariants.ts";
import { silentLog as log } from "../../../src/lib/log.ts";
import { MemoryStore } from "../../../src/lib/objects/memory-store.fixture.ts";
import { StoreUnavailable } from "../../../src/lib/objects/object-store.ts";
import { version } from "../../../src/lib/version.ts";
import { unknownToken } from "../../../src/master/api/tokens/holders.fixture.ts";
import { openArchive } from "../../../src/master/storage/archive/sqlite/sqlite-archive.ts";
import { filesOf } from "../../../src/master/storage/checkpoints/manifest.ts";
import { isOutgrown } from "../../../src/master/storage/checkpoints/span.ts";
import { moveJournal } from "../../../src/master/storage/moving/move-journal.ts";
import { attachFolder } from "../../../src/master/wiring/checkpoint-wiring.ts";
import { applyLimits } from "../../simulator/knobs.ts";
import { startWorker } from "../../../src/worker/worker.ts";
import { LoopDisk, mayPlugIn } from "../../tools/loop-disk.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { leaveLayerJobs } from "../compute/layer-job.ts";
import { CheckpointCluster, dayMs, hourMs, outcomesOf, spec } from "./checkpoint-cluster.ts";
import type { Started } from "./checkpoint-cluster.ts";

const mib = 1024 * 1024;
let postgres: Postgres;

const problemsOf = async ({ client }: Started) => JSON.stringify(await client.status());

function away(): never {
  throw new StoreUnavailable("away", "The bucket is away.", "Bring it back.");
}

function setSpan(bytes: number): void {
  onTestFinished(applyLimits({ clusterCheckpointBytes: bytes }));
}

/** The index of the snapshot from which the latest master has replayed the journal. */
function replayedFrom({ log: text }: CheckpointCluster): number {
  return Number([...text.matchAll(/caught up with the journal.*snapshot=(\d+)/g)].at(-1)?.[1]);
}

/** Leaves a cluster with one checkpoint, a job on each side of it, and an untrimmed journal. */
async function leaveFirstCheckpoint(cluster: CheckpointCluster) {
  const old = await cluster.start();
  await cluster.workForDays(old, 1);
  await cluster.work(old);
  await old.stop();
  expect(await cluster.trimmed()).toBe(0);
  return present((await cluster.rows())[0], "a checkpoint");
}

/** Waits until the master can rebuild every moment from batch 1 on. */
async function untilWholeHistory({ client }: Pick<Started, "client">, batch: number) {
  await expect.poll(async () => (await client.status()).history?.batch).toBe(1);
  await expect.poll(() => client.status({ at: String(batch) })).toBeDefined();
}

/** The tables that hold a text, in any column and also compressed. */
async function tablesWith(cluster: CheckpointCluster, text: string): Promise<string[]> {
  const found = new Set<string>();
  const names = await cluster.query(
    "select tablename from pg_tables where schemaname = current_schema",
  );
  const pattern = `${text}|${Buffer.from(text).toString("hex")}`;
  const searches = names.map(
    (name) => `select '${name}' from ${name} t where t::text ~ '${pattern}'`,
  );
  for (const name of await cluster.query(searches.join(" union "))) found.add(name);
  const objects =
    "select encode(string_agg(bytes, '' order by part), 'hex') from parts group by key";
  for (const hex of await cluster.query(objects)) {
    if (!hex.startsWith("1f8b")) continue;
    const bytes = gunzipSync(Buffer.from(hex, "hex"));
    if (bytes.includes(text)) found.add(bytes.indexOf("SQLite") === 0 ? "archive" : "history");
  }
  return [...found].sort();
}

describe.skipIf(!hasPostgres())("needs PostgreSQL", () => {
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());

  test("after trims, an empty master has jobs, results, names, schedules, services, tokens, sizes and the past", async () => {
    const cluster = new CheckpointCluster(postgres);
    const sizes = { archiveBytes: 50_000 * mib, historyBytes: 9_000 * mib };
    const old = await cluster.start({ ...sizes, snapshotEvery: { batches: 5 } });
    const own = { id: "w1", dataDir: cluster.newFolder(), version, log };
    const worker = await startWorker({ ...own, masters: [old.url], token: old.token });
    const { id } = await old.client.submit({ spec, inputs: [1, 2, 3] }, { waitMs: 30_000 });
    await worker[Symbol.asyncDispose]();
    const results = await outcomesOf(old.client, id);
    expect(JSON.stringify(results)).toContain("hello");
    const { hash, text: token } = unknownToken();
    await old.client.makeToken({ hash, name: "ci", role: "submitter" });
    await old.client.keep("genome", '"ACGT"');
    await old.client.setSchedule("nightly", { everyMs: dayMs, spec });
    await old.client.setService("web", { code: spec.code, routes: ["/"] });
    const then = await old.client.status();
    await expect
      .poll(() => cluster.work(old).then(() => cluster.trimmed()))
      .toBeGreaterThan(then.journal.index);
    await old.stop();

    const empty = await cluster.start();
    const client = createClient({ masters: [empty.url], token });
    await cluster.expectAllWork(empty);
    expect(await outcomesOf(client, id)).toEqual(results);
    expect(await client.kept("genome")).toBe('"ACGT"');
    expect(await client.schedule("nightly")).toMatchObject({ name: "nightly" });
    expect(await client.service("web")).toMatchObject({ name: "web" });
    await untilWholeHistory(empty, then.journal.index);
    expect((await client.status({ at: String(then.journal.index) })).jobs).toEqual(then.jobs);
    expect(await client.status()).toMatchObject({
      archive: { bytesMax: sizes.archiveBytes },
      history: { bytesMax: sizes.historyBytes },
    });
    expect(await cluster.rows()).toHaveLength(2);
  });

  test("after trims, an empty master and a new worker have the cache and the files of layers", async () => {
    const cluster = new CheckpointCluster(postgres);
    const workerOf = ({ url, token }: Started, id: string) =>
      startWorker({ id, dataDir: cluster.newFolder(), version, log, masters: [url], token });
    const old = await cluster.start({ snapshotEvery: { batches: 5 } });
    const worker = await workerOf(old, "w1");
    const expectLayerJobs = await leaveLayerJobs(old.client);
    await worker[Symbol.asyncDispose]();
    const { index } = (await old.client.status()).journal;
    await expect.poll(() => cluster.work(old).then(() => cluster.trimmed())).toBeGreaterThan(index);
    await old.stop();

    const empty = await cluster.start();
    await using _ = await workerOf(empty, "w2");
    await expectLayerJobs(empty.client);
  });

  test("a master whose start is refused does not shrink the cluster's archive", async () => {
    const cluster = new CheckpointCluster(postgres);
    await (await cluster.start({ archiveBytes: 50_000 * mib })).stop();
    const bucket = new MemoryStore();
    bucket.before = () => Promise.reject(new StoreUnavailable("refused", "No rights.", "Ask."));
    const refused = cluster.start({ archiveBytes: 1_000 * mib, objects: { bucket } });
    await expect(refused).rejects.toThrow("No rights.");
    const { client } = await cluster.start();
    expect((await client.status()).archive.bytesMax).toBe(50_000 * mib);
  });

  test("the journal outgrows a checkpoint at a sixth of its snapshot and archive", async () => {
    const cluster = new CheckpointCluster(postgres);
    const master = await cluster.startAndTrim();
    const row = present((await cluster.rows())[0], "a checkpoint");
    await using journal = await openJournal(cluster.journalUrl);
    const database = present(databaseOf(journal), "the database");
    const isDue = () => isOutgrown(database, row);
    const jobsPerSixth = (row.snapshot.size + row.archive.size) / 6 / 10_000;
    let jobs = 0;
    for (; !(await isDue()) && jobs < 100; jobs++) await cluster.work(master, "x".repeat(10_000));
    expect(Math.abs(jobs - jobsPerSixth)).toBeLessThan(2);
  });

  test("an empty master starts from the cluster's first checkpoint, and has the past before it", async () => {
    const cluster = new CheckpointCluster(postgres);
    const { index } = await leaveFirstCheckpoint(cluster);
    const empty = await cluster.start();
    expect(replayedFrom(cluster)).toBe(index);
    await cluster.expectAllWork(empty);
    await untilWholeHistory(empty, 2);
  });

  test.each(["corrupt or missing", "unavailable"])(
    "an empty master replays an untrimmed journal if the checkpoint is %s",
    async (fault) => {
      const bucket = new MemoryStore();
      const cluster = new CheckpointCluster(postgres, { objects: { bucket } });
      const { archive } = await leaveFirstCheckpoint(cluster);
      if (fault === "unavailable") bucket.before = (_, key) => key === archive.key && away();
      else bucket.objects.delete(archive.key);
      const empty = await cluster.start();
      expect(cluster.log).toContain(`cluster checkpoint is ${fault}`);
      expect(replayedFrom(cluster)).toBe(0);
      await cluster.expectAllWork(empty);
      await untilWholeHistory(empty, 2);
    },
  );

  test.each([1, 2])(
    "if checkpoint %i is replaced during its download, a master takes the newest and reports no damage",
    async (days) => {
      const bucket = new MemoryStore();
      const cluster = new CheckpointCluster(postgres, { objects: { bucket } });
      const leader = await cluster.start();
      await cluster.workForDays(leader, days);
      const { archive } = present((await cluster.rows())[0], "a checkpoint");
      bucket.before = async (verb, key) => {
        if (verb !== "get" || key !== archive.key) return;
        await cluster.workForDays(leader, 2);
        bucket.objects.delete(key);
      };
      const empty = await cluster.start({ id: "m2" });
      expect(replayedFrom(cluster)).toBe((await cluster.rows())[0]?.index);
      expect(cluster.log).not.toContain("corrupt");
      await leader.stop();
      await cluster.expectAllWork(empty);
    },
  );

  test("with --database, a checkpoint is due after a span, even if no single master has written that much", async () => {
    setSpan(35_000);
    const cluster = new CheckpointCluster(postgres, { isCache: true });
    for (const _ of [1, 2, 3]) {
      const master = await cluster.start();
      await cluster.work(master, "x".repeat(10_000));
      await master.stop();
    }
    expect(await cluster.rows()).toEqual([]);
    await cluster.work(await cluster.start(), "x".repeat(10_000));
    await expect.poll(() => cluster.rows()).toHaveLength(1);
  });

  test("without --database, the end of a span does not lead to a checkpoint", async () => {
    setSpan(1);
    const cluster = new CheckpointCluster(postgres);
    await cluster.work(await cluster.start());
    // The leader saves its clock before it considers a checkpoint, so the second save follows a complete round.
    for (const _ of [1, 2]) {
      await cluster.query("delete from memos where name = 'clock'");
      cluster.skippedMs += 60_000;
      await expect.poll(() => cluster.query("select name from memos")).toContain("clock");
    }
    expect(await cluster.rows()).toEqual([]);
  });

  test("an outdated master keeps its archive and history while the journal continues them", async () => {
    const cluster = new CheckpointCluster(postgres);
    const outdated = await cluster.start();
    await cluster.work(outdated);
    await outdated.stop();
    const { index } = await leaveFirstCheckpoint(cluster);
    setSpan(1);
    const returned = await cluster.start({ dataDir: outdated.dataDir });
    expect(replayedFrom(cluster)).toBe(0);
    await cluster.expectAllWork(returned);
    await untilWholeHistory(returned, index);
  });

  test("the database itself refuses a trim past the older checkpoint, and a row that is late or lacks its objects", async () => {
    const cluster = new CheckpointCluster(postgres);
    for (const _ of ["term 1", "term 2"]) {
      const master = await cluster.start();
      await cluster.work(master);
      await master.stop();
    }
    await using journal = await openJournal(cluster.journalUrl);
    const database = present(databaseOf(journal), "the database");
    await attachFolder(database, cluster.newFolder(), { log });
    const head = await journal.head();
    const row = (index: number, after: number) => ({ index, after, text: `${index}`, parts: [] });
    const trim = () => journal.trim(head.index).then(() => journal.trimmed());
    expect(await trim()).toBe(0);
    expect(await insertCheckpoint(database, row(2, 0), head)).toBe(true);
    expect(await trim()).toBe(0);
    for (const [late, own] of [
      [row(4, 2), present(await journal.read(1), "a batch of the first term")],
      [row(4, 2), { ...head, hash: "ab" }],
      [row(4, 0), head],
      [row(1, 2), head],
      [{ ...row(4, 2), parts: [{ key: "lost", bytes: 1 }] }, head],
    ] as const) {
      expect(await insertCheckpoint(database, late, own)).toBe(false);
    }
    expect(await insertCheckpoint(database, row(4, 2), head)).toBe(true);
    expect(await trim()).toBe(2);
  });

  test("a master that is killed after a step of a checkpoint or a download loses nothing, and its leftovers go", async () => {
    const cluster = new CheckpointCluster(postgres);
    await (await cluster.startAndTrim()).stop();
    cluster.skippedMs += dayMs;
    const dataDir = cluster.newFolder();
    const steps = [
      "select encode.substr",
      "^rename .*incoming/archive.db",
      "^rename .*incoming/snapshot.*skein",
      "^rename .*installing.draft$",
      "^rm .*m1/archive.db-wal",
      "^rename .*installing/archive.db",
      "^rename .*incoming/0",
      "^rm .*outgoing/archive.db",
      "insert into \\S+parts",
      "insert into \\S+checkpoints",
      "set trimmed",
    ];
    for (const step of steps) {
      const end = await once(cluster.spawn({ dataDir }, step), "exit");
      expect(end, step).toEqual([null, "SIGKILL"]);
    }
    for (const folder of [cluster.newFolder(), dataDir]) {
      const master = await cluster.start({ dataDir: folder });
      await cluster.expectAllWork(master);
      await untilWholeHistory(master, 2);
      await cluster.untilCheckpoint();
      await cluster.untilNoLeftovers();
      await master.stop();
      expect(readdirSync(join(folder, "masters", "m1")).join()).not.toMatch(
        /incoming|outgoing|installing/,
      );
    }
  });

  test("a running standby that a trim overtakes gets the archive and the history, and leads with them", async () => {
    const cluster = new CheckpointCluster(postgres);
    const leader = await cluster.start({ snapshotEvery: { batches: 5 } });
    await cluster.work(leader);
    const standby = cluster.spawn({ id: "m2" });
    const url = String(await once(standby.stdout, "data"));
    standby.kill("SIGSTOP");
    await cluster.work(leader);
    const missed = (await leader.client.status()).journal.index;
    await expect
      .poll(() => cluster.work(leader).then(() => cluster.trimmed()))
      .toBeGreaterThan(missed + 5);
    standby.kill("SIGCONT");
    await leader.stop();
    const client = createClient({ masters: [url], token: leader.token });
    await cluster.work({ client });
    await cluster.expectAllWork({ client });
    await untilWholeHistory({ client }, missed);
  });

  test("a leader that is deposed during its upload leaves only garbage", async () => {
    const bucket = new MemoryStore();
    const cluster = new CheckpointCluster(postgres, { objects: { bucket } });
    const old = await cluster.startAndTrim();
    const [held, released] = [Promise.withResolvers<string>(), Promise.withResolvers<undefined>()];
    onTestFinished(() => released.resolve(undefined));
    bucket.before = (verb, key) => {
      if (verb !== "put" || key.includes("markers")) return undefined;
      bucket.before = () => {};
      held.resolve(key);
      return released.promise;
    };
    cluster.skippedMs += dayMs;
    const late = await held.promise;
    const next = await cluster.start({ id: "m2" });
    await expect.poll(() => old.client.stepDown({ to: "m2" })).toBeDefined();
    await cluster.untilCheckpoint();
    const rows = await cluster.rows();
    released.resolve(undefined);
    await expect.poll(() => existsSync(join(old.dataDir, "masters/m1/outgoing"))).toBe(false);
    expect(bucket.objects.has(late)).toBe(true);
    expect(await cluster.rows()).toEqual(rows);
    await old.stop();
    await next.stop();
    await cluster.expectAllWork(await cluster.start({ id: "m2" }));
    const keys = () =>
      new Set([...bucket.objects.keys()].filter((key) => !key.includes("markers")));
    await expect.poll(keys).toEqual(new Set(rows.flatMap(filesOf).map(({ key }) => key)));
  });

  test("while the bucket is away, trims and new masters wait and say why, and history is carried over", async () => {
    const bucket = new MemoryStore();
    const cluster = new CheckpointCluster(postgres, { objects: { bucket } });
    const old = await cluster.startAndTrim();
    const [newest, older] = await cluster.rows();
    const { segments } = present(newest, "a checkpoint");
    bucket.before = away;
    cluster.skippedMs += dayMs;
    await expect
      .poll(() => ((cluster.skippedMs += 200), problemsOf(old)))
      .toContain("the journal cannot be trimmed: The bucket is away. Bring it back.");
    await cluster.work(old);
    await old.stop();
    expect(await cluster.trimmed()).toBe(older?.index);
    await expect(cluster.start({ objects: {} })).rejects.toMatchObject({
      hint: expect.stringContaining("--store"),
    });

    const starting = cluster.start();
    await expect.poll(() => cluster.log).toContain("waiting for a cluster checkpoint");
    bucket.before = (_, key) => segments.some((each) => each.key === key) && away();
    const empty = await starting;
    await cluster.untilCheckpoint();
    await cluster.expectAllWork(empty);
    const { segments: now, index } = present((await cluster.rows())[0], "a checkpoint");
    expect(now.slice(0, segments.length)).toEqual(segments);
    expect([...now.map(({ first }) => first - 1), index]).toEqual([
      0,
      ...now.map(({ last }) => last),
    ]);
    bucket.before = () => {};
    await untilWholeHistory(empty, 2);
    expect(await cluster.query("select key from parts")).toEqual([]);
  });

  test("after damage an empty master takes the older checkpoint and stores a new one, and without any it refuses to start", async () => {
    const cluster = new CheckpointCluster(postgres);
    await (await cluster.startAndTrim()).stop();
    const [newest, older] = await cluster.rows();
    // Byte 4 of a gzip file is part of a time, so only the hash notices this.
    const damage = "update parts set bytes = set_byte(bytes, 4, 7) where key = ";
    await cluster.query(`${damage}'${newest?.archive.key}'`);
    await cluster.query(`update parts set key = 'aside' where key = '${older?.snapshot.key}'`);
    await expect(cluster.start()).rejects.toMatchObject({
      message: expect.stringMatching(/No cluster checkpoint can be used: .*is corrupt.*is missing/),
      hint: expect.stringContaining("restore a backup"),
    });
    await cluster.query(`update parts set key = '${older?.snapshot.key}' where key = 'aside'`);
    await cluster.expectAllWork(await cluster.start());
    await expect.poll(() => cluster.trimmed()).toBeGreaterThan(newest?.index ?? Infinity);
  });

  test("an archive with a new gap is never stored, and a lost archive is downloaded", async () => {
    const cluster = new CheckpointCluster(postgres);
    const { stop, client, dataDir } = await cluster.startAndTrim();
    const { journal } = await client.status();
    await stop();
    const rows = await cluster.rows();
    const path = join(dataDir, "masters/m1/archive.db");
    rmSync(path);
    const archive = await openArchive({ path, journalId: journal.id });
    archive.skipTo(journal.index);
    await archive[Symbol.asyncDispose]();
    cluster.skippedMs += dayMs;
    const gapped = await cluster.start({ dataDir });
    await expect.poll(() => cluster.log).toContain("archive is incomplete");
    await gapped.stop();
    expect(await cluster.rows()).toEqual(rows);
    rmSync(path);
    await cluster.expectAllWork(await cluster.start({ dataDir }));
  });

  test("after a move, an empty master waits for the checkpoint that the old disk stores at once", async () => {
    const cluster = new CheckpointCluster(postgres);
    const old = await cluster.start({ journalUrl: undefined, archiveBytes: 50_000 * mib });
    await cluster.work(old);
    await old.stop();
    await moveJournal({ dataDir: old.dataDir, url: cluster.journalUrl, log });
    const starting = cluster.start({ id: "m2" });
    await expect.poll(() => cluster.log).toContain("has no cluster checkpoint yet");
    const moved = await cluster.start({ dataDir: old.dataDir });
    const empty = await starting;
    await moved.stop();
    await cluster.work(empty);
    await cluster.expectAllWork(empty);
    await untilWholeHistory(empty, 2);
    await expect
      .poll(async () => (await empty.client.status()).archive.bytesMax)
      .toBe(50_000 * mib);
  });

  test("when the database goes back, a surviving disk brings all back, and without one callers get older_copy", async () => {
    const cluster = new CheckpointCluster(postgres);
    const old = await cluster.startAndTrim();
    const kept = await cluster.work(old);
    const copies = [await postgres.copy(), await postgres.copy()] as const;
    for (const copy of copies) onTestFinished(() => copy[Symbol.asyncDispose]());
    const lost = await cluster.work(old);
    await cluster.workForDays(old, 2);
    await old.stop();

    cluster.postgres = copies[0];
    const survivor = await cluster.start({ dataDir: old.dataDir });
    await cluster.untilCheckpoint();
    await survivor.stop();
    const heir = await cluster.start();
    await cluster.expectAllWork(heir);
    await heir.stop();

    cluster.postgres = copies[1];
    const alone = await cluster.start({ port: Number(new URL(old.url).port) });
    await cluster.work(alone);
    expect(await outcomesOf(alone.client, kept)).toHaveLength(1);
    await expect(old.client.job(lost)).rejects.toMatchObject({ code: "older_copy" });
    expect((await alone.client.status()).verdict).toContain("skein journal acknowledge");
  });

  test("a master that halts at a rewound database reports the loss through a successor on an empty disk", async () => {
    const cluster = new CheckpointCluster(postgres);
    const old = await cluster.start();
    const { index } = (await old.client.status({ strong: true })).journal;
    await cluster.work(old);
    await postgres.query(`delete from ${cluster.schema}.batches where index > ${index}`);
    expect(await old.closed).toContain("the journal ends at");
    await old.stop();
    const { client } = await cluster.start();
    await expect
      .poll(async () => (await client.status()).verdict)
      .toMatch(/were lost.*master m1 has seen/);
    await expect
      .poll(() => cluster.query("select name from memos where name like 'lost-%'"))
      .toEqual([]);
  });

  test.each(["stays", "is replaced by an empty one each day"])(
    "a deleted job leaves journal and archives in 3 quiet days, and the history in 12, if the master %s",
    async (fate) => {
      const cluster = new CheckpointCluster(postgres);
      let master = await cluster.start();
      const text = `SECRET${randomBytes(8).toString("hex")}`;
      const id = await cluster.work(master, text);
      await cluster.nextDay();
      expect(await tablesWith(cluster, text)).toEqual(["archive", "batches", "history"]);
      await master.client.deleteJob(id);
      // The twelfth day is left for the trash, and for a deletion just before a checkpoint.
      for (let day = 1; day <= 11; day++) {
        if (fate !== "stays") {
          const clock = () => cluster.query("select text from memos where name = 'clock'");
          const before = await clock();
          cluster.skippedMs += 23 * hourMs;
          await expect.poll(clock).not.toEqual(before);
          await master.stop();
          master = await cluster.start();
          await master.client.keep("leads", "1");
        }
        cluster.skippedMs += fate === "stays" ? dayMs : hourMs;
        await cluster.untilCheckpoint();
        if (day !== 2 && day !== 6) continue;
        await cluster.untilNoLeftovers();
        expect(await tablesWith(cluster, text)).toEqual(["history"]);
      }
      await cluster.untilNoLeftovers();
      expect(await tablesWith(cluster, text)).toEqual([]);
    },
  );

  test("a name and the history outlast empty masters whose clocks are a year ahead", async () => {
    const cluster = new CheckpointCluster(postgres);
    const old = await cluster.startAndTrim();
    await old.client.keep("model", "1", { forMs: 90 * dayMs });
    await old.stop();
    for (const days of [365, 367]) {
      cluster.wrongMs = days * dayMs;
      const wrong = await cluster.start();
      await cluster.untilCheckpoint();
      await wrong.stop();
    }
    cluster.wrongMs = 0;
    const right = await cluster.start();
    expect(await right.client.kept("model")).toBe("1");
    await untilWholeHistory(right, 2);
  });

  test.skipIf(!mayPlugIn)(
    "a disk that is too small to download or make a checkpoint is named, and works once it has room (needs loop devices)",
    async () => {
      const disk = LoopDisk.make(100);
      onTestFinished(() => disk[Symbol.asyncDispose]());
      const cluster = new CheckpointCluster(postgres);
      await (await cluster.startAndTrim()).stop();
      const [dataDir, filler] = [join(disk.path, "data"), join(disk.path, "filler")];
      const fill = () => {
        const { bavail, bsize } = statfsSync(disk.path);
        writeFileSync(filler, Buffer.alloc(bavail * bsize - 64 * mib));
      };
      fill();
      await expect(cluster.start({ dataDir })).rejects.toMatchObject({
        message: expect.stringMatching(/too small for the cluster checkpoint: it needs .* is free/),
        hint: expect.stringContaining("a larger disk"),
      });
      rmSync(filler);
      const master = await cluster.start({ dataDir });
      await untilWholeHistory(master, 2);
      fill();
      cluster.skippedMs += dayMs;
      await expect.poll(() => cluster.log).toMatch(/checkpoints are delayed.*too small/);
      rmSync(filler);
      await cluster.untilCheckpoint();
      await cluster.expectAllWork(master);
    },
  );
});
