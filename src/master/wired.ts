// The parts of a master, and what they are made of: types only. wiring.ts makes them and lets them find each other.

import type { Journal } from "../journal/journal.ts";
import type { Log } from "../lib/log.ts";
import type { PayloadStore } from "../payloads/payload-store.ts";
import type { Absences } from "./leading/absences.ts";
import type { Archive } from "./archive/archive.ts";
import type { History } from "./history/history.ts";
import type { Hub } from "./hub.ts";
import type { Leadership } from "./leading/leadership.ts";
import type { LogRelay } from "./workers/log-relay.ts";
import type { Grounded, LoopIdentity } from "./loop/loop-ports.ts";
import type { Loop } from "./loop/loop.ts";
import type { Metrics } from "./metrics/metrics.ts";
import type { PayloadCopies } from "./payloads/payload-copies.ts";
import type { Peers } from "./peers/peers.ts";
import type { Series } from "./metrics/series.ts";
import type { Sessions } from "./workers/sessions.ts";
import type { SnapshotKeeper } from "./snapshots/snapshot-keeper.ts";
import type { StoppedWriters } from "./leading/stopped-writer.ts";
import type { Tail } from "./loop/tail.ts";
import type { UsageWatch } from "./disk/usage-watch.ts";
import type { WorkerEnds } from "./metrics/worker-ends.ts";

/** What a master keeps on its disk. */
export interface Kept {
  readonly journal: Journal;
  readonly archive: Archive;
  readonly history: History;
  readonly payloads: PayloadStore;
  readonly snapshots: SnapshotKeeper;
}

export interface WiringOptions {
  readonly identity: LoopIdentity;
  readonly version: string;
  /** Of the cluster: what masters say to each other by it (D1). */
  readonly token: string;
  readonly kept: Kept;
  readonly usage: UsageWatch;
  readonly log: Log;
  readonly lostAfterMs?: number | undefined;
  readonly ground: () => Promise<Grounded>;
  /** Where other masters were named when this one was started; the state knows more. */
  readonly others: () => readonly string[];
  readonly halt: (why: Error) => void;
}

export interface Wired {
  readonly kept: Kept;
  readonly loop: Loop;
  readonly tail: Tail;
  readonly leadership: Leadership;
  /** Where a lock is all that fences: SQLite. */
  readonly stoppedWriters: StoppedWriters | undefined;
  readonly peers: Peers;
  readonly copies: PayloadCopies;
  readonly sessions: Sessions;
  readonly absences: Absences;
  readonly hub: Hub;
  readonly logs: LogRelay;
  readonly log: Log;
  readonly series: Series;
  readonly workerEnds: WorkerEnds;
  readonly metrics: Metrics;
}

/** The parts as they find each other: complete before any of them is called. */
export type The = () => Wired;
