/** Jobs as a web application sends them, and what they do. Skein's tasks and the peers' workers share this file. */
import { appendFileSync, existsSync, renameSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { monotonicMs } from "./clock.ts";

/**
 * - `plain` returns its number, and `answer` is the same with a caller who waits for the result.
 * - `printing` also writes a line to its log. `delayed` is due in a week.
 * - `waiting` waits for somebody else, and `crowd` until all other jobs have started too.
 * - `ordinary` notes when it started, and waits briefly, as if for a database. It is the only work without labels.
 * - `steps` runs five durable steps, and its caller waits for the result.
 * - `after`, `mapping` and `running` are flows, whose parent adds up the results of its children.
 */
export type Work = "plain" | "answer" | "printing" | "delayed" | Slow | "steps" | Flow;
type Slow = "waiting" | "crowd" | "ordinary";
export type Flow = "after" | "mapping" | "running";

export interface Input {
  readonly n: number;
  readonly to: string;
  readonly template: string;
}

export const names = Array.from({ length: 20 }, (_, i) => `send-${i}`);
export const waitMs = 200;
export const delayMs = 7 * 86_400_000;
export const childrenEach = 10;
export const crowdSize = 10_000;
export const stepsEach = 5;

export function isFlow(work: Work): work is Flow {
  return work === "after" || work === "mapping" || work === "running";
}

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
export const lineOf = ({ n, to }: Input): string => `sent message ${n} to ${to}`;

export function childrenOf(parent: number): number[] {
  return Array.from({ length: childrenEach }, (_, i) => parent * childrenEach + i);
}

export function total(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}

export function checkResult(work: Work, n: number, result: unknown): void {
  const right = isFlow(work) ? total(childrenOf(n)) : work === "steps" ? stepsEach * n : n;
  if (result !== right) throw new Error(`job ${n} returned ${String(result)}, not ${right}`);
}

export function checkLog(n: number, log: string): void {
  if (log.trim() !== lineOf(inputOf(n))) throw new Error(`job ${n} logged "${log}"`);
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

let arrived = 0;
let release = (): void => {};
const released = new Promise<void>((resolve) => (release = resolve));

/**
 * Returns only when the whole crowd is in this process at once. The last job to arrive writes the process's id
 * to the file $BENCH_CROWD, and all continue when the benchmark has removed it.
 */
export async function joinCrowd(): Promise<void> {
  if (++arrived < crowdSize) return released;
  const file = process.env["BENCH_CROWD"] ?? "";
  writeFileSync(`${file}.draft`, String(process.pid));
  renameSync(`${file}.draft`, file);
  while (existsSync(file)) await sleep(50);
  release();
}
