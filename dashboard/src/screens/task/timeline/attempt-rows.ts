// The rows that explain the time outside a task's calls: the gaps between its attempts, the stretches of an attempt in
// which no step ran, and changes of the app's version.

import { latestStartOf } from "../../../../../src/display/step-durations.ts";
import { endReasons, isEndState, type TaskError } from "../../../../../src/protocol/model.ts";
import { lasting, moment, timeOf, type Attempt, type Flow, type Row } from "./row.ts";
import { gapsIn, sweepOver, type Span } from "./time-scale.ts";

interface Known {
  readonly calls: readonly Row[];
  readonly life: Span;
}

/** An attempt with the time in which it ran, and its steps. */
interface Run extends Span {
  readonly attempt: Attempt;
  readonly tries: readonly Row[];
}

/** They are named after the task's states. The end of the task's own backoff and of a dependency is not recorded. */
const gaps = {
  queue: {
    name: "Ready",
    note: "in the queue",
    about: "The task was waiting for a worker, a limit or the end of a pause.",
  },
  delay: { name: "Delayed", about: "The job was not due yet." },
  blocked: {
    name: "Blocked",
    note: "then ready",
    about: "The task was waiting for other jobs, and then in the queue.",
  },
  backoff: {
    name: "Retrying",
    note: "backoff and queue",
    about: "The backoff after the previous attempt, and the time in the queue after that.",
  },
  held: { name: "Held", about: "The task had failed, and was waiting for a manual retry." },
  parked: {
    name: "Parked",
    about:
      "Its workflow was refused. The task was waiting for another version or a release, and then in the queue.",
  },
  handOver: {
    name: "Hand-over",
    about: "The worker drained or reloaded its app, and passed the task on.",
  },
} as const;

/** A shorter stretch of an attempt without a call gets no row. */
const outsideMsMin = 1_000;

export function attemptRows(flow: Flow, { calls, life }: Known): Row[] {
  const runs = runsOf(flow.task.attempts, calls, life);
  const waits = calls.filter(({ step }) => step?.kind !== "step");
  const uncovered = gapsIn(life, calls).filter(({ from, to }) => to - from >= outsideMsMin);
  // A long workflow has thousands of attempts, and each must not visit all waits.
  const [waitsIn, uncoveredIn] = [sweepOver(waits), sweepOver(uncovered)];
  const rowsOfGap = (gap: Span, before: Attempt | undefined) =>
    gapRows(flow, gap, before, waitsIn({ from: gap.from, to: gap.from }));
  const rows = runs.flatMap((run, index) => {
    const before = runs[index - 1];
    const gap = { from: before?.to ?? life.from, to: run.from };
    return [
      ...rowsOfGap(gap, before?.attempt),
      ...versionRows(run, before),
      ...runRows(run, uncoveredIn(run), waits),
    ];
  });
  const last = runs.at(-1);
  if (last?.attempt.ended === null) return rows;
  const rest = rowsOfGap({ from: last?.to ?? life.from, to: life.to }, last?.attempt);
  const isLive = !isEndState(flow.task.state);
  return [...rows, ...rest.map((row) => ({ ...row, isOpen: isLive && row.to >= life.to }))];
}

function runsOf(attempts: readonly Attempt[], calls: readonly Row[], life: Span): Run[] {
  const triesOf = new Map(attempts.map((attempt) => [attempt, [] as Row[]]));
  for (const row of calls) if (row.attempt) triesOf.get(row.attempt)?.push(row);
  let reached = life.from;
  return attempts.map((attempt) => {
    const tries = triesOf.get(attempt) ?? [];
    const to = Math.max(reached, timeOf(attempt.ended, life.to));
    const measured = latestStartOf(attempt);
    // If the leader ended the task, only the steps of its last attempt say when that began.
    const isUnknown = attempt.runMs === 0 && tries.length === 0;
    const assigned = isUnknown ? reached : timeOf(attempt.started, to);
    const start = Number.isFinite(measured) ? measured : assigned;
    const from = Math.max(reached, Math.min(start, to, ...tries.map((row) => row.from)));
    reached = to;
    return { attempt, tries, from, to };
  });
}

/** `before` is the attempt after which the gap begins, and `open` are the waits at that moment. */
function gapRows(flow: Flow, gap: Span, before: Attempt | undefined, open: readonly Row[]): Row[] {
  const rowOf = (kind: keyof typeof gaps, from: number, to: number): Row[] => {
    const key = `${kind} ${before?.attempt ?? 0}`;
    return to > from ? [{ key, kind, ...gaps[kind], ...lasting(from, to) }] : [];
  };
  const thenQueue = (kind: "delay" | "held", until: number) => [
    ...rowOf(kind, gap.from, until),
    ...rowOf("queue", until, gap.to),
  ];
  const { job, task, steps } = flow;
  if (!before && job.after.length > 0) return rowOf("blocked", gap.from, gap.to);
  if (!before) return thenQueue("delay", Math.max(gap.from, Math.min(gap.to, timeOf(job.due, 0))));
  if (before.reason === endReasons.suspended.name)
    return rowOf("queue", wakeTime(gap, open), gap.to);
  if (before.reason === endReasons.drained.name) return rowOf("handOver", gap.from, gap.to);
  if (before.reason === endReasons.parked.name) {
    // A slot has written it.
    const cause = { error: (before.error ?? undefined) as Row["error"], version: before.version };
    return rowOf("parked", gap.from, gap.to).map((row) => ({ ...row, ...cause }));
  }
  const released = steps.released?.map(Date.parse).find((at) => at >= gap.from && at <= gap.to);
  if (released !== undefined) return thenQueue("held", released);
  if (task.asks && before === task.attempts.at(-1)) return rowOf("held", gap.from, gap.to);
  if (awaitsSteps(before)) {
    const isWaiting = open.some(({ kind, to }) => kind === "backoff" && to > gap.from);
    return rowOf("queue", isWaiting ? wakeTime(gap, open) : gap.from, gap.to);
  }
  const isBackoff = before.charged || before.reason === endReasons.retryLater.name;
  return rowOf(isBackoff ? "backoff" : "queue", gap.from, gap.to);
}

/** Whether the backoff after this attempt is that of its steps, which has its own rows. */
function awaitsSteps({ error }: Attempt): boolean {
  // A slot has written it.
  return (error as TaskError | null)?.stepRetry?.seen !== undefined;
}

/** A suspended task is woken by the first of its waits that ends. */
function wakeTime({ from, to }: Span, open: readonly Row[]): number {
  return open.length === 0 ? from : Math.min(to, ...open.map((wait) => wait.to));
}

function versionRows({ attempt, from }: Run, before: Run | undefined): Row[] {
  const [old, version] = [before?.attempt.version, attempt.version];
  if (old === undefined || version === undefined || old === version) return [];
  const about = `Attempt ${attempt.attempt} ran version ${version}, and the one before it ran ${old}.`;
  const key = `version ${attempt.attempt}`;
  const note = `${old} → ${version}`;
  return [{ key, kind: "version", name: "Version changed", ...moment(from), note, about, version }];
}

function runRows(run: Run, uncovered: readonly Span[], waits: readonly Row[]): Row[] {
  const { attempt, tries } = run;
  const common = { kind: "run", attempt, version: attempt.version } as const;
  const isTimed = tries.every(({ ms }) => ms !== undefined);
  const end = endRow(run, waits);
  const until = end?.from ?? run.to;
  const ends = end ? [end] : [];
  if (!isTimed) {
    const about = "The steps of this attempt have no recorded durations.";
    const name = `Attempt ${attempt.attempt}`;
    return [{ ...common, key: name, name, about, ...lasting(run.from, until) }, ...ends];
  }
  const outside = uncovered
    .filter(({ from, to }) => Math.min(to, until) - Math.max(from, run.from) >= outsideMsMin)
    .map(({ from, to }, index): Row => ({
      ...common,
      key: `outside ${attempt.attempt} ${index}`,
      name: "Outside steps",
      about: "The attempt was starting, running code between steps, or waiting for the leader.",
      ...lasting(Math.max(from, run.from), Math.min(to, until)),
    }));
  return [...outside, ...ends];
}

/** Covers the time since the attempt's last record, if it is still running or if no step explains its failure. */
function endRow(run: Run, waits: readonly Row[]): Row | undefined {
  const { attempt, tries } = run;
  const { state, reason, ended, version } = attempt;
  const isFailed = state === "failed" || state === "lost";
  if (ended !== null && !isFailed && state !== "cancelled") return undefined;
  // A slot or the leader has written it.
  const error = (attempt.error ?? undefined) as Row["error"];
  if (isFailed && tries.some((row) => row.error && error?.message?.startsWith(row.error.message)))
    return undefined;
  const recorded = [...tries, ...waits].flatMap(({ from, to }) => (to < run.to ? to : from));
  const from = Math.max(run.from, ...recorded.filter((time) => time <= run.to));
  const name = `Attempt ${attempt.attempt}`;
  const common = { key: `end ${attempt.attempt}`, name, state, attempt, version };
  const span = lasting(from, run.to);
  if (ended === null) {
    if (tries.some(({ isOpen }) => isOpen)) return undefined;
    const about =
      "A step that is running appears after a few seconds, unless it blocks the event loop.";
    return {
      ...common,
      ...span,
      kind: "running",
      note: "since its last record",
      about,
      isOpen: true,
    };
  }
  const { text = "it ended" } = Object.values(endReasons).find((one) => one.name === reason) ?? {};
  const about = `The attempt ended because ${text}. The bar begins at its last record.`;
  if (!isFailed) return { ...common, ...span, kind: "run", about };
  const shown = { ...error, name: error?.name ?? "Error", message: error?.message ?? text };
  return { ...common, ...span, kind: "failure", about, error: shown };
}
