// The messages between an application's main thread and the thread of its hosted worker. The main thread is the
// worker's one shared slot, so most of them are those of a slot (../slots/common/wire.ts).

import type { Manifest } from "../../protocol/model/apps.ts";
import type { Labels } from "../../protocol/model.ts";
import type { Hosted } from "../../protocol/model/workers.ts";
import type { SessionRefusal } from "../sessions/session.ts";
import type { ToSlot } from "../slots/common/wire.ts";

/** What the worker registers with. */
export interface Offer {
  readonly manifest: Manifest;
  readonly permits: Hosted;
}

export interface ClusterAccess {
  readonly masters: readonly string[];
  readonly token: string;
  /** Only with the option `database`. */
  readonly databaseId?: string | undefined;
}

/** The option of `createWorker` that names the cluster. */
export type ClusterSource = "url" | "data" | "database";

/** The `workerData` of the thread. */
export interface ThreadStart {
  readonly id: string;
  /** The version of Skein. */
  readonly version: string;
  readonly labels: Labels;
  readonly access: ClusterAccess;
  /** Unless it is "url", the masters may move, and the thread sends `locate` to find them. */
  readonly source: ClusterSource;
  readonly offer: Offer;
  /** The memory of the main thread's `RowBuffer`. */
  readonly rows: SharedArrayBuffer;
}

export type ToThread =
  /** Messages of the slot, as a process would write them to its pipe. */
  | { readonly kind: "frame"; readonly bytes: Uint8Array }
  /** The next one follows only after `accepted` or `refused`. */
  | { readonly kind: "offer"; readonly offer: Offer }
  | { readonly kind: "located"; readonly access: ClusterAccess | undefined }
  | { readonly kind: "leave"; readonly graceMs: number };

/** An attempt's outcome as the worker reports it. `error` is the JSON of a `TaskError`. */
export type FinalOutcome = readonly [
  job: string,
  task: number,
  attempt: number,
  code: number,
  error?: string,
];

/** The target of the worker's tunnel, and the pin that the tunnel verifies there. */
export interface LeaderAddress {
  readonly url: string;
  readonly pin: string | undefined;
}

export type ToRunner =
  | ToSlot
  | ({ readonly kind: "leader" } & LeaderAddress)
  /** The worker has reported this aborted attempt, although it has not settled. */
  | { readonly kind: "giveUp"; readonly seq: number };

export type ThreadExit =
  /** It has drained, because the application or an operator asked for that. */
  | { readonly kind: "left" }
  | { readonly kind: "refused"; readonly refusal: SessionRefusal }
  /** Its view of the cluster is no longer valid, and a new incarnation can replace it. */
  | { readonly kind: "outdated"; readonly reason: string };

/** The thread posts arrays of these. */
export type FromThread =
  | ToRunner
  | { readonly kind: "outcomes"; readonly outcomes: readonly FinalOutcome[] }
  | { readonly kind: "accepted" }
  /** The thread has returned to the last offer that was accepted. */
  | { readonly kind: "refused"; readonly refusal: SessionRefusal }
  /** All known addresses have failed. The next one follows only after `located`. */
  | { readonly kind: "locate"; readonly isTokenUnknown: boolean }
  | {
      readonly kind: "problem";
      readonly type: "warning" | "parked" | "abortIgnored";
      readonly message: string;
    }
  | { readonly kind: "exit"; readonly exit: ThreadExit };

/** Whether a refusal is about what the worker offers, so that asking again cannot help. */
export function isAboutOffer({ code }: SessionRefusal): boolean {
  return ["bad_request", "conflict", "forbidden", "not_yet"].includes(code);
}

/** After its grace period, a worker needs at most this long to exit. */
export const afterGraceMs = 5_000;
