// The slot of a cached job. It completes cache hits itself, forwards misses to the real slot, and adds the cache key to
// each successful outcome.

import type { CacheQuestion } from "../../protocol/compute/cache-routes.ts";
import type { UnstoredReason } from "../../protocol/compute/cache.ts";
import {
  type AttemptFacts,
  type CacheMiss,
  type CacheOrigin,
  namedFilesLevel,
} from "../../protocol/compute/facts.ts";
import { limits } from "../../protocol/limits.ts";
import { storedBit, type OutcomeItem } from "../../protocol/outcome-block.ts";
import type { Slot, SlotAttempt, SlotHandlers, SlotOutcome } from "../slots/executor.ts";
import { unstartedItem } from "../slots/parent/outcome-items.ts";
import { questionOf } from "./cache-key.ts";
import { type UnsentFiles, unsentFiles } from "./unsent-files.ts";

/** `take` prints a hit's output and holds its files, so its outcome must then be reported. */
export type CacheLookup =
  | { readonly miss: CacheMiss }
  | {
      readonly origin: CacheOrigin;
      readonly take: (given: SlotAttempt) => OutcomeItem;
    };

export interface CacheMeans {
  readonly start: (handlers: SlotHandlers) => Slot;
  /** Resolves with nothing if the leader does not answer. Never rejects. */
  readonly find: (questions: readonly CacheQuestion[]) => Promise<readonly CacheLookup[]>;
}

type CacheFacts = NonNullable<AttemptFacts["cache"]>;

export class CacheSlot implements Slot {
  readonly id: number;
  readonly #handlers: SlotHandlers;
  readonly #find: CacheMeans["find"];
  readonly #real: Slot;
  readonly #asking = new Set<SlotAttempt>();
  readonly #missed = new WeakMap<SlotAttempt, CacheFacts>();
  readonly #unsent = new WeakMap<SlotAttempt, UnsentFiles>();
  /** A process can remember what it has read, so this holds for its later attempts too. "" stands for all names. */
  readonly #unstoredByName = new Map<string, UnstoredReason>();

  constructor(handlers: SlotHandlers, { start, find }: CacheMeans) {
    this.#handlers = handlers;
    this.#find = find;
    this.#real = start({
      ...handlers,
      onOutcomes: (outcomes) => handlers.onOutcomes(outcomes.map((one) => this.#computed(one))),
      onUncacheable: (given, why) => {
        this.#keepOut(given, why);
        if (why !== "stdout") this.#unstoredByName.set(why === "kept" ? "" : given.job.task, why);
      },
      onInterrupted: (given) => {
        this.#keepOut(given, "stopped");
        handlers.onInterrupted?.(given);
      },
      onExit: (reason) => {
        const unstarted = [...this.#asking];
        this.#asking.clear();
        if (unstarted.length > 0) handlers.onDropped(unstarted);
        handlers.onExit(reason);
      },
    });
    this.id = this.#real.id;
  }

  get pid(): number | undefined {
    return this.#real.pid;
  }

  get ownBytes(): number | undefined {
    return this.#real.ownBytes;
  }

  give(attempts: readonly SlotAttempt[]): void {
    for (const given of attempts) this.#asking.add(given);
    for (let at = 0; at < attempts.length; at += limits.cacheQuestionsMax)
      void this.#ask(attempts.slice(at, at + limits.cacheQuestionsMax));
  }

  async #ask(attempts: readonly SlotAttempt[]): Promise<void> {
    const keyed = attempts.map((given) => {
      const unsent = unsentFiles(given);
      this.#unsent.set(given, unsent);
      return [given, questionOf(given, unsent)] as const;
    });
    const answers = await this.#find(keyed.map(([, question]) => question));
    const hits: SlotOutcome[] = [];
    const misses: SlotAttempt[] = [];
    for (const [i, [given, { key }]] of keyed.entries()) {
      if (!this.#asking.delete(given)) continue;
      const found = answers[i] ?? { miss: { why: "unanswered" } };
      if ("miss" in found) {
        this.#missed.set(given, { key, miss: found.miss });
        misses.push(given);
      } else {
        const facts = { cache: { key, origin: found.origin } };
        hits.push({ ...found.take(given), given, facts });
      }
    }
    if (misses.length > 0) this.#real.give(misses);
    if (hits.length > 0) this.#handlers.onOutcomes(hits);
  }

  #keepOut(given: SlotAttempt, why: UnstoredReason): void {
    const facts = this.#missed.get(given);
    if (facts) facts.unstored = why;
  }

  #computed(outcome: SlotOutcome): SlotOutcome {
    const { given, code, facts } = outcome;
    const cache = this.#missed.get(given);
    if (!cache || (code & ~storedBit) !== 0) return outcome;
    // A hit would not write the task's files again.
    const { stamps, hasDirectory } = unsentFiles(given);
    if (hasDirectory || stamps !== this.#unsent.get(given)?.stamps) {
      if (given.job.featureLevel < namedFilesLevel) return outcome;
      cache.unstored = "files";
    }
    const unstored = this.#unstoredByName.get(given.job.task) ?? this.#unstoredByName.get("");
    return { ...outcome, facts: { ...facts, cache: { ...(unstored && { unstored }), ...cache } } };
  }

  /**
   * An attempt whose lookup is in flight is kept, as if it were running. Otherwise, with a slow leader, it would be
   * dropped and looked up again forever.
   */
  drop(): void {
    this.#real.drop();
  }

  cancel(given: SlotAttempt, code: number, graceMs: number): void {
    if (!this.#asking.delete(given)) return this.#real.cancel(given, code, graceMs);
    queueMicrotask(() => this.#handlers.onOutcomes([unstartedItem(given, code)]));
  }

  sleep(given: SlotAttempt, on: boolean): void {
    this.#real.sleep?.(given, on);
  }

  stall(given: SlotAttempt, on: boolean): void {
    this.#real.stall?.(given, on);
  }

  stop(force: boolean): void {
    this.#real.stop(force);
  }
}
