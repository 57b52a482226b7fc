// Gives each job of a resent enqueue the outcome of its first try (K16). This works per job, because a resend may
// hold only some jobs of the first request.
//
// The usual outcome is a new job, whose id shows its creator, so it needs no receipt. A resend finds that job by the
// caller's id. That fails for a job that has no id, loses it to `reuseId` or is skipped, so those also journal a key.
//
// Only a client's call resends some of its jobs. With any other key, another body is another request.

import { hash } from "node:crypto";
import type { RequestKey } from "../../../core/jobs/request-key.ts";
import type { State } from "../../../core/state.ts";
import { jobsOfMessage } from "../../../core/topics/message-jobs.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import { deletedJobs } from "../../lineage/deleted-jobs.ts";
import { isCreatedBy, markedId } from "./marked-ids.ts";
import { isOfCall, requestIdOf, sentKeyOf, type Receipts, type Try } from "./receipts.ts";

interface Wanted extends CallerRef {
  /** Identifies it among the jobs of its request, in every try. */
  readonly name: string;
  /** Its position in the request. */
  readonly index: number;
  readonly member: {
    readonly topic: string | undefined;
    readonly id: string | undefined;
    readonly reusesId: boolean;
    readonly input: { readonly part: { readonly sum: number } };
    readonly own: { readonly tenant?: string | undefined } | undefined;
  };
}

/** Jobs without an id share a record of keys, which takes less memory than one each. */
const jobsPerRecord = 16;

export class EnqueueTry {
  /** The jobs that this try reports as created, although an earlier one has created them. */
  createdBefore = 0;
  readonly #receipts: Receipts;
  readonly #call: Try;
  readonly #isOfCall: boolean;
  /** The token and the key. */
  readonly #sender: string;
  #round = 0;
  #requestId: string | undefined;

  /** Returns undefined without an idempotency key, because a resend is then indistinguishable from a new request. */
  static of(receipts: Receipts, call: Try): EnqueueTry | undefined {
    const key = sentKeyOf(call);
    return key === undefined ? undefined : new EnqueueTry(receipts, call, key);
  }

  private constructor(receipts: Receipts, call: Try, key: string) {
    this.#receipts = receipts;
    this.#call = call;
    this.#isOfCall = isOfCall(call);
    this.#sender = `${call.bearer.hash ?? call.bearer.name}\n${key}`;
  }

  /** @throws SkeinError `key_reused` if a user's key was journaled with another body */
  checkBody({ clients }: State): void {
    const [known] = (!this.#isOfCall && clients.get(this.#userRecord)?.recent.values()) || [];
    if (known && known.fingerprint !== this.#request)
      throw new SkeinError("key_reused", "This idempotency key was used with a different body.");
  }

  /** The jobs that follow have the same ids as earlier ones of this request, but outcomes of their own. */
  nextRound(): void {
    this.#round++;
  }

  /** A job without an id is known only by its position in the same body. */
  nameAt(index: number): string {
    return `${this.#request}/${index}`;
  }

  /** The key that is journaled with the job, or with its skip. */
  keyOf({ name, index, member }: Wanted): RequestKey {
    if (!this.#isOfCall)
      return { kind: "client", client: this.#userRecord, n: index + 1, fingerprint: this.#request };
    const offset = member.id === undefined ? index % jobsPerRecord : 0;
    const first = offset === 0 ? name : this.nameAt(index - offset);
    const client = `enqueue/${hash("sha256", this.#creatorOf(first), "base64url")}`;
    return { kind: "client", client, n: offset + 1, fingerprint: "" };
  }

  mark(randomId: string, name: string): string {
    return markedId(randomId, this.#creatorOf(name));
  }

  hasCreated({ name }: Wanted, jobId: string): boolean {
    return isCreatedBy(jobId, this.#creatorOf(name));
  }

  /** Returns an earlier try's outcome, if a lookup of the id might not show it. */
  recall(state: State, wanted: Wanted): EnqueuedView | undefined {
    const known = this.#receipts.enqueues.get(this.#receiptOf(wanted));
    if (known?.created) this.createdBefore++;
    if (known) return known;
    const former = [];
    for (const one of wanted.member.topic ? jobsOfMessage(state, wanted) : [wanted])
      former.push(...this.#receipts.formerJobs(one), ...deletedJobs(state, one));
    const own = former.find(({ id }) => this.hasCreated(wanted, id));
    if (!own) return undefined;
    this.createdBefore++;
    return { id: wanted.id, jobId: own.id, created: true, state: own.state };
  }

  /** Takes what this try has done or found, and returns the outcome. Call it before the id's lock is released. */
  conclude(wanted: Wanted, found: EnqueuedView): EnqueuedView {
    const { member } = wanted;
    const isOwn = !found.created && this.hasCreated(wanted, found.jobId);
    if (isOwn) this.createdBefore++;
    const { jobId, state } = found;
    const outcome = isOwn ? { id: member.id ?? jobId, jobId, created: true, state } : found;
    const showsInJob = outcome.created && member.id !== undefined && !member.reusesId;
    if (!showsInJob) this.#receipts.enqueues.set(this.#receiptOf(wanted), outcome);
    return outcome;
  }

  get #request(): string {
    return (this.#requestId ??= requestIdOf(this.#call) ?? "");
  }

  /** All jobs under a user's key share one record, which a request with another body finds too. */
  get #userRecord(): string {
    const { taskToken } = this.#call.bearer;
    const name = JSON.stringify([this.#sender, taskToken, this.#round]);
    return `keyed/${hash("sha256", name, "base64url")}`;
  }

  /** A request may have had two jobs with one id, and the resend of the second must not get the outcome of the first. */
  #receiptOf({ name, member: { input, own } }: Wanted): string {
    return `${this.#creatorOf(name)}\n${input.part.sum} ${own?.tenant ?? ""}`;
  }

  #creatorOf(name: string): string {
    return `${this.#isOfCall ? this.#sender : this.#request}\n${this.#round}\n${name}`;
  }
}
