// Finds what a leader knows about the other masters: who is away, whose clock is off, and the alerts that they
// have sent.

import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { isAlertName } from "../../../protocol/alerts.ts";
import { clockLevel } from "../../../protocol/health.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { lasting } from "../../../text/format.ts";
import type { Standby } from "../../masters/peers/peers.ts";
import type { AnnouncedStandby } from "../../masters/peers/presence.ts";
import { raise, warn } from "./raise.ts";

const link = "/masters";

/** Why a master may be away for minutes: somebody stopped it, as for an upgrade, or may have done so. */
export type AbsenceReason = "stopped" | "maybeStopped";

export function checkStandbys(
  { masters, leader }: State,
  live: readonly Standby[],
  excuseOf: (id: string) => AbsenceReason | undefined,
  { areReplaceable = false } = {},
): Alert[] {
  const here = new Set([leader?.id, ...live.map(({ id }) => id)]);
  const away = [...masters.keys()].filter((id) => !here.has(id));
  const left = here.size === 1 ? "No standby remains" : `${here.size} masters remain`;
  const running = here.size === 1 ? "One master is running" : left;
  const absences = away.map((about) => {
    const excuse = excuseOf(about);
    const facts = { wasStopped: excuse === "stopped", leavesNoStandby: here.size === 1 };
    // The leader cannot distinguish a master that died from one that hangs or is partitioned.
    const what = facts.wasStopped
      ? "was stopped, and has not come back"
      : "is down: the leader cannot reach it";
    const plain = `Master ${about} ${what}. ${left}.`;
    // A replacement has a new id, so the leader cannot distinguish it from a standby that has taken over.
    const ifReplaced = `Master ${about} ${what}. ${running}. If ${about} was replaced, no action is needed: the cluster forgets it within ${lasting(limits.vanishedMs)}.`;
    const text = facts.leavesNoStandby
      ? `Master ${about} ${what}. No other master stands by.`
      : plain;
    return raise("MasterAway", areReplaceable ? ifReplaced : plain, {
      about,
      hint: "skein master list",
      link,
      facts,
      isHiddenWhilePending: true,
      recordAs: [{ text }],
      ...(excuse && { pendingMs: pastLimits.alertPlannedMs }),
    });
  });
  return [...live.flatMap(sentBy), ...absences, ...checkClocks(leader?.id ?? "", live)];
}

/** Where workers use the private addresses, a network that separates the masters may cut workers off too. */
export function checkUnreachable(
  announced: readonly Pick<AnnouncedStandby, "id" | "apartMs">[],
): Alert[] {
  return announced
    .filter(({ apartMs }) => apartMs >= pastLimits.alertAfterMs)
    .map(({ id }) => {
      const text = `Standby ${id} cannot connect to the leader. It can still take over, so check that workers can reach its address.`;
      return warn(text, "skein master list", link);
    });
}

function sentBy({ id: about, troubles = [] }: Standby): Alert[] {
  return troubles.flatMap(({ name, level, text, hint, facts, firstMs, lastMs }) => {
    if (!isAlertName(name)) return [];
    return {
      name,
      about,
      level,
      text,
      hint,
      link,
      ages: { firstMs, lastMs },
      ...(facts && { facts }),
    };
  });
}

/** If two or more standbys agree with each other and all differ from the leader, the leader's clock is off. */
function checkClocks(leader: string, live: readonly Standby[]): Alert[] {
  const off = live.filter(({ clockMs }) => clockLevel(clockMs) !== "ok");
  const offsets = off.map(({ clockMs }) => clockMs);
  const spreadMs = Math.max(...offsets) - Math.min(...offsets);
  if (off.length >= 2 && off.length === live.length && clockLevel(spreadMs) === "ok") {
    return [skew(leader, -(offsets[0] ?? 0), "the other masters' clocks")];
  }
  return off.map(({ id, clockMs }) => skew(id, clockMs, `${leader}'s clock`));
}

function skew(about: string, ms: number, other: string): Alert {
  const side = ms > 0 ? "ahead of" : "behind";
  const rounded = Math.round(Math.abs(ms) / 1_000) * 1_000;
  const text = `${about}'s clock is ${lasting(rounded)} ${side} ${other}. Synchronize all clocks with NTP.`;
  return raise("ClockSkew", text, { about, link, isHiddenWhilePending: true });
}
