/**
 * One system under load: its servers, and the programs that call them. The clock of a batch runs from its first
 * submit until the servers have stored its last outcome.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { limits } from "../../src/protocol/limits.ts";
import { startProgram, type Program } from "../lib/program.ts";
import type { Arrived } from "./arrivals.ts";
import { startBullmqOnPostgres, startBullmqOnRedis } from "./bullmq.ts";
import type { CallerProgram } from "./caller-program.ts";
import { startDbos } from "./dbos.ts";
import { startFloor } from "./floor/floor.ts";
import { startGraphile } from "./graphile.ts";
import { startBoss } from "./pg-boss.ts";
import { startAppWorker, startHosted } from "./skein.ts";
import type { Servers, Setup, SystemName } from "./system.ts";

export interface Load extends Setup {
  /** The callers in each program. */
  readonly callers: number;
  readonly programs?: number;
  /** The queue is paused until all jobs are in it, and the clock starts only then. This measures the worker alone. */
  readonly isBacklog?: boolean;
}

interface Run {
  readonly jobs: number;
  readonly seconds: number;
}

const starters = {
  Skein: startHosted,
  "Skein `--app`": startAppWorker,
  "Skein in SQL": startHosted,
  BullMQ: startBullmqOnPostgres,
  "BullMQ on Redis": startBullmqOnRedis,
  "graphile-worker": startGraphile,
  "pg-boss": startBoss,
  DBOS: startDbos,
  floor: startFloor,
};

const callerProgram = fileURLToPath(new URL("./caller-program.ts", import.meta.url));
const stalledMs = 60_000;

export class Side {
  readonly servers: Servers;
  readonly programs: readonly Program<CallerProgram>[];
  /** The jobs that these servers have seen. */
  sent = 0;
  /** Jobs per second in the last batch. */
  rate = 0;
  readonly #load: Load;

  private constructor(servers: Servers, programs: Side["programs"], load: Load) {
    this.servers = servers;
    this.programs = programs;
    this.#load = load;
  }

  static async open(open: AsyncDisposableStack, system: SystemName, load: Load): Promise<Side> {
    const servers = await starters[system](open, load);
    const programs = Array.from({ length: load.programs ?? 1 }, () =>
      open.use(startProgram<CallerProgram>(callerProgram)),
    );
    await Promise.all(programs.map((one) => one.call("open", system, servers.address, load)));
    return new Side(servers, programs, load);
  }

  /** How many more jobs a cluster of Skein has keys for. The peers get no more than that either. */
  get room(): number {
    return limits.userKeysMax - this.sent;
  }

  /**
   * Runs for at least that long, unless the keys run out. Callers that do not wait could submit far more in that
   * time than the servers can run, so the last rate decides how many jobs they send.
   */
  async runFor(wantedSeconds: number): Promise<Run> {
    const least = Math.max(this.#load.callers * this.programs.length, this.#load.concurrency ?? 0);
    let [jobs, seconds] = [0, 0];
    while (seconds < wantedSeconds && this.room > 0) {
      // A short batch would mostly measure its own start and end.
      const nextSeconds = Math.max(1.1 * (wantedSeconds - seconds), wantedSeconds / 4);
      const wanted = Math.max(least, Math.ceil(this.rate * nextSeconds));
      const batch = await this.run(Math.min(wanted, this.room));
      jobs += batch.jobs;
      seconds += batch.seconds;
    }
    return { jobs, seconds };
  }

  async run(jobs: number, callers = this.#load.callers): Promise<Run> {
    const { programs, sent } = this;
    const edge = (at: number) => sent + Math.round((jobs * at) / programs.length);
    const { isBacklog } = this.#load;
    if (isBacklog) await this.#setPaused(true);
    let began = performance.now();
    await Promise.all(programs.map((one, at) => one.call("send", edge(at), edge(at + 1), callers)));
    if (isBacklog) {
      began = performance.now();
      await this.#setPaused(false);
    }
    this.sent += jobs;
    await this.drained(jobs, began);
    const seconds = (performance.now() - began) / 1_000;
    this.rate = jobs / seconds;
    return { jobs, seconds };
  }

  /** Sends single jobs at random times until `during` resolves. Call `drained` to wait for their outcomes. */
  async arrive(perSecond: number, during: () => Promise<unknown>): Promise<Arrived> {
    const [program] = this.programs;
    if (!program) throw new Error("this side has no callers");
    await program.call("startArrivals", this.sent, perSecond);
    await during();
    const arrived = await program.call("stopArrivals");
    this.sent += arrived.sentAt.length;
    return arrived;
  }

  #setPaused(paused: boolean): Promise<unknown> {
    if (!this.servers.setPaused) throw new Error("this system's queue cannot be paused");
    return this.servers.setPaused(paused);
  }

  /** Reads back a sample of the jobs since the last check. */
  async check(): Promise<void> {
    await Promise.all(this.programs.map((one) => one.call("check")));
    await this.servers.check?.(this.sent);
  }

  /** Asks only after the last submit, and more often as the end comes near, so that asking costs next to nothing. */
  async drained(jobs: number, began: number): Promise<void> {
    for (let [least, movedAt] = [Infinity, began]; ;) {
      const missing = await this.servers.missing(this.sent);
      const now = performance.now();
      if (missing === 0) return;
      if (missing < 0) throw new Error(`there are ${-missing} more jobs than were sent`);
      if (missing < least) [least, movedAt] = [missing, now];
      if (now - movedAt > stalledMs) throw new Error(`${missing} of ${jobs} jobs did not succeed`);
      const leftMs = ((now - began) * missing) / Math.max(1, jobs - missing);
      await sleep(Math.min(Math.max(5, leftMs / 4), (now - began) / 10, 1_000));
    }
  }
}
