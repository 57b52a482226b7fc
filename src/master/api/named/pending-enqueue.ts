// One member of an enqueue request while the leader decides it, and the sender of that request.

import type { Actor } from "../../../core/audit.ts";
import type { TaskTokenClaims } from "../../../protocol/access/token.ts";
import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import type { SkeinError } from "../../../protocol/errors.ts";
import type { ResolvedAfter } from "../jobs/dependencies.ts";
import type { EnqueueTry } from "../resends/enqueue-try.ts";
import type { Member } from "./members.ts";

export type Answer = EnqueuedView | SkeinError;

export interface Sender {
  readonly actor: Actor & { readonly taskToken?: TaskTokenClaims };
  /** The body and the header of a request. */
  readonly bytes?: Uint8Array;
  readonly traceparent?: string | string[] | undefined;
  /** Only a request with an Idempotency-Key has this. */
  readonly thisTry?: EnqueueTry | undefined;
  /** Called with the number of members that have just entered the loop's inbox. */
  readonly onQueued?: (count: number) => void;
  /** Called with their answers, inside the callback of the batch that has the last of them. */
  readonly onDecided?: (answers: readonly (Answer | undefined)[]) => void;
}

/** A member that is being decided. `id` is the job's own id if the caller gave none. */
export interface PendingEnqueue extends CallerRef {
  /** The name of its lock. */
  readonly name: string;
  readonly index: number;
  readonly member: Member;
  readonly jobId: string;
  readonly thisTry: EnqueueTry | undefined;
  upstream: ResolvedAfter | undefined;
  /** The ended job whose id it takes over, or 0. */
  reuses: number;
  /** The job that keeps its id, even if the answer is a conflict. */
  found: EnqueuedView | undefined;
  answer: Answer | undefined;
}
