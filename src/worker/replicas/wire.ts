// The messages between a worker and the slot of a replica. They use the frames of ../slots/common/wire.ts.
// Output is not among them: a replica writes to its stdout and stderr, and waits while those are full.

import type { Labels, Serves, TaskError } from "../../protocol/model.ts";
import type { ServedFunction } from "../../protocol/model/services.ts";
import type { SlotAnswer, SlotQuestion, SlotRead } from "../slots/common/file-questions.ts";
import type { SlotCode, SlotGroup } from "../slots/common/wire.ts";

/** The one order that a replica's slot gets. */
export interface ReplicaOrder {
  readonly kind: "serve";
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  readonly fence: number;
  readonly labels: Labels;
  readonly worker: string;
  readonly code: SlotCode;
  /** Added to the environment that a task would have. */
  readonly env: Labels;
  /** Where a module listens if it exports `fetch` or tasks. */
  readonly socket: string;
  readonly serves: Pick<Serves, "service" | "concurrency" | "timeoutMs">;
}

export type ToReplica =
  | ReplicaOrder
  /** The slot is a spare. It loads all that a module may need. */
  | { readonly kind: "prepare" }
  /** The replica finishes its running calls, and exits. */
  | { readonly kind: "stop" }
  | { readonly kind: "ping" }
  | SlotAnswer;

/** What a replica is doing before it can take calls. */
export type StartStep = "files" | "load" | "setup";

export type FromReplica =
  | SlotGroup
  | SlotQuestion
  | SlotRead
  | { readonly kind: "step"; readonly step: StartStep }
  /** The slot listens on the socket. Otherwise the user's code runs, and must open `$PORT`. */
  | {
      readonly kind: "running";
      readonly onSocket: boolean;
      readonly functions: readonly ServedFunction[];
    }
  | { readonly kind: "pong" }
  /** The slot got SIGTERM or SIGINT from outside. */
  | { readonly kind: "signalled" }
  /** The slot is about to exit for this reason. */
  | { readonly kind: "failed"; readonly code: number; readonly error: TaskError };

/**
 * Marks the worker's own health checks, which a module must accept even at its concurrency limit. Gateways strip such
 * headers.
 */
export const healthHeader = "skein-health";
