// Finds the owners of schedules, hooks and services whose last token is about to expire.

import {
  accessEnd,
  actingName,
  vouchesFor,
  vouchingCommand,
} from "../../../core/tokens/token-table.ts";
import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { ownTokenName } from "../../../protocol/model/cluster.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { listed } from "../../../text/format.ts";
import { raise } from "./raise.ts";

/** Among the tokens that let a name submit: when the newest was created, and when the last one expires. */
export interface Cover {
  readonly madeWall: number;
  readonly untilWall: number;
}

export function coversOf({ tokens }: State, wall: number): Map<string, Cover> {
  const covers = new Map([[ownTokenName, { madeWall: 0, untilWall: Infinity }]]);
  for (const token of tokens.values()) {
    const name = actingName(token);
    if (!vouchesFor(token, name, wall)) continue;
    const other = covers.get(name);
    covers.set(name, {
      madeWall: Math.max(other?.madeWall ?? 0, token.madeWall),
      untilWall: Math.max(other?.untilWall ?? 0, accessEnd(token)),
    });
  }
  return covers;
}

/** A name under which schedules or services act, and whose last token has an expiry date. */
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

export function checkTokens(state: State, wall: number): Alert[] {
  return endingOwners(state, wall)
    .filter(({ untilWall }) => untilWall - wall < pastLimits.tokenEndingMs)
    .slice(0, pastLimits.alertsEachMax)
    .map(({ name, untilWall, users }) => {
      const text =
        untilWall === 0
          ? `${name} has no token that can submit jobs, so ${listed(users)} cannot call the cluster.`
          : `${name}'s last token expires at ${sentenceTime(untilWall)}. It is needed by ${listed(users)}.`;
      return raise("TokenEnding", text, { about: name, hint: vouchingCommand(name) });
    });
}
