// Turns the rows of the outbox into jobs while this master leads (I7). A round reads rows, enqueues them, and
// deletes them. It keeps no cursor, because transactions commit out of order.
//
// - The rows of a round are enqueued only in the term in which they were read.
// - An outbox that has had no row for `inUseMs` is polled once per second. LISTEN would not work through a connection
//   pooler.
// - No round reads before all rows with a receipt are deleted (I8). So no row makes a second job.

import { receivedRows } from "../../../core/ids/outbox.ts";
import { levelCapOf } from "../../../core/masters/feature-level.ts";
import { levelOf } from "../../../core/masters/level-table.ts";
import type { OutboxRow, OutboxTable, RefusedRows } from "../../../journal/postgres/outbox.ts";
import type { Clock } from "../../../lib/clock.ts";
import { Deadline, restTickMs } from "../../../lib/deadline.ts";
import type { Log } from "../../../lib/log.ts";
import type { SkeinError } from "../../../protocol/errors.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { readState } from "../../deciding/loop/propose.ts";

export interface Drained {
  /** The rows whose jobs are durable. */
  readonly done: readonly string[];
  readonly refused: ReadonlyMap<string, SkeinError>;
  /**
   * The refused rows whose id belongs to another job. They are not retried, because a retry would create their job at the
   * arbitrary time when that job is removed.
   */
  readonly setAside?: ReadonlySet<string>;
  /** For a row that was refused only to keep the order of its ordered key, the row that it is retried with. */
  readonly behind?: ReadonlyMap<string, string>;
  /** How long it took to look for such rows. */
  readonly lookupMs?: number;
  /** The error that has left the outcome of the other rows unknown. */
  readonly failure: SkeinError | undefined;
}

export interface DrainPorts {
  readonly table: Omit<OutboxTable, "refusedGroups" | "waiting" | "unread" | "wake" | "owners">;
  readonly loop: Loop;
  readonly clock: Clock;
  readonly log: Log;
  /** May make refused rows due again. */
  readonly beforeRead?: (term: number) => Promise<void>;
  readonly enqueue: (rows: readonly OutboxRow[], term: number) => Promise<Drained>;
}

export interface OutboxFacts {
  readonly schema: string;
  readonly refused: RefusedRows | undefined;
  /** Why the last round failed. */
  readonly failure: string | undefined;
}

const everyMs = 100;
const inUseMs = 5 * 60_000;
const afterFailureMs = 1_000;
const migrateAgainMs = 60_000;
const countEveryMs = { some: 1_000, none: 30_000 };
/**
 * Dead rows behind a long transaction make a read slow. The pause is this many times as long as the read, so reads use at
 * most a tenth of the time.
 */
const restFactor = 9;

export class OutboxDrain {
  readonly #ports: DrainPorts;
  /** The term in which no row with a receipt is left, or 0. */
  #cleanTerm = 0;
  #lastReadMs = 0;
  #countAt = 0;
  #migrateAt = -Infinity;
  /** The feature level at the last migration. */
  #migratedLevel = 0;
  #refused: RefusedRows | undefined;
  #failure: string | undefined;
  /** When a round last found a row. */
  #usedAt = -Infinity;
  readonly #next: Deadline;
  #isInRound = false;
  #isStopped = false;
  /** The callers that wait for the end of a round. */
  #awaiting: (() => void)[] = [];

  constructor(ports: DrainPorts) {
    this.#ports = ports;
    this.#next = new Deadline(ports.clock, () => void this.#run());
    this.#next.within(everyMs);
  }

  /** A standby has no timer, so call this when it is elected. */
  elected(): void {
    if (!this.#isInRound) this.#next.within(0);
  }

  /** Starts a round without the usual pause, unless the last round has failed. Resolves when a round ends. */
  nextRound(): Promise<void> {
    if (!this.#isInRound && !this.#failure) this.#next.within(restFactor * this.#lastReadMs);
    return new Promise((resolve) => this.#awaiting.push(resolve));
  }

  get facts(): OutboxFacts {
    return { schema: this.#ports.table.schema, refused: this.#refused, failure: this.#failure };
  }

  /** A round is safe to interrupt at any point, so this does not wait for a database that hangs. */
  stop(): void {
    this.#isStopped = true;
    this.#next.stop();
  }

  async #run(): Promise<void> {
    this.#isInRound = true;
    const restMs = await this.#turn();
    this.#isInRound = false;
    if (!this.#ports.loop.leads) this.#refused = this.#failure = undefined;
    // When aligned with the idle tick, this poll shares one SQL statement with the master's other polls.
    else if (restMs === restTickMs && !this.#failure) this.#next.byTick(restMs);
    else this.#next.within(restMs);
    for (const resolve of this.#awaiting.splice(0)) resolve();
  }

  /** Returns how long to pause. */
  async #turn(): Promise<number> {
    const { loop, log } = this.#ports;
    if (!loop.leads || loop.rebuilding) return everyMs;
    try {
      await this.#migrate();
      const restMs = await this.#round(loop.peek(({ term }) => term));
      await this.#count();
      this.#failure = undefined;
      return restMs;
    } catch (error) {
      this.#cleanTerm = 0;
      const isNews = this.#failure === undefined && loop.leads && !this.#isStopped;
      if (isNews) log.warn("failed to drain the outbox", { error });
      this.#failure = error instanceof Error ? error.message : String(error);
      return afterFailureMs;
    }
  }

  /**
   * Only a leader migrates the SQL function, so an older leader keeps its limit while standbys are upgraded (I17). This
   * does not wait for the feature level, which a replaced master delays for minutes. It does wait for the end of a level
   * cap, because after a rollback the function would accept rows that no master can enqueue. The function that publishes
   * also waits for the level.
   */
  async #migrate(): Promise<void> {
    const { table, clock, log, loop } = this.#ports;
    const level = loop.peek(({ featureLevel }) => featureLevel);
    if (level === this.#migratedLevel || clock.now() < this.#migrateAt || loop.peek(levelCapOf))
      return;
    try {
      await table.migrate({ hasTopics: level >= levelOf("topicChanged") });
      this.#migratedLevel = level;
    } catch (error) {
      // The former function still works, so rows must keep becoming jobs.
      this.#migrateAt = clock.now() + migrateAgainMs;
      const hint = `The master's role must own the function ${table.schema}.enqueue, and may need CREATE on its schema.`;
      log.warn("failed to upgrade the SQL functions", { error, hint });
    }
  }

  async #round(term: number): Promise<number> {
    const { table, clock, enqueue } = this.#ports;
    if (this.#cleanTerm !== term) {
      const received = await readState(this.#ports, receivedRows);
      await table.remove(received);
      // An earlier leader has found rows, perhaps a moment ago.
      if (received.length > 0) this.#usedAt = clock.now();
      this.#countAt = 0;
      this.#cleanTerm = term;
    }
    await this.#ports.beforeRead?.(term);
    const began = clock.now();
    const isIdle = began - this.#usedAt >= inUseMs && !(await table.hasRows());
    const { rows, isFull } = isIdle ? { rows: [], isFull: false } : await table.read();
    const readMs = clock.now() - began;
    // One slow read is usually a pause of this process, and must not delay the next jobs ninefold.
    const restMs = Math.max(everyMs, restFactor * Math.min(readMs, this.#lastReadMs));
    this.#lastReadMs = readMs;
    if (rows.length === 0) return isIdle ? Math.max(restMs, restTickMs) : restMs;
    this.#usedAt = began;
    const { done, refused, setAside, behind, lookupMs = 0, failure } = await enqueue(rows, term);
    await table.remove(done);
    await table.refuse(refused, behind, setAside);
    if (failure) throw failure;
    if (refused.size > 0 && !this.#refused) this.#countAt = 0;
    if (isFull) return 0;
    return this.#refused ? Math.max(restMs, restFactor * lookupMs) : restMs;
  }

  /** Operators repair and delete refused rows, so only the table knows how many there are. */
  async #count(): Promise<void> {
    const { table, clock } = this.#ports;
    const began = clock.now();
    if (began < this.#countAt) return;
    this.#refused = await table.refused();
    const usualMs = this.#refused ? countEveryMs.some : countEveryMs.none;
    this.#countAt = clock.now() + Math.max(usualMs, restFactor * (clock.now() - began));
  }
}
