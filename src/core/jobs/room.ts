// Admission control: decides whether memory, storage and the queue have room for more work (P7, P12, J7).
//
// A running task whose submit is refused waits for room. So each limit has a reserve for the work that those waits
// depend on, and no task is made to wait for jobs that it is itself blocking (wait-cycles.ts).

import { limits } from "../../protocol/limits.ts";
import { taskState, type JobSpec, type PhaseCounts } from "../../protocol/model.ts";
import type { Parent } from "../flows/flow.ts";
import { bytesPerWaitingJob, growthBy, memoryUse } from "../footprint.ts";
import type { Enqueued } from "../ids/entries.ts";
import { checkJobFits, checkMemory, checkMemoryOfTask } from "../memory-limits.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Job, JobSettings, State } from "../state.ts";
import type { Turn } from "../turn.ts";
import { jobsInPhase, workInQueue, type Work } from "./phases.ts";
import { isQueueFull } from "./queue.ts";
import { beginWait, isOfLaggingHook } from "./wait-cycles.ts";

type Parts = Parameters<typeof growthBy>[0];

/** The fields of a submit that admission control reads. */
interface NewJob {
  readonly spec: JobSpec;
  readonly parts: Parts;
  readonly parent?: Parent | undefined;
  readonly enqueued?: Enqueued | undefined;
  readonly due?: boolean | undefined;
}

/** Work that a running task adds. */
interface FollowUp {
  readonly sender: Job;
  readonly spec: JobSettings;
  readonly parts: Parts;
  /** Returns the backlog of unfinished jobs that have the same task as the new job. */
  readonly alike: () => TaskBacklog;
}

export function roomForJob(turn: Turn, request: NewJob): Refusal | undefined {
  const { state } = turn;
  const { spec, parts, parent, enqueued, due } = request;
  const number = parent?.job ?? enqueued?.sender;
  const sender = number === undefined ? undefined : state.jobs.get(number);
  if (spec.childOf) return memoryForChild(turn, spec, parts, sender, () => readyLike(state, spec));
  const followUp = sender && { sender, spec, parts, alike: () => backlogLike(state, spec, parts) };
  const full = followUp
    ? memoryForFollowUp(turn, followUp)
    : spec.hook === undefined
      ? memoryForNewJob(turn, spec, parts)
      : checkShare(turn, parts, limits.finishingShare);
  return full ?? (due ? undefined : roomInQueue(turn, spec, parts, followUp));
}

export function roomForPart(
  turn: Turn,
  { spec, tasks }: Job,
  input: Parts[number],
  sender: Job | undefined,
): Refusal | undefined {
  const parts = [input];
  const queued = tasks.counts[taskState.ready] ?? 0;
  const ready = () => ({ jobs: 0, tasks: queued, queued });
  if (spec.childOf) return memoryForChild(turn, spec, parts, sender, ready);
  const followUp = sender && { sender, spec, parts, alike: ready };
  const full = followUp ? memoryForFollowUp(turn, followUp) : memoryForPart(turn, spec, parts);
  if (full) return checkJobFits(turn, tasks.count + input.count) ?? full;
  return roomInQueue(turn, spec, parts, followUp);
}

// ── memory ───────────────────────────────────────────────────────────────────────────────

function checkShare(turn: Turn, parts: Parts, share: number): Refusal | undefined {
  return checkMemory(turn, "queued work", growthBy(parts), share) ?? checkStorage(turn, share);
}

/**
 * Full storage refuses the work whose share of memory is at most `smallQueueShare`. The jobs of hooks and next stages
 * are still admitted, because no space would be freed without them.
 */
function checkStorage(turn: Turn, share: number): Refusal | undefined {
  const full = share > limits.smallQueueShare ? undefined : turn.fullStorage?.();
  return full?.hasReserve && share === limits.smallQueueShare ? undefined : full?.refusal;
}

function memoryForNewJob(turn: Turn, spec: JobSpec, parts: Parts) {
  const full = checkShare(turn, parts, 1) ?? (spec.delayMs > 0 && memoryForDelay(turn, parts));
  return full && !fitsQueueReserve(turn, spec, parts) ? full : undefined;
}

/** Delayed jobs such as reminders may wait for months, so they must not take the memory of work that could run now. */
function memoryForDelay(turn: Turn, parts: Parts): Refusal | undefined {
  const crowded = checkMemory(turn, "delayed jobs", growthBy(parts), limits.delayedShare);
  if (!crowded) return undefined;
  return refuse("overloaded", crowded.message, {
    retryAfter: 60,
    hint: "Jobs without a delay are still accepted. Cancel delayed jobs, or submit them closer to their start time.",
  });
}

/** The reserve applies only while other queues have jobs, because it is meant to protect this one from them. */
function fitsQueueReserve(turn: Turn, { queue }: JobSettings, parts: Parts): boolean {
  const { state } = turn;
  const backlog = backlogOf(workInQueue(state, queue));
  const isAlone = backlog.jobs >= state.jobs.size - state.finished.size;
  if (isAlone || !isSmall(turn, backlog, parts)) return false;
  return !checkShare(turn, parts, limits.smallQueueShare);
}

function memoryForPart(turn: Turn, spec: JobSettings, parts: Parts) {
  const full = checkShare(turn, parts, limits.followUpShare);
  return full && !fitsQueueReserve(turn, spec, parts) ? full : undefined;
}

/** Above `finishingShare`, because the jobs that fill that share, such as those of hooks, may have a next stage too. */
const nextStageShare = (limits.finishingShare + limits.acceptedShare) / 2;

/**
 * A fan-out stops at `followUpShare`. Its jobs may have to enqueue others before they can end and free their memory,
 * so the next stage gets a reserve.
 */
function memoryForFollowUp(turn: Turn, { sender, spec, parts, alike }: FollowUp) {
  const full = memoryForPart(turn, spec, parts);
  if (!full) return undefined;
  const isNamed = spec.code.kind === "app";
  if (!isNamed) {
    if (isSmall(turn, backlogOf(workInQueue(turn.state, spec.queue)), parts))
      return checkShare(turn, parts, nextStageShare);
    if (beginWait(turn, sender, spec, "queue")) return full;
  }
  const backlog = alike();
  if (isSmall(turn, backlog, parts)) {
    const isFew = isNamed && backlog.tasks < limits.reservedJobs;
    return isFew ? undefined : checkShare(turn, parts, nextStageShare);
  }
  if (isOfLaggingHook(turn, sender)) return checkShare(turn, parts, nextStageShare);
  if (beginWait(turn, sender, spec, "task")) return full;
  // From here on, a wait may never end, because the sender may be blocking the backlog. Storage can still refuse the
  // job, because admitting it would not help on a disk that is too full to start any task.
  return (
    checkShare(turn, parts, limits.finishingShare) ?? checkStorage(turn, limits.smallQueueShare)
  );
}

/**
 * A child is made to wait only for a backlog of similar jobs. Any other memory may belong to the parents that wait for
 * it, so waiting would never make room (F4). The child of a command never waits, because the command would stop
 * retrying.
 */
function memoryForChild(
  turn: Turn,
  spec: JobSettings,
  parts: Parts,
  sender: Job | undefined,
  ready: () => Backlog,
): Refusal | undefined {
  const full = checkShare(turn, parts, limits.finishingShare) ?? checkStorage(turn, 1);
  if (!full) return undefined;
  const canWait = sender && sender.spec.code.kind !== "command" && !isSmall(turn, ready(), parts);
  if (canWait && beginWait(turn, sender, spec, "task")) return full;
  const hint = "Run fewer parents concurrently, or use map to create one job with many tasks.";
  return checkMemoryOfTask(turn, "child", hint, growthBy(parts));
}

interface Backlog {
  readonly jobs: number;
  readonly tasks: number;
}

function backlogOf({ jobs, tasks }: Work): Backlog {
  const sum = (counts: PhaseCounts) => Object.values(counts).reduce((a, b) => a + b, 0);
  return { jobs: sum(jobs), tasks: sum(tasks) };
}

interface TaskBacklog extends Backlog {
  /** Its tasks that count toward the limit of the new job's queue. */
  readonly queued: number;
}

const queuedPhases = ["ready", "delayed", "retrying", "held", "blocked"] as const;

/** Kinds count jobs but not tasks, so this assumes that each job in the backlog has as many tasks as the new job. */
function backlogLike({ kinds }: State, { task, queue }: JobSettings, parts: Parts): TaskBacklog {
  let [jobs, queued] = [0, 0];
  for (const kind of kinds.byNumber.values()) {
    if (kind.spec.task !== task) continue;
    for (const count of kind.phases) jobs += count;
    if (kind.spec.queue !== queue) continue;
    for (const phase of queuedPhases) queued += jobsInPhase(kind, phase, false);
  }
  const each = parts.reduce((sum, part) => sum + part.count, 0);
  return { jobs, tasks: jobs * each, queued };
}

function readyLike({ kinds }: State, { task }: JobSettings): Backlog {
  let jobs = 0;
  for (const kind of kinds.byNumber.values())
    if (kind.spec.task === task) jobs += jobsInPhase(kind, "ready", true);
  return { jobs, tasks: jobs };
}

/** The state has no sizes by queue or task, so this assumes that the backlog's inputs are as large as the new ones. */
function isSmall(turn: Turn, { jobs, tasks }: Backlog, parts: Parts): boolean {
  const count = parts.reduce((sum, part) => sum + part.count, 0);
  const bytes = jobs * bytesPerWaitingJob + (tasks * growthBy(parts).bytes) / Math.max(1, count);
  return bytes <= limits.smallBacklogShare * capacityOf(turn);
}

/** Other files may have filled the disk, and a backlog of about a hundred jobs must still be small. */
const storageCapacityMin = 8 * 2 ** 20;

/** Once storage is full, the size of the state shows how much fits there. */
function capacityOf({ state, memory, fullStorage }: Turn): number {
  const stored = fullStorage?.() ? Math.max(state.bytes, storageCapacityMin) : Infinity;
  return Math.min(memoryUse(state, memory).bytesMax, stored);
}

// ── queues ───────────────────────────────────────────────────────────────────────────────

/** A queue that is not full accepts any part, because a part with more tasks than its limit could otherwise never be accepted. */
function roomInQueue(turn: Turn, spec: JobSettings, parts: Parts, followUp: FollowUp | undefined) {
  const queue = turn.state.queues.get(spec.queue);
  if (!queue || !isQueueFull(queue) || parts.every(({ count }) => count === 0)) return undefined;
  if (followUp && !waitsForQueue(turn, followUp, queue.settings.queuedMax)) return undefined;
  return refuse(
    "queue_full",
    `Queue "${queue.name}" allows at most ${queue.settings.queuedMax} waiting tasks and already has ${queue.waiting - queue.suspended - queue.parked}.`,
    { retryAfter: 5 },
  );
}

/** If the sender is blocking jobs in the queue, only jobs with the new job's task count toward the queue's limit. */
function waitsForQueue(turn: Turn, { sender, spec, alike }: FollowUp, queuedMax: number): boolean {
  if (beginWait(turn, sender, spec, "queue")) return true;
  return alike().queued >= queuedMax && beginWait(turn, sender, spec, "task");
}
