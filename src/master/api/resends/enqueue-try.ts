// Gives each job of a resent enqueue the outcome of its first try (K16). This works per job, because a resend may
// hold only some jobs of the first request.
//
// The usual outcome is a new job, whose id shows its creator, so it needs no receipt. A resend finds that job by the
// caller's id. That fails for a job that has no id, loses it to `reuseId` or is skipped, so those also journal a key.

import { hash } from "node:crypto";
import { memoryUse, type MasterMemory } from "../../../core/footprint.ts";
import type { RequestKey } from "../../../core/jobs/request-key.ts";
import type { State } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import { isCreatedBy, markedId } from "./marked-ids.ts";
import { callKeyOf, requestIdOf, sentKeyOf, type Receipts, type Try } from "./receipts.ts";

interface Wanted extends CallerRef {
  /** Identifies it among the jobs of its request, in every try. */
  readonly name: string;
  /** Its position in the request. */
  readonly index: number;
  readonly member: { readonly id: string | undefined; readonly reusesId: boolean };
}

/** Jobs without an id share a record of keys, which takes less memory than one each. */
const jobsPerRecord = 16;

/** Says why a resend of this request could create its jobs again. */
export function resendWarning(
  call: Try,
  thisTry: EnqueueTry | undefined,
  members: readonly (Wanted["member"] | Error)[],
): string | undefined {
  if (thisTry?.lacksKeys)
    return "The cluster stores too many idempotency keys, so a resend after a restart or failover could create a second job. Give each job an id that is never reused.";
  if (thisTry || sentKeyOf(call) === undefined) return undefined;
  if (members.every((one) => one instanceof Error || one.id !== undefined)) return undefined;
  return "This Idempotency-Key does not deduplicate a job without an id, so a repeated request creates another. Give each job an id, or use a key of the form skein:UUID:1.";
}

export class EnqueueTry {
  /** The jobs that this try reports as created, although an earlier one has created them. */
  createdBefore = 0;
  /** Some job needed a journaled key, but the state had no room for it. */
  lacksKeys = false;
  readonly #receipts: Receipts;
  readonly #call: Try;
  readonly #sender: string;
  #round = 0;
  #requestId: string | undefined;

  /** Without a call's key, a resend cannot be told from a new request. */
  static of(receipts: Receipts, call: Try): EnqueueTry | undefined {
    const key = callKeyOf(call);
    return key === undefined ? undefined : new EnqueueTry(receipts, call, key);
  }

  private constructor(receipts: Receipts, call: Try, key: string) {
    this.#receipts = receipts;
    this.#call = call;
    this.#sender = `${call.bearer.hash ?? call.bearer.name}\n${key}`;
  }

  /** The jobs that follow have the same ids as earlier ones of this request, but outcomes of their own. */
  nextRound(): void {
    this.#round++;
  }

  /** A job without an id is known only by its place in the same body. */
  nameAt(index: number): string {
    return `${(this.#requestId ??= requestIdOf(this.#call))}/${index}`;
  }

  /** The key that is journaled with the job, or with its skip. */
  keyOf(
    state: State,
    masters: readonly MasterMemory[],
    { name, index, member }: Wanted,
  ): RequestKey | undefined {
    const offset = member.id === undefined ? index % jobsPerRecord : 0;
    const first = offset === 0 ? name : this.nameAt(index - offset);
    const client = `enqueue/${hash("sha256", this.#creatorOf(first), "base64url")}`;
    if (state.clients.has(client) || hasRoomForKeys(state, masters))
      return { kind: "client", client, n: offset + 1, fingerprint: "" };
    this.lacksKeys = true;
    return undefined;
  }

  mark(randomId: string, name: string): string {
    return markedId(randomId, this.#creatorOf(name));
  }

  hasCreated({ name }: Wanted, jobId: string): boolean {
    return isCreatedBy(jobId, this.#creatorOf(name));
  }

  /** Returns an earlier try's outcome, if a lookup of the id might not show it. */
  recall(wanted: Wanted): EnqueuedView | undefined {
    const known = this.#receipts.enqueues.get(this.#creatorOf(wanted.name));
    if (known?.created) this.createdBefore++;
    if (known) return known;
    const own = this.#receipts.formerJobs(wanted).find(({ id }) => this.hasCreated(wanted, id));
    if (!own) return undefined;
    this.createdBefore++;
    return { id: wanted.id, jobId: own.id, created: true, state: own.state };
  }

  /** Takes what this try has done or found, and returns the outcome. Call it before the id's lock is released. */
  conclude(wanted: Wanted, found: EnqueuedView): EnqueuedView {
    const { name, member } = wanted;
    const isOwn = !found.created && this.hasCreated(wanted, found.jobId);
    if (isOwn) this.createdBefore++;
    const { jobId, state } = found;
    const outcome = isOwn ? { id: member.id ?? jobId, jobId, created: true, state } : found;
    const showsInJob = outcome.created && member.id !== undefined && !member.reusesId;
    if (!showsInJob) this.#receipts.enqueues.set(this.#creatorOf(name), outcome);
    return outcome;
  }

  #creatorOf(name: string): string {
    return `${this.#sender}\n${this.#round}\n${name}`;
  }
}

/** Keys stay for an hour, so a steady flow of enqueues would otherwise fill the state and lock out all new jobs. */
function hasRoomForKeys(state: State, masters: readonly MasterMemory[]): boolean {
  const share = memoryUse(state, masters).bytesMax * limits.enqueueKeyShare;
  return state.footprint.keys < Math.min(share, limits.enqueueKeyBytesMax);
}
