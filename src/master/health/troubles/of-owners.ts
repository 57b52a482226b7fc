// Finds schedules that have stopped, and owners whose last token is about to end. A run that fails is a job like
// any other. A run that is refused leaves no job that anybody would notice.

import { actingName, vouchesFor, vouchingCommand } from "../../../core/tokens/token-table.ts";
import { hasEnded } from "../../../core/schedules/bounds.ts";
import { noNextTime, ownerGone } from "../../../core/schedules/fire.ts";
import type { State } from "../../../core/state.ts";
import type { Schedule } from "../../../core/schedules/schedule.ts";
import { ownTokenName } from "../../../protocol/model/cluster.ts";
import { sentenceTime } from "../../../protocol/past/local-times.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { listed } from "../../../protocol/text.ts";
import { asTrouble, bad, warn, type Problem } from "./problem.ts";

/** Of the tokens that let a name submit: when the newest was made, and when the last one ends. */
interface Cover {
  readonly madeWall: number;
  readonly untilWall: number;
}

function coversOf({ tokens }: State, wall: number): Map<string, Cover> {
  const covers = new Map([[ownTokenName, { madeWall: 0, untilWall: Infinity }]]);
  for (const token of tokens.values()) {
    const name = actingName(token);
    if (!vouchesFor(token, name, wall)) continue;
    const other = covers.get(name);
    covers.set(name, {
      madeWall: Math.max(other?.madeWall ?? 0, token.madeWall),
      untilWall: Math.max(other?.untilWall ?? 0, token.untilWall || Infinity),
    });
  }
  return covers;
}

/** The schedules that make no runs, although nobody has paused them. */
export function stoppedSchedules(state: State, wall: number): Map<string, Problem> {
  const stopped = new Map<string, Problem>();
  if (state.schedules.size === 0) return stopped;
  const covers = coversOf(state, wall);
  for (const schedule of state.schedules.values()) {
    const problem = whyStopped(schedule, covers.get(schedule.settings.spec.by));
    if (problem) stopped.set(schedule.name, problem);
  }
  return stopped;
}

function whyStopped(schedule: Schedule, cover: Cover | undefined): Problem | undefined {
  const { name, paused, skipped, setWall, settings } = schedule;
  const stop = (text: string, hint: string) => bad(`Schedule ${name} ${text}`, hint, "/schedules");
  if (paused === noNextTime) return stop(`is paused: ${paused}.`, `skein schedule get ${name}`);
  if (paused !== null || hasEnded(schedule)) return undefined;
  const refused = skipped?.kind === "refused" ? skipped : undefined;
  if (!cover) {
    const { by } = settings.spec;
    const what = refused ? "could not start its last run" : "cannot start its next run";
    return stop(`${what}. ${ownerGone(by)}`, vouchingCommand(by));
  }
  // New settings or a new token may be the cure. The alarm must not ring until a monthly run has proved that.
  if (!refused || Math.max(setWall, cover.madeWall) > refused.wall) return undefined;
  return stop(`could not start its last run. ${refused.why}`, `skein schedule run ${name}`);
}

export function ofSchedules(state: State, wall: number): Problem[] {
  return [...stoppedSchedules(state, wall)]
    .slice(0, pastLimits.troublesEachMax)
    .map(([about, problem]) => asTrouble(problem, { name: "ScheduleStopped", about }));
}

/** A name in which schedules or services act, and whose last token has an end. */
export interface EndingOwner {
  readonly name: string;
  /** 0 if it has no token left. */
  readonly untilWall: number;
  /** Such as "schedule nightly". */
  readonly users: readonly string[];
}

/** The soonest end comes first. A schedule whose owner has no token left is not here, because it has stopped. */
export function endingOwners(state: State, wall: number): EndingOwner[] {
  if (state.schedules.size + state.hooks.size + state.services.size === 0) return [];
  const covers = coversOf(state, wall);
  const owners = new Map<string, EndingOwner & { users: string[] }>();
  const add = (name: string, user: string) => {
    const untilWall = covers.get(name)?.untilWall ?? 0;
    if (untilWall === Infinity) return;
    const owner = owners.get(name) ?? { name, untilWall, users: [] };
    if (owner.users.at(-1) !== user) owner.users.push(user);
    owners.set(name, owner);
  };
  for (const { name, paused, settings } of state.schedules.values()) {
    if (paused === null && covers.has(settings.spec.by)) add(settings.spec.by, `schedule ${name}`);
  }
  for (const { name, paused, settings } of state.hooks.values()) {
    if (paused === null && covers.has(settings.by)) add(settings.by, `hook ${name}`);
  }
  for (const { record } of state.services.values()) {
    for (const { number, job } of record.removed ? [] : record.versions) {
      const by = state.jobs.get(job)?.spec.by;
      const isLive = number === record.current || number === record.next;
      if (isLive && by !== undefined) add(by, `service ${record.name}`);
    }
  }
  return [...owners.values()].toSorted((a, b) => a.untilWall - b.untilWall);
}

export function ofTokens(state: State, wall: number): Problem[] {
  return endingOwners(state, wall)
    .filter(({ untilWall }) => untilWall - wall < pastLimits.tokenEndingMs)
    .slice(0, pastLimits.troublesEachMax)
    .map(({ name, untilWall, users }) => {
      const text =
        untilWall === 0
          ? `${name} has no token that can submit jobs, so ${listed(users)} cannot call the cluster.`
          : `${name}'s last token expires at ${sentenceTime(untilWall)}. It is needed by ${listed(users)}.`;
      const problem = warn(text, vouchingCommand(name));
      return asTrouble(problem, { name: "TokenEnding", about: name });
    });
}
