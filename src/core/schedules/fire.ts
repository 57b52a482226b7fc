// Creates the runs of schedules. The leader's request only says that a run may be due. The decision reads the state and
// the turn's time, and appends the job and the schedule's next time in one batch. So an early, late or duplicate
// request is harmless, and each run happens once, whichever master leads (C1).

import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { appOfOwner, ownTokenName } from "../../protocol/model/cluster.ts";
import { inheritedBy, inheritedByUniqueRun } from "../../protocol/model/job-inheritance.ts";
import { shortId } from "../../text/format.ts";
import { findKey } from "../jobs/keys.ts";
import { vouchesFor, vouchingCommand } from "../tokens/token-table.ts";
import type { RequestKey } from "../entry.ts";
import { submit, type Submitted } from "../jobs/submit.ts";
import { present } from "../invariants.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { causeOfRun, withCause } from "../steps/causes.ts";
import { emit, type Turn } from "../turn.ts";
import type { Schedule, ScheduleFired, Skip } from "./schedule.ts";
import { endWallOf, hasEnded } from "./bounds.ts";
import { latestTime, type Calendar } from "./calendar.ts";
import { change, findOwn, hasSteppedBack, wholeSecond, type ScheduleRequest } from "./change.ts";
import { hasComeDue, nextNewTime, withTime } from "./past-times.ts";
import { mayWrite } from "../masters/level-table.ts";
import { namedSpec, withinLimits } from "../apps/named-spec.ts";
import { checkOwnTask } from "../apps/scope.ts";
import { lossAfter } from "../lost-commits/exposure.ts";
import type { CommitLoss } from "../lost-commits/commit-loss.ts";

interface NewRun {
  /** A fresh id for the job. */
  readonly id: string;
  readonly calendar: Calendar;
}

export interface FireRequest extends NewRun {
  readonly kind: "fire";
  readonly name: string;
}

/** The reason of the only pause that the leader makes by itself. */
export const noNextTime = "the leader finds no next time for its cron expression and time zone";

export type Fired = Answer<{ outcome: "started" | Skip["kind"] | "nothing" }>;

export function fire(turn: Turn, request: FireRequest): Fired {
  const { name, calendar } = request;
  const schedule = turn.state.schedules.get(name);
  if (!schedule || !needsFiring(turn.state, schedule, turn.wall))
    return { ok: true, outcome: "nothing" };
  const plan = { timing: schedule.settings.timing, fromWall: schedule.nextWall };
  const nextWall = nextNewTime(calendar, schedule, turn.wall);
  const byLeader = { name, by: "", key: null };
  if (nextWall === 0) {
    change(turn, byLeader, { kind: "paused", reason: noNextTime });
    return { ok: true, outcome: "nothing" };
  }
  const until = Math.min(turn.wall, endWallOf(schedule.settings));
  const wall = Math.max(schedule.nextWall, latestTime(calendar, plan, until));
  if (schedule.nextWall > turn.wall || hasComeDue(schedule, wall)) {
    change(turn, byLeader, { kind: "replanned", nextWall });
    return { ok: true, outcome: "nothing" };
  }
  const run = runOrSkip(turn, schedule, wall, request);
  if (typeof run !== "string" && "ok" in run) return run;
  const fired = { kind: "scheduleFired", v: 1, name, wall, nextWall, run } as const;
  const past = withTime(schedule, wall, nextWall);
  emit(turn, mayWrite(turn.state, "scheduleFired", 2) ? { ...fired, v: 2, past } : fired);
  return { ok: true, outcome: typeof run === "string" ? "started" : run.kind };
}

export function isActive(state: State, schedule: Schedule): boolean {
  return schedule.paused === null && !hasEnded(schedule) && !lossPausing(state, schedule);
}

export function lossPausing(state: State, { setWall, settings }: Schedule): CommitLoss | undefined {
  return lossAfter(state, setWall, settings.spec.queue);
}

export function needsFiring(state: State, schedule: Schedule, wall: number): boolean {
  if (!isActive(state, schedule)) return false;
  return schedule.nextWall <= wall || hasSteppedBack(schedule.plannedWall, wall);
}

/**
 * `wall` is the latest time that is due. Earlier missed times get no runs of their own (C3). A refusal for lack of
 * capacity is returned, and leaves the run due.
 */
function runOrSkip(
  turn: Turn,
  schedule: Schedule,
  wall: number,
  run: NewRun,
): ScheduleFired["run"] | Refusal {
  // If the clock was far ahead during the commit loss, `hasSteppedBack` keeps the schedule from skipping all runs until
  // that time.
  const isLost = ({ untilWall }: CommitLoss) =>
    wall <= untilWall && !hasSteppedBack(untilWall, turn.wall);
  if (turn.state.losses.known.some(isLost))
    return { kind: "late", why: "It may have run in batches that were lost." };
  if (schedule.settings.missed === "none" && turn.wall - wall > limits.scheduleLateMs) {
    return { kind: "late", why: "It was more than a minute late." };
  }
  const queued = queuedRun(turn.state, schedule);
  if (queued) return { kind: "overlap", why: `Job ${shortId(queued.id)} had not started.` };
  const cause = causeOfRun(turn.state, schedule, wall);
  const answer = submitRun(turn, schedule, { ...run, wall, cause, key: null, isAside: false });
  if (!answer.ok) {
    const lacksCapacity = answer.code === "overloaded" || answer.code === "journal_full";
    return lacksCapacity ? answer : { kind: "refused", why: answer.message };
  }
  if (answer.isNew) return run.id;
  const { id } = present(turn.state.jobs.get(answer.job), "the earlier run");
  return { kind: "overlap", why: `Job ${shortId(id)} had not ended.` };
}

/**
 * With `follow`, returns the last run if it is only waiting in its queue. That run keeps its position. If each new run
 * replaced it at the end of the queue, a backlog longer than the interval would keep all runs from starting.
 */
function queuedRun(state: State, { settings, last, setWall }: Schedule): Job | undefined {
  const job = state.jobs.get(state.jobNumbers.get(last?.job ?? "") ?? 0);
  if (settings.overlap !== "follow" || job?.spec.unique === undefined) return undefined;
  const isQueued = job.startedWall === 0 && job.waitsFor.size === 0 && job.stopping === null;
  // New settings may be the cure for a run that cannot start.
  return isQueued && job.ended === "" && job.createdWall > setWall ? job : undefined;
}

export interface RunScheduleRequest extends ScheduleRequest, NewRun {
  readonly kind: "runSchedule";
  /** The time that the run stands for. Null means now. */
  readonly wall: number | null;
}

/**
 * Creates a manual run, even during a pause. A run for a time other than now ignores `overlap`. Otherwise the runs of a
 * month's backfill would replace each other.
 */
export function runSchedule(turn: Turn, request: RunScheduleRequest): Submitted {
  const known = request.key && findKey(turn.state, request.key);
  if (known) return known.ok ? { ...known, isNew: false } : known;
  const found = findOwn(turn.state, request);
  if (!found.ok) return found;
  const wall = request.wall ?? wholeSecond(turn.wall);
  const isAside = request.wall !== null;
  const answer = submitRun(turn, found.schedule, { ...request, wall, isAside });
  if (answer.ok && answer.isNew) {
    change(turn, { ...request, key: null }, { kind: "ran", job: request.id, wall });
  }
  return answer;
}

interface TimedRun extends NewRun {
  readonly wall: number;
  readonly cause?: string;
  readonly key: RequestKey | null;
  /** The run does not take part in `overlap`. */
  readonly isAside: boolean;
}

function submitRun(turn: Turn, { name, settings }: Schedule, run: TimedRun): Submitted {
  const { id, wall, key } = run;
  const { overlap, input, given } = settings;
  const { task, by } = settings.spec;
  const named = given && namedSpec(turn.state, task, withinLimits(turn.state, task, given), by);
  if (named?.ok === false) return named;
  const source = (named ?? settings).spec;
  const own = inheritedBy("scheduled", source);
  const spec: JobSpec = {
    ...withCause(own, run.cause),
    labels: { ...own.labels, schedule: name, scheduled: run.calendar.text(wall) },
    scheduled: { name, wall },
    ...(overlap !== "allow" &&
      !run.isAside && { unique: name, overlap, ...inheritedByUniqueRun(source) }),
  };
  const rest = { open: false, archived: new Map<string, string>(), strictQueues: false };
  const request = { kind: "submit", id, spec, key, parts: [input], due: true, ...rest } as const;
  const refusal =
    checkSubmitter(turn, spec.by) ?? checkOwnTask(turn.state, appOfOwner(spec.by), spec);
  return refusal ?? submit(turn, request);
}

/**
 * A schedule never has more permissions than its owner. Otherwise revoking a user's tokens would not lock that user
 * out.
 */
export function checkSubmitter(
  { state, wall }: Pick<Turn, "state" | "wall">,
  by: string,
): Refusal | undefined {
  if (by === ownTokenName) return undefined;
  for (const token of state.tokens.values()) if (vouchesFor(token, by, wall)) return undefined;
  return refuse("conflict", ownerGone(by), {
    hint: `Run \`${vouchingCommand(by)}\`, or redefine the schedule with another token.`,
  });
}

export function ownerGone(by: string): string {
  return `Its owner, ${by}, no longer has a token that can submit jobs.`;
}
