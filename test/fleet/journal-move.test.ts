// `skein journal move` against a real etcd (M3): killed after each step, repeated, and beside an old version.

import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { encodeBatch, newBatchId } from "../../src/journal/batch.ts";
import { openJournal } from "../../src/journal/engines.ts";
import {
  methods,
  opDelete,
  opRange,
  txn,
  txnAnswer,
  type Operation,
} from "../../src/journal/etcd/messages.ts";
import { endOfSqliteJournal } from "../../src/journal/sqlite/end.ts";
import { silentLog as log } from "../../src/lib/log.ts";
import { startMaster, type MasterOptions } from "../../src/master/master.ts";
import { moveJournal, type MoveStep } from "../../src/master/storage/moving/move-journal.ts";
import { listSnapshots } from "../../src/master/storage/snapshots/snapshots.ts";
import { Said, skein as skeinAt } from "../faults/tools.ts";
import { gated } from "../processes/ledger-tasks.ts";
import { readLedger } from "../processes/ledger.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { askAll, recordedFor } from "../released/ask.ts";
import { installRelease, previousRelease, unpackData } from "../released/releases.ts";
import { EtcdCluster } from "../tools/etcd.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { tsx } from "../tools/machine.ts";
import { eventually } from "./fleet.ts";

const { answers, lastBatch } = recordedFor("0.1.0");
const killedMove = ["--import", tsx, join(import.meta.dirname, "move-killed.ts")];
let scratch: string;
let etcd: EtcdCluster;

/** A data directory that version 0.1.0 left when it was killed, and a prefix of its own. */
function oldCluster() {
  const dataDir = unpackData("0.1.0", scratch);
  const [key, end, url] = [`${dataDir}/`, `${dataDir}0`, etcd.url(dataDir)];
  const call = async (op: Operation) =>
    txnAnswer(await etcd.call(0, methods.txn, txn({ success: [op] })));
  const move = (to = url, onStep: (step: MoveStep) => void = () => {}) =>
    moveJournal({ dataDir, url: to, log, onStep });
  return {
    dataDir,
    url,
    sqlite: join(dataDir, "journal.db"),
    move,
    async moveUntil(last: MoveStep) {
      const stop = (step: MoveStep) => {
        if (step === last) throw new Error("interrupted");
      };
      await expect(move(url, stop)).rejects.toThrow("interrupted");
    },
    start: (more: Partial<MasterOptions> = {}) => startMaster({ dataDir, port: 0, log, ...more }),
    stored: async () => (await call(opRange({ key, end }))).ranges[0]?.values ?? [],
    clear: () => call(opDelete(key, end)),
  };
}

const clientOf = ({ url, token }: { url: string; token: string }) =>
  createClient({ masters: [url], token, retryMs: 120_000 });

async function run(args: readonly string[], env = {}, script?: readonly string[]) {
  const said = new Said(args, env, "ignore", [], script);
  const code = await said.ended(120_000);
  return {
    code,
    signal: said.child.signalCode,
    text: (said.stdout + said.stderr).replace(/\s+/g, " "),
  };
}

describe.skipIf(findEtcd() === undefined)("moving a journal (skipped without an etcd)", () => {
  beforeAll(async () => {
    scratch = mkdtempSync(join(tmpdir(), "skein-move-"));
    etcd = await EtcdCluster.start({
      members: 3,
      electionMs: 1_000,
    });
  });
  afterAll(async () => {
    await etcd[Symbol.asyncDispose]();
    rmSync(scratch, { recursive: true });
  });

  test.each([
    { step: "begun", isClosed: true, hasBegun: true },
    { step: "checked", isClosed: false, hasBegun: false },
    { step: "prepared", isClosed: false, hasBegun: false },
    { step: "closed", isClosed: true, hasBegun: false },
    { step: "noted", isClosed: true, hasBegun: true },
  ])("a move killed after $step leaves one journal, and ends well when run again", async (row) => {
    const { dataDir, url, sqlite, move, start, stored } = oldCluster();
    expect(await run([dataDir, url, row.step], {}, killedMove)).toMatchObject({
      signal: "SIGKILL",
    });
    expect((await stored()).length > 0).toBe(row.hasBegun);
    expect(endOfSqliteJournal(sqlite) !== undefined).toBe(row.isClosed);
    if (!row.isClosed) {
      await using master = await start();
      await clientOf(master).setQueue("night", { paused: true });
    } else if (row.step !== "noted") {
      for (const options of [{}, { id: "m2" }, { journalUrl: url }]) {
        await expect(start(options)).rejects.toThrow("Run `skein journal move URL` again");
      }
    }

    const { index } = await move();
    await using journal = await openJournal(url);
    expect(await journal.head()).toMatchObject({ index, hash: endOfSqliteJournal(sqlite)?.hash });
    await expect(start({ journalUrl: `sqlite:${sqlite}` })).rejects.toThrow("is closed");
    await using master = await start();
    await clientOf(master).setQueue("night", { paused: true });
    expect(await askAll(master, lastBatch)).toMatchObject(answers);
    const { journal: shown, survives } = await clientOf(master).status();
    expect(shown).toMatchObject({ engine: "etcd", id: journal.journalId });
    expect(survives).toContain("the snapshot is on one machine only");
    // The history goes on across the move.
    const headers = { authorization: `Bearer ${master.token}` };
    for (const batch of [1, index, shown.index]) {
      const past = await fetch(`${master.url}/v1/status?at=${batch}`, { headers });
      expect(await past.json()).toHaveProperty("asOf", {
        batch,
        time: expect.any(String),
        recorded: expect.any(String),
      });
    }
  });

  test("etcd gets nothing if SQLite cannot be closed", async () => {
    const { url, sqlite, move, stored } = oldCluster();
    // This stands for a master of another directory that takes the index of the last batch.
    const intrude = (step: MoveStep) => {
      if (step !== "prepared") return;
      const db = new DatabaseSync(sqlite);
      db.exec("INSERT INTO batch SELECT max(idx) + 1, term + 1, id, hash, bytes FROM batch");
      db.close();
    };
    await expect(move(url, intrude)).rejects.toThrow("A master is writing");
    expect(await stored()).toEqual([]);
    expect(endOfSqliteJournal(sqlite)).toBeUndefined();
  });

  test("a process that already has SQLite open cannot append after the move", async () => {
    const { sqlite, move } = oldCluster();
    await using open = await openJournal(`sqlite:${sqlite}`);
    const { index } = await move();
    const last = await open.read(index);
    if (!last) throw new Error("the last batch is missing");
    const next = { ...last, index: index + 1, previousHash: last.hash, batchId: newBatchId() };
    await expect(open.append(index, encodeBatch(next))).rejects.toThrow("skein journal move");
    expect(endOfSqliteJournal(sqlite)?.index).toBe(index);
  });

  test("a prefix that is taken is refused, before the move and in the middle of it", async () => {
    const { url, move, moveUntil, stored, clear } = oldCluster();
    const take = async () => (await openJournal(url))[Symbol.asyncDispose]();
    await take();
    await expect(move()).rejects.toThrow("etcd already has keys under");
    await clear();
    await moveUntil("closed");
    await take();
    const before = await stored();
    await expect(move()).rejects.toThrow("Another client has written");
    await expect(move(`${url}-other`)).rejects.toThrow("is already being moved to");
    expect(await stored()).toEqual(before);
    await clear();
    await move();
  });

  test("a copy of the directory cannot take the original's journal in etcd for its own", async () => {
    const [original, copy] = [oldCluster(), oldCluster()];
    const interrupt = (step: MoveStep) => {
      if (step === "closed") throw new Error("interrupted");
    };
    await expect(copy.move(original.url, interrupt)).rejects.toThrow("interrupted");
    await original.move();
    await expect(copy.move(original.url)).rejects.toThrow("Another client has written");
  });

  test("a repeated move changes nothing, even after a trim, and never begins a lost journal again", async () => {
    const { dataDir, url, move, start, stored, clear } = oldCluster();
    const moved = await move();
    {
      await using master = await start();
      await clientOf(master).setQueue("later", { paused: true });
    }
    await using journal = await openJournal(url);
    await journal.trim(moved.index + 1);
    const before = await stored();
    rmSync(join(dataDir, "journal"));
    expect(await move()).toEqual(moved);
    expect(await stored()).toEqual(before);
    await clear();
    await move();
    expect(await stored()).toEqual([]);
    await expect(move(`${url}-other`)).rejects.toThrow("already in etcd");
  });

  test("the previous release runs until SQLite is closed, and 0.1.0 then starts on neither side", async () => {
    using old = installRelease("0.1.0");
    using previous = installRelease(previousRelease);
    const { dataDir, url, sqlite, move, start, stored } = oldCluster();
    const master = ["master", "--data", dataDir, "--port", "0", "--id", "m1"];
    await run([dataDir, url, "prepared"], {}, killedMove);
    const dir = mkdtempSync(join(scratch, "copy-"));
    cpSync(dataDir, dir, { recursive: true });
    await using still = await ProcessCluster.start({
      dir,
      workers: 0,
      masters: 2,
      cli: () => previous.cli,
    });
    await eventually(async () => (await clientOf(still).masters()).items.length === 2);
    for (const { child } of still.masters) child.kill("SIGKILL");
    // The second master is on record with that release, which must not hold up a move. It can then lead alone.
    await moveJournal({ dataDir: dir, url: etcd.url(dir), log });
    await using second = await start({ dataDir: dir, id: "m2" });
    await clientOf(second).setQueue("night", { paused: false });

    const { index } = await move();
    expect((await run([...master, "--journal", url], {}, [old.cli])).text).toContain(
      "Run the version of Skein that wrote it",
    );
    const snapshots = () => listSnapshots(join(dataDir, "masters", "m1", "snapshots"));
    {
      await using current = await start({ snapshotEvery: { batches: 2 } });
      let paused = false;
      await eventually(async () => {
        await clientOf(current).setQueue("later", { paused: (paused = !paused) });
        return (await snapshots()).every((snapshot) => snapshot.index > index);
      });
    }
    // Now no snapshot shows the entry, and the history has batches that SQLite lacks.
    const before = [await stored(), await snapshots()];
    expect((await run(master, {}, [old.cli])).text).toContain(
      "Run the version of Skein that wrote it",
    );
    expect((await run([...master, "--journal", url], {}, [old.cli])).code).toBeGreaterThan(0);
    expect([await stored(), await snapshots()]).toEqual(before);
    expect(endOfSqliteJournal(sqlite)?.index).toBe(index);
  });

  test("a task runs on through the command, backups still work, and the password shows nowhere", async () => {
    await using cluster = await ProcessCluster.start({ workers: 1, retryMs: 240_000 });
    const { dir } = cluster;
    await using skein = await cluster.connect();
    const [gate, ledger] = [join(dir, "gate"), join(dir, "ledger")];
    const job = await skein.map(gated, [{ gate, ledger }]);
    await expect.poll(() => readLedger(ledger)).toHaveLength(1);
    const env = { SKEIN_MOVE_TO: etcd.url(dir).replace("//", "//ana:open-sesame@") };
    const words = ["journal", "move", "--data", dir];
    const early = await run(words, env);
    expect(early).toMatchObject({ code: 5, text: expect.stringContaining("Master m1 is running") });
    await cluster.killMaster();
    const moved = await run(words, env);
    expect(moved).toMatchObject({ code: 0, text: expect.stringContaining("is now in etcd") });
    await cluster.startMaster();
    cpSync(ledger, `${gate}.1`);
    expect(await job.results()).toEqual(["attempt 1"]);

    const [file, restored] = [join(dir, "night.backup"), join(dir, "restored")];
    expect((await skeinAt(cluster, "backup", file)).child.exitCode).toBe(0);
    expect(await run(["restore", file, "--data", restored])).toMatchObject({ code: 0 });
    await moveJournal({ dataDir: restored, url: etcd.url("/restored"), log });
    const doctor = await run(["doctor", "--json", "--data", dir]);
    expect(doctor.text).toContain(etcd.url(dir));
    expect(early.text + moved.text + doctor.text + cluster.stderr).not.toContain("sesame");
    const holders = execFileSync("grep", ["-rl", "sesame", dir], { encoding: "utf8" });
    expect(holders).toBe(`${join(dir, "journal")}\n`);
    expect(statSync(join(dir, "journal")).mode & 0o777).toBe(0o600);
  });

  test.each([
    ["etc://ana:sesame@HOST/skein", "must begin with postgres://, etcd://"],
    ["etcd://ana:sesame/sesame@HOST/skein", "percent-encoded"],
    ["etcd://ana:sesame@HOST", "no key prefix"],
    ["etcds://ana:sesame@HOST/skein?ca=absent.pem", "absent.pem"],
  ])("the URL %s is refused in words, and nothing moves", async (url, words) => {
    const { dataDir, sqlite } = oldCluster();
    const to = url.replace("HOST", etcd.endpoints.join());
    const { code, text } = await run(["journal", "move", to, "--data", dataDir, "--debug"]);
    expect(code).toBeGreaterThan(0);
    expect(text).toContain(words);
    expect(text).not.toContain("sesame");
    expect(existsSync(join(dataDir, "journal")) || endOfSqliteJournal(sqlite)).toBeFalsy();
  });
});
