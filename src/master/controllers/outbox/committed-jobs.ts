// Finds the job of a committed row that is still in the outbox, so that no caller gets `not_found` for that job.
//
// - A row is deleted only when its job is durable (I7). So a lookup that misses first the row and then the job is final.
// - The row waits for its turn, because it must not overtake earlier rows with its id or its ordered key.
// - Concurrent lookups share one query, and a slow query is followed by a pause. So a flood of unknown ids takes a
//   bounded share of the database's time.

import type { OutboxTable, WaitingRow } from "../../../journal/postgres/outbox.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import { SkeinError } from "../../../protocol/errors.ts";

export interface CommittedPorts {
  readonly table: Pick<OutboxTable, "schema" | "waiting" | "unread">;
  readonly clock: Clock;
  readonly nextRound: () => Promise<void>;
  /** Asks the journal whether this master still leads. @throws SkeinError `not_leading` */
  readonly confirmLead: () => Promise<void>;
}

interface Lookup {
  readonly callers: CallerRef[];
  readonly rows: Promise<ReadonlyMap<string, WaitingRow>>;
}

/** After this long, the client gets a retryable error. */
const waitMs = 3_000;
const promptMs = 1_000;
/** A query that is this fast needs no pause after it. */
const fastMs = 20;
const restFactor = 3;

export class CommittedJobs {
  readonly #ports: CommittedPorts;
  /** The next query, which has not begun. A query that is already running may miss a later commit. */
  #next: Lookup | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #restUntil = 0;

  constructor(ports: CommittedPorts) {
    this.#ports = ports;
  }

  /** Call this when `find` has missed the job. @throws SkeinError `not_leading`, `stalled`, `conflict` */
  async find<Job>(caller: CallerRef, find: () => Promise<Job | undefined>) {
    const { clock, table, confirmLead } = this.#ports;
    const end = clock.now() + waitMs;
    for (;;) {
      const row = await this.#rowOf(caller);
      // A standby or a deposed leader may lack the job of a row that is gone, and drains no row.
      await confirmLead();
      const found = await find();
      if (found || !row) return found;
      if (row.error !== null) {
        throw new SkeinError(
          "conflict",
          `${jobText(caller)} is committed, but was rejected: ${row.error}`,
          {
            hint: `The leader retries its row every minute. If the row is wrong, update or delete it in ${table.schema}.outbox.`,
          },
        );
      }
      await this.#awaitRound(caller, end);
      const drained = await find();
      if (drained) return drained;
    }
  }

  /** Waits until the caller's id has no row left that is about to reuse it. @throws SkeinError `not_leading`, `stalled` */
  async drained(caller: CallerRef): Promise<void> {
    const end = this.#ports.clock.now() + waitMs;
    while ((await this.#rowOf(caller))?.mayReuse) {
      await this.#ports.confirmLead();
      await this.#awaitRound(caller, end);
    }
  }

  /** Whether a row is about to reuse the caller's id. False if the outbox cannot be read promptly. */
  seesReuse(caller: CallerRef): Promise<boolean> {
    return new Promise((resolve) => {
      const cancel = this.#ports.clock.after(promptMs, () => resolve(false));
      void this.#rowOf(caller)
        .then(
          (row) => resolve(row?.mayReuse ?? false),
          () => resolve(false),
        )
        .finally(cancel);
    });
  }

  /** Waits for the rows that are committed now, and not for later ones. @throws SkeinError `not_leading`, `stalled` */
  async catchUp(): Promise<void> {
    const { clock, table, confirmLead } = this.#ports;
    const end = clock.now() + waitMs;
    const unread = () =>
      table.unread().catch((cause: unknown) => {
        throw stalled("The outbox cannot be read, and may have jobs that match.", cause);
      });
    const committed = await unread();
    if (!committed) return;
    await confirmLead();
    while (await this.#roundEndsBy(end)) {
      const left = await unread();
      if (!left || left.first > committed.last) return;
    }
    throw new SkeinError("stalled", "The outbox has a backlog, which may have jobs that match.", {
      hint: "Retry the request. To keep jobs from starting until the outbox has caught up, pause their queue.",
      retryAfter: 1,
    });
  }

  async #awaitRound(caller: CallerRef, end: number): Promise<void> {
    if (!(await this.#roundEndsBy(end)))
      throw stalled(`${jobText(caller)} is committed, but still waits in the outbox.`);
  }

  async #rowOf(caller: CallerRef): Promise<WaitingRow | undefined> {
    if (!this.#next) {
      const callers: CallerRef[] = [];
      this.#next = { callers, rows: this.#last.then(() => this.#query(callers)) };
      // Its callers get the error.
      this.#last = this.#next.rows.catch(() => {});
    }
    this.#next.callers.push(caller);
    return (await this.#next.rows).get(nameOf(caller));
  }

  async #query(callers: readonly CallerRef[]): Promise<ReadonlyMap<string, WaitingRow>> {
    const { clock, table } = this.#ports;
    const restMs = this.#restUntil - clock.now();
    if (restMs > 0) await new Promise<void>((resolve) => clock.after(restMs, resolve));
    this.#next = undefined;
    const began = clock.now();
    const rows = await table.waiting(callers).catch((cause: unknown) => {
      throw stalled("The outbox cannot be read, so it is unknown whether this job exists.", cause);
    });
    const tookMs = clock.now() - began;
    if (tookMs > fastMs) this.#restUntil = clock.now() + Math.min(restFactor * tookMs, waitMs);
    return new Map(rows.map((row) => [nameOf(row), row]));
  }

  #roundEndsBy(end: number): Promise<boolean> {
    const { clock, nextRound } = this.#ports;
    return new Promise((resolve) => {
      const leftMs = end - clock.now();
      if (leftMs <= 0) return resolve(false);
      const cancel = clock.after(leftMs, () => resolve(false));
      void nextRound().then(() => {
        cancel();
        resolve(true);
      });
    });
  }
}

function nameOf({ task, id }: CallerRef): string {
  return `${task} ${id}`;
}

function jobText({ task, id }: CallerRef): string {
  return `Job ${JSON.stringify(id)} of task ${task}`;
}

function stalled(message: string, cause?: unknown): SkeinError {
  const hint = "Retry the request. If the error persists, check `skein status`.";
  return new SkeinError("stalled", message, { hint, retryAfter: 1, cause });
}
