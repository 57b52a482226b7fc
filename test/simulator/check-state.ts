// Recounts a state from its columns and throws at the first counter that differs. It also checks that the
// derived structures (timers, wakeChecks, sweeping) cover everything that they must.

import { keyOfClass, restrictedKey } from "../../src/core/classes.ts";
import { hasEnoughAsleep, parentKeyOf } from "../../src/core/flows/crowds.ts";
import {
  stateOf,
  isTerminating,
  isDormant,
  sumTask,
  workerOf,
  bytesOfColumns,
  bytesOfJob,
  bytesOfKind,
} from "../../src/core/columns.ts";
import { bytesOfSave } from "../../src/core/saves/entry.ts";
import {
  bytesOfPart,
  bytesOfName,
  bytesPerChild,
  bytesPerCopies,
  bytesPerLack,
  bytesPerLaterRetries,
  bytesPerSuspect,
  bytesPerObject,
  bytesPerPayload,
  bytesPerUse,
} from "../../src/core/columns.ts";
import { isHeld } from "../../src/core/flows/held.ts";
import { bytesOfEnd } from "../../src/core/gangs/ends.ts";
import { footprintOf } from "../../src/core/footprint.ts";
import { recomputeSums } from "../../src/core/sums.ts";
import type { Job, State } from "../../src/core/state.ts";
import { taskState } from "../../src/protocol/model.ts";
import { isSuspended } from "../../src/core/steps/steps.ts";
import { recountApps } from "./apps/recount.ts";
import { checkQueue, checkWaits, checkWorker, sleepersOf } from "./check-booking.ts";
import { holds, same, type Counted, timersOf } from "./counted.ts";
import { jobsIn } from "../../src/core/wait-queue.ts";
import { bytesPerOccurrence } from "../../src/core/hooks/occurrences.ts";
import { allSteps, stepsOf } from "../../src/core/steps/steps.ts";
import { waitsAsSuspect } from "../../src/core/hosted/suspects.ts";
import type { Timer } from "../../src/core/timers.ts";
import { recountSettling } from "./check-settling.ts";
import { bytesOfRetries } from "../../src/core/retries/records.ts";
import { blockingLoss } from "../../src/core/lost-commits/exposure.ts";
import { isParked } from "../../src/core/parking/parking.ts";

export { digestOf } from "../../src/core/digest.ts";

export function assertState(state: State): void {
  state.jobs.read(recount, state);
}

function recount(state: State): void {
  const counted: Counted = {
    onWorkers: new Map(),
    keys: new Map(),
    queues: new Map(),
    classes: new Map(),
    payloads: new Map(),
    bytes: 0,
  };
  for (const job of state.jobs.values()) checkJob(state, job, counted);
  for (const worker of state.workers.values()) checkWorker(state, worker, counted);
  for (const queue of state.queues.values()) checkQueue(state, queue, counted);
  checkClasses(state, counted);
  checkKeys(state, counted);
  checkPayloads(state, counted);
  checkData(state, counted);
  same(JSON.stringify(state.footprint), JSON.stringify(footprintOf(state)), "the footprint");
  same(state.bytes, counted.bytes + recountApps(state), "bytes");
  checkFinished(state);
  const timers = timersOf(state);
  const { outstanding, blocked } = recountSettling(state);
  for (const job of state.jobs.values()) {
    checkRetirable(state, job, outstanding.has(job.number));
    checkProgress(state, job, timers, blocked.has(job.number));
  }
}

// ── jobs ─────────────────────────────────────────────────────────────────────────────────

function checkJob(state: State, job: Job, counted: Counted): void {
  const { tasks } = job;
  const name = `job ${job.number}`;
  const counts = [0, 0, 0, 0, 0, 0, 0];
  let terminating = 0;
  const copy = { ...job, sumA: 0, sumB: 0 };
  for (let task = 0; task < tasks.count; task++) {
    const byte = stateOf(tasks, task);
    counts[byte] = (counts[byte] ?? 0) + 1;
    sumTask(copy, task, 1);
    const isOn = byte === taskState.assigned || isTerminating(tasks, task);
    if (isTerminating(tasks, task)) terminating++;
    if (isOn) countAttempt(state, job, task, counted);
    else if (byte < taskState.assigned) {
      same(workerOf(tasks, task), 0, `${name}/${task} is on no worker`);
    }
    if (byte === taskState.ready) holds(task >= tasks.readyFrom, `${name}: readyFrom is too far`);
  }
  for (const [byte, count] of counts.entries()) {
    same(tasks.counts[byte] ?? 0, count, `${name} counts[${byte}]`);
  }
  same(tasks.terminating, terminating, `${name} terminating`);
  same(job.sumA, copy.sumA, `${name} sumA`);
  same(job.sumB, copy.sumB, `${name} sumB`);
  recomputeSums(copy);
  same(job.otherA, copy.otherA, `${name} otherA`);
  same(job.otherB, copy.otherB, `${name} otherB`);
  checkParts(job, counted);
  checkGang(job, counted);
  checkEnd(state, job, counts);
  countJob(job, counts, terminating, counted);
}

function countAttempt(state: State, job: Job, task: number, counted: Counted): void {
  const number = workerOf(job.tasks, task);
  const worker = state.workers.get(number);
  const where = `task ${job.number}/${task}`;
  holds(worker !== undefined, `${where} is on worker ${number}, which does not exist`);
  holds(worker?.state !== "lost" && worker?.state !== "gone", `${where} is on a lost worker`);
  const jobs = counted.onWorkers.get(number) ?? new Map<number, number>();
  counted.onWorkers.set(number, jobs);
  jobs.set(job.number, (jobs.get(job.number) ?? 0) + 1);
}

function checkParts(job: Job, counted: Counted): void {
  let first = 0;
  for (const [i, part] of job.parts.entries()) {
    const where = `job ${job.number} part ${i}`;
    same(part.first, first, `${where} first`);
    first += part.count;
    let left = 0;
    for (let task = part.first; task < first; task++) {
      const isDue = stepsOf(job, task)?.undo?.kind === "due";
      if (stateOf(job.tasks, task) < taskState.succeeded || isDue) left++;
    }
    same(part.left, left, `${where} left`);
    if (part.count > 0)
      holds((part.bytes !== null) === left > 0, `${where}: inputs and left differ`);
    counted.bytes += bytesOfPart(part);
  }
  same(job.tasks.count, first, `job ${job.number} count`);
}

/** No half gang: the members of a round run or have ended, and between rounds all are in one state (R1). */
function checkGang({ gang, tasks, number, stopping }: Job, counted: Counted): void {
  if (!gang) return;
  for (const end of gang.ends) counted.bytes += bytesOfEnd(end);
  if (stopping !== null) return;
  const running = (tasks.counts[taskState.assigned] ?? 0) + gang.ends.length;
  const ended = tasks.counts.slice(taskState.succeeded).reduce((sum, count) => sum + count, 0);
  const whole = [running, ended, ...tasks.counts.slice(0, taskState.assigned)];
  holds(whole.includes(tasks.count), `job ${number} is half a gang`);
  for (let task = 0; task < tasks.count; task++) {
    same(tasks.run?.attempt[task] ?? 0, gang.round, `round of ${number}/${task}`);
  }
}

function checkEnd(state: State, job: Job, counts: readonly number[]): void {
  const unended = counts.slice(0, 4).reduce((sum, count) => sum + count, 0);
  const over = !job.open && unended === 0;
  holds((job.ended !== "") === over, `job ${job.number}: ended "${job.ended}", ${unended} are not`);
  holds(state.finished.has(job.number) === over, `job ${job.number} in finished`);
  const isUnderway = !over && !isDormant(job) && (job.open || job.tasks.run !== null);
  const isListed = isUnderway && !state.jobs.isPacked(job.number);
  holds(state.underway.has(job) === isListed, `job ${job.number} in underway`);
  // The status and the lists look only there for these.
  const hasBegun = job.startedWall !== 0 || (counts[taskState.backoff] ?? 0) > 0;
  holds(
    over || isUnderway || isDormant(job) || !hasBegun,
    `job ${job.number} has begun and is not under way`,
  );
  if (over) {
    holds(!state.sweeping.has(job.number), `job ${job.number} has ended and is swept`);
    const failed = counts[taskState.failed] ?? 0;
    const cancelled = counts[taskState.cancelled] ?? 0;
    if (failed > 0) same(job.ended, "failed", `job ${job.number} ended`);
    else if (cancelled > 0) same(job.ended, "cancelled", `job ${job.number} ended`);
  }
}

function checkRetirable(state: State, job: Job, isOutstanding: boolean): void {
  const isNeeded = job.dependents.size > 0 || hasFamily(state, job) || isKeptForUndo(state, job);
  const retirable = !isOutstanding && !isNeeded;
  holds(state.retirable.has(job.number) === retirable, `job ${job.number} in retirable`);
}

function isKeptForUndo(state: State, job: Job): boolean {
  const original = state.jobs.get(state.jobNumbers.get(job.spec.undoOf?.job ?? "") ?? 0);
  const undosOf = (one: Job) => [...allSteps(one)].flatMap(({ undo }) => undo ?? []);
  const isLatest =
    original && undosOf(original).some((one) => "job" in one && one.job === job.number);
  return undosOf(job).length > 0 || isLatest === true;
}

/** Whether the job has children, or is one that its parent's task may still claim. */
function hasFamily(state: State, { flow, spec, number }: Job): boolean {
  const parent = state.jobs.get(state.jobNumbers.get(spec.childOf?.job ?? "") ?? 0);
  const family = parent?.flow?.families.get(spec.childOf?.task ?? 0);
  return (flow?.families.size ?? 0) > 0 || family?.children.has(number) === true;
}

function countJob(
  job: Job,
  counts: readonly number[],
  terminating: number,
  counted: Counted,
): void {
  const { spec } = job;
  counted.bytes += bytesOfJob(job) + bytesOfColumns(job) + bytesOfRetries(job.retries);
  for (const { children, inherited } of job.flow?.families.values() ?? []) {
    counted.bytes += (children.size + (inherited?.size ?? 0)) * bytesPerChild;
  }
  const queue = counted.queues.get(spec.queue) ?? {
    jobs: 0,
    waiting: 0,
    assigned: 0,
    terminating: 0,
    asleep: 0,
  };
  counted.queues.set(spec.queue, queue);
  if (job.ended === "") queue.jobs++;
  queue.waiting += (counts[0] ?? 0) + (counts[1] ?? 0) + (counts[2] ?? 0);
  queue.assigned += counts[3] ?? 0;
  queue.terminating += terminating;
  queue.asleep += sleepersOf(job).length;
  const ready = counts[1] ?? 0;
  if (ready > 0) {
    const own = counted.classes.get(keyOfClass(job)) ?? { ready: 0, jobs: [] };
    counted.classes.set(keyOfClass(job), own);
    own.ready += ready;
    own.jobs.push(job.number);
  }
  if (spec.concurrency !== null) {
    const use = counted.keys.get(spec.concurrency.key) ?? { active: 0, jobs: 0 };
    counted.keys.set(spec.concurrency.key, use);
    use.active += (counts[3] ?? 0) + terminating;
    if (job.ended === "") use.jobs++;
  }
  for (const [hash, uses] of job.payloads) {
    counted.payloads.set(hash, (counted.payloads.get(hash) ?? 0) + uses);
  }
}

// ── classes and keys ─────────────────────────────────────────────────────────────────────

function checkClasses(state: State, counted: Counted): void {
  for (const [key, own] of state.classes) {
    const expected = counted.classes.get(key);
    same(own.ready, expected?.ready ?? 0, `class ${key} ready`);
    const jobs = Array.from(jobsIn(own), ({ number }) => number);
    same(jobs.join(), (expected?.jobs ?? []).toSorted((a, b) => a - b).join(), `class ${key} jobs`);
    const open = Array.from(jobsIn(own.open), ({ number }) => number);
    const going = [...jobsIn(own)]
      .filter((job) => !job.outgrown?.halts && !blockingLoss(state, job))
      .map(({ number }) => number)
      .filter((number) => !state.waiters.jobs.has(number));
    same(open.join(), openOf(state, going).join(), `class ${key} open jobs`);
    // A parent that must wait for sleepers would hold back the other tasks of its class (F8).
    for (const job of jobs.flatMap((number) => state.jobs.get(number) ?? [])) {
      const mustWait = [...state.workers.values()].some((one) => hasEnoughAsleep(state, job, one));
      const isRestricted = waitsAsSuspect(job) || own.splitFrom === parentKeyOf(job);
      const isApart = key === parentKeyOf(job) || isRestricted;
      holds(!mustWait || isApart, `job ${job.number} is not set apart`);
      same(restrictedKey(state, job) ?? "", isRestricted ? key : "", `job ${job.number} class`);
    }
    holds(own.headSince >= 0, `class ${key} waits since never`);
    if (own.reserved !== 0) {
      holds(
        state.reserved.get(own.reserved) === own,
        `class ${key}: what it reserved is not known`,
      );
    }
  }
  let classes = 0;
  for (const [queue, some] of state.classesOf) {
    classes += some.size;
    for (const own of some) {
      holds(
        state.classes.get(own.key) === own && own.queue === queue.name,
        `class ${own.key} is gone`,
      );
    }
  }
  same(classes, state.classes.size, "classes by queue");
  for (const [worker, own] of state.reserved) {
    const gang = state.jobs.get(state.gangs.reserving);
    const isForGang = gang?.classKey === own.key && gang.gang?.reserved?.includes(worker);
    if (!isForGang) same(own.reserved, worker, `class ${own.key} reserved`);
    holds(state.classes.get(own.key) === own, `worker ${worker} is reserved for nobody`);
  }
  for (const key of counted.classes.keys())
    holds(state.classes.has(key), `class ${key} is missing`);
}

/** The jobs without a concurrency key, and the first job of each key that has room. */
function openOf(state: State, jobs: readonly number[]): number[] {
  const seen = new Set<string>();
  const ticketOf = (number: number) => state.jobs.get(number)?.ticket ?? 0;
  const byTicket = jobs.toSorted((a, b) => ticketOf(a) - ticketOf(b) || a - b);
  return byTicket.filter((number) => {
    const { key, hold = false } = state.jobs.get(number)?.spec.concurrency ?? {};
    if (key === undefined) return true;
    if (seen.has(`${key} ${hold}`)) return false;
    seen.add(`${key} ${hold}`);
    const use = state.concurrency.get(key);
    if (!use || state.keyPauses.has(key) || state.keyPaces.get(key)?.waits) return false;
    if (use.isExclusive) return hold;
    if (hold) return use.active === 0;
    return use.active < use.limit && number < (state.orderedKeys.get(key)?.holder || Infinity);
  });
}

function checkKeys(state: State, counted: Counted): void {
  for (const [key, pace] of state.keyPaces) checkWaits(state, pace, key);
  for (const [key, use] of state.concurrency) {
    const own = counted.keys.get(key) ?? { active: 0, jobs: 0 };
    same(use.active, own.active, `key ${key} active`);
    same(use.jobs, own.jobs, `key ${key} jobs`);
    const claimed = use.claims?.reduce((sum, { jobs }) => sum + jobs, 0) ?? own.jobs;
    same(claimed, own.jobs, `key ${key} claims`);
    holds(use.active > 0 || use.jobs > 0, `key ${key} is kept for nothing`);
  }
  for (const [key, waitQueues] of state.keyWaitQueues) {
    const waits = [...waitQueues.values()].some(({ own }) => state.classes.get(own.key) === own);
    holds(waits, `jobs with key ${key} stand in no class`);
  }
  for (const [key, own] of counted.keys) {
    if (own.active + own.jobs > 0) holds(state.concurrency.has(key), `key ${key} is missing`);
  }
}

/** Retired jobs still use their payloads until the archive drops them. */
function checkPayloads(state: State, counted: Counted): void {
  counted.bytes += state.payloads.size * bytesPerPayload + checkKinds(state);
  counted.bytes += state.store.objects.size * bytesPerObject;
  for (const job of state.jobs.values()) counted.bytes += job.payloads.size * bytesPerUse;
  for (const { uses } of state.kept.values()) counted.bytes += uses.length * bytesPerUse;
  for (const [hash, uses] of counted.payloads) {
    const known = state.payloads.get(hash);
    holds((known?.uses ?? 0) >= uses, `payload ${hash} is used ${uses} times, it says less`);
    same(known?.freeSince ?? 0, -1, `payload ${hash} freeSince`);
  }
}

/** Returns the bytes of the kinds. */
function checkKinds({ kinds, jobs }: State): number {
  let bytes = 0;
  for (const kind of kinds.byNumber.values()) {
    same(kind.jobs, [...jobs.values()].filter((job) => job.kind === kind).length, "jobs of a kind");
    holds(kinds.unused.has(kind) === (kind.jobs === 0), `kind ${kind.number} in unused`);
    bytes += bytesOfKind(kind);
  }
  return bytes;
}

/** Every use of a payload belongs to a job, a retired job, a name, or a schedule. */
function checkData(state: State, counted: Counted): void {
  const uses = new Map(counted.payloads);
  const add = (hash: string, count: number) => uses.set(hash, (uses.get(hash) ?? 0) + count);
  for (const kept of state.kept.values()) for (const [hash, count] of kept.uses) add(hash, count);
  for (const kept of state.names.values()) {
    counted.bytes += bytesOfName(kept);
    for (const hash of kept.payloads) add(hash, 1);
  }
  for (const { waiting } of state.hooks.values())
    counted.bytes += waiting.length * bytesPerOccurrence;
  for (const { bytes, settings } of state.schedules.values()) {
    const { spec, input } = settings;
    counted.bytes += bytes;
    for (const hash of input.payloads) add(hash, 1);
    if (spec.code.kind === "function") add(spec.code.bundle, 1);
  }
  for (const hash of uses.keys()) holds(state.payloads.has(hash), `payload ${hash} is missing`);
  let copies = 0;
  for (const [hash, known] of state.payloads) {
    same(known.uses, uses.get(hash) ?? 0, `payload ${hash} uses`);
    copies += known.copies ?? 0;
    if (known.copies !== undefined) counted.bytes += bytesPerCopies;
  }
  same(state.copiesWanted, copies, "copiesWanted");
  for (const { saves } of state.jobs.values()) {
    for (const save of [...(saves?.byTask.values() ?? [])].flat())
      counted.bytes += bytesOfSave(save);
  }
  for (const { data, suspects } of state.jobs.values())
    counted.bytes +=
      (data?.lacks.size ?? 0) * bytesPerLack + (suspects?.size ?? 0) * bytesPerSuspect;
  for (const { laterRetries } of state.jobs.values())
    counted.bytes += (laterRetries?.size ?? 0) * bytesPerLaterRetries;
}

function checkFinished(state: State): void {
  let tasks = 0;
  for (const number of state.finished) {
    const job = state.jobs.get(number);
    holds(job !== undefined, `job ${number} is finished and gone`);
    tasks += job?.tasks.count ?? 0;
  }
  same(state.finishedTasks, tasks, "finishedTasks");
  same(state.jobNumbers.size, state.jobs.size, "jobNumbers");
  for (const { id, number } of state.jobs.scan()) same(state.jobNumbers.get(id) ?? 0, number, id);
}

// ── progress ─────────────────────────────────────────────────────────────────────────────

function checkProgress(state: State, job: Job, timers: readonly Timer[], isBlocked: boolean): void {
  if (job.ended !== "") return;
  const name = `job ${job.number}`;
  for (const upstream of [...job.waitsFor, ...job.pairedWith]) {
    const there = state.jobs.get(upstream)?.dependents.has(job.number) === true;
    holds(there, `${name} waits for ${upstream}, which does not know`);
    const pairs = state.jobs.get(upstream)?.paired.has(job.number) === true;
    same(
      Number(pairs),
      Number(job.pairedWith.includes(upstream)),
      `${name} paired with ${upstream}`,
    );
  }
  if (job.stopping !== null) {
    const swept = job.stopping.next >= job.tasks.count;
    holds(swept || state.sweeping.has(job.number), `${name} is stopping and nobody sweeps`);
    return;
  }
  for (let task = 0; task < job.tasks.count; task++) {
    if (
      stateOf(job.tasks, task) !== taskState.backoff ||
      isSuspended(job, task) ||
      isParked(job, task)
    )
      continue;
    if (job.outgrown?.tasks.has(task) && state.outgrown.has(job)) continue;
    if (isHeld(job, task)) {
      const isArmed = timers.some((timer) => timer.kind === "held" && timer.job === job.number);
      holds(isArmed, `task ${job.number}/${task} is held without a timer`);
      continue;
    }
    const due = job.createdTime + (job.tasks.run?.since[task] ?? 0);
    const armed = timers.some(
      (timer) =>
        timer.kind === "backoff" &&
        timer.job === job.number &&
        timer.task === (job.gang ? 0 : task) &&
        timer.at <= Math.max(due, state.time),
    );
    holds(armed, `task ${job.number}/${task} backs off without a timer`);
  }
  // The waiting tasks of a version are free numbers.
  if ((job.tasks.counts[taskState.waiting] ?? 0) === 0 || job.spec.serves) return;
  // A gang waits for its close, and the members that have ended wait for those that run.
  if (job.gang && (job.open || (job.tasks.counts[taskState.assigned] ?? 0) > 0)) return;
  const waits = [...job.waitsFor].some((number) => state.jobs.get(number)?.ended === "");
  if (waits || isBlocked || job.pairedWith.length > 0) return;
  if (job.wakeTime > state.time) {
    holds(timers.some(isWake(job.number)), `${name} is delayed without a timer`);
    return;
  }
  const looked = state.wakeChecks.has(job.number) || timers.some(isWake(job.number));
  holds(looked, `${name} waits for nothing and nobody looks`);
}

function isWake(job: number): (timer: Timer) => boolean {
  return (timer) => timer.kind === "wake" && timer.job === job;
}
