// The type that lists all parts of a running master. wiring.ts creates it, and code that needs less takes a `Pick`.

import type { Journal } from "../../journal/journal.ts";
import type { Clock } from "../../lib/clock.ts";
import type { SavedClock } from "../../lib/conservative-clock.ts";
import type { Log } from "../../lib/log.ts";
import type { Dialer } from "../../lib/tls/dialer.ts";
import type { PayloadStore } from "../../payloads/payload-store.ts";
import type { RefusalLog } from "../access/refusal-log.ts";
import type { Erasures } from "../controllers/erasure/erasures.ts";
import type { CommittedJobs } from "../controllers/outbox/committed-jobs.ts";
import type { OutboxDrain } from "../controllers/outbox/drain.ts";
import type { Pools } from "../controllers/scaling/pools.ts";
import type { Planner } from "../controllers/schedules/planner.ts";
import type { Services } from "../controllers/services/services.ts";
import type { Blobs } from "../data/blobs/blobs.ts";
import type { Relay } from "../data/relay/relay.ts";
import type { OutcomeHub } from "../deciding/hub.ts";
import type { Loop } from "../deciding/loop/loop.ts";
import type { JournalTail } from "../deciding/loop/tail.ts";
import type { PeerFiles } from "../deciding/recovery/peer-files.ts";
import type { MasterIdentity } from "../deciding/state-machine/state-machine.ts";
import type { WatchedWaits } from "../deciding/watched-waits.ts";
import type { Metrics } from "../health/metrics/metrics.ts";
import type { Series } from "../health/metrics/series.ts";
import type { WorkerEnds } from "../health/alerts/worker-ends.ts";
import type { LostCommitsWatch } from "../health/alerts/lost-commits-watch.ts";
import type { Health } from "../health/alerts/health.ts";
import type { OwnCode } from "../installation.ts";
import type { AddressPublisher } from "../masters/address-publisher.ts";
import type { AbsentMasters } from "../masters/leading/absences.ts";
import type { KeyWatch } from "../masters/leading/key-watch.ts";
import type { Leadership } from "../masters/leading/leadership.ts";
import type { IsolationWatch } from "../masters/leading/isolation-watch.ts";
import type { ReachWatch } from "../masters/leading/reach-watch.ts";
import type { RouterWatch } from "../masters/leading/router-watch.ts";
import type { StoppedWriters } from "../masters/leading/stopped-writer.ts";
import type { PayloadCopies } from "../masters/payloads/payload-copies.ts";
import type { Peers } from "../masters/peers/peers.ts";
import type { Presence } from "../masters/peers/presence.ts";
import type { MemoryBudget } from "../deciding/memory-budget.ts";
import type { PointInTimeClient } from "../point-in-time/point-in-time-client.ts";
import type { Archive } from "../storage/archive/archive.ts";
import type { ArchiveFile } from "../storage/archive/sqlite/sqlite-archive.ts";
import type { Checkpoints } from "../storage/checkpoints/checkpoints.ts";
import type { Downloads } from "../storage/checkpoints/downloads.ts";
import type { DatabaseQuota } from "../storage/disk/database-quota.ts";
import type { ClusterKey } from "../storage/disk/key-files.ts";
import type { Usage } from "../storage/disk/usage-watch.ts";
import type { History } from "../storage/history/history.ts";
import type { DatabaseLogs } from "../storage/logs/database-logs.ts";
import type { KeptLogs } from "../storage/logs/kept-logs.ts";
import type { LogStore } from "../storage/logs/log-store.ts";
import type { ArchiveRepair } from "../storage/repair/archive-repair.ts";
import type { RepairFiles } from "../storage/repair/repair-files.ts";
import type { SnapshotKeeper } from "../storage/snapshots/snapshot-keeper.ts";
import type { LogRelay } from "../workers/log-relay.ts";
import type { WorkerSessions } from "../workers/sessions.ts";
import type { ObjectStores } from "../../lib/objects/object-store.ts";
import type { Graces, Store } from "../storage/store/store.ts";
import type { AppPayloads } from "../access/app-payloads.ts";
import type { OwnDatabase } from "../access/own-database.ts";

export interface Master {
  /** `addresses` is empty until the API is listening. */
  readonly identity: MasterIdentity & { readonly addresses: string[] };
  readonly version: string;
  readonly token: string;
  /** The cluster's key, if this master listens for other machines. Set before the master serves. */
  tls: ClusterKey | undefined;
  /** Opens all connections to other masters. */
  readonly dialer: Dialer;
  /** It may contain a password, so it must not be logged. */
  readonly journalUrl: string;
  readonly settings: MasterSettings;
  readonly startedWall: number;
  readonly log: Log;
  /** The source of timestamps and timeouts. A pause that only batches or polls may use a real timer. */
  readonly clock: Clock;
  /** This master was told to stop, so no new clients should be sent to it. */
  isLeaving: boolean;

  // Storage
  readonly journal: Journal;
  readonly archive: Archive;
  /** These close the gaps in the archive. */
  readonly repair: ArchiveRepair;
  readonly repairFiles: RepairFiles;
  /** On PostgreSQL, this tracks the limit that was most recently configured on any master. */
  archiveBytesMax: number;
  readonly history: History;
  readonly payloads: PayloadStore;
  readonly appPayloads: AppPayloads;
  /** The underlying object stores. Once the state is loaded, access them through `store`. */
  readonly objects: ObjectStores;
  readonly trashMs?: Graces | undefined;
  /** Stores the data that must survive the loss of all machines. Present only on PostgreSQL or with a bucket. */
  readonly store: Store | undefined;
  readonly snapshots: SnapshotKeeper;
  /** Only on PostgreSQL: these store cluster checkpoints, and fill this master's folder from them. */
  readonly checkpoints: Checkpoints | undefined;
  readonly downloads: Downloads | undefined;
  readonly logStore: LogStore;
  /** The clock for age-based deletion, which ignores transient jumps of the wall clock (T4). */
  readonly retentionClock: Pick<SavedClock, "wall" | "latest" | "beginAt">;
  /** How full the journal and disk are, measured at most a second ago. */
  readonly usage: () => Usage;
  /** The condition of this master's folder. Set once the master serves. */
  folder?: { readonly failure: string | undefined };
  /** Set if the master has a process of its own. */
  code?: OwnCode | undefined;
  /** The logs that workers have pushed, to this master or to another. */
  readonly keptLogs: KeptLogs;
  /** Only on PostgreSQL. */
  readonly database?: { readonly room: DatabaseQuota; readonly logs: DatabaseLogs } | undefined;
  readonly ownDatabase?: OwnDatabase | undefined;
  readonly databaseBytesMax?: number | undefined;

  // Deciding
  /** Decides requests while this master leads, and applies the batches of others while it stands by. */
  readonly loop: Loop;
  /** Reads new batches from the journal. */
  readonly tail: JournalTail;
  /** Notifies waiting requests and streams of new outcomes. */
  readonly hub: OutcomeHub;
  /** The jobs that running attempts are waiting for. Only a leader knows. */
  readonly waits: WatchedWaits;
  /** The memory of this master and its standbys, which limits the state. */
  readonly memory: MemoryBudget;

  // Other masters
  /** Decides when this master campaigns, and when it hands over. */
  readonly leadership: Leadership;
  /** Only on SQLite, where a stopped process can hold the journal's lock. */
  readonly stoppedWriters: StoppedWriters | undefined;
  /** Removes masters from the cluster after a long absence. */
  readonly absences: AbsentMasters;
  /** Only in a cluster that has a key. Set before the master serves. */
  keyWatch?: KeyWatch;
  /** The hashes of the apps' tokens in this master's variables. */
  expectedTokens?: ReadonlySet<string>;
  /** Only on PostgreSQL. Set once the master serves. */
  publisher?: AddressPublisher | undefined;
  /**
   * Only on PostgreSQL: the incarnations in the loaded state that have not been seen to use this database. It may be a
   * copy of theirs, so nobody is given their addresses (M12).
   */
  unconfirmed?: Set<string> | undefined;
  readonly peers: Peers;
  /** Only on PostgreSQL: finds the masters that share nothing else with this one. */
  readonly presence?: Presence | undefined;
  /** Tracks which master gets the requests for the public address. */
  readonly router: RouterWatch;
  /** Tracks whether more workers reach a standby than this leader. */
  readonly reachWatch: ReachWatch;
  /** Tracks whether more workers reach this standby than a leader that it cannot reach. */
  readonly isolationWatch: IsolationWatch;
  /** Turns a master's address in the journal into the one that processes on this machine should dial. */
  readonly nearest: (address: string) => string;
  /** The files that a new master copies from this one. */
  readonly files: PeerFiles;

  // Workers
  readonly sessions: WorkerSessions;
  /** Fetches the logs of attempts from the workers that ran them. */
  readonly logs: LogRelay;

  // Data
  /** Which workers have which blobs. Only a leader knows. */
  readonly blobs: Blobs;
  /** The payloads of the whole cluster, including those that only other masters have. */
  readonly copies: PayloadCopies;
  /** Reads and writes the bytes of blobs on workers. */
  readonly relay: Relay;

  // Controllers
  /** The gateways' routing table and the call counts that they report. Only the leader has this data. */
  readonly services: Services;
  /** The machine pools whose autoscalers report to the leader. */
  readonly pools: Pools;
  /** Computes when schedules are due. */
  readonly planner: Planner;
  /** Only on PostgreSQL. Set once the master serves. */
  outbox?: OutboxDrain | undefined;
  committedJobs?: CommittedJobs | undefined;
  /** Set once the master serves. */
  erasures?: Erasures | undefined;

  // Health, point-in-time queries and access
  readonly metrics: Metrics;
  /** The recent load, for the charts of the dashboard. */
  readonly series: Series;
  readonly workerEnds: WorkerEnds;
  readonly health: Health;
  readonly lostCommits: LostCommitsWatch;
  /** Forwards queries about past states to the process that rebuilds them. */
  readonly pointInTime: PointInTimeClient;
  readonly refusals: RefusalLog;
}

export type Stores = Pick<
  Master,
  | "journal"
  | "archiveBytesMax"
  | "databaseBytesMax"
  | "ownDatabase"
  | "history"
  | "payloads"
  | "objects"
  | "trashMs"
  | "snapshots"
  | "checkpoints"
  | "downloads"
  | "logStore"
  | "retentionClock"
> & { readonly archive: ArchiveFile };

export interface MasterSettings {
  readonly strictQueues: boolean;
  readonly clusterName?: string | undefined;
  /** The origin of the router in front of the public port. */
  readonly publicUrl?: string | undefined;
  /** The accepted values of the Host header, without ports: "127.0.0.1", "localhost", "[::1]" … */
  readonly allowedHosts: readonly string[];
}
