// Decides what an attempt asks to record: finished steps, and waits that begin (Q2).
//
// - Only the current attempt records. It has one request under way, and numbers them, so a repeat changes nothing.
// - A wait that has begun keeps its deadline, and one whose event is there does not begin.

import { limits } from "../../protocol/limits.ts";
import type { StepAsk, StepRecord } from "../../protocol/model.ts";
import { count } from "../../protocol/text.ts";
import { blobsAmong, type NamesBlobs } from "../data/blobs.ts";
import { attemptOver, isHeldUpBy, runningJob, stepBody } from "../flows/children.ts";
import type { AttemptName } from "../flows/flow.ts";
import { lendFor } from "../flows/wait.ts";
import { present } from "../invariants.ts";
import { checkLevel } from "../masters/feature-level.ts";
import { levelOf } from "../masters/level-table.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { endOf, isCounted, isFinished } from "./append.ts";
import { noSteps } from "./hold.ts";
import { stepsOf, type TaskSteps } from "./steps.ts";

export interface RecordStepsRequest extends AttemptName, NamesBlobs {
  readonly kind: "recordSteps";
  /** Counts the attempt's requests from 1. */
  readonly request: number;
  readonly asks: readonly StepAsk[];
  readonly payloads: readonly string[];
}

export interface StepsRecorded {
  /** The number of the task's records. */
  readonly count: number;
  /** The last of them, which this request has added. */
  readonly records: readonly StepRecord[];
  /** A child may need what this attempt holds, so the attempt must not wait for it in its process. */
  readonly holdsUp: boolean;
}

export function recordSteps(turn: Turn, request: RecordStepsRequest): Answer<StepsRecorded> {
  const { state } = turn;
  const { task, attempt, asks } = request;
  const job = steppingJob(state, request);
  if ("ok" in job) return job;
  const steps = stepsOf(job, task) ?? noSteps(task);
  const isRepeat = steps.attempt === attempt && steps.request >= request.request;
  const refusal = isRepeat
    ? undefined
    : asks.map((ask) => checkAsk(turn, job, task, ask)).find(Boolean);
  if (refusal) return refusal;
  const records = isRepeat ? [] : asks.flatMap((ask) => recordsFor(turn, steps, ask));
  if (records.length > 0) {
    const full = checkRoom(state, steps, records);
    if (full) return full;
    addRecords(turn, { ...request, records });
    releaseChildren(turn, job, task, records);
  }
  let holdsUp = false;
  for (const ask of asks) {
    const child = ask.type === "child" ? childNamed(state, ask.value) : undefined;
    if (child?.ended !== "") continue;
    if (isHeldUpBy(child, job)) holdsUp = true;
    else lendFor(turn, job, request, child.number);
  }
  return { ok: true, count: stepsOf(job, task)?.count ?? 0, records, holdsUp };
}

/** The job of an attempt that may use steps now. */
export function steppingJob(state: State, attempt: AttemptName): Job | Refusal {
  const old = checkLevel(state, levelOf("stepsAdded"), "steps");
  if (old) return old;
  const job = runningJob(state, attempt);
  if (!job) return attemptOver(attempt);
  if (!job.spec.serves) return job;
  return refuse("cannot_wait", "A replica of a service has no steps.", {
    hint: "Submit a job whose task has the steps.",
  });
}

export interface Records extends NamesBlobs {
  readonly job: number;
  readonly task: number;
  readonly records: readonly StepRecord[];
  readonly attempt?: number;
  readonly request?: number;
  readonly payloads?: readonly string[];
}

export function addRecords(turn: Turn, given: Records): void {
  const { job, task, records, attempt = 0, request = 0 } = given;
  const payloads = [...new Set(given.payloads)];
  const blobs = blobsAmong(turn.state, payloads, new Set(given.blobs));
  emit(turn, { kind: "stepsAdded", v: 1, job, task, attempt, request, records, payloads, blobs });
}

function checkAsk(turn: Turn, job: Job, task: number, ask: StepAsk): Refusal | undefined {
  if (isFinished(ask)) return undefined;
  if (job.gang) {
    return refuse("cannot_wait", `The tasks of ${job.id} are a gang, whose members may not wait.`, {
      hint: "Let a parent task invoke the gang, and wait there.",
    });
  }
  if ("value" in ask) {
    const child = childNamed(turn.state, ask.value)?.number ?? 0;
    if (job.flow?.families.get(task)?.children.has(child)) return undefined;
    return refuse("cannot_wait", `Job ${ask.value} is no child of this task.`);
  }
  if (deadlineOf(turn, ask) - turn.wall <= limits.stepWaitMaxMs) return undefined;
  return refuse("invalid", `The wait ${JSON.stringify(ask.name)} is longer than 5 years.`, {
    hint: "Check its unit: a number means milliseconds.",
  });
}

function recordsFor(turn: Turn, steps: TaskSteps, ask: StepAsk): StepRecord[] {
  const { type, name } = ask;
  if (steps.waits.some((one) => one.type === type && one.name === name)) return [];
  if ("value" in ask) {
    const record = { type, name, value: ask.value };
    const hasEnded = type === "child" && childNamed(turn.state, ask.value)?.ended !== "";
    return hasEnded ? [record, endOf({ type, name })] : [record];
  }
  if (type === "wait" && (steps.events.includes(name) || steps.missed.includes(name))) return [];
  const wall = deadlineOf(turn, ask);
  const record = { type, name, value: String(wall) };
  return wall <= turn.wall ? [record, endOf(ask)] : [record];
}

function deadlineOf({ wall }: Turn, ask: Exclude<StepAsk, { value: string }>): number {
  return ask.at ?? wall + (ask.ms ?? 0);
}

function childNamed(state: State, id: string): Job | undefined {
  return state.jobs.get(state.jobNumbers.get(id) ?? 0);
}

/** A running task is never told to try again, because the queued work that takes the room may wait for it. */
export function checkRoom(
  state: State,
  steps: TaskSteps,
  records: readonly StepRecord[],
): Refusal | undefined {
  const hint = "Let the task enqueue a successor that goes on with the work.";
  if (steps.used + records.filter(isCounted).length > limits.stepsMax) {
    return refuse("too_large", `A task may have ${count(limits.stepsMax)} steps.`, { hint });
  }
  const bytes = records.reduce((sum, { value }) => sum + value.length, steps.bytes);
  if (bytes > limits.stepBytesMax) {
    const most = limits.stepBytesMax / 1_048_576;
    const message = `The steps and events of a task may have ${most} MiB of inline values.`;
    return refuse("too_large", message, { hint: `Return less from its steps. Or: ${hint}` });
  }
  // A finished step takes no memory, and refusing it would lose an effect that has happened.
  if (records.every(isFinished) || 10 * state.bytes <= 11 * limits.stateBytesMax) return undefined;
  return refuse("too_large", "The cluster's memory for queued work has no room for this wait.", {
    hint: "Cancel jobs that wait, and retry this one.",
  });
}

/** A child whose result is recorded is needed no more, and may be retired (F4). */
function releaseChildren(turn: Turn, job: Job, task: number, records: readonly StepRecord[]): void {
  const family = job.flow?.families.get(task);
  if (!family) return;
  const bodies = new Set(records.filter(isFinished).map(({ name }) => stepBody(name)));
  const children: number[] = [];
  for (const [number, { body }] of family.children) {
    if (!bodies.has(body)) continue;
    if (present(turn.state.jobs.get(number), "child").ended !== "") children.push(number);
  }
  if (children.length === 0) return;
  emit(turn, { kind: "childrenLeft", v: 1, job: job.number, task, children });
}
