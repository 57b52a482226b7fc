// Keeps every try of a bulk request within the jobs that existed at the first (K16). The first try journals the number
// of the newest job before it changes anything, so the bound needs no clock and survives a failover.
//
// A cancelled or deleted job does not show which request has changed it, so these two also journal their counts
// before they respond. Retries are found by their keys (../jobs/retrying/bulk-keys.ts).

import { errorKinds, isErrorCode, SkeinError, type ErrorCode } from "../../../protocol/errors.ts";
import type { BulkView } from "../../../protocol/routes/bulk-view.ts";
import type { Master } from "../../wiring/parts.ts";
import { requestIdOf, type Receipts, type Try } from "./receipts.ts";
import { RequestFacts } from "./request-facts.ts";

interface BulkBody {
  readonly upTo?: number | undefined;
  readonly limit?: number | undefined;
  readonly ids?: readonly string[] | undefined;
  readonly expectedCount?: number | undefined;
  readonly dryRun?: boolean;
}

const itemBytes = 120;

export class BulkTry {
  readonly #master: Master;
  readonly #receipts: Receipts;
  readonly #body: BulkBody;
  readonly #id: string | undefined;
  readonly #facts: RequestFacts;
  /** Whether an earlier try may have changed jobs. */
  readonly hasBegun: boolean;

  constructor(
    { master, receipts }: { readonly master: Master; readonly receipts: Receipts },
    call: Try & { readonly body: BulkBody },
  ) {
    this.#master = master;
    this.#receipts = receipts;
    this.#body = call.body;
    this.#id = requestIdOf(call);
    this.#facts = new RequestFacts(master, this.#id);
    this.hasBegun = this.#facts.has("begun");
  }

  /** The number of the newest job that the request may reach. */
  async upTo(): Promise<number> {
    const newest = this.#master.loop.peek(({ nextJob }) => nextJob - 1);
    return this.#body.upTo ?? this.#facts.record("newestJob", newest);
  }

  /** Call this with the number of matching jobs, before any is changed. @throws SkeinError `count_differs` */
  async begin(count: number): Promise<void> {
    this.#checkCount(count);
    if (count > 0 && !this.#body.dryRun) await this.#facts.record("begun");
  }

  #checkCount(count: number): void {
    const { expectedCount: expected = count } = this.#body;
    const { hasBegun } = this;
    // The jobs that an earlier try has changed no longer match.
    if (count === expected || (hasBegun && count < expected)) return;
    const effect = hasBegun ? "An earlier try may have changed some jobs." : "Nothing was changed.";
    const hint = `Check which jobs match now, then retry with an expected count of ${count}.`;
    throw new SkeinError("count_differs", `${count} jobs match, not ${expected}. ${effect}`, {
      hint,
    });
  }

  /** Makes a cancel or a deletion, unless an earlier try has finished. `next` is the `upTo` of the following part. */
  async changeOnce<Job extends { readonly number: number }>(
    jobs: readonly Job[],
    next: number | undefined,
    change: (jobs: readonly Job[]) => Promise<BulkView["items"]>,
  ): Promise<BulkView> {
    const facts = this.#facts;
    const done = facts.get("done");
    if (done === undefined) {
      const view = this.conclude(await change(jobs));
      // `done` comes last, so it implies the others.
      if (view.done > 0)
        await Promise.all([
          facts.record("next", next),
          facts.record("refused", view.matched - view.done),
          facts.record("done", view.done),
        ]);
      return { ...view, next };
    }
    // The reasons for refusals are not journaled, so only another try of the refused jobs can report them.
    const end = facts.get("next") ?? 0;
    const left = facts.get("refused") ? jobs.filter(({ number }) => number > end) : [];
    const view = this.conclude(await change(left));
    // A job that is still stopping matches again, so a sum could count it twice.
    const unlisted = Math.max(0, done - view.done);
    return {
      ...view,
      matched: view.matched + unlisted,
      done: view.done + unlisted,
      next: end || undefined,
    };
  }

  /** A part fails as a whole after a transient error, because its sender would otherwise continue with the next. */
  causesResend(code: ErrorCode): boolean {
    const isPart = (this.#body.limit ?? this.#body.ids) !== undefined;
    return isPart && errorKinds[code].retryable;
  }

  /** Returns the first error among the items that causes a resend. */
  failureIn(items: BulkView["items"]): SkeinError | undefined {
    for (const { code = "", message = "" } of items) {
      if (isErrorCode(code) && this.causesResend(code)) return new SkeinError(code, message);
    }
    return undefined;
  }

  /** If this throws, the resend also reports the jobs that this try has changed. */
  conclude(own: BulkView["items"]): BulkView {
    const id = this.#id;
    const { partlyDone } = this.#receipts;
    const earlier = id === undefined ? undefined : partlyDone.get(id);
    const earlierIds = new Set(earlier?.map((item) => item.id));
    const items = earlier?.concat(own.filter((item) => !earlierIds.has(item.id))) ?? own;
    const done = items.filter(({ ok }) => ok);
    const failure = this.failureIn(items);
    if (!failure) return { matched: items.length, done: done.length, dryRun: false, items };
    if (id !== undefined) partlyDone.set(id, done, done.length * itemBytes);
    throw failure;
  }
}
