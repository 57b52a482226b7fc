// The routes under /v1/masters: the list of masters with their roles and lag, and step-down.

import type { State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { MasterView } from "../../../protocol/masters/master-views.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import { stepDown } from "../../masters/leading/hand-over.ts";
import { freshLeader } from "../../masters/leading/known-leader.ts";
import { standbysOf } from "../../masters/peers/addresses.ts";
import type { Master } from "../../wiring/parts.ts";
import { notLeading } from "../http/not-leading.ts";
import type { Standby } from "../../masters/peers/peers.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { survives } from "./survives.ts";

export async function handleMasters({ master }: ApiContext): Promise<RouteResponse<"masters">> {
  return readState(master, (state) => ({
    items: mastersIn(master, state),
    term: state.term,
    survives: survives(master),
    ...(state.storage && { storageParts: Object.keys(state.storage) }),
    ...(master.journal.engine === "postgres" && { disposable: true }),
  }));
}

/** Lists every master that ever joined, sorted by id. Only the leader knows which ones are standing by. */
export function mastersIn(master: Master, state: State): MasterView[] {
  const standbys = new Map(standbysOf(master).map((standby) => [standby.id, standby]));
  const known = new Map(state.masters);
  const { identity } = master;
  known.set(identity.id, { process: null, ...identity });
  return [...known.values()]
    .toSorted((a, b) => (a.id < b.id ? -1 : 1))
    .map(({ id, incarnation, addresses }) => {
      const named = { ...nothingKnown, id, incarnation, address: addresses[0] ?? "" };
      const standby = standbys.get(id);
      if (id === identity.id) return { ...named, ...ownView(master, state) };
      if (standby) return { ...named, ...standbyView(standby, state) };
      if (id === freshLeader(master)?.id) return { ...named, ...leading(state) };
      // Clients learn the addresses of all masters that are not away (M12).
      const isAway = master.loop.leads || master.unconfirmed?.has(incarnation);
      return { ...named, state: isAway ? "away" : "unknown" } as const;
    });
}

const nothingKnown = {
  version: null,
  term: null,
  applied: null,
  lag: null,
  watermark: null,
  snapshot: null,
  clockMs: null,
  since: null,
};

function leading({ term, leader }: State) {
  const since = leader ? new Date(leader.electedWall).toISOString() : null;
  return { state: "leading", term, since } as const;
}

function ownView(master: Master, state: State) {
  const { loop, archive, repair, version } = master;
  const { term, index: applied, snapshotIndex: snapshot } = state;
  const role = loop.leads ? leading(state) : ({ state: "standing by", term } as const);
  const { watermark } = archive;
  const versions = { version, tzdata: process.versions["tz"] };
  return {
    ...role,
    ...versions,
    applied,
    lag: loop.leads ? 0 : null,
    watermark,
    gaps: repair.gaps,
    snapshot,
    clockMs: 0,
  };
}

function standbyView(standby: Standby, { index }: State) {
  const { version, tzdata, incarnation, applied, watermark, snapshot, clockMs, gaps } = standby;
  const lag = Math.max(0, index - applied);
  const more = { version, tzdata, incarnation, applied, lag, watermark, gaps, snapshot, clockMs };
  return {
    state: "standing by",
    ...more,
    ...(standby.isUnreachable && { unreachable: true }),
  } as const;
}

export async function handleStepDown(
  { master }: ApiContext,
  { bearer, body }: Call<"stepDown">,
): Promise<RouteResponse<"stepDown">> {
  const { loop, identity } = master;
  if (!loop.leads) {
    // A client that retries after a lost response learns that the step-down is done.
    const { term, leader } = await readState(master, (state) => state);
    if (body.term === undefined || body.term >= term || !leader) throw notLeading(master);
    return { id: leader.id, term: body.term, to: body.to ?? null, done: true };
  }
  const term = await readState(master, (state) => state.term);
  if (body.term !== undefined && body.term < term) {
    return { id: identity.id, term: body.term, to: body.to ?? null, done: true };
  }
  const to = checkedTarget(master, body.to);
  const answer = await stepDown(master, to, bearer);
  if (!answer.ok) throw toError(answer);
  return { id: identity.id, term, to, done: true };
}

function checkedTarget(master: Master, to: string | undefined): string | null {
  const { identity } = master;
  const live = standbysOf(master).map(({ id }) => id);
  if (live.length === 0) {
    throw new SkeinError("conflict", `${identity.id} is the leader, and there is no standby.`, {
      hint: "Start one: `skein master --id m2`, or stop this master to run without a leader.",
    });
  }
  if (to === undefined || live.includes(to)) return to ?? null;
  const what = to === identity.id ? "is already the leader" : "is not a live standby";
  throw new SkeinError("conflict", `${to} ${what}.`, {
    hint: `Live standbys: ${live.join(", ")}.`,
  });
}
