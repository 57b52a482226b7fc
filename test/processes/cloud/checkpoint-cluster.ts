/** Masters in this process on one schema of PostgreSQL, with clocks that a test can move on by days. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { expect, onTestFinished, vi } from "vitest";
import { createClient } from "../../../src/client/client.ts";
import { createLog } from "../../../src/lib/log.ts";
import { startMaster, type MasterOptions } from "../../../src/master/master.ts";
import { filesOf, type Checkpoint } from "../../../src/master/storage/checkpoints/manifest.ts";
import type { Postgres } from "../../tools/postgres.ts";
import { endProcess } from "../tools.ts";

export const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;
export const spec = { task: "t", code: { kind: "command" as const, argv: ["echo", "hello"] } };

export type Started = Awaited<ReturnType<CheckpointCluster["start"]>>;
type Client = ReturnType<typeof createClient>;

export class CheckpointCluster {
  readonly schema = `s${randomBytes(4).toString("hex")}`;
  postgres: Postgres;
  /** What all masters have logged. */
  log = "";
  /** Moves both clocks, as if the time had passed. */
  skippedMs = 0;
  /** Moves only the wall clock. */
  wrongMs = 0;
  readonly #options: Partial<MasterOptions>;
  /** The outcomes of the jobs that `work` has ended, by their ids. */
  readonly #ended = new Map<string, unknown>();
  /** Tests poll the tables, and a new psql for each look would keep a core busy. */
  readonly #pools = new Map<Postgres, pg.Pool>();

  constructor(postgres: Postgres, options: Partial<MasterOptions> = {}) {
    this.postgres = postgres;
    this.#options = { id: "m1", port: 0, trashMs: { database: 400, bucket: 400 }, ...options };
    const [wall, now] = [Date.now, performance.now.bind(performance)];
    vi.spyOn(Date, "now").mockImplementation(() => wall() + this.skippedMs + this.wrongMs);
    vi.spyOn(performance, "now").mockImplementation(() => now() + this.skippedMs);
    onTestFinished(async ({ task }) => {
      vi.restoreAllMocks();
      if (task.result?.state === "fail") process.stderr.write(this.log.slice(-4_000));
      for (const pool of this.#pools.values()) await pool.end();
    });
  }

  get journalUrl(): string {
    return this.postgres.journalUrl({ schema: this.schema });
  }

  newFolder(): string {
    return mkdtempSync(join(this.postgres.folder, "master-"));
  }

  /** Starts a master, by default on an empty folder. */
  async start(more: Partial<MasterOptions> = {}) {
    const log = createLog({ format: "text", write: (line) => void (this.log += line) });
    const options = { ...this.#optionsWith(more), log };
    const master = await startMaster(options);
    let stopping: Promise<void> | undefined;
    const stop = () => (stopping ??= master.stop());
    onTestFinished(stop);
    const client = createClient({ masters: [master.url], token: master.token });
    return { ...master, stop, client, dataDir: options.dataDir };
  }

  /** Starts a master as a process, which kills itself after the step that the pattern matches. */
  spawn(more: Partial<MasterOptions>, lastStep = "^$") {
    const args = [JSON.stringify(this.#optionsWith(more)), String(this.skippedMs), lastStep];
    const child = spawn(process.execPath, [join(import.meta.dirname, "dying-master.mjs"), ...args]);
    child.stderr.setEncoding("utf8").on("data", (text: string) => (this.log += text));
    onTestFinished(() => endProcess(child, "SIGKILL"));
    return child;
  }

  #optionsWith(more: Partial<MasterOptions>) {
    return { dataDir: this.newFolder(), journalUrl: this.journalUrl, ...this.#options, ...more };
  }

  /** Starts a leader, and returns when the journal is trimmed behind an ended job. */
  async startAndTrim(more: Partial<MasterOptions> = {}): Promise<Started> {
    const master = await this.start(more);
    await this.workForDays(master, 2);
    return master;
  }

  async workForDays(master: Started, days: number): Promise<void> {
    for (let day = 0; day < days; day++) {
      await this.work(master);
      await this.nextDay();
    }
  }

  /** Ends a job without a worker. Only the archive has its outcome. */
  async work({ client }: { readonly client: Client }, input = "input"): Promise<string> {
    const { id } = await client.submit({ spec, inputs: [input] });
    await client.cancelJob(id);
    const outcomes = await outcomesOf(client, id);
    expect(outcomes).toHaveLength(1);
    this.#ended.set(id, outcomes);
    return id;
  }

  async expectAllWork({ client }: { readonly client: Client }): Promise<void> {
    for (const [id, outcomes] of this.#ended)
      expect(await outcomesOf(client, id)).toEqual(outcomes);
    expect(JSON.stringify(await client.status())).not.toContain("archive is missing");
  }

  async nextDay(): Promise<void> {
    this.skippedMs += dayMs;
    await this.untilCheckpoint();
  }

  /** Waits for a checkpoint of today, and for its trim. */
  async untilCheckpoint(): Promise<void> {
    const ageMs = async () => Date.now() - ((await this.rows())[0]?.wall ?? 0);
    await expect.poll(ageMs, { interval: 100 }).toBeLessThan(dayMs);
    const [, older] = await this.rows();
    if (older) await expect.poll(() => this.trimmed()).toBe(older.index);
  }

  async untilNoLeftovers(): Promise<void> {
    const named = new Set((await this.rows()).flatMap(filesOf).map(({ key }) => key));
    await expect
      .poll(async () => new Set(await this.query("select key from parts")))
      .toEqual(named);
  }

  /** Newest first. */
  async rows(): Promise<Checkpoint[]> {
    const texts = await this.query("select manifest from checkpoints order by index desc");
    return texts.map((text) => JSON.parse(text) as Checkpoint);
  }

  async trimmed(): Promise<number> {
    return Number(await this.query("select trimmed from cluster"));
  }

  /** Returns one line for each row, with "|" between its columns. */
  async query(text: string): Promise<string[]> {
    const { rows } = await this.#pool().query({ text, rowMode: "array" });
    return rows.map((row) => row.join("|"));
  }

  #pool(): pg.Pool {
    const known = this.#pools.get(this.postgres);
    if (known) return known;
    const options = `-c search_path=${this.schema}`;
    const pool = new pg.Pool({ connectionString: this.postgres.tcpUrl(), options });
    pool.on("error", () => {}); // A test may end its server while a connection is idle.
    this.#pools.set(this.postgres, pool);
    return pool;
  }
}

export async function outcomesOf(client: Client, id: string): Promise<unknown[]> {
  const all: unknown[] = [];
  for await (const some of client.results(id)) all.push(some);
  return all;
}
