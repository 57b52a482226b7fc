// GET /v1/schedules and /v1/schedules/:schedule.

import { setImmediate } from "node:timers/promises";
import { storedName } from "../../../core/schedules/app-names.ts";
import { endWallOf, hasEnded, runsLeft } from "../../../core/schedules/bounds.ts";
import { timeAfter } from "../../../core/schedules/calendar.ts";
import { noSuchSchedule } from "../../../core/schedules/change.ts";
import type { Schedule } from "../../../core/schedules/schedule.ts";
import { present } from "../../../core/invariants.ts";
import type { State } from "../../../core/state.ts";
import { shownKind } from "../../../protocol/model.ts";
import type { ScheduleView } from "../../../protocol/schedules/schedule-routes.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import { calendar, warningOf } from "../../controllers/schedules/calendar.ts";
import { stopFinder, type RunTimers, type Stop } from "../../health/alerts/check-schedules.ts";
import { afterCursor, cursorOf } from "../data/by-name.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import type { ListPage } from "../http/list-query.ts";
import { commandOf, wholeCommandOf } from "../jobs/view.ts";
import { firstWhere, sortedNames } from "./name-index.ts";

interface JudgedSchedule extends Schedule {
  readonly stop: Stop | undefined;
}

/** The calendar takes about 10 ms for this many views. The loop gets a turn after each such group. */
const viewsAtOnce = 50;

export async function handleSchedules(
  { master, clock }: ApiContext,
  { bearer, query }: Call<"schedules">,
): Promise<RouteResponse<"schedules">> {
  const owner = bearer.scope ? bearer.name : undefined;
  // A bad cursor must be rejected here, because the loop may call a read later.
  afterCursor(query.cursor);
  const page = await readState(master, (state) =>
    selectPage(state, query, clock.wall(), owner, master.health.progress),
  );
  return schedulesPage(page, clock.wall());
}

export function selectPage(
  state: State,
  { limit, cursor, prefix = "" }: Call<"schedules">["query"],
  wall: number,
  owner?: string,
  timers?: RunTimers,
): ListPage<JudgedSchedule> {
  const after = afterCursor(cursor);
  const names = sortedNames(state, owner);
  const first = firstWhere(names, (name) => name >= prefix);
  const end = firstWhere(names, (name) => name >= prefix && !name.startsWith(prefix));
  const from = firstWhere(names, (name) => name >= prefix && name > after);
  const stopOf = stopFinder(state, wall, timers);
  const items = names.slice(from, Math.min(from + limit, end)).map(({ name, stored }) => {
    const schedule = present(state.schedules.get(stored), `schedule ${stored}`);
    return { ...schedule, name, stop: stopOf(schedule) };
  });
  const last = from + limit < end ? items.at(-1) : undefined;
  return { items, total: end - first, nextCursor: last ? cursorOf(last.name) : null };
}

export function withStop(
  state: State,
  name: string,
  wall: number,
  timers?: RunTimers,
): JudgedSchedule | undefined {
  const schedule = state.schedules.get(name);
  return schedule && { ...schedule, stop: stopFinder(state, wall, timers)(schedule) };
}

export async function schedulesPage(
  page: ListPage<JudgedSchedule>,
  wall: number,
): Promise<ListPage<ScheduleView>> {
  const items: ScheduleView[] = [];
  for (const schedule of page.items) {
    if (items.push(scheduleView(schedule, wall)) % viewsAtOnce === 0) await setImmediate();
  }
  return { ...page, items };
}

export async function handleSchedule(
  { master, clock }: ApiContext,
  { bearer, params: { schedule: name } }: Pick<Call<"schedule">, "bearer" | "params">,
): Promise<ScheduleView> {
  const schedule = await readState(master, (state) =>
    withStop(state, storedName(state, bearer.name, name), clock.wall(), master.health.progress),
  );
  return { ...wholeScheduleView(name, schedule, clock.wall()), name };
}

export function wholeScheduleView(
  name: string,
  schedule: JudgedSchedule | undefined,
  wall: number,
): ScheduleView {
  if (!schedule) throw toError(noSuchSchedule(name));
  const { code } = schedule.settings.spec;
  return { ...scheduleView(schedule, wall), ...wholeCommandOf(code) };
}

function scheduleView(schedule: JudgedSchedule, wall: number): ScheduleView {
  const { name, paused, last, failures, skipped, stop } = schedule;
  const { timing, missed, overlap, spec } = schedule.settings;
  const { by, task, queue, labels, code } = spec;
  const warning = timing.kind === "cron" ? warningOf(timing) : undefined;
  return {
    name,
    by,
    ...(timing.kind === "cron"
      ? { cron: timing.cron, timezone: timing.timezone, everyMs: null }
      : { cron: null, timezone: null, everyMs: timing.everyMs }),
    ...(warning !== undefined && { warning }),
    missed,
    overlap,
    ...boundsView(schedule),
    paused: paused !== null,
    pausedReason: paused || null,
    ...(stop && { stopped: { why: `It ${stop.what}`, hint: stop.hint } }),
    task,
    kind: shownKind(code),
    ...(code.kind === "app" && { app: code.app }),
    queue,
    labels,
    ...commandOf(code),
    next: paused === null ? nextTimes(schedule, wall).map((time) => calendar.text(time)) : [],
    last: last && { job: last.job, scheduled: calendar.text(last.wall), ended: last.ended || null },
    failures,
    skipped: skipped && {
      scheduled: calendar.text(skipped.wall),
      kind: skipped.kind,
      why: skipped.why,
    },
    set: calendar.text(schedule.setWall),
  };
}

function boundsView(
  schedule: Schedule,
): Pick<ScheduleView, "start" | "end" | "runs" | "runsLeft" | "ended"> {
  const { startWall = 0, endWall = 0, runsMax = 0 } = schedule.settings.bounds ?? {};
  return {
    ...(startWall > 0 && { start: calendar.text(startWall) }),
    ...(endWall > 0 && { end: calendar.text(endWall) }),
    ...(runsMax > 0 && { runs: runsMax, runsLeft: runsLeft(schedule) }),
    ...(hasEnded(schedule) && { ended: true }),
  };
}

/** The first time lies in the past if the run is overdue. */
function nextTimes(schedule: Schedule, wall: number): number[] {
  const { settings, nextWall } = schedule;
  const plan = { timing: settings.timing, fromWall: nextWall };
  const second = timeAfter(calendar, plan, Math.max(nextWall, Math.floor(wall)));
  return [nextWall, second, timeAfter(calendar, plan, second)]
    .filter((time) => time > 0 && time <= endWallOf(settings))
    .slice(0, runsLeft(schedule));
}
