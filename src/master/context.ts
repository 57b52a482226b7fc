// The running master as the API's handlers see it.

import type { AnswerOf, Request } from "../core/machine.ts";
import type { Refusal } from "../core/refusal.ts";
import type { State } from "../core/state.ts";
import type { Journal } from "../journal/journal.ts";
import type { Log } from "../lib/log.ts";
import type { PayloadStore } from "../payloads/payload-store.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { Archive } from "./archive/archive.ts";
import type { Hub } from "./hub.ts";
import type { LoopIdentity } from "./loop/loop-ports.ts";
import type { Loop } from "./loop/loop.ts";
import type { LogRelay } from "./workers/log-relay.ts";
import type { KeptLogs } from "./logs/kept-logs.ts";
import type { Metrics } from "./metrics/metrics.ts";
import type { PayloadCopies } from "./payloads/payload-copies.ts";
import type { PeersView } from "./peers/peers.ts";
import type { PeerFiles } from "./recovery/peer-files.ts";
import type { Series } from "./metrics/series.ts";
import type { WorkerEnds } from "./metrics/worker-ends.ts";
import type { Sessions } from "./workers/sessions.ts";

export interface Master {
  /** `addresses` are known once the API listens. */
  readonly identity: LoopIdentity & { readonly addresses: string[] };
  readonly version: string;
  readonly token: string;
  readonly journal: Journal;
  readonly loop: Loop;
  readonly leadership: LeadershipView;
  readonly peers: PeersView;
  readonly archive: Archive;
  readonly payloads: PayloadStore;
  /** The payloads of the whole cluster, including those that only other masters have. */
  readonly copies: PayloadCopies;
  /** The files that a new master copies from this one. */
  readonly files: PeerFiles;
  readonly hub: Hub;
  readonly sessions: Sessions;
  /** Fetches the logs of attempts from the workers that ran them. */
  readonly logs: LogRelay;
  readonly series: Series;
  readonly workerEnds: WorkerEnds;
  /** The logs that workers have pushed. */
  readonly keptLogs: KeptLogs;
  readonly metrics: Metrics;
  readonly log: Log;
  /** This master was told to stop, so no new clients should be sent to it. */
  isLeaving: boolean;
  /** The condition of this master's folder. Set once the master serves. */
  folder?: { readonly trouble: string | undefined };
  readonly startedWall: number;
  readonly settings: MasterSettings;
  /** How full the journal and disk are, measured at most a second ago. */
  readonly usage: () => Usage;
}

/** The part of `Leadership` that the API uses. */
export interface LeadershipView {
  /** Hands over to the named standby, or to any. Calls `done` once that is durable or refused. */
  stepDown(to: string | null, done: (answer: { readonly ok: true } | Refusal) => void): void;
  /** How old this master's state may be. */
  newsAgeMs(): number;
  /** Address of the other master that leads, while there is fresh news of it. */
  leaderElsewhere(): string | undefined;
  /** Whether the cluster can replace a leader that is stopped but not dead. True by default. */
  survivesStopped?(): boolean;
}

export interface MasterSettings {
  readonly strictQueues: boolean;
  /** The accepted values of the Host header, without ports: "127.0.0.1", "localhost", "[::1]" … */
  readonly allowedHosts: readonly string[];
}

export interface Usage {
  readonly journalBytes: number;
  /** The used share of the engine's quota or of the disk, whichever is higher, from 0 to 1. */
  readonly share: number;
}

export type Accepted<A> = Exclude<A, Refusal>;

/** Resolves once the decision is durable; rejects with the refusal as a SkeinError. */
export function ask<R extends Request>(
  master: Pick<Master, "loop">,
  request: R,
  bytes = 256,
): Promise<Accepted<AnswerOf<R>>> {
  return new Promise((resolve, reject) => {
    master.loop.request(request, bytes, (answer) => {
      if (answer.ok) resolve(answer as Accepted<AnswerOf<R>>);
      else reject(toError(answer));
    });
  });
}

/** Reads the state and resolves once all that was read is durable. `see` must copy what it returns. */
export function look<T>(
  master: Pick<Master, "loop">,
  see: (state: State, time: number) => T,
): Promise<T> {
  return new Promise((resolve, reject) => {
    master.loop.read(
      (state, time) => {
        try {
          return { ok: true as const, value: see(state, time) };
        } catch (error) {
          return { ok: false as const, error };
        }
      },
      (seen) => (seen.ok ? resolve(seen.value) : reject(seen.error as Error)),
    );
  });
}

export function toError(refusal: Refusal): SkeinError {
  return new SkeinError(refusal.code, refusal.message, {
    ...(refusal.hint === undefined ? {} : { hint: refusal.hint }),
    ...(refusal.retryAfter === undefined ? {} : { retryAfter: refusal.retryAfter }),
    ...(refusal.leader === undefined ? {} : { leader: refusal.leader }),
  });
}
