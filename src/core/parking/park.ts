// Parks a task whose attempt has refused its workflow, and releases parked tasks on request (Q31).

import { limits } from "../../protocol/limits.ts";
import { moreRoomNote } from "../../protocol/model/steps.ts";
import { wholeIfGang } from "../gangs/gang.ts";
import { parseError } from "../jobs/parse-error.ts";
import type { Answer } from "../refusal.ts";
import type { Job, State, Worker } from "../state.ts";
import { addRecords } from "../steps/record.ts";
import { emit, type Turn } from "../turn.ts";
import { codeIdOf, parkedTasks } from "./parking.ts";
import type { Cause, Refusals, TasksParked } from "./parking.ts";
import { startTimeOf } from "./trials.ts";
import { endReasons } from "../../protocol/model.ts";
import { mayWrite } from "../masters/level-table.ts";
import type { CheckedItem } from "../data/absent.ts";

/** Until every master can read the entries, a refused attempt is only repeated later, and uncharged (Q33). */
export function heedLevel({ state }: Turn, job: Job, item: CheckedItem): CheckedItem {
  if (mayWrite(state, "tasksParked")) return item;
  const { code } = job.gang ? endReasons.roundOver : endReasons.retryLater;
  return { ...item, code, afterMs: limits.refusalDelayMs };
}

interface Refused {
  readonly task: number;
  readonly worker: number;
  /** The JSON of the attempt's error. */
  readonly value: Uint8Array;
}

/** Call this before the entry that ends the attempt, which forgets the earlier refusals, and emit the result after it. */
export function parkingEntry({ state, wall }: Turn, job: Job, refused: Refused): TasksParked {
  const before = job.parking?.byTask.get(refused.task) ?? { by: [], upTo: 0, sinceWall: wall };
  const worker = job.spec.code.kind === "app" && state.workers.get(refused.worker);
  return {
    kind: "tasksParked",
    v: 1,
    job: job.number,
    ...wholeIfGang(job, refused.task, 1),
    refusals: worker ? withRefusal(state, before, worker) : before,
    cause: causeOf(refused),
  };
}

/**
 * When the list is full, code that no worker runs is dropped first, which costs one more trial if that code returns.
 * Dropping live code would cause endless trials, so `upTo` then represents the dropped refusals.
 */
function withRefusal(state: State, before: Refusals, refuser: Worker): Refusals {
  const by = [...new Set([...before.by, codeIdOf(refuser)])];
  if (by.length <= limits.refusalsMax) return { ...before, by };
  const times = new Map(by.map((code) => [code, 0]));
  for (const worker of state.workers.values()) {
    const time = state.away.has(worker.number) ? undefined : times.get(codeIdOf(worker));
    if (time !== undefined) times.set(codeIdOf(worker), Math.max(time, startTimeOf(state, worker)));
  }
  const oldest = Math.min(...times.values());
  const dropped = by.findIndex((code) => times.get(code) === oldest);
  return { ...before, by: by.toSpliced(dropped, 1), upTo: Math.max(before.upTo, oldest) };
}

/** A task can write its own report, so nothing in it is trusted. Spreading anything is safe. */
function causeOf({ task, value }: Refused): Cause {
  const { name, message, hint, fields } = parseError(value);
  const { code }: Record<string, unknown> = { ...(fields as object) };
  return {
    task,
    name: textOf(name, 64) || "Error",
    code: textOf(code, 64),
    message: textOf(message, limits.parkedCauseMax) || "Its workflow was refused.",
    hint: textOf(hint, limits.parkedCauseMax),
  };
}

/** Half of a surrogate pair would not survive the journal's encoding. */
function textOf(said: unknown, max: number): string {
  if (typeof said !== "string") return "";
  const text = said.length > max ? `${said.slice(0, max - 1)}…` : said;
  return text.replaceAll(/\p{Surrogate}/gu, "\ufffd");
}

export interface ReleaseParkedRequest {
  readonly kind: "releaseParked";
  readonly job: number;
  /** The `next` of the previous slice, or 0. */
  readonly first: number;
}

/** Releases one slice of the job's parked tasks (K7), so that any version may try them again. */
export function releaseParked(
  turn: Turn,
  { job: number, first }: ReleaseParkedRequest,
): Answer<{ released: number; next: number | undefined }> {
  const job = turn.state.jobs.peek(number)?.ended === "" && turn.state.jobs.get(number);
  if (!job || job.stopping !== null) return { ok: true, released: 0, next: undefined };
  const parked = Array.from(parkedTasks(job), ([task]) => task).filter((task) => task >= first);
  const tasks = parked.toSorted((a, b) => a - b);
  const [next] = job.gang ? [] : tasks.splice(limits.sliceTasksMax);
  // The same code would only reach the same limit again (Q40).
  if (job.parking?.cause.code === "too_large")
    for (const task of tasks) addRecords(turn, { job: number, task, records: [moreRoomNote] });
  if (tasks.length > 0) emit(turn, { kind: "tasksUnparked", v: 1, job: number, tasks });
  return { ok: true, released: tasks.length, next };
}
