// Performs a durable batch: it goes to workers, other masters, the archive, readers and files, in that order.
// A standby does the same, except that it sends no orders.

import type { Effect } from "../core/effect.ts";
import type { State } from "../core/state.ts";
import { EngineUnavailable } from "../journal/unavailable.ts";
import { asError } from "../lib/as-error.ts";
import type { Log } from "../lib/log.ts";
import { feedArchive, ringHub } from "./feed.ts";
import { addressesOf } from "./workers/greeting.ts";
import type { Durable } from "./loop/loop-ports.ts";
import type { Kept, Wired } from "./wired.ts";

/** The parts of a master that perform a batch. */
export interface Performer {
  readonly kept: {
    readonly journal: Pick<Kept["journal"], "trim" | "notes">;
    readonly archive: Pick<Kept["archive"], "add">;
    readonly history: Pick<Kept["history"], "add">;
    readonly snapshots: Pick<Kept["snapshots"], "appended">;
  };
  readonly loop: Wired["loop"];
  readonly leadership: Wired["leadership"];
  readonly peers: Wired["peers"];
  readonly copies: Pick<Wired["copies"], "elected" | "freed">;
  readonly sessions: Wired["sessions"];
  readonly hub: Wired["hub"];
  readonly log: Log;
}

/** Updates the parts from a loaded state, because the batches in it were never performed. */
export function adopted({ leadership, peers, sessions, hub }: Performer, state: State): void {
  leadership.rebuilt(state);
  peers.followed(state.leader);
  sessions.mastersChanged(addressesOf(state));
  hub.missed();
}

export function perform(wired: Performer, durable: Durable, halt: (why: Error) => void): void {
  const { kept, loop, leadership, peers, copies, sessions } = wired;
  // This is the hot path, so a single pass finds all rare effects.
  const rare = durable.effects.filter(isRare);
  loop.peek((state) => {
    leadership.applied(state, rare);
    if (durable.elected || rare.some(({ kind }) => kind === "elected" || kind === "resigned")) {
      peers.followed(state.leader);
    }
    if (durable.elected) {
      copies.elected();
      sessions.elected(state.term, state);
      // The previous leader may have died between appending a trim and carrying it out.
      if (state.trimIndex > 0) trim(wired, state.trimIndex, halt);
    }
    if (loop.leads) sessions.perform(state, durable.effects, durable.recalls);
    if (rare.some(({ kind }) => kind === "masters")) sessions.mastersChanged(addressesOf(state));
    if (durable.bytes.length === 0) return; // nothing was appended: recalls only
    if (loop.leads) peers.appended(durable.index);
    feedArchive(state, durable, kept.archive);
    ringHub(state, durable, wired.hub);
    kept.history.add(durable.index, durable.wall, durable.bytes);
    kept.snapshots.appended(durable);
  });
  for (const effect of rare) housekeep(effect, durable, wired, halt);
}

/** Effects on masters and their files. A batch may have many effects, but rarely one of these. */
type Rare = Extract<
  Effect,
  { readonly kind: "elected" | "resigned" | "masters" | "payloadsFreed" | "trim" }
>;

function isRare(effect: Effect): effect is Rare {
  switch (effect.kind) {
    case "elected":
    case "resigned":
    case "masters":
    case "payloadsFreed":
    case "trim":
      return true;
    default:
      return false;
  }
}

/** Deletes the payloads or batches that an entry has released. */
function housekeep(
  effect: Rare,
  { index }: Durable,
  wired: Performer,
  halt: (why: Error) => void,
): void {
  const { loop, copies } = wired;
  if (effect.kind === "payloadsFreed") copies.freed(index, effect.hashes).catch(halt);
  else if (effect.kind === "trim" && loop.leads) trim(wired, effect.below, halt);
}

/** Trims the journal and logs the engine's new notes. If the engine is unavailable, the next trim catches up. */
function trim({ kept, log }: Performer, below: number, halt: (why: Error) => void): void {
  const { journal } = kept;
  const known = journal.notes ?? [];
  const tell = () => {
    const news = journal.notes?.filter((note) => !known.includes(note)) ?? [];
    for (const note of news) log.warn("about the journal's engine", { note });
  };
  journal.trim(below).then(tell, (error: unknown) => {
    if (!(error instanceof EngineUnavailable)) halt(asError(error));
  });
}
