/**
 * A leader is paused while it holds the journal's file lock. Its commit cannot finish, and no other commit
 * can start.
 */
import { DatabaseSync } from "node:sqlite";
import { execFileSync, type ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFailed, test, vi } from "vitest";
import { readLedger, startsByTask } from "./ledger.ts";
import { between, Load } from "./load.ts";
import type { MasterProcess } from "./master-process.ts";
import { wrongInAny } from "./outcomes.ts";
import { hasEnded, ProcessCluster, until } from "./process-cluster.ts";

interface Line {
  readonly ts: string;
  readonly msg: string;
  readonly from: string;
}

/** This pause is shorter than the lease, so it causes no election. */
const briefMs = 500;

test("a leader stopped inside a commit is killed by who stands; stopped for a moment it leads on", async () => {
  const lines: Line[] = [];
  const spawned = (from: string, child: ChildProcess) => listen(from, child, lines);
  await using cluster = await ProcessCluster.start({ workers: 2, cpus: 2, masters: 3, spawned });
  onTestFailed(() => console.log(cluster.stderr));
  const ledger = join(cluster.dir, "ledger");
  const load = new Load(cluster, { ledger, longMs: 2_000 });
  using probe = open(join(cluster.dir, "journal.db"));

  await load.passed();
  const brief = await settled(cluster);
  const { term } = await vi.waitUntil(async () => (await brief.status())?.master, 60_000);
  await stopInCommit(brief, probe.db);
  await sleep(briefMs);
  brief.resume();
  await load.passed();
  await expect.poll(() => brief.status()).toMatchObject({ master: { leads: true, term } });

  const took: number[] = [];
  const stops = 4;
  for (let stop = 1; stop <= stops; stop++) {
    const leader = await settled(cluster);
    const before = lines.length;
    await stopInCommit(leader, probe.db);
    const isTorn = stop === stops;
    if (isTorn) tearHeader(join(cluster.dir, "journal.db-shm"));
    await until(() => hasEnded(leader.child));
    expect(leader.child.signalCode).toBe("SIGKILL");
    expect((await cluster.leader()).id).not.toBe(leader.id);
    await load.passed();
    const killed = await said(lines, before, "killing a stopped master");
    if (!isTorn) {
      const stood = await said(lines, before, "campaigning for leadership", killed.from);
      took.push(Date.parse(killed.ts) - Date.parse(stood.ts));
    }
    await leader.restart();
  }
  await load.stop();
  expect(load.failures).toEqual([]);
  console.log(`killed ${took.join(", ")} ms after a standby stood`);

  await using skein = await cluster.connect();
  expect(await wrongInAny(skein, load.jobs)).toEqual([]);
  const runs = readLedger(ledger);
  expect([...startsByTask(runs)].filter(([, count]) => count !== 1)).toEqual([]);
  expect(runs.length).toBe(load.tasks);
});

/** Returns the leader once all other masters are standbys, so that only the leader can hold the lock. */
async function settled(cluster: ProcessCluster): Promise<MasterProcess> {
  await until(async () => {
    const status = await (await cluster.leader()).status();
    return status?.masters.standingBy.length === cluster.masters.length - 1;
  });
  return cluster.leader();
}

async function stopInCommit(leader: MasterProcess, probe: DatabaseSync): Promise<void> {
  for (;;) {
    await sleep(between(5, 25));
    leader.pause();
    await until(() => everyThreadStands(leader.child.pid ?? 0));
    if (!mayWrite(probe)) return;
    leader.resume();
    // On a busy machine, the pauses could otherwise add up to a whole lease.
    await leader.status();
  }
}

/**
 * A stop can fall between the writes of the two copies of the WAL index's header. Another process changes one
 * copy, because closing the file here would drop the probe's locks.
 */
function tearHeader(index: string): void {
  execFileSync("dd", [`of=${index}`, "bs=1", "seek=10", "conv=notrunc"], {
    input: "zz",
    stdio: "pipe",
  });
}

/** Whether all threads have stopped. A thread that is blocked on disk I/O stops only when the I/O completes. */
function everyThreadStands(pid: number): boolean {
  const threads = readdirSync(`/proc/${pid}/task`);
  return threads.every((thread) =>
    readFileSync(`/proc/${pid}/task/${thread}/stat`, "utf8").includes(") T "),
  );
}

function mayWrite(probe: DatabaseSync): boolean {
  try {
    probe.exec("BEGIN IMMEDIATE; ROLLBACK");
    return true;
  } catch {
    return false;
  }
}

function open(path: string): { readonly db: DatabaseSync } & Disposable {
  const db = new DatabaseSync(path, { timeout: 0 });
  db.exec("PRAGMA wal_autocheckpoint = 0");
  return { db, [Symbol.dispose]: () => db.close() };
}

function listen(from: string, { stderr }: ChildProcess, lines: Line[]): void {
  if (!stderr) return;
  createInterface({ input: stderr }).on("line", (line) => {
    if (line.startsWith("{")) lines.push({ ...(JSON.parse(line) as Line), from });
  });
}

async function said(lines: Line[], after: number, what: string, who?: string): Promise<Line> {
  const find = () =>
    lines.slice(after).find(({ msg, from }) => msg.includes(what) && from === (who ?? from));
  await until(() => find() !== undefined);
  const found = find();
  if (!found) throw new Error(`nobody said: ${what}`);
  return found;
}
