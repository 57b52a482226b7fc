// Builds the rows of a timeline. This file has the calls and the undo, and attempt-rows.ts has what lies between them.

import { durationOf } from "../../../../../src/display/step-durations.ts";
import type { StepView, TryView } from "../../../../../src/protocol/apps/step-views.ts";
import { isEndState } from "../../../../../src/protocol/model.ts";
import { shownStepState } from "../../../../../src/display/shown-states.ts";
import { stepNotes } from "../../../../../src/text/format.ts";
import { attemptRows } from "./attempt-rows.ts";
import { lasting, moment, timeOf, type Attempt, type Flow, type Row } from "./row.ts";
import type { Span } from "./time-scale.ts";

export interface FlowRows {
  /** In the order of their beginnings. */
  readonly rows: readonly Row[];
  /** From the job's creation to the task's end, or to the present. */
  readonly life: Span;
}

export function rowsOf(flow: Flow): FlowRows {
  const { job, task, steps, now } = flow;
  const attempts = new Map(task.attempts.map((one) => [one.attempt, one]));
  const end = isEndState(task.state) ? timeOf(steps.ended ?? job.ended, now) : now;
  const life = lasting(Date.parse(job.created), end);
  const running = runningRows(flow, attempts);
  const recorded = steps.items.flatMap((step) => {
    if (step.kind !== "step") return waitRow(step, task, life.to);
    if (step.started === undefined || step.tries) return tryRows(step, attempts);
    return running.some(({ name }) => name === step.name) ? [] : startRow(step, step.started);
  });
  const calls = [...recorded, ...running, ...delayRows(flow, life.to)];
  const between = attemptRows(flow, { calls, life });
  const inherited = calls.filter(({ step }) => step?.inherited);
  const own = [...between, ...calls.filter(({ step }) => !step?.inherited)];
  // The end of an attempt begins at its last call, which may have taken no time.
  const isEnd = ({ step, state }: Row) => Number(!step && state !== undefined);
  const sorted = own.toSorted((a, b) => a.from - b.from || isEnd(a) - isEnd(b));
  return { rows: [...inherited, ...sorted, ...undoRows(flow, life.to)], life };
}

function tryRows(step: StepView, attempts: ReadonlyMap<number, Attempt>): Row[] {
  // A step that has only been deferred has no tries.
  const tries: readonly TryView[] = step.tries ?? [
    { recorded: step.ended ?? "", error: step.error },
  ];
  return tries.map(({ attempt = 0, version, started, runMs, recorded, error, noEffect }, index) => {
    const from = Date.parse(started ?? recorded);
    const isLast = index === tries.length - 1;
    const notes = [
      ...(tries.length > 1 ? [`try ${index + 1}`] : []),
      ...(noEffect ? ["no effect"] : []),
      ...stepNotes(isLast ? step : { inherited: step.inherited }),
    ];
    return {
      key: `step ${index} ${step.name}`,
      kind: error ? "failure" : "step",
      name: step.name,
      from,
      to: started === undefined ? from : from + (runMs ?? 0),
      ms: runMs,
      state: error ? "failed" : "done",
      note: notes.join(", "),
      version,
      error,
      step,
      attempt: attempts.get(attempt),
    };
  });
}

/** A step with `once` that has no outcome. */
function startRow(step: StepView, started: string): Row {
  return {
    key: `step 0 ${step.name}`,
    kind: "step",
    name: step.name,
    ...moment(Date.parse(started)),
    state: "started",
    note: stepNotes(step).join(", "),
    step,
  };
}

function runningRows({ steps, now }: Flow, attempts: ReadonlyMap<number, Attempt>): Row[] {
  return (steps.running ?? []).flatMap(({ name, started, ...running }): Row[] => {
    const attempt = attempts.get(running.attempt);
    // The two views are fetched separately.
    if (attempt?.ended !== null) return [];
    const tries = steps.items.find((one) => one.kind === "step" && one.name === name)?.tries ?? [];
    const row: Row = {
      // It keeps this key when it is recorded.
      key: `step ${tries.length} ${name}`,
      kind: "step",
      name,
      ...lasting(Date.parse(started), now),
      state: "running",
      isOpen: true,
      note: tries.length > 0 ? `try ${tries.length + 1}` : undefined,
      version: attempt.version,
      step: { name, kind: "step", state: "waiting", began: null, ended: null },
      attempt,
    };
    return [row];
  });
}

function delayRows({ steps, task }: Flow, end: number): Row[] {
  return (steps.delays ?? []).flatMap(({ name, cause, began, ended }, index) => {
    const span = lasting(Date.parse(began), timeOf(ended, end));
    const isOpen = ended === null && !isEndState(task.state);
    if (span.ms === 0 && !isOpen) return [];
    const words =
      cause === "backoff"
        ? {
            name: "Retrying",
            note: `backoff of ${name}`,
            about: "The step was waiting for its next try.",
          }
        : {
            name: name || "Undo",
            note: "held back by lost commits",
            about:
              "It may have run in batches that were lost, so it waits until the lost commits are acknowledged.",
          };
    return { key: `step delay ${index}`, kind: cause, ...words, ...span, isOpen };
  });
}

function waitRow(step: StepView, task: Flow["task"], end: number): Row {
  const { kind, name, began, ended, state, child, error } = step;
  const to = timeOf(ended, end);
  const isMoment = durationOf(step, end) === undefined;
  const isEarly = kind === "event" && began === null && state === "done" && !step.inherited;
  return {
    key: `${kind} ${name}`,
    kind,
    name,
    ...(isMoment ? moment(to) : lasting(timeOf(began, to), to)),
    state: step.stopped && state === "timed_out" ? "stopped" : shownStepState(step, task),
    isOpen: state === "waiting",
    note: [isEarly ? "event, not awaited when it arrived" : kind, ...stepNotes(step)].join(", "),
    error,
    step,
    job: child,
  };
}

function undoRows({ steps, undo, now }: Flow, end: number): Row[] {
  if (!steps.undo) return [];
  const { job, state, waitsFor } = steps.undo;
  const row: Row = {
    key: "undo",
    kind: "undo",
    name: "Undo",
    ...(undo ? lasting(Date.parse(undo.created), timeOf(undo.ended, now)) : moment(end)),
    state,
    isOpen: undo?.ended === null,
    about: waitsFor
      ? `It waits for ${waitsFor}.`
      : "A separate job compensates for the task’s steps.",
    job: job ?? undefined,
  };
  return [row];
}
