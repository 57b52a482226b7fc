// Writes and reads the variable-length fields of a row: strings, steps, and the history of earlier attempts.

import { ByteWriter, type ByteReader } from "../../protocol/varint.ts";
import { isDormant, ownColumns, runColumns, sumTask } from "../columns.ts";
import { restoreRetries } from "../retries/history.ts";
import type { Job } from "../state.ts";
import { nothing, stepsOf, type OpenWait, type TaskSteps } from "../steps/steps.ts";

export class SectionWriter extends ByteWriter {
  /** Whether everything that was written can be read back. */
  isExact = true;

  reset(): void {
    this.length = 0;
    this.isExact = true;
  }

  integer(value: number): void {
    if (Number.isInteger(value) && Math.abs(value) < 2 ** 52) this.zigzag(value);
    else this.isExact = false;
  }

  text(text: string): void {
    this.varint(text.length);
    for (let i = 0; i < text.length; i++) this.varint(text.charCodeAt(i));
  }

  integers(values: readonly number[]): void {
    this.varint(values.length);
    for (const value of values) this.integer(value);
  }

  texts(texts: readonly string[]): void {
    this.varint(texts.length);
    for (const text of texts) this.text(text);
  }
}

// ── the past ─────────────────────────────────────────────────────────────────────────────

const runNames = ["attempt", "worker", "fence", "since", "failures", "reason"] as const;

/** Whether the job has more than the other fields of a row can hold. */
export function hasPast(job: Job): boolean {
  if (!isDormant(job) && (job.tasks.run ?? job.steps)) return true;
  return (job.retries ?? job.laterRetries ?? job.backoffWalls ?? job.ignoresWall) !== undefined;
}

/** Each field is a list of numbers, which is empty if the job lacks it. */
export function writePast(out: SectionWriter, job: Job): void {
  const { state, run } = job.tasks;
  const hasColumns = run !== null && !isDormant(job);
  out.integers(hasColumns ? [state[0] ?? 0, ...runNames.map((name) => run[name][0] ?? 0)] : []);
  const retry = job.retries?.byTask.get(0);
  out.integers(retry ? [retry.repeats, retry.readyTime, ...retry.failedOn] : []);
  out.integers(retry?.unableOn ?? []);
  const later = job.laterRetries?.get(0);
  out.integers(later ? [later.count, later.attempt] : []);
  out.integers([...(job.backoffWalls?.values() ?? [])]);
  out.byte(job.ignoresWall ? 1 : 0);
  const steps = isDormant(job) ? undefined : stepsOf(job, 0);
  out.byte(steps ? 1 : 0);
  if (steps) writeSteps(out, steps);
}

export function readPast(reader: ByteReader, job: Job): void {
  const integers = () => readList(reader, () => reader.zigzag());
  const [state, ...columns] = integers();
  if (state !== undefined) restoreColumns(job, state, columns);
  const [repeats, readyTime, ...failedOn] = integers();
  const unableOn = integers();
  if (repeats !== undefined) {
    const retry = { failedOn, repeats, readyTime, ...(unableOn.length > 0 && { unableOn }) };
    restoreRetries(job, [[0, retry]]);
  }
  const [count, attempt = 0] = integers();
  if (count !== undefined) job.laterRetries = new Map([[0, { count, attempt }]]);
  for (const wall of integers()) job.backoffWalls = new Map([[0, wall]]);
  if (reader.byte() === 1) job.ignoresWall = true;
  if (reader.byte() === 1) job.steps = readSteps(reader, false);
}

function restoreColumns(job: Job, state: number, values: readonly number[]): void {
  sumTask(job, 0, -1);
  const tasks = ownColumns(job);
  tasks.counts.fill(0)[state] = 1;
  tasks.state[0] = state;
  const run = runColumns(tasks);
  for (const [i, name] of runNames.entries()) run[name][0] = values[i] ?? 0;
  sumTask(job, 0, 1);
}

// ── steps ────────────────────────────────────────────────────────────────────────────────

export function writeSteps(rest: SectionWriter, steps: TaskSteps): void {
  const { count, used, bytes, attempt, request, lastEnd, confirmBy, unstarted } = steps;
  for (const one of [count, used, bytes, attempt, request, lastEnd, confirmBy, unstarted])
    rest.integer(one);
  rest.varint(steps.waits.length);
  for (const { type, name, time, wall, byWall, child, limit } of steps.waits) {
    rest.text(type);
    rest.text(name);
    for (const one of [time, wall, Number(byWall), child]) rest.integer(one);
    if (limit) rest.text(JSON.stringify(limit));
  }
  rest.texts(steps.events);
  rest.texts(steps.missed);
}

/** The fields are in the order of `noSteps`, so that V8 gives all steps one shape. */
export function readSteps(reader: ByteReader, isSuspended: boolean): TaskSteps {
  const next = () => reader.zigzag();
  // oxfmt-ignore
  const steps: TaskSteps = {
    task: 0, count: next(), used: next(), bytes: next(), attempt: next(), request: next(), lastEnd: next(),
    isSuspended, confirmBy: next(), waits: nothing, events: nothing, missed: nothing, unstarted: next(),
    undo: undefined,
  };
  steps.waits = readList(reader, readWait);
  steps.events = readList(reader, readText);
  steps.missed = readList(reader, readText);
  return steps;
}

function readWait(reader: ByteReader): OpenWait {
  const wait = {
    type: readText(reader) as OpenWait["type"], // `writeSteps` wrote it
    name: readText(reader),
    time: reader.zigzag(),
    wall: reader.zigzag(),
    byWall: reader.zigzag() === 1,
    child: reader.zigzag(),
  };
  return wait.type === "limit" ? { ...wait, limit: JSON.parse(readText(reader)) } : wait;
}

function readList<T>(reader: ByteReader, readItem: (reader: ByteReader) => T): readonly T[] {
  const length = reader.varint();
  if (length === 0) return nothing;
  // A literal and `concat` make arrays without spare room.
  let items = [readItem(reader)];
  while (items.length < length) items = items.concat([readItem(reader)]);
  return items;
}

/** A master reads millions of short strings at startup, so there is one reusable array for each length. */
const shortUnits = Array.from({ length: 64 }, (_, length) => Array.from({ length }, () => 0));

export function readText(reader: ByteReader): string {
  const length = reader.varint();
  if (length === 0) return "";
  const units = shortUnits[length] ?? [];
  for (let i = 0; i < length; i++) units[i] = reader.varint();
  return String.fromCharCode.apply(null, units);
}
