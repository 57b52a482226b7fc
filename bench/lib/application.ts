/** Jobs as a web application sends them, and what they do. Skein's tasks and the peers' workers share this file. */
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { monotonicMs } from "./clock.ts";

/**
 * - `plain` returns its number, and `answer` is the same with a caller who waits for the result.
 * - `delayed` is due in a week.
 * - `ordinary` notes when it started, and waits briefly, as if for a database. It is the only work without labels.
 * - `published` is `plain` as a message, which creates a job for each of four subscribers.
 * - `steps` runs five durable steps, and its caller waits for the result.
 */
export type Work = "plain" | "answer" | "delayed" | "ordinary" | "published" | "steps";

export interface Input {
  readonly n: number;
  readonly to: string;
  readonly template: string;
}

export const names = Array.from({ length: 20 }, (_, i) => `send-${i}`);
export const topic = "ordered";
export const subscribers = names.slice(0, 4);
export const delayMs = 7 * 86_400_000;
export const stepsEach = 5;
/** The jobs or steps before the first round. V8 optimizes a function after thousands of calls, and a job calls most only once. */
export const warmJobs = 8_000;
/** The size of each pool of connections to PostgreSQL. It is that of graphile-worker's tuned preset. */
export const poolSize = 25;

/** The callers of this work check each result themselves. */
export function isAwaited(work: Work): boolean {
  return work === "answer" || work === "steps";
}

/** Picks one of the twenty names, or one of twenty tasks. */
export function pick<T>(twenty: readonly T[], n: number): T {
  const one = twenty[n % twenty.length];
  if (one === undefined) throw new Error(`there is no job ${n}`);
  return one;
}

/** It has about 60 bytes as JSON. */
export const inputOf = (n: number): Input => ({
  n,
  to: `user${n}@example.com`,
  template: "welcome",
});
export const keyOf = (n: number): string => `order-${n}`;
export const labelsOf = (n: number) => ({ order: String(n), customer: `c${n % 1_000}` });
/** The peers have no labels, so their jobs carry them in their data. */
export const dataOf = (n: number, work?: Work) =>
  work === "ordinary" ? inputOf(n) : { ...inputOf(n), labels: labelsOf(n) };

/** Skein has twenty tasks for each kind of work. `answer` and `delayed` differ from `plain` only in their callers. */
export function taskNamesOf(work: Work): string[] {
  return work === "ordinary" || work === "steps" ? names.map((name) => `${work}-${name}`) : names;
}

/** How many jobs each call creates. */
export function jobsPerSend(work: Work): number {
  return work === "published" ? subscribers.length : 1;
}

export function checkResult(work: Work, n: number, result: unknown): void {
  const right = work === "steps" ? stepsEach * n : n;
  if (result !== right) throw new Error(`job ${n} returned ${String(result)}, not ${right}`);
}

/** `step` is the system's way to run one durable step. */
export async function runSteps(
  n: number,
  step: (name: string, run: () => Promise<number>) => Promise<number>,
): Promise<number> {
  let sum = 0;
  for (let i = 0; i < stepsEach; i++) sum += await step(`step-${i}`, async () => n);
  return sum;
}

export const ordinaryMs = 20;
/** Starts are written in batches, so that noting them adds next to nothing to the cost of a job. */
export const startsFlushMs = 500;
const starts: string[] = [];

/** Appends the job's number and its start time to the file $BENCH_STARTS, in the format of task-notes.ts. */
export function runOrdinary({ n }: Input): Promise<number> {
  const flush = () => appendFileSync(process.env["BENCH_STARTS"] ?? "", starts.splice(0).join(""));
  if (starts.push(`${n}\t${monotonicMs()}\n`) === 1) setTimeout(flush, startsFlushMs);
  return sleep(ordinaryMs, n);
}
