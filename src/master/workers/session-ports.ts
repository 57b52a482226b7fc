// The ports of the worker sessions, and the state of one session.

import type { Answer } from "../../core/refusal.ts";
import type { LostCommitsEvidence } from "../../core/alerts/lost-commits.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import type {
  LogChunk,
  MasterWelcome,
  SentMessage,
  WorkerHello,
  WorkerMessage,
} from "../../protocol/messages.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import type { BlobPorts } from "../data/blobs/blob-ports.ts";
import type { Blobs } from "../data/blobs/blobs.ts";
import type { Loop } from "../deciding/loop/loop.ts";
import type { MasterIdentity } from "../deciding/state-machine/state-machine.ts";
import type { ReplicaWork } from "./busy-replicas.ts";
import type { OrderSecrets } from "./orders.ts";
import type { SessionRest } from "./rest.ts";
import type { RetiredJobs } from "./retired-jobs.ts";

/** One connection of a worker. It hides frames, acks and pings. */
export interface WorkerConnection {
  readonly remote: string;
  /** It has come through the public port (D21). */
  readonly isPublic?: true;
  /** The messages may wait for `waitMs` to share a frame with later ones. The order is kept. */
  send(messages: readonly SentMessage[], waitMs?: number): void;
  /** Writes what was sent at once, instead of after the rest of this turn. */
  flush?(): void;
  close(reason: string): void;
  /** Called when this master stops leading. */
  onDeposed?(): void;
  /** Asks the process at the other end for an answer. A connection that cannot ask is judged by its last frame. */
  ping?(withinMs: number, done: (answered: boolean) => void): void;
}

export interface SessionsPorts extends OrderSecrets {
  readonly clock: Clock;
  readonly log: Log;
  readonly loop: Loop;
  readonly journalId: string;
  readonly version: string;
  readonly identity: MasterIdentity;
  /** How long a worker may be silent before it is lost. */
  readonly lostAfterMs?: number | undefined;
  /** Without it, no worker keeps blobs. */
  readonly blobs?: Blobs;
  /** What a worker needs to serve blobs on its port. */
  forPort(
    hello: WorkerHello,
    appToken?: string,
  ): Pick<MasterWelcome, "key" | "wall" | "listens" | "pin">;
  /** Checks a worker's port. Without it, replicas can be reached only from their own machines. */
  readonly probe?: BlobPorts["probe"];
  /** Takes a `replicaId`. Without it, every replica whose checks get no response is unhealthy. */
  readonly workAt?: (replica: string) => ReplicaWork | undefined;
  /** Whether a client waits for the job's outcomes. Without it, none does. */
  readonly hasListener?: (job: number) => boolean;
  /** The term of the journal's last batch. */
  headTerm(done: (term: number | Error) => void): void;
  /** Dials the worker's own port. Reports false only if that proves that its process has exited. */
  dial(worker: Pick<WorkerInfo, "address" | "network">, done: (answers: boolean) => void): void;
  /** The masters are ephemeral. The welcome message passes this on to the workers. */
  readonly disposable?: boolean;
  /** The incarnations of the masters that workers must not be told about. */
  readonly unconfirmed?: () => ReadonlySet<string> | undefined;
  /** Whether the router sends new connections to a standby instead of this leader (L14). */
  isBypassed?(): boolean;
  /** Whether this leader refuses the sessions of its public port, because its lease has expired (D21). */
  refusesSessions?(): boolean;
  /** Called when a worker says hello under an id that is not its token's. */
  onForbidden?(why: string, from: { readonly remote: string; readonly by: string }): void;
  /** Called when a worker has seen batches that the journal lacks. `done` says whether the loss is recorded. */
  readonly onAhead?: (
    witness: string,
    evidence: LostCommitsEvidence,
    done: (answer: Answer) => void,
  ) => void;
  onLogChunk(worker: number, chunk: LogChunk): void;
  onWorkerGone(worker: number): void;
}

/** The state of one connection. */
export interface WorkerSession {
  readonly connection: WorkerConnection;
  /** The hash of the token that opened it. The cluster's own token has none. */
  readonly token: string | undefined;
  /** The same hash if the token has the role `app`. It is set at the hello. */
  appToken?: string;
  hello: WorkerHello | null;
  worker: number;
  incarnation: string;
  phase: "dialled" | "greeted" | "registering" | "active" | "closed";
  /** Messages that arrived behind a registration that is not decided yet. */
  readonly early: WorkerMessage[];
  readonly openedAt: number;
  /** It is in the future while the worker is resting and no frame is expected from it. */
  heardAt: number;
  readonly rest: SessionRest;
  readonly retired: RetiredJobs;
  /** The last report that was not allowed to wait for another batch. */
  urgentReport?: number;
}
