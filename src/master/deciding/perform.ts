// Performs the side effects of a durable batch. It notifies workers, other masters, the archive and waiting readers,
// and then updates the master's files, in that order. A standby does the same, except that it sends no orders.

import type { Effect } from "../../core/effect.ts";
import type { State } from "../../core/state.ts";
import { EngineUnavailable } from "../../journal/unavailable.ts";
import { asError } from "../../lib/as-error.ts";
import type { Master } from "../wiring/parts.ts";
import { feedArchive, keepOutcomes, notifyHub } from "./feed.ts";
import type { Durable } from "./loop/loop-ports.ts";
import { addressesOf } from "../workers/greeting.ts";
import { reportUnreadEvents } from "../workers/unread-events.ts";

/** The parts that perform a batch. Those that use the disk are narrowed to the methods that the simulator fakes. */
export type PerformingParts = Pick<
  Master,
  "loop" | "leadership" | "isolationWatch" | "repair" | "peers" | "sessions" | "hub" | "log"
> & {
  readonly journal: Pick<Master["journal"], "trim" | "notes">;
  readonly archive: Pick<Master["archive"], "add" | "steps">;
  readonly history: Pick<Master["history"], "add">;
  readonly snapshots: Pick<Master["snapshots"], "appended">;
  readonly copies: Pick<Master["copies"], "elected" | "freed">;
  readonly store?: { elected(): void } | undefined;
  readonly metrics?: Master["metrics"];
  readonly blobs?: Master["blobs"];
  readonly services?: Master["services"];
  readonly planner?: Master["planner"];
  readonly publisher?: Master["publisher"];
  readonly outbox?: Master["outbox"];
  readonly erasures?: Master["erasures"];
  readonly presence?: Master["presence"];
  readonly router?: Master["router"];
  readonly unconfirmed?: Master["unconfirmed"];
};

/** Announces a master that has appended to this journal, or has connected to its leader (M12). */
export function confirmMaster(master: PerformingParts, state: State, incarnation: string): void {
  const { unconfirmed, sessions } = master;
  if (unconfirmed?.delete(incarnation)) sessions.mastersChanged(addressesOf(state, unconfirmed));
}

/** Brings the parts up to date with a newly loaded state. Loading applies batches without performing them. */
export function adopted(master: PerformingParts, state: State): void {
  const { leadership, peers, sessions, services, hub } = master;
  master.repair.loaded();
  leadership.rebuilt(state);
  peers.followed(state.leader);
  sessions.mastersChanged(addressesOf(state, master.unconfirmed));
  sessions.tokensChanged(state);
  services?.term?.rebuilt(state);
  master.planner?.start();
  master.erasures?.elected();
  hub.missed();
}

export function perform(
  master: PerformingParts,
  durable: Durable,
  halt: (why: Error) => void,
): void {
  const { loop, leadership, peers, copies, sessions, services } = master;
  // This is the hot path, so a single pass finds all rare effects.
  const rare = durable.effects.filter(isRare);
  loop.peek((state) => {
    if (state.leader) confirmMaster(master, state, state.leader.incarnation);
    leadership.applied(state, rare);
    if (durable.elected) master.isolationWatch.elected(state.term);
    if (durable.elected || rare.some(({ kind }) => kind === "elected" || kind === "resigned")) {
      peers.followed(state.leader);
    }
    if (durable.elected) {
      master.publisher?.poll();
      master.store?.elected();
      copies.elected();
      sessions.elected(state.term, state);
      services?.elected(state);
      master.planner?.start();
      master.outbox?.elected();
      master.erasures?.elected();
      master.presence?.wake();
      master.router?.reached();
      // The previous leader may have died between appending a trim and carrying it out.
      if (state.trimIndex > 0) trim(master, state.trimIndex, halt);
    }
    if (rare.some(({ kind }) => kind === "tokensEnded")) sessions.tokensChanged(state);
    keepOutcomes(durable, master.hub);
    if (loop.leads) sessions.perform(state, durable.effects, durable.recalls);
    if (rare.some(({ kind }) => kind === "masters"))
      sessions.mastersChanged(addressesOf(state, master.unconfirmed));
    if (rare.length > 0) services?.term?.performed(state, rare);
    if (durable.bytes.length === 0) return; // nothing was appended: recalls only
    if (loop.leads) peers.appended(durable.index);
    master.hub.tenants?.onBatch(state, durable.index, durable.effects);
    const measures = feedArchive(state, durable, master.archive);
    if (loop.leads) for (const measure of measures) master.metrics?.named.count(measure);
    notifyHub(state, durable, master.hub);
    master.history.add(durable.index, durable.wall, durable.bytes);
    master.snapshots.appended(durable);
  });
  for (const effect of rare) housekeep(effect, durable, master, halt);
}

/** Effects on masters, their files, services, schedules and events. A batch may have many effects, but rarely one of these. */
type Rare = Extract<
  Effect,
  {
    readonly kind:
      | "elected"
      | "resigned"
      | "masters"
      | "payloadsFreed"
      | "trim"
      | "tokensEnded"
      | "blobsUsed"
      | "service"
      | "schedule"
      | "endedWithEvents"
      | "note";
  }
>;

function isRare(effect: Effect): effect is Rare {
  switch (effect.kind) {
    case "elected":
    case "resigned":
    case "masters":
    case "payloadsFreed":
    case "blobsUsed":
    case "trim":
    case "tokensEnded":
    case "service":
    case "schedule":
    case "endedWithEvents":
    case "note":
      return true;
    default:
      return false;
  }
}

/** Deletes the payloads or batches that an entry has released, and follows up on new blobs, schedules and events. */
function housekeep(
  effect: Rare,
  { index }: Durable,
  master: PerformingParts,
  halt: (why: Error) => void,
): void {
  const { loop, copies, blobs } = master;
  if (effect.kind === "payloadsFreed") {
    // Payloads are content-addressed, so this file may also be the second copy of a new result with the same bytes.
    const unneeded = effect.hashes.filter((hash) => !blobs?.isNeeded(hash));
    copies.freed(index, effect.hashes, unneeded).catch(halt);
    blobs?.term?.freed(unneeded);
  } else if (effect.kind === "blobsUsed") {
    for (const hash of effect.hashes) blobs?.term?.recheck(hash);
  } else if (effect.kind === "schedule") master.planner?.changed(effect.name);
  else if (effect.kind === "trim" && loop.leads) trim(master, effect.below, halt);
  else if (effect.kind === "endedWithEvents" && loop.leads) void reportUnreadEvents(master, effect);
}

/** Trims the journal and logs the engine's new notes. If the engine is unavailable, the next trim catches up. */
function trim({ journal, log }: PerformingParts, below: number, halt: (why: Error) => void): void {
  const known = journal.notes ?? [];
  const notify = () => {
    const news = journal.notes?.filter((note) => !known.includes(note)) ?? [];
    for (const note of news) log.warn("journal engine warning", { note });
  };
  journal.trim(below).then(notify, (error: unknown) => {
    if (!(error instanceof EngineUnavailable)) halt(asError(error));
  });
}
