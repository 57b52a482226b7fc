// GET /v1/jobs/:job/tasks/:task: one task with its attempts, input and outcome.

import { assignedWall, attemptOf, stateOf, workerOf } from "../../../core/columns.ts";
import type { Job, State } from "../../../core/state.ts";
import { iso } from "../../../lib/clock.ts";
import { isSentLayout } from "../../../values/layout.ts";
import { isReferenceLine } from "../../../protocol/lines.ts";
import { endReasons, taskState, type Code } from "../../../protocol/model.ts";
import type { TaskDetailView, TaskView } from "../../../protocol/views.ts";
import type { AttemptRecord, RecordedOutcome } from "../../storage/archive/archive.ts";
import {
  attemptStateOf,
  endsAttempt,
  succeededLate,
} from "../../storage/archive/ended-attempts.ts";
import { heldDevices } from "../../workers/held-devices.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { fitsHeap } from "../http/request-memory.ts";
import { isObject } from "../http/validation.ts";
import { checkArchived, findJob, readJob } from "../jobs/lookup.ts";
import {
  outcomeError,
  outcomeReason,
  parsed,
  runMsOf,
  storedOf,
  unusableOf,
} from "../jobs/outcome-json.ts";
import { jobView, specOfRow, viewOfRow } from "../jobs/view.ts";
import { readLargeInput } from "../jobs/previews.ts";
import { lastProgress } from "../jobs/progress.ts";
import { taskCommandOf } from "./command-line.ts";
import { memberAttempt } from "./members.ts";
import { endedTaskView, isRunning, liveTaskView, logFile, noSuchTask, ranOf } from "./view.ts";
import { withVersions } from "./versions.ts";
import { hasSpellings } from "../../../protocol/data/spellings.ts";

type AttemptView = TaskDetailView["attempts"][number];

interface Live {
  readonly view: TaskView;
  /** The attempt that is assigned now, or that waits for the rest of its round. */
  readonly current: AttemptView | undefined;
  /** The worker of the latest attempt. */
  readonly worker: string;
}

export async function handleTask(context: ApiContext, call: Call<"task">): Promise<TaskDetailView> {
  const job = await findJob(context, call.params.job);
  await checkArchived(context, job);
  const view = await readTask(context, job, call.params.task);
  if (!isObject(view.input) || !("stored" in view.input)) return view;
  const json = await readLargeInput(
    context.master,
    await readJob(context, job, jobView, viewOfRow),
  );
  const isShown = json && fitsHeap(context.master.memory, json.toString());
  return isShown ? { ...view, input: parsed(json), ...spelledInput(json) } : view;
}

export async function readTask(
  context: ApiContext,
  job: number,
  number: number,
): Promise<TaskDetailView> {
  const { archive } = context.master;
  const { id, code, live } = await readJob<{ id: string; code: Code; live: Live | undefined }>(
    context,
    job,
    (found, state) => {
      return { id: found.id, code: found.spec.code, live: liveTask(context, state, found, number) };
    },
    (row) => ({ id: row.id, code: specOfRow(row).code, live: undefined }),
  );
  const [{ outcome, attempts }, lines, facts] = await Promise.all([
    archive.task(job, number),
    archive.inputs(job, number, 1),
    archive.facts(job, number),
  ]);
  const origin = outcome && facts.find(({ cache }) => cache)?.cache?.origin;
  const reusedFrom = facts[0]?.reusedFrom;
  const ended = outcome && endedTaskView(id, outcome);
  // The task may have ended since the state was read.
  const view = ended && live ? { ...ended, fence: live.view.fence } : (ended ?? live?.view);
  if (!view) throw noSuchTask(id, number);
  const all = attempts.map((record) =>
    outcome && succeededLate(record, outcome)
      ? { ...lastView(id, number, outcome, ""), started: iso(record.started) }
      : attemptView(id, number, record),
  );
  if (outcome && endsAttempt(outcome, attempts))
    all.push(lastView(id, number, outcome, live?.worker ?? ""));
  const isArchived = all.some(({ attempt }) => attempt === live?.current?.attempt);
  if (live?.current && !outcome && !isArchived) all.push(live.current);
  const factsOf = Map.groupBy(facts, ({ attempt }) => attempt);
  for (const one of all) {
    const { use, devices } = factsOf.get(one.attempt)?.[0] ?? {};
    if (use) one.use = use;
    if (devices) one.devices = devices;
  }
  const sorted = all.toSorted((a, b) => a.attempt - b.attempt);
  return {
    ...view,
    progress: view.progress ?? (outcome ? undefined : lastProgress(attempts)) ?? null,
    ...(outcome && outcome.worker !== "" && ranOf(outcome)),
    attempts: code.kind === "app" ? await withVersions(archive, sorted) : sorted,
    ...taskCommandOf(code, lines.bytes),
    ...sentOf(code),
    ...(origin && {
      origin: { job: origin.job, task: origin.task, at: new Date(origin.wall).toISOString() },
    }),
    ...(reusedFrom && { reusedFrom }),
    ...(lines.count > 0 && { input: inputOf(lines.bytes), ...spelledInput(lines.bytes) }),
    ...(outcome && endOf(outcome)),
  };
}

function sentOf(code: Code): Pick<TaskDetailView, "sent"> {
  if (code.kind !== "command" || code.cwd !== undefined) return {};
  const sent = (code.files ?? []).filter((file) => !isSentLayout(file)).map(({ name }) => name);
  return sent.includes(".") ? {} : { sent };
}

function liveTask({ master }: ApiContext, state: State, job: Job, task: number): Live {
  if (task >= job.tasks.count) throw noSuchTask(job.id, task);
  const worker = state.workers.get(workerOf(job.tasks, task))?.info.id ?? "";
  const view = liveTaskView(master, state, job, task);
  if (stateOf(job.tasks, task) !== taskState.assigned) {
    const ended = memberAttempt(state, job, task);
    return { view, current: ended && attemptView(job.id, task, ended), worker };
  }
  const attempt = attemptOf(job.tasks, task);
  const devices = heldDevices(master.sessions.conditions.loads, state, job, task)?.own;
  const current: AttemptView = {
    attempt,
    worker,
    state: isRunning(master, job, task) ? "running" : "assigned",
    reason: null,
    charged: false,
    started: iso(assignedWall(job, task)),
    ended: null,
    runMs: null,
    log: { worker, file: logFile(job.id, task, attempt), length: 0 },
    error: null,
    ...(devices && { devices }),
  };
  return { view, current, worker };
}

/** The view of an attempt that did not end the task. */
function attemptView(job: string, task: number, record: AttemptRecord): AttemptView {
  const { attempt, worker, code, charged, logBytes } = record;
  const state = attemptStateOf(code);
  const ran = state !== "lost" && state !== "given_back";
  return {
    attempt,
    worker,
    state,
    reason: state === "succeeded" ? null : outcomeReason(code).name,
    charged,
    started: iso(record.started),
    ended: iso(record.ended),
    // The leader records a superseded attempt without its worker's report.
    runMs: ran && code !== endReasons.superseded.code ? runMsOf(record) : null,
    ...(!ran && record.micros > 0 && { haltedAfterMs: runMsOf(record) }),
    log: logBytes === 0 ? null : { worker, file: logFile(job, task, attempt), length: logBytes },
    error: record.error === null || record.error.length === 0 ? null : parsed(record.error),
  };
}

/** The view of the attempt that ended the task. */
function lastView(
  job: string,
  task: number,
  outcome: RecordedOutcome,
  lastWorker: string,
): AttemptView {
  const { attempt, code, logBytes, wall } = outcome;
  const { name, state, charged } = outcomeReason(code);
  // If the master itself ended the task, the outcome names no worker.
  const worker = outcome.worker === "" ? lastWorker : outcome.worker;
  return {
    attempt,
    worker,
    state,
    reason: state === "succeeded" ? null : name,
    charged,
    started: iso(Math.round(wall - runMsOf(outcome))),
    ended: iso(wall),
    runMs: runMsOf(outcome),
    log: logBytes === 0 ? null : { worker, file: logFile(job, task, attempt), length: logBytes },
    error: state === "succeeded" ? null : outcomeError(outcome),
  };
}

/** Parses an input line. A reference is shown unresolved: {"stored": …} or {"value": …, "refs": …}. */
export function inputOf(line: Uint8Array): unknown {
  const end = line.at(-1) === 10 ? line.length - 1 : line.length;
  return parsed(line.subarray(isReferenceLine(line) ? 1 : 0, end));
}

/** The view of an input shows a date as a string, so a copy of the job needs the text. */
function spelledInput(line: Uint8Array): Pick<TaskDetailView, "inputJson"> {
  const json = Buffer.from(line).toString().trimEnd();
  return !isReferenceLine(line) && hasSpellings(json) ? { inputJson: json } : {};
}

function endOf(outcome: RecordedOutcome): Pick<TaskDetailView, "result" | "unusable" | "error"> {
  if (outcomeReason(outcome.code).state !== "succeeded") return { error: outcomeError(outcome) };
  const unusable = unusableOf(outcome);
  if (unusable !== undefined) return { unusable };
  const stored = storedOf(outcome);
  if (stored) return { result: { stored } };
  return outcome.value.length === 0 ? {} : { result: parsed(outcome.value) };
}
