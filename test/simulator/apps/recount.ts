// Recounts what apps add to a state: steps, suspensions, phases, callers' ids and the tickets of tenants.

import { isTerminating, isDormant, stateOf } from "../../../src/core/columns.ts";
import { jobsInPhase, noPhaseCounts, phaseOf, phaseOfTask } from "../../../src/core/jobs/phases.ts";
import { workInQueue, workOfNamedTask, type Work } from "../../../src/core/jobs/phases.ts";
import { blockingLoss } from "../../../src/core/lost-commits/exposure.ts";
import { callerKey } from "../../../src/core/packing/job-index.ts";
import type { Job, Kind, Queue, State } from "../../../src/core/state.ts";
import { allSteps, bytesOfSteps } from "../../../src/core/steps/steps.ts";
import { jobPhases, taskState } from "../../../src/protocol/model.ts";
import { holds, same, timersOf } from "../counted.ts";
import { bytesOfTopic } from "../../../src/core/topics/records.ts";
import { bytesOfParking, bytesOfRefusals, parkedIn } from "../../../src/core/parking/parking.ts";
import { bucketId } from "../../../src/core/call-limits/ledger.ts";

/** Returns their bytes. */
export function recountApps(state: State): number {
  const jobs = [...state.jobs.values()];
  checkHolds(state);
  let bytes = 0;
  for (const { versions } of state.apps.values())
    for (const { tasks } of versions.values()) bytes += 4 * tasks.length;
  for (const topic of state.topics.values()) bytes += bytesOfTopic(topic);
  for (const job of jobs) bytes += checkSteps(state, job) + checkParking(state, job);
  const indexed = [...state.parking.byName.values()].reduce((sum, { size }) => sum + size, 0);
  same(indexed, jobs.filter(({ parking }) => parking).length, "jobs in the index of parking");
  for (const queue of state.queues.values()) {
    const own = jobs.filter(({ spec }) => spec.queue === queue.name);
    const suspended = own.flatMap((job) => [...allSteps(job)].filter((one) => one.isSuspended));
    same(queue.suspended, suspended.length, `queue ${queue.name} suspended`);
    same(queue.dormant, own.filter(isDormant).length, `queue ${queue.name} dormant`);
    const parked = own.reduce((sum, job) => sum + parkedIn(job), 0);
    same(queue.parked, parked, `queue ${queue.name} parked`);
    checkTickets(queue, own);
    checkWork(workInQueue(state, queue.name), own, `queue ${queue.name}`);
  }
  const named = jobs.filter(({ spec }) => spec.code.kind === "app");
  for (const task of new Set([
    ...state.kinds.byTask.keys(),
    ...named.map(({ spec }) => spec.task),
  ])) {
    const own = named.filter(({ spec }) => spec.task === task);
    checkWork(workOfNamedTask(state, task), own, `task ${task}`);
  }
  checkPhases(state, jobs);
  const holders = jobs.filter(
    (job) =>
      job.callerId !== "" && !(job.retriedBy ?? job.idReusedBy) && !state.deleting.has(job.number),
  );
  // An archive with a gap lets an id in twice, and the newer job then has it.
  const newest = new Map(
    holders.map((job) => [callerKey(job.spec.task, job.callerId), job.number]),
  );
  same(state.callerIds.size, newest.size, "callerIds");
  for (const [key, number] of newest) same(state.callerIds.get(key) ?? 0, number, `the id ${key}`);
  for (const job of state.deleting) holds(state.jobs.has(job), `job ${job} is deleting and gone`);
  return bytes;
}

function checkWork(counted: Work, jobs: readonly Job[], name: string): void {
  const work = { jobs: noPhaseCounts(), tasks: noPhaseCounts() };
  for (const job of jobs) {
    const phase = phaseOf(job);
    if (!phase) continue;
    work.jobs[phase]++;
    for (let task = 0; task < job.tasks.count; task++) {
      const state = stateOf(job.tasks, task);
      if (state >= taskState.succeeded) continue;
      work.tasks[phaseOfTask(job, task) ?? (state === taskState.ready ? "ready" : "running")]++;
    }
  }
  same(JSON.stringify(counted), JSON.stringify(work), `the work of ${name}`);
}

function checkPhases({ kinds }: State, jobs: readonly Job[]): void {
  const left = new Map<Kind, number[]>();
  for (const kind of [...kinds.byNumber.values(), ...kinds.unnumbered.values()]) {
    const counts = (areChildren: boolean) =>
      jobPhases.map((phase) => jobsInPhase(kind, phase, areChildren));
    left.set(kind, [...counts(false), ...counts(true)]);
  }
  for (const job of jobs) {
    const [phase, counts = []] = [phaseOf(job), left.get(job.kind)];
    if (!phase) continue;
    const place = jobPhases.indexOf(phase) + (job.spec.childOf ? jobPhases.length : 0);
    counts[place] = (counts[place] ?? 0) - 1;
  }
  for (const [{ key }, counts] of left) {
    if (counts.some(Boolean)) holds(false, `the phases of ${key} are off by ${counts.join()}`);
  }
}

function checkSteps(state: State, job: Job): number {
  const { timers, jobs } = state;
  let bytes = 0;
  for (const steps of allSteps(job)) {
    const { task, waits, isSuspended } = steps;
    const name = `task ${job.number}/${task}`;
    bytes += bytesOfSteps(steps);
    const isNeeded = isTerminating(job.tasks, task) || steps.undo !== undefined;
    holds(
      stateOf(job.tasks, task) < taskState.succeeded || isNeeded,
      `${name} has ended and keeps steps`,
    );
    const mayWake = waits.length > 0 && stateOf(job.tasks, task) === taskState.backoff;
    holds(!isSuspended || mayWake, `${name} is suspended without a wait`);
    // The end of a loss arms the timers of the jobs that it has held back again.
    const mayEnd = job.stopping === null && !blockingLoss(state, job);
    for (const { type, child, time, limit } of mayEnd ? waits : []) {
      if (limit) {
        holds(state.waiters.steps.has(limit.ticket), `${name} waits for a limit in no lane`);
        continue;
      }
      const willEnd =
        type === "child"
          ? jobs.get(child)?.ended === ""
          : timersOf({ timers }).some(
              (one) => one.kind === "step" && one.job === job.number && one.at === time,
            );
      holds(willEnd, `${name} has a wait that nothing ends`);
    }
  }
  return bytes;
}

/** Only an attempt that may still run holds a limit, and each bucket counts exactly its holders (S19). */
function checkHolds({ ledger, jobs }: State): void {
  const counted = new Map<string, number>();
  for (const [key, own] of ledger.holds) {
    const [job = 0, task = 0] = key.split("/").map(Number);
    const tasks = jobs.get(job)?.tasks;
    const runs =
      tasks && (stateOf(tasks, task) === taskState.assigned || isTerminating(tasks, task));
    holds(runs === true, `task ${key} holds a limit without an attempt`);
    for (const charge of [...own.values()].flatMap(({ charges }) => charges))
      counted.set(bucketId(charge), (counted.get(bucketId(charge)) ?? 0) + 1);
  }
  for (const id of new Set([...counted.keys(), ...ledger.buckets.keys()]))
    same(ledger.buckets.get(id)?.active ?? 0, counted.get(id) ?? 0, `the holders of limit ${id}`);
}

function checkTickets({ name, tickets }: Queue, jobs: readonly Job[]): void {
  const counted = new Map<string, number>();
  for (const { number, spec, tasks, ticket } of jobs) {
    const isReady = (tasks.counts[taskState.ready] ?? 0) > 0;
    const takesTurns = spec.tenant !== undefined || tickets?.has(spec.priority) === true;
    holds(ticket > 0 === (isReady && takesTurns), `job ${number} has the ticket ${ticket}`);
    const key = `${spec.priority} ${spec.tenant ?? ""}`;
    if (ticket > 0) counted.set(key, (counted.get(key) ?? 0) + 1);
  }
  const kept = [...(tickets ?? [])].flatMap(([priority, { tenants }]) =>
    [...tenants].map(([tenant, own]) => `${priority} ${tenant},${own.jobs}`),
  );
  same(kept.toSorted().join(), [...counted].map(String).toSorted().join(), `queue ${name} tenants`);
}

/** Returns the bytes of the job's parking. */
function checkParking(state: State, job: Job): number {
  const { parking, id } = job;
  if (!parking) return 0;
  holds(state.parking.byName.get(job.spec.task)?.has(job) === true, `job ${id} is not indexed`);
  let bytes = bytesOfParking(parking);
  for (const [task, refusals] of parking.byTask) {
    const byte = stateOf(job.tasks, task);
    const isIdle = byte === taskState.backoff;
    holds(byte < taskState.succeeded, `task ${id}/${task} has ended, but has refusals`);
    same(isIdle, !parking.onTrial.has(task), `whether task ${id}/${task} is parked`);
    bytes += bytesOfRefusals(refusals);
  }
  return bytes;
}
