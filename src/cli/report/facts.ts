// Fetches the data for a job report and computes its statistics.

import type { Client, ErrorGroupsView, GridView, JobView, StreamView } from "../../client/index.ts";
import { count, plural } from "../../text/format.ts";
import { pictureStates, type ChartState } from "../../protocol/chart-states.ts";

export interface Facts {
  readonly job: JobView;
  readonly stream: StreamView;
  readonly grid: GridView;
  readonly errors: ErrorGroupsView;
  /** When the data was fetched, in milliseconds since 1970. */
  readonly at: number;
}

/** The most bars that a master returns. More attempts are aggregated into time cells. */
const barsMax = 50_000;
const cellsMax = 5_000;

export async function gather(
  client: Client,
  id: string,
  now: () => number,
  signal: AbortSignal,
): Promise<Facts> {
  const job = await client.job(id, { signal });
  const [stream, grid, errors] = await Promise.all([
    client.stream(job.id, { bars: barsMax }, { signal }),
    client.grid(job.id, { cells: cellsMax }, { signal }),
    client.errors(job.id, { signal }),
  ]);
  return { job, stream, grid, errors, at: now() };
}

export function stateName(number: number): ChartState {
  return pictureStates[number] ?? "waiting";
}

export interface ReportAttempt {
  readonly task: number;
  readonly attempt: number;
  readonly worker: string;
  /** Milliseconds after the stream's `from`. */
  readonly start: number;
  readonly ms: number;
  readonly state: ChartState;
}

/** Returns undefined if the master aggregated the attempts. */
export function attemptsOf({ bars, lanes }: StreamView): readonly ReportAttempt[] | undefined {
  return bars?.task.map((task, i) => {
    const start = bars.start[i] ?? 0;
    return {
      task,
      attempt: bars.attempt[i] ?? 1,
      worker: lanes[bars.lane[i] ?? 0]?.worker ?? "?",
      start,
      ms: Math.max(0, (bars.end[i] ?? start) - start),
      state: stateName(bars.state[i] ?? 0),
    };
  });
}

/** Returns the longest attempts, excluding those that were given back and never ran. */
export function slowest(
  attempts: readonly ReportAttempt[],
  most: number,
): readonly ReportAttempt[] {
  return attempts
    .filter(({ state }) => state !== "given_back")
    .toSorted((a, b) => b.ms - a.ms || a.task - b.task)
    .slice(0, most);
}

export interface WorkerShare {
  readonly worker: string;
  /** Undefined if the master aggregated the attempts. */
  readonly attempts: number | undefined;
  readonly failed: number | undefined;
  readonly lost: number | undefined;
  readonly busyMs: number;
}

/** Returns the totals per worker, busiest first. */
export function workerShares(stream: StreamView): readonly WorkerShare[] {
  const shares = stream.bars ? sharesOfBars(attemptsOf(stream) ?? []) : sharesOfCells(stream);
  return shares.toSorted((a, b) => b.busyMs - a.busyMs || (a.worker < b.worker ? -1 : 1));
}

function sharesOfBars(attempts: readonly ReportAttempt[]): readonly WorkerShare[] {
  const byWorker = new Map<string, ReportAttempt[]>();
  for (const one of attempts) {
    const own = byWorker.get(one.worker);
    if (own) own.push(one);
    else byWorker.set(one.worker, [one]);
  }
  return [...byWorker].map(([worker, own]) => {
    const started = own.filter(({ state }) => state !== "given_back");
    const ended = (state: ChartState) => started.filter((one) => one.state === state).length;
    return {
      worker,
      attempts: started.length,
      failed: ended("failed"),
      lost: ended("lost"),
      busyMs: started.reduce((sum, { ms }) => sum + ms, 0),
    };
  });
}

function sharesOfCells({ cells, lanes }: StreamView): readonly WorkerShare[] {
  const busy = lanes.map(() => 0);
  cells?.lane.forEach((lane, i) => {
    busy[lane] = (busy[lane] ?? 0) + (cells.running[i] ?? 0) * cells.ms;
  });
  return lanes.map(({ worker }, i) => ({
    worker,
    attempts: undefined,
    failed: undefined,
    lost: undefined,
    busyMs: busy[i] ?? 0,
  }));
}

/** Returns the nearest-rank percentile, for `p` between 0 and 1. */
export function percentile(sorted: readonly number[], p: number): number {
  return sorted[Math.max(0, Math.ceil(sorted.length * p) - 1)] ?? 0;
}

/** Summarizes the job's outcome or progress, and its most common error. */
export function jobVerdict(
  { state, tasks, counts, attemptsLost }: JobView,
  { groups }: ErrorGroupsView,
): string {
  const [worst] = groups;
  const parts = [
    counts.failed > 0 ? `${count(counts.failed)} of ${count(tasks)} failed` : "",
    counts.cancelled > 0 ? `${count(counts.cancelled)} of ${count(tasks)} cancelled` : "",
  ].filter((part) => part !== "");
  const sentences = [
    endSentence(state, tasks, counts),
    parts.length > 0 ? `${parts.join(", ")}.` : "",
    worst && counts.failed > 0
      ? `Most common error: ${sentence(worst.message || worst.reason)}`
      : "",
    attemptsLost > 0 ? `${plural(attemptsLost, "attempt")} lost with a worker.` : "",
  ];
  return sentences.filter((part) => part !== "").join(" ");
}

function endSentence(state: JobView["state"], tasks: number, counts: JobView["counts"]): string {
  if (state === "succeeded") {
    return tasks === 1 ? "The task succeeded." : `All ${count(tasks)} tasks succeeded.`;
  }
  if (state === "failed" || state === "cancelled") return "";
  const done = counts.succeeded + counts.failed + counts.cancelled;
  return `In progress: ${count(done)} of ${count(tasks)} tasks are done.`;
}

const sentenceMax = 160;

/** Returns the first line of a text, ending with a period. */
function sentence(text: string): string {
  const line = Array.from(text.split("\n")[0]?.trim() ?? "");
  const short =
    line.length > sentenceMax ? `${line.slice(0, sentenceMax).join("")} …` : line.join("");
  return /[.!?…]$/.test(short) ? short : `${short}.`;
}
