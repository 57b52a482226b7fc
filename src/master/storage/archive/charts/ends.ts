// The input of every chart: the ends of a job's attempts, streamed from database rows or cached columns.

import { decodeOutcomes, storedBit } from "../../../../protocol/outcome-block.ts";
import type { AttemptRecord } from "../archive.ts";

/** Rows as they were recorded, in any order. */
export interface EndRows {
  blocks(): Iterable<{
    readonly wall: number;
    readonly worker: string;
    readonly block: Uint8Array;
  }>;
  attempts(): Iterable<AttemptRecord & { readonly task: number }>;
}

/** Ends come in any order, except that a task's outcomes come as recorded. Times are wall clock ms. */
export interface Ends {
  each(take: TakeEnd): void;
}

/** `start` is 0 if the attempt never ran. `isOutcome` is true if it ended its task. */
export type TakeEnd = (
  worker: string,
  task: number,
  attempt: number,
  start: number,
  end: number,
  code: number,
  isOutcome: boolean,
) => void;

/** A fold over ends. `take` receives them one at a time, possibly with pauses, and `done` returns the result. */
export interface ChartBuilder<T> {
  readonly take: TakeEnd;
  readonly done: () => T;
  /** Selects the workers of interest, so that the outcomes of the others need not be decoded. */
  readonly wants?: (worker: string) => boolean;
}

export function drawn<T>(ends: Ends, { take, done }: ChartBuilder<T>): T {
  ends.each(take);
  return done();
}

/** Reads the rows again on every `each`, and caches nothing. */
export function endsOf(rows: EndRows): Ends {
  return {
    each(take) {
      for (const { wall, worker, block } of rows.blocks()) {
        const columns = decodeOutcomes(block);
        for (let i = 0; i < columns.count; i++) {
          const attempt = columns.attempts[i] ?? 0;
          // Attempt 0 means that the master ended the task before it ran.
          const start = attempt === 0 ? 0 : wall - (columns.micros[i] ?? 0) / 1_000;
          const code = (columns.codes[i] ?? 0) & ~storedBit;
          take(worker, columns.tasks[i] ?? 0, attempt, start, wall, code, true);
        }
      }
      for (const { task, attempt, worker, code, started, ended, micros } of rows.attempts()) {
        // A lost attempt has no run time, only the time of its assignment.
        const start = micros > 0 ? ended - micros / 1_000 : started;
        take(worker, task, attempt, start, ended, code & ~storedBit, false);
      }
    },
  };
}

const rowsFirst = 1_024;

/** Ends as columns. Row `i` is one attempt and takes about 30 bytes. */
export class EndColumns implements Ends {
  count = 0;
  /** Worker names, indexed by the numbers in the `worker` column. */
  readonly workers: string[] = [];
  readonly #numbers = new Map<string, number>();
  worker = new Uint32Array(rowsFirst);
  task = new Uint32Array(rowsFirst);
  attempt = new Uint32Array(rowsFirst);
  start = new Float64Array(rowsFirst);
  end = new Float64Array(rowsFirst);
  code = new Uint8Array(rowsFirst);
  isOutcome = new Uint8Array(rowsFirst);

  get capacity(): number {
    return this.task.length;
  }

  readonly add: TakeEnd = (worker, task, attempt, start, end, code, isOutcome) => {
    if (this.count === this.task.length) this.#grow();
    const at = this.count++;
    this.worker[at] = this.#numberOf(worker);
    this.task[at] = task;
    this.attempt[at] = attempt;
    this.start[at] = start;
    this.end[at] = end;
    this.code[at] = code;
    this.isOutcome[at] = isOutcome ? 1 : 0;
  };

  each(take: TakeEnd, from = 0, to = this.count): void {
    for (let at = from; at < to; at++) {
      take(
        this.workers[this.worker[at] ?? 0] ?? "",
        this.task[at] ?? 0,
        this.attempt[at] ?? 0,
        this.start[at] ?? 0,
        this.end[at] ?? 0,
        this.code[at] ?? 0,
        this.isOutcome[at] === 1,
      );
    }
  }

  #numberOf(worker: string): number {
    const known = this.#numbers.get(worker);
    if (known !== undefined) return known;
    this.#numbers.set(worker, this.workers.length);
    return this.workers.push(worker) - 1;
  }

  #grow(): void {
    const length = this.count * 2;
    const copy = <T extends { set(from: T): void }>(into: T, from: T): T => {
      into.set(from);
      return into;
    };
    this.worker = copy(new Uint32Array(length), this.worker);
    this.task = copy(new Uint32Array(length), this.task);
    this.attempt = copy(new Uint32Array(length), this.attempt);
    this.start = copy(new Float64Array(length), this.start);
    this.end = copy(new Float64Array(length), this.end);
    this.code = copy(new Uint8Array(length), this.code);
    this.isOutcome = copy(new Uint8Array(length), this.isOutcome);
  }
}
