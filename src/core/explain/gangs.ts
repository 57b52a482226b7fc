// The sentences about gangs, and about the tasks that a gang holds back. They count room with the functions
// that placement uses (S5).

import { limits } from "../../protocol/limits.ts";
import { endReason, taskState } from "../../protocol/model.ts";
import { plural, timeLeft } from "../../text/format.ts";
import { classFor } from "../classes.ts";
import { endOfMember, gangOf, isSuccess } from "../gangs/ends.ts";
import { couldEverRun, isSuitable } from "../placement/filters.ts";
import { roomBesideGang } from "../placement/gang-reservation.ts";
import { allowancesOf, freeBerths, fullBerths, sumOf } from "../placement/gang-room.ts";
import { isKeptFrom } from "../placement/gangs.ts";
import type { Job, State, Worker } from "../state.ts";
import type { Change } from "./change.ts";

/** Says what a waiting member waits for, unless that is a job or a delay of its own. */
export function memberText(job: Job, task: number): string {
  if (job.open) return "Its gang will start when the job is closed, because more tasks may follow.";
  const end = endOfMember(job, task);
  if (!end) return "It is waiting until all members of its gang can start.";
  const others = plural(job.tasks.counts[taskState.assigned] ?? 0, "other member");
  const broken = brokenText(job);
  if (broken !== undefined) return `${broken} It is waiting for ${others} to stop.`;
  return `It has finished, but its outcome is recorded with the entire gang's. It is waiting for ${others}.`;
}

/** Says why the round that still runs cannot succeed. */
export function brokenText(job: Job): string | undefined {
  const first = job.gang?.ends.find((end) => !isSuccess(end));
  if (!first) return undefined;
  const { attempt, task, code } = first;
  return `Round ${attempt} of its gang is over, because rank ${task} ended: ${endReason(code).text}.`;
}

export function pauseText(job: Job, attempts: number, pause: string): string {
  const { setbacks } = gangOf(job);
  const failures = job.tasks.run?.failures[0] ?? 0;
  const why =
    setbacks > 0
      ? `Its gang has lost ${plural(setbacks, "round")} in a row through no fault of its own`
      : `Its gang failed ${failures} of ${attempts} times`;
  return `${why}, and will restart in ${pause}.`;
}

/** How many members the workers could ever hold at once. */
export function roomEver(state: State, job: Job, workers: readonly Worker[]): number {
  const able = workers.filter((worker) => couldEverRun(state, job, worker));
  return sumOf(fullBerths(state, job, able));
}

/** The workers that take work now or are expected to shortly. */
export function liveWorkers(state: State, unhealthy?: ReadonlyMap<number, string>): Worker[] {
  return [...state.workers.values()].filter(
    ({ state: word, number }) =>
      (word === "active" || word === "suspect") && !unhealthy?.has(number),
  );
}

/** Whether the gang cannot start, however long it waits, if the workers could hold `room` members. */
export function isTooLarge(state: State, job: Job, room: number): boolean {
  const size = job.tasks.count;
  return room < size || allowancesOf(state, job).some(({ limit }) => limit < size);
}

/** Says which limit of its queue or key has too little room for a ready gang. */
export function allowanceTexts(state: State, job: Job): string[] {
  const size = job.tasks.count;
  return allowancesOf(state, job).flatMap(({ of, name, limit, running }) => {
    if (running + size <= limit) return [];
    const allows = `Its gang runs ${size} tasks concurrently, but ${of} "${name}" allows only ${limit}`;
    return [size > limit ? `${allows}.` : `${allows}, and is already running ${running}.`];
  });
}

/** Says what a ready gang lacks on the workers. Returns undefined if it has the room, or no worker suits it. */
export function roomText(
  state: State,
  job: Job,
  time: number,
  unhealthy?: ReadonlyMap<number, string>,
): string | undefined {
  const size = job.tasks.count;
  const workers = liveWorkers(state, unhealthy);
  const ever = roomEver(state, job, workers);
  const needs = `Its gang needs capacity for ${size} concurrent tasks`;
  if (ever === 0) return undefined;
  if (ever < size) return `${needs}, but all workers together can fit only ${ever}.`;
  const own = classFor(state, job);
  const open = workers.filter(
    (worker) => isSuitable(state, job, worker) && !isKeptFrom(state, job, own, worker),
  );
  const free = sumOf(freeBerths(job, open));
  if (free >= size) return undefined;
  return `${needs}, and there is capacity for ${free}.${reservingText(state, job, time)}`;
}

function reservingText(state: State, job: Job, time: number): string {
  const { reserved, since } = gangOf(job);
  if (reserved?.length) return ` It has reserved ${plural(reserved.length, "worker")}.`;
  const left = since + limits.reserveAfterMs - time;
  if (left > 0) return ` It will start reserving workers in ${timeLeft(left)}.`;
  const holder = state.jobs.get(state.gangs.reserving);
  return holder && holder !== job ? ` Gang ${holder.id} is ahead of it in reserving workers.` : "";
}

/** Says that the job must leave the room of its queue or key to a gang. */
export function heldBackText(state: State, job: Job): string | undefined {
  const holder = state.jobs.get(state.gangs.reserving);
  if (!holder || roomBesideGang(state, job) >= (job.gang ? job.tasks.count : 1)) return undefined;
  return `Gang ${holder.id} has been waiting for a long time, so capacity in the shared queue or key is reserved for that gang.`;
}

/** The steps without which a ready gang never starts. */
export function gangChange(state: State, job: Job): Change[] {
  const size = job.tasks.count;
  const { queue, needs } = job.spec;
  const steps: Change[] = state.queues.get(queue)?.paused ? [{ kind: "resume", queue }] : [];
  if (allowancesOf(state, job).some(({ of, limit }) => of === "queue" && limit < size)) {
    steps.push({ kind: "runningMax", queue, to: size });
  }
  const missing = size - roomEver(state, job, liveWorkers(state));
  if (missing <= 0) return steps;
  const amounts = Object.fromEntries(job.amounts.map(([name, each]) => [name, each * missing]));
  return [...steps, { kind: "worker", amounts, labels: { ...needs.required } }];
}
