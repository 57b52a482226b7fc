// The texts of timeline rows. The functions are pure, so every master writes the same text.

import { engineName } from "../../../../locations/journal-url.ts";
import { rateText } from "../../../../core/explain/rates.ts";
import type { Note, QueueFacts } from "../../../../core/note.ts";
import { inactivityText } from "../../../../core/explain/silence.ts";
import { stoppedText } from "../../../../core/explain/stopped.ts";
import type { EventKind, EventLevel } from "../../../../protocol/event.ts";
import { endReason, type EndState } from "../../../../protocol/model.ts";
import { isDrillWorker } from "../../../../protocol/model/drills.ts";
import { count, plural } from "../../../../text/format.ts";
import type { TimelineEvent } from "../archive.ts";
import type { JobRecord } from "../job-json.ts";
import { whom } from "../../../../display/whom.ts";
import { oldLossCause } from "../../../old-messages.ts";
import { askedText, dataText, tokenEndedText, tokenMadeText } from "./audit-text.ts";
import { scheduleText } from "./schedule-text.ts";
import { serviceText } from "./service-text.ts";
import { alertText } from "./alert-text.ts";
import type { AppNote } from "../../../../core/apps/app.ts";
import { keepText } from "../../../../display/keep-text.ts";
import { stallAfterText } from "../../../../display/stall-after-text.ts";
import { hookText } from "./hook-text.ts";

const nobody = { job: "", worker: "", queue: "", master: "" };

// ── notes ────────────────────────────────────────────────────────────────────────────────

/** `job` is the job that the note is about. Its fields are empty if there is none. */
export function noteText(
  note: Note,
  job: { readonly id: string; readonly queue: string },
): TimelineEvent {
  const kind = note.about;
  switch (note.about) {
    case "worker.joined":
      return ofWorker(note.worker, kind, "info", "has joined");
    case "worker.back":
      return ofWorker(note.worker, kind, "info", "is back and accepting work");
    case "worker.suspect":
      return ofWorker(note.worker, kind, "warn", "is not responding and receives no new work");
    case "worker.cordoned":
    case "worker.uncordoned":
    case "worker.draining":
      return ofWorker(note.worker, kind, "info", drainText(note));
    case "worker.gone":
      return ofWorker(note.worker, kind, "info", `has left${held(note.tasks)}`);
    case "worker.lost": {
      const { worker, reason, tasks, isHosted, cause = oldLossCause(reason) } = note;
      const facts = { loss: { cause, tasks }, ...(isHosted && { isHosted }) };
      return { ...ofWorker(worker, kind, "bad", `is lost: ${reason}${held(tasks)}`), facts };
    }
    case "job.cancelled":
      return ofJob(job, kind, `Job ${job.id} was stopped: ${stoppedText(note)}`);
    case "queue.changed":
      return queueText(note.queue, note.before, note.after);
    case "master.elected":
      return ofMaster(note.master, kind, "info", `became the leader in term ${note.term}`);
    case "master.joined":
      return ofMaster(note.master, kind, "info", "joined as a standby");
    case "master.left": {
      const text = "has been down for so long that the cluster no longer waits for it";
      return ofMaster(note.master, kind, "warn", text);
    }
    case "master.resigned": {
      const text =
        note.to === null
          ? "stopped with no standby to take over"
          : `handed over leadership to ${note.to}`;
      return ofMaster(note.master, kind, "info", text);
    }
    case "cluster.braked":
      return { ...nobody, kind, level: "bad", text: inactivityText(note) };
    case "data.named":
    case "data.freed":
      return { ...nobody, kind, level: "info", ...dataText(note) };
    case "app.changed":
      return appText(note, job.id);
    case "service.changed":
      return { ...nobody, kind, ...serviceText(note), facts: { service: note.record.name } };
    case "schedule.changed":
    case "schedule.skipped":
    case "schedule.missed":
      return { ...nobody, kind, ...scheduleText(note) };
    case "hook.changed":
    case "hook.refused":
      return { ...nobody, kind, ...hookText(note) };
    case "trouble.began":
    case "trouble.ended":
      return { ...nobody, kind, ...alertText(note) };
    default:
      return { ...nobody, kind, level: "info", ...fleetText(note) };
  }
}

function ofJob(
  job: { readonly id: string; readonly queue: string },
  kind: TimelineEvent["kind"],
  text: string,
): TimelineEvent {
  return { ...nobody, kind, level: "warn", text, job: job.id, queue: job.queue };
}

type FleetKind = "token.made" | "token.ended" | "user.asked" | "cluster.keyed" | "journal.moved";

function fleetText(
  note: Extract<Note, { about: FleetKind | "snapshot.taken" | "topic.changed" }>,
): Partial<TimelineEvent> & { text: string } {
  switch (note.about) {
    case "snapshot.taken":
      return { text: `A snapshot was taken at batch ${note.index}` };
    case "topic.changed": {
      const what = note.isSubscribed ? "began" : "ended";
      return { text: `The subscription of task ${note.task} to topic ${note.topic} ${what}` };
    }
    case "token.made":
      return tokenMadeText(note.token);
    case "token.ended":
      return tokenEndedText(note.token, note.by);
    case "user.asked":
      return askedText(note);
    case "cluster.keyed": {
      const text = `The cluster has a new key with the pin ${note.pin}`;
      if (note.tokens === 0) return { text };
      return { level: "warn", text: `${text}, which revokes ${plural(note.tokens, "token")}` };
    }
    case "journal.moved":
      return {
        text: `The journal has moved to ${note.prefix} in the ${engineName(note.cluster)} cluster ${note.cluster}`,
      };
    default:
      return note satisfies never;
  }
}

function ofWorker(worker: string, kind: EventKind, level: EventLevel, text: string): TimelineEvent {
  // A drill kills its worker on purpose.
  const shown = isDrillWorker(worker) ? "info" : level;
  return { ...nobody, kind, level: shown, text: `Worker ${worker} ${text}`, worker };
}

function ofMaster(master: string, kind: EventKind, level: EventLevel, text: string): TimelineEvent {
  return { ...nobody, kind, level, text: `Master ${master} ${text}`, master };
}

type DrainKind = "worker.cordoned" | "worker.uncordoned" | "worker.draining";

function drainText(note: Extract<Note, { about: DrainKind }>): string {
  if (note.about === "worker.uncordoned") return "was uncordoned";
  const why = note.reason && `: ${note.reason}`;
  if (note.about === "worker.cordoned") return `was cordoned${why}`;
  return note.done ? "is drained and has no tasks left" : `is draining${why}`;
}

function held(tasks: number): string {
  return tasks === 0 ? "" : `; it held ${plural(tasks, "task")}`;
}

/** What is worth saying of a new queue. */
const unset = {
  paused: false,
  rate: undefined,
  keepMs: undefined,
  keepFailedMs: undefined,
  stallAfterMs: undefined,
};

function queueText(queue: string, before: QueueFacts | null, after: QueueFacts): TimelineEvent {
  const changes =
    before === null
      ? ["was created", ...changesOf({ ...after, ...unset }, after)]
      : changesOf(before, after);
  const text = `Queue ${queue} ${changes.length === 0 ? "is unchanged" : changes.join(", ")}`;
  const pausedNow = after.paused && !before?.paused;
  const level = pausedNow ? "warn" : "info";
  const facts = { isOnlyCreated: before === null && changes.length === 1 };
  return { ...nobody, kind: "queue.changed", level, text, queue, facts };
}

function changesOf(before: QueueFacts, after: QueueFacts): string[] {
  const changes: string[] = [];
  if (after.paused && !before.paused) {
    changes.push(after.pausedReason === "" ? "was paused" : `was paused (${after.pausedReason})`);
  }
  if (before.paused && !after.paused) changes.push("was resumed");
  if (after.weight !== before.weight) changes.push(`has weight ${after.weight}`);
  if (after.runningMax !== before.runningMax) changes.push(`runs ${atMost(after.runningMax)}`);
  if (after.queuedMax !== before.queuedMax) changes.push(`queues ${atMost(after.queuedMax)}`);
  if (starts(after) !== starts(before)) changes.push(starts(after));
  if (keepText(after) !== keepText(before)) changes.push(`retains jobs ${keepText(after)}`);
  if (after.stallAfterMs !== before.stallAfterMs) changes.push(stallAfterText(after.stallAfterMs));
  return changes;
}

function starts({ rate }: QueueFacts): string {
  return rate ? `is limited to ${rateText(rate)}` : "has no rate limit";
}

function atMost(limit: number): string {
  return limit === 0 ? "any number of tasks" : `at most ${plural(limit, "task")}`;
}

// ── jobs and attempts ────────────────────────────────────────────────────────────────────

/** `by` is empty in a cluster that keeps no audit. */
export function createdText(record: JobRecord, by: string): TimelineEvent {
  const { id, queue } = record;
  const many = record.open ? "open for more tasks" : plural(record.tasks, "task");
  const again = record.retryOf ? `, a retry of ${record.retryOf}` : "";
  const text = `Job ${id} "${record.task}" was submitted${by && ` by ${whom(by)}`}: ${many}${again}`;
  return { ...nobody, kind: "job.created", level: "info", text, job: id, queue, ...(by && { by }) };
}

export function endedText({ id, queue, counts, tasks }: JobRecord, state: EndState): TimelineEvent {
  const parts = [
    counts.failed > 0 ? `${counts.failed} failed` : "",
    counts.cancelled > 0 ? `${counts.cancelled} cancelled` : "",
  ].filter((part) => part !== "");
  const more = parts.length === 0 ? "" : `, ${parts.join(", ")}`;
  const text = `Job ${id} ${state === "cancelled" ? "was cancelled" : state}: ${plural(tasks, "task")}${more}`;
  const level = state === "succeeded" ? "info" : state === "failed" ? "bad" : "warn";
  return { ...nobody, kind: "job.ended", level, text, job: id, queue };
}

export interface FailedAttempt {
  readonly task: number;
  readonly attempt: number;
  readonly code: number;
  readonly worker: string;
  /** A TaskError as JSON. */
  readonly error: Uint8Array | null;
  /** True if the task has failed, and false if it will be retried. */
  readonly last: boolean;
  readonly isHeld?: boolean;
}

export function failedText(id: string, queue: string, failed: FailedAttempt): TimelineEvent {
  const { task, attempt, code, worker, error, last } = failed;
  const where = worker === "" ? "" : ` on ${worker}`;
  const what = messageOf(error);
  const why = `${endReason(code).text}${what === "" ? "" : `: ${what}`}`;
  const then = last
    ? ""
    : failed.isHeld
      ? "; it is held for a manual retry"
      : "; it will be retried";
  const text = `${id}/${task} failed in attempt ${attempt}${where}: ${why}${then}`;
  const level = last || failed.isHeld ? "bad" : "warn";
  return { ...nobody, kind: "attempt.failed", level, text, job: id, worker, queue };
}

const messageMax = 200;

/** The first line of an error's message. */
function messageOf(error: Uint8Array | null): string {
  if (error === null || error.length === 0) return "";
  try {
    const { message } = JSON.parse(new TextDecoder().decode(error)) as { message?: unknown };
    const line = typeof message === "string" ? (message.split("\n", 1)[0] ?? "") : "";
    return line.length > messageMax ? `${line.slice(0, messageMax)}…` : line;
  } catch {
    return ""; // The worker sent something unparsable. The task's page shows it verbatim.
  }
}

function appText(note: AppNote, job: string): TimelineEvent {
  const { about: kind, app, version } = note;
  if ("worker" in note) {
    const row = ofWorker(note.worker, kind, "info", `is running version ${version} of ${app}`);
    return { ...row, facts: { version } };
  }
  if ("from" in note) {
    const text = `Jobs with steps or a parent from ${note.from} of ${app} fall back to the older version ${version}, because no newer one has a worker. The first is ${job}`;
    return { ...nobody, kind, level: "warn", text, job };
  }
  const what = note.isNew ? `was deployed with ${plural(note.tasks, "task")}` : "is current again";
  const after = note.before === "" ? "" : `, replacing ${note.before}`;
  return { ...nobody, kind, level: "info", text: `Version ${version} of ${app} ${what}${after}` };
}

// ── what is left out ─────────────────────────────────────────────────────────────────────

const names: Partial<Record<EventKind, string>> = {
  "job.created": "jobs were submitted",
  "job.ended": "jobs finished",
  "job.cancelled": "jobs were stopped",
  "attempt.failed": "attempts failed",
  "data.named": "names were changed",
};

export function manyText(
  kind: EventKind,
  most: number,
  seconds: number,
  by: string,
): TimelineEvent {
  const what = omitted(kind, by);
  const text = `More than ${most} ${what} within ${seconds} s: the rest are omitted`;
  return { ...nobody, kind, level: "info", text, ...(by && { by }) };
}

export function leftText(kind: EventKind, left: number, by: string): TimelineEvent {
  const what = omitted(kind, by);
  const text = `${count(left)} more ${what} and ${left === 1 ? "is" : "are"} omitted here`;
  return { ...nobody, kind, level: "info", text, ...(by && { by }) };
}

function omitted(kind: EventKind, by: string): string {
  return (names[kind] ?? `"${kind}" events occurred`) + (by && ` by ${whom(by)}`);
}
