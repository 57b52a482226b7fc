// Applies the two entries of schedules. A schedule uses its bundle and its stored inputs as a job does, so they
// stay until it is changed or removed (C4).

import { keepsAudit } from "../audit.ts";
import { markBlobs } from "../data/blobs.ts";
import { rememberKey } from "../jobs/keys.ts";
import { unuse, usePayload } from "../data/payload-uses.ts";
import type { Effect } from "../effect.ts";
import type { RequestKey } from "../entry.ts";
import { present, unreachable } from "../invariants.ts";
import { countsRewinds } from "../masters/old-rules.ts";
import { isSamePlan } from "./bounds.ts";
import { withTimeDue } from "./progress.ts";
import { putSchedule } from "./runs.ts";
import type { State } from "../state.ts";
import type { Schedule, ScheduleChange, ScheduleChanged, ScheduleFired } from "./schedule.ts";

export function applyScheduleChanged(
  state: State,
  { name, change, by, key }: ScheduleChanged<RequestKey>,
  effects: Effect[],
): void {
  if (change.kind === "set") set(state, name, change, effects);
  else alter(state, present(state.schedules.get(name), `schedule ${name}`), change, effects);
  if (key !== null) rememberKey(state, key, 0);
  const note = { name, change, by: keepsAudit(state) ? by : "" };
  effects.push({ kind: "note", note: { about: "schedule.changed", ...note } });
}

type SetChange = Extract<ScheduleChange, { kind: "set" }>;

function set(state: State, name: string, change: SetChange, effects: Effect[]): void {
  const { settings, bytes, nextWall } = change;
  const { code } = settings.spec;
  const before = state.schedules.get(name);
  markBlobs(state, change.blobs, "lasting", effects);
  for (const hash of settings.input.payloads) usePayload(state, hash);
  if (code.kind === "function") usePayload(state, code.bundle, true);
  state.bytes += bytes;
  if (before) release(state, before);
  const past = before ?? { paused: null, dueWall: 0, last: null, failures: 0, skipped: null };
  const plannedWall = before?.nextWall === nextWall ? before.plannedWall : state.wall;
  const times = { setWall: state.wall, nextWall, plannedWall };
  const schedule = { ...past, name, settings: withOwnBytes(settings), bytes, ...times };
  state.schedulesVersion = {};
  putSchedule(state, withCount(schedule, before), effects);
}

/**
 * The run count survives a change of code. Otherwise a schedule that a program sets at each start would never reach its
 * limit.
 */
function withCount({ runs = 0, ...schedule }: Schedule, before: Schedule | undefined): Schedule {
  const { settings } = schedule;
  if (!settings.bounds?.runsMax) return schedule;
  return { ...schedule, runs: before && isSamePlan(before.settings, settings) ? runs : 0 };
}

/** The inputs may be a view into a whole batch or snapshot, which the state must not keep alive. */
function withOwnBytes(settings: Schedule["settings"]): Schedule["settings"] {
  return { ...settings, input: { ...settings.input, bytes: new Uint8Array(settings.input.bytes) } };
}

function release(state: State, { settings: { spec, input }, bytes }: Schedule): void {
  for (const hash of input.payloads) unuse(state, hash, 1);
  if (spec.code.kind === "function") unuse(state, spec.code.bundle, 1);
  state.bytes -= bytes;
}

function alter(
  state: State,
  schedule: Schedule,
  change: Exclude<ScheduleChange, SetChange>,
  effects: Effect[],
): void {
  const put = (news: Partial<Schedule>) => putSchedule(state, { ...schedule, ...news }, effects);
  switch (change.kind) {
    case "paused":
      return put({ paused: change.reason });
    case "resumed":
    case "replanned": {
      const { nextWall } = change;
      const isRewound = nextWall <= schedule.dueWall && countsRewinds(state);
      const count = isRewound && { rewinds: (schedule.rewinds ?? 0) + 1 };
      return put({ paused: null, nextWall, plannedWall: state.wall, ...count });
    }
    case "ran":
      return put({ last: { job: change.job, wall: change.wall, ended: "" }, skipped: null });
    case "removed":
      release(state, schedule);
      state.schedules.delete(schedule.name);
      state.schedulesVersion = {};
      state.touched.schedules.add(schedule.name);
      return void effects.push({ kind: "schedule", name: schedule.name });
    default:
      return unreachable(change);
  }
}

export function applyScheduleFired(state: State, entry: ScheduleFired, effects: Effect[]): void {
  const { name, wall, nextWall, run, past } = entry;
  const before = present(state.schedules.get(name), `schedule ${name}`);
  const counted = withTimeDue(state, before, run);
  const planned = {
    ...counted,
    ...(past && { past }),
    nextWall,
    plannedWall: state.wall,
    dueWall: wall,
  };
  if (before.nextWall < wall) {
    const fromWall = before.nextWall;
    effects.push({ kind: "note", note: { about: "schedule.missed", name, fromWall, wall } });
  }
  if (typeof run === "string") {
    const last = { job: run, wall, ended: "" } as const;
    const count = before.runs !== undefined && { runs: before.runs + 1 };
    return putSchedule(state, { ...planned, ...count, last, skipped: null }, effects);
  }
  const skip = { wall, kind: run.kind, why: run.why };
  putSchedule(state, { ...planned, skipped: skip }, effects);
  effects.push({ kind: "note", note: { about: "schedule.skipped", name, skip } });
}

/** Fills a state from the schedules of its snapshot. */
export function restoreSchedules(state: State, stored: readonly [string, Schedule][]): void {
  for (const [name, schedule] of stored) {
    state.schedules.set(name, { ...schedule, settings: withOwnBytes(schedule.settings) });
  }
}
