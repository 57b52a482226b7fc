// Explains the state of a task. Every task that is not running gets at least one reason, taken from the same
// filter or rule that holds it back (P6, S5). For forecasts, see outlook.ts.

import { awaitsInputs } from "../flows/children.ts";
import {
  endReason,
  endReasons,
  taskState,
  taskStates,
  type TaskState,
} from "../../protocol/model.ts";
import { listed, plural, timeLeft } from "../../text/format.ts";
import { fillingText, batchText } from "./batching.ts";
import { classFor } from "../classes.ts";
import { stateOf, workerOf } from "../columns.ts";
import { lackedBy } from "../data/job-data.ts";
import { present } from "../invariants.ts";
import { awaitsRoom, isAsleep } from "../flows/families.ts";
import { isHeld } from "../flows/held.ts";
import { loanOf } from "../flows/loans.ts";
import { isOnSameSide, isSuitable, workerFilters } from "../placement/filters.ts";
import { keyLimitRoom, queueLimitRoom } from "../placement/filters.ts";
import type { Job, State, Worker } from "../state.ts";
import { heldText, sleepText } from "./flows.ts";
import { allowanceTexts, brokenText, heldBackText, memberText } from "./gangs.ts";
import { pauseText, roomText } from "./gangs.ts";
import { awaitsRaise, raiseText } from "./memory.ts";
import { rateSentences } from "./rates.ts";
import { partitionGuardText } from "./silence.ts";
import { stoppedText } from "./stopped.ts";
import { unconfirmedText, waitLeft, type WaitLeft } from "./wait-left.ts";
import { orderText } from "./tasks-ahead.ts";
import { keyPauseText, retryLaterText } from "./retry-later.ts";
import { followsAsUnkeyed } from "../settling/successors.ts";
import { hasUnlimitedAttempts, policyOf } from "../apps/policy.ts";
import { fallbackText, unofferedText } from "./apps.ts";
import { isSuspended } from "../steps/steps.ts";
import { stepLimitTexts, waitTexts, type WaitText } from "./steps.ts";
import { isSuspect, waitsAsSuspect } from "../hosted/suspects.ts";
import { suspectText } from "./hosted.ts";
import { orderedKeyText, predecessorTexts, sharedKeyText } from "./settling.ts";
import { retryOf } from "../retries/groups.ts";
import { isParked } from "../parking/parking.ts";
import { parkedBelowText, parkedText } from "./parking.ts";
import { exposedText, withheldText } from "./lost-commits.ts";
import { blockersOf, blockerText } from "./call-limits.ts";

export interface Explanation {
  readonly state: TaskState;
  /** One sentence. */
  readonly verdict: string;
  readonly reasons: readonly Reason[];
}

export interface Reason {
  readonly rule: string;
  /** A sentence or, for a filter, a phrase about each of the workers: "no gpu (1 needed)". */
  readonly text: string;
  /** The ids of the workers that the reason applies to. */
  readonly workers: readonly string[];
}

/** Facts that the journal does not hold, mostly from workers. The caller omits those it does not know. */
export interface WorkerFacts extends WaitText {
  /** The wall-clock time. It may have moved on since the last batch by more than cluster time has. */
  readonly wall?: number;
  /** Whether the attempt is running. */
  readonly started?: boolean;
  /** Workers that cannot start anything: worker number → reason. */
  readonly unhealthy?: ReadonlyMap<number, string>;
  /** The reason that the result of a finished attempt cannot be stored yet. */
  readonly unstored?: string | undefined;
  /** The reason that a running attempt is stalled. */
  readonly stalled?: string | undefined;
  /** Says which file a task waits for and where its copies are, in whole sentences. */
  readonly absent?: (hash: string) => string | undefined;
  /** A pool is already adding a worker, so do not suggest starting one manually. */
  readonly isWorkerComing?: boolean;
}

export function explain(
  state: State,
  job: Job,
  task: number,
  time: number,
  said: WorkerFacts = {},
): Explanation {
  const byte = stateOf(job.tasks, task);
  const name = present(taskStates[byte], `state ${byte}`);
  const own =
    byte === taskState.assigned
      ? assigned(state, job, task, time, said)
      : reasonsFor(state, job, task, time, said);
  const reasons = withParkedBelow(state, job, task, own);
  const suspected = byte < taskState.succeeded ? suspectText(job, task) : undefined;
  const more = suspected === undefined ? [] : [reason("suspect", suspected)];
  const inBatch = batchText(state, job, task);
  if (inBatch !== undefined) more.push(reason("batch", inBatch));
  return { state: name, verdict: verdictOf(name, reasons), reasons: [...reasons, ...more] };
}

/** For a task that waits for its children, a parked one is what matters most. */
function withParkedBelow(state: State, job: Job, task: number, own: Reason[]): Reason[] {
  const text = job.stopping === null ? parkedBelowText(state, job, task) : undefined;
  if (text === undefined) return own;
  const parked = reason("parkedChild", text);
  return isSuspended(job, task) || isAsleep(job, task) ? [parked, ...own] : [...own, parked];
}

function reasonsFor(
  state: State,
  job: Job,
  task: number,
  time: number,
  said: WorkerFacts,
): Reason[] {
  const { absent, wall } = said;
  const byte = stateOf(job.tasks, task);
  if (byte >= taskState.succeeded) return [ended(job, task)];
  if (job.stopping !== null) {
    return [reason("stopping", `The job is being stopped: ${stoppedText(job.stopping)}.`)];
  }
  if (isHeld(job, task)) return [reason("asks", heldText(job, task, time))];
  if (isParked(job, task)) return [reason("parked", parkedText)];
  const exposed = exposedText(state, job);
  if (exposed !== undefined) return [reason("loss", exposed)];
  const withheld = withheldText(state, job, task);
  if (isSuspended(job, task) || (withheld && byte === taskState.backoff)) {
    const texts = [...(withheld ? [withheld] : []), ...waitTexts(state, job, task, said)];
    return texts.map((text) => reason("suspended", text));
  }
  if (awaitsRaise(job, task)) return [reason("memory", raiseText(state, job, task))];
  if (byte === taskState.ready) {
    const reasons = ready(state, job, task, time, said);
    if (!isSuspect(job, task) || waitsAsSuspect(job)) return reasons;
    const last = reason(
      "order",
      "It is a suspect, so the other ready tasks of its job start first.",
    );
    return reasons.map((one) => (one.rule === "order" ? last : one));
  }
  const left = waitLeft(state, job, task, { time, wall });
  return byte === taskState.backoff
    ? [backoff(state, job, task, left, absent)]
    : waiting(state, job, task, left);
}

function reason(rule: string, text: string, workers: readonly string[] = []): Reason {
  return { rule, text, workers };
}

function ended(job: Job, task: number): Reason {
  const code = job.tasks.run?.reason[task] ?? 0;
  const isReplaced = code === endReasons.replaced.code && job.stopping?.said !== undefined;
  if (isReplaced) return reason("ended", `It was replaced by job ${job.stopping?.said}.`);
  const obstacle = code === endReasons.upstream.code && job.stopping?.said;
  if (obstacle) return reason("ended", `It was cancelled, because ${obstacle}.`);
  return reason("ended", `It has finished: ${endReason(code).text}.`);
}

function assigned(state: State, job: Job, task: number, time: number, said: WorkerFacts): Reason[] {
  const { started, unstored, stalled } = said;
  const worker = state.workers.get(workerOf(job.tasks, task));
  const id = worker?.info.id ?? "?";
  if (unstored !== undefined) {
    const text = `It ran on worker ${id}, and its result is waiting to be stored: ${unstored}.`;
    return [reason("result", text, [id])];
  }
  if (stalled !== undefined) {
    const does = awaitsRoom(job, task) ? "has released its capacity" : "is running";
    const text = `It ${does} on worker ${id}, and its timeouts are paused: ${stalled}.`;
    return [reason("stalled", text, [id])];
  }
  const unhealthyReason = said.unhealthy?.get(worker?.number ?? 0);
  if (unhealthyReason !== undefined && started !== true) {
    const text = `It is assigned to worker ${id}, which cannot start tasks and will return it: ${unhealthyReason}.`;
    return [reason("ailing", text, [id])];
  }
  const silent = worker?.state === "suspect";
  const guardText = silent ? partitionGuardText(state, time) : undefined;
  if (guardText !== undefined) {
    return [
      reason("assigned", `It is assigned to worker ${id}, which is not responding. ${guardText}`, [
        id,
      ]),
    ];
  }
  const broken = brokenText(job);
  if (broken !== undefined) {
    const waits = silent
      ? `Its worker ${id} is not responding.`
      : `It is being stopped on worker ${id}.`;
    return [reason("gang", `${broken} ${waits}`, [id])];
  }
  const sleeps = silent ? undefined : sleepText(state, job, task);
  if (sleeps !== undefined) return [reason("asleep", sleeps, [id])];
  const where = silent
    ? `It is assigned to worker ${id}, which has not responded for a few seconds.`
    : started === undefined
      ? `It is running or queued on worker ${id}.`
      : started
        ? `It is running on worker ${id}.`
        : `It was sent to worker ${id} and is queued there.`;
  const there = reason("assigned", where, [id]);
  const limited = silent ? [] : stepLimitTexts(state, job, task);
  if (limited.length > 0) return [...limited.map((text) => reason("limit", text)), there];
  const why = chosen(state, job, task);
  return why && !silent && !job.gang ? [there, why] : [there];
}

/** Explains why placement chose this worker, as far as the current state still shows it. */
function chosen(state: State, job: Job, task: number): Reason | undefined {
  const worker = state.workers.get(workerOf(job.tasks, task));
  if (!worker) return undefined;
  const loan = loanOf(worker, job);
  if (loan?.task === task) {
    const lender = state.jobs.peek(loan.lender.job)?.id;
    const text = `It found no room, and started with the capacity of ${lender ? `job ${lender}` : "a job"}, which was waiting for it.`;
    return reason("placed", text, [worker.info.id]);
  }
  const fallback = fallbackText(state, job, worker);
  if (fallback !== undefined) return reason("fallback", fallback, [worker.info.id]);
  const others = [...state.workers.values()].filter(
    (one) => one !== worker && isSuitable(state, job, one),
  );
  const { id } = worker.info;
  if (others.length === 0)
    return reason("placed", `${id} is the only worker that can run it.`, [id]);
  const retry = retryOf(job, task);
  if (retry && ![...retry.failedOn, ...(retry.unableOn ?? [])].includes(worker.number))
    return reason("placed", `It is a retry, and ${id} has not failed it before.`, [id]);
  const all = others.length + 1;
  const own = preferredOf(job, worker);
  const most = Math.max(...others.map((one) => preferredOf(job, one).length));
  const best =
    job.data === null
      ? "the most free capacity"
      : "the most input data (with free capacity as the tiebreaker)";
  const why =
    own.length > most
      ? `has the most preferred labels: ${own.join(", ")}`
      : `had ${best} at the time, among those with the same number of preferred labels`;
  return reason("placed", `Of ${all} eligible workers, ${id} ${why}.`, [id]);
}

function preferredOf(job: Job, worker: Worker): string[] {
  const { preferred } = job.spec.needs;
  return Object.keys(preferred)
    .filter((name) => worker.info.labels[name] === preferred[name])
    .map((name) => `${name}=${preferred[name]}`);
}

function backoff(
  state: State,
  job: Job,
  task: number,
  left: WaitLeft,
  absent: WorkerFacts["absent"],
): Reason {
  if (left === "unconfirmed") return reason("backoff", unconfirmedText("backoff"));
  const failures = job.tasks.run?.failures[task] ?? 0;
  const pause = timeLeft(left);
  const hash = lackedBy(job, task);
  if (hash !== undefined) {
    const what =
      (hash === "" ? undefined : absent?.(hash)) ??
      "It is waiting for an input that its worker could not fetch.";
    return reason("input", `${what} It will be retried in ${pause}.`);
  }
  const later = retryLaterText(job, task, left);
  if (later !== undefined) return reason("later", later);
  const { attempts } = policyOf(state, job.spec).retry;
  if (job.gang) return reason("backoff", pauseText(job, attempts, pause));
  if (failures === 0 && isSuspect(job, task))
    return reason(
      "backoff",
      `It may have crashed its application, and will be retried in ${pause}.`,
    );
  if (failures === 0 && job.spec.code.kind === "app") {
    const text = `Its last attempt does not count as a failure, and it will be retried in ${pause}.`;
    return reason("backoff", text);
  }
  if (hasUnlimitedAttempts(state, job)) {
    const text = `It failed ${plural(failures, "time")} and will be retried in ${pause}. Its attempts are unlimited.`;
    return reason("backoff", text);
  }
  return reason(
    "backoff",
    `It failed ${failures} of ${attempts} times and will be retried in ${pause}.`,
  );
}

function waiting(state: State, job: Job, task: number, left: WaitLeft): Reason[] {
  const { serves } = job.spec;
  if (serves) {
    const text = `It is unused: service ${serves.service} currently has no replica with this number.`;
    return [reason("unused", text)];
  }
  const reasons: Reason[] = [];
  for (const number of job.waitsFor) {
    const upstream = state.jobs.get(number);
    if (upstream?.ended !== "") continue;
    const text = `It is waiting for job ${upstream.id} (${upstream.spec.task}) to finish`;
    const isNamed = job.spec.after.some((one) => one.job === upstream.id);
    if (isNamed) reasons.push(reason("dependency", `${text}.`));
    else if (followsAsUnkeyed(job, upstream))
      reasons.push(
        reason("heldKey", `${text}, which was created before its task had this ordered key.`),
      );
    else reasons.push(reason("unique", `${text}, because they share a unique name.`));
  }
  for (const text of predecessorTexts(state, job)) reasons.push(reason("predecessor", text));
  const behindKey = orderedKeyText(state, job);
  if (behindKey !== undefined) reasons.push(reason("heldKey", behindKey));
  for (const number of job.pairedWith) {
    const upstream = state.jobs.get(number);
    const done = upstream && stateOf(upstream.tasks, task) >= taskState.succeeded;
    if (upstream && !(done && task < upstream.tasks.count)) {
      reasons.push(
        reason(
          "dependency",
          `It is waiting for task ${upstream.id}/${task} (${upstream.spec.task}).`,
        ),
      );
    }
  }
  if (left === "unconfirmed") reasons.push(reason("delay", unconfirmedText("delay")));
  else if (left > 0) {
    reasons.push(reason("delay", `It was submitted with a delay, and ${timeLeft(left)} remain.`));
  }
  if (awaitsInputs(job)) {
    const sender = job.spec.childOf ? "parent" : "client";
    reasons.push(reason("dependency", `It is waiting for its ${sender} to send all inputs.`));
  }
  if (job.gang && (job.open || reasons.length === 0))
    reasons.push(reason("gang", memberText(job, task)));
  if (reasons.length === 0)
    reasons.push(reason("waking", "Its wait is over, and it is about to become ready."));
  return reasons;
}

function ready(state: State, job: Job, task: number, time: number, said: WorkerFacts): Reason[] {
  const queue = present(state.queues.get(job.spec.queue), "queue");
  const tooFew = job.gang ? allowanceTexts(state, job) : [];
  const reasons = tooFew.map((text) => reason("gang", text));
  if (queue.paused) {
    const why = queue.pausedReason === "" ? "" : `: ${queue.pausedReason}`;
    reasons.push(reason("queue", `Queue "${queue.name}" is paused${why}.`));
  } else if (!queue.retryPause && queueLimitRoom(queue) === 0) {
    const { runningMax } = queue.settings;
    const stopping =
      queue.terminating > 0 ? ` (${queue.terminating} of them still being stopped)` : "";
    const text = `Queue "${queue.name}" has reached its concurrency limit of ${plural(runningMax, "task")}${stopping}.`;
    reasons.push(reason("queue", text));
  }
  const { concurrency } = job.spec;
  const paused = keyPauseText(state, job, time, said.wall);
  if (paused !== undefined) reasons.push(reason("pause", paused));
  else if (concurrency !== null && keyLimitRoom(state, job) === 0) {
    // Another job may have set the limit.
    const { limit } = state.concurrency.get(concurrency.key) ?? concurrency;
    const text = `Key ${JSON.stringify(concurrency.key)} has reached its concurrency limit of ${plural(limit, "task")}.`;
    reasons.push(reason("concurrency", sharedKeyText(state, job) ?? text));
  }
  for (const text of rateSentences(state, job, time)) reasons.push(reason("rate", text));
  const filling = fillingText(state, job, time);
  if (filling !== undefined) reasons.push(reason("batch", filling));
  for (const charge of blockersOf(state, job, task, time))
    reasons.push(reason("limit", blockerText(state, charge, time)));
  const lacking = job.gang && roomText(state, job, time, said.unhealthy);
  for (const text of [heldBackText(state, job), lacking]) {
    if (text !== undefined) reasons.push(reason("gang", text));
  }
  // Room for one of its tasks does not make a gang the next to start, and a limit has an order of its own.
  const isNext = !reasons.some(
    ({ rule }) => rule === "gang" || rule === "limit" || rule === "batch",
  );
  const all = byWorkers(state, job, task, time, said);
  const refusals = all.filter(({ rule }) => isNext || rule !== "order");
  // A queue or key limit is temporary, so it is not the main reason if no worker could ever run the task.
  const isUnrecoverable = !queue.paused && !job.gang && all.every(({ rule }) => rankOf(rule) === 2);
  return isUnrecoverable ? [...refusals, ...reasons] : [...reasons, ...refusals];
}

/** Lists which filter rejects which workers and, if any worker passes, the task's position in the queue. */
function byWorkers(
  state: State,
  job: Job,
  task: number,
  time: number,
  said: WorkerFacts,
): Reason[] {
  const { unhealthy = new Map<number, string>(), isWorkerComing } = said;
  const unoffered = unofferedText(state, job, said.wall);
  if (unoffered !== undefined) return [reason("offers", unoffered)];
  const known = [...state.workers.values()].filter((worker) => isOnSameSide(job, worker));
  const workers = known.filter((worker) => worker.state !== "gone");
  if (workers.length === 0) {
    const advice = isWorkerComing ? "" : " Start one: skein worker";
    const none = known.length === 0 ? "No worker has joined." : "All workers have left.";
    return [reason("workers", none + advice)];
  }
  const own = classFor(state, job);
  const refused = new Map<string, { filter: string; workers: string[] }>();
  let takers = 0;
  for (const worker of workers) {
    const unhealthyReason = unhealthy.get(worker.number);
    // Free capacity is of no use on a worker that cannot start anything.
    const filters = workerFilters.filter(
      ({ name }) => unhealthyReason === undefined || rankOf(name) > 0,
    );
    const filter = filters.find(
      (one) => one.refuses(state, job, own, worker, time, task) !== undefined,
    );
    const why =
      filter?.refuses(state, job, own, worker, time, task) ??
      (unhealthyReason === undefined ? undefined : unhealthyText(unhealthyReason));
    if (why === undefined) {
      takers++;
      continue;
    }
    const name = filter?.name ?? "ailing";
    const key = `${name}\n${why}`;
    const entry = refused.get(key) ?? { filter: name, workers: [] };
    entry.workers.push(worker.info.id);
    refused.set(key, entry);
  }
  // The workers that come closest to taking the task matter most, and then the reason that rules out the most.
  const reasons = [...refused]
    .map(([key, { filter, workers: ids }]) => reason(filter, key.slice(key.indexOf("\n") + 1), ids))
    .toSorted((a, b) => rankOf(a.rule) - rankOf(b.rule) || b.workers.length - a.workers.length);
  if (takers > 0) reasons.unshift(reason("order", orderText(state, own, job)));
  return reasons;
}

/**
 * -1 if the task passes over such a worker, 0 if the worker is only busy, 1 if it takes no work now, and 2 if it could
 * never run the task.
 */
function rankOf(rule: string): number {
  if (rule === "version" || rule === "trial" || rule === "retry") return -1;
  if (rule === "state" || rule === "ailing" || rule === "environment") return 1;
  if (rule === "offers") return 2;
  return workerFilters.some(({ name, passing }) => name === rule && !passing) ? 2 : 0;
}

/** `why` is empty if the caller has already shown the reason. */
function unhealthyText(why: string): string {
  return why === "" ? "it cannot start tasks" : `it cannot start tasks: ${why}`;
}

function verdictOf(state: TaskState, reasons: readonly Reason[]): string {
  const [first] = reasons;
  if (!first) return "";
  const isFilter = first.rule === "ailing" || workerFilters.some(({ name }) => name === first.rule);
  const isRefused = state === "ready" && isFilter;
  if (!isRefused) return first.text;
  const isLasting = rankOf(first.rule) === 2;
  const none = isLasting ? "No worker in the cluster can run it" : "No worker can run it right now";
  return `${none}. ${listed(first.workers)}: ${first.text}.`;
}
