/** The calls that are timed, which Skein and BullMQ each implement. Every call throws unless its result is right. */

export interface Client {
  /** Enqueues the jobs from 0 to `jobs`, and waits until all have run. Every tenth fails. */
  enqueueAndRun(jobs: number): Promise<void>;
  /** Enqueues them in another queue, to run in a week. */
  enqueueDelayed(jobs: number): Promise<void>;
  counts(jobs: number): Promise<void>;
  listFailed(jobs: number): Promise<void>;
  /** Reads the state of a job that has succeeded. */
  view(n: number): Promise<void>;
  result(n: number): Promise<void>;
  cancelOne(n: number): Promise<void>;
  /** The queue is paused, so that running the retries is not part of the time. */
  retryFailed(): Promise<void>;
  cancelDelayed(): Promise<void>;
  deleteSucceeded(): Promise<void>;
  /** Runs a job that returns its input. */
  echo(text: string): Promise<void>;
  /** Runs a job that emits this many numbers, and reads them while it runs. */
  stream(values: number): Promise<void>;

  /** The remaining calls are not timed. */
  pause(): Promise<unknown>;
  census(): Promise<Census>;
  /** Removes all jobs, and resumes the queue. */
  reset(): Promise<void>;
}

export interface Census {
  readonly ready: number;
  readonly delayed: number;
  readonly succeeded: number;
  readonly failed: number;
}

export const pageSize = 100;
export const concurrency = 200;

export const numbersTo = (count: number): number[] => Array.from({ length: count }, (_, n) => n);

export function runOrFail({ n }: { n: number }): number {
  if (n % 10 === 9) throw new Error(`job ${n} has failed`);
  return n;
}

/** Lets the event loop turn after every hundred values, as a real source of values does. */
export async function emitNumbers(count: number, emit: (n: number) => unknown): Promise<number> {
  for (let from = 0; from < count; from += 100) {
    const emitted = numbersTo(Math.min(100, count - from)).map((n) => emit(from + n));
    await Promise.all([...emitted, new Promise(setImmediate)]);
  }
  return count;
}
