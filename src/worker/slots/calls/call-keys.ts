// Gives each enqueue of a try the key that it had in the earlier tries, and that no other enqueue has (I24).
//
// A key is derived from the job's content and from its rank among identical jobs. It never depends on a position,
// because a retry may see a shorter list. Jobs are stored under these keys, so their derivation must not change in
// later versions.

import { hash } from "node:crypto";
import { fitsStack } from "../../../text/exact-json.ts";
import { canonicalText } from "../../../values/same-value.ts";
import { hasTagKey, namedInput } from "../../../values/sent-value.ts";
import type { JobToEnqueue } from "./slot-sdk.ts";

/** The same length as a random id. */
const keyChars = 32;
/** A number takes much less memory than a string. Two jobs that share a counter still get different keys. */
const counterChars = 13;

export function digestOf(text: string): string {
  return hash("sha256", text).slice(0, keyChars);
}

/**
 * Only the options that say whose work a job is are part of its identity. The others, such as a time, a priority or a
 * label with the attempt's number, may vary between tries. A date counts as its text, as it did in 0.11.0.
 *
 * @throws SkeinError `bad_input`, in which `what` names the input
 */
export function identityOf(job: JobToEnqueue, what = "The input"): string {
  const { task, id, tenant, queue, unique, concurrency } = job;
  const { json } = namedInput(job.input, what);
  // Such an id stands for one job of its tenant, whatever the input is.
  if (id !== undefined && !job.reuseId) return JSON.stringify([task, id, tenant]);
  const owner = JSON.stringify([task, id, tenant, queue, unique, concurrency?.key]);
  // The master refuses a deeper input.
  if (!fitsStack(json)) return owner + json;
  // A database or an API may return the fields of an object in any order.
  return owner + canonicalText(JSON.parse(json, hasTagKey(json) ? withoutErrors : undefined));
}

/** A replayed error is masked, and may have other fields than the one that was thrown. */
function withoutErrors(_key: string, value: unknown): unknown {
  return Object(value).$skein === "Error" ? { $skein: "Error" } : value;
}

/** Numbers the occurrences of each identity, starting at 0. */
export class Ranks {
  readonly #counts = new Map<number, number>();

  next(digest: string): number {
    const counter = Number.parseInt(digest.slice(0, counterChars), 16);
    const rank = this.#counts.get(counter) ?? 0;
    this.#counts.set(counter, rank + 1);
    return rank;
  }
}

/** The keys of one step, or of the code outside steps, since the last checkpoint. */
export class CallKeys {
  readonly #seed: string;
  readonly #ranks = new Ranks();
  /** The keys of the jobs whose calls have thrown, by their digests. A task that catches the error may try them again. */
  readonly #unused = new Map<string, Set<string>>();
  /** All keys of each call that has thrown, in case the task repeats the entire list. */
  readonly #thrown = new Map<string, readonly string[]>();

  constructor(seed: string) {
    this.#seed = seed;
  }

  digestOf(identity: string): string {
    return digestOf(this.#seed + identity);
  }

  next(digest: string): string {
    const [unused] = this.#unused.get(digest) ?? [];
    if (unused !== undefined) return this.#claim(digest, unused);
    const rank = this.#ranks.next(digest);
    return rank === 0 ? digest : digestOf(`${digest}#${rank}`);
  }

  /** Returns the keys for the jobs of one call. */
  take(jobs: readonly JobToEnqueue[], digests: readonly string[]): readonly string[] {
    if (this.#unused.size > 0) {
      // The error of a failed enqueue advises the caller to repeat the enqueue with its id.
      for (const { id, ...job } of jobs)
        if (id !== undefined) this.#claim(this.digestOf(identityOf(job)), id);
    }
    const list = this.#thrown.size > 0 ? digestOf(digests.join()) : "";
    const earlier = this.#thrown.get(list);
    this.#thrown.delete(list);
    return digests.map((digest, i) => {
      const key = earlier?.[i];
      return key === undefined ? this.next(digest) : this.#claim(digest, key);
    });
  }

  /** Call this when a call has thrown. `failed` are the indexes of the jobs that have no answer. */
  giveBack(digests: readonly string[], keys: readonly string[], failed: readonly number[]): void {
    if (digests.length > 1) this.#thrown.set(digestOf(digests.join()), keys);
    for (const index of failed) {
      const [digest = "", key = ""] = [digests[index], keys[index]];
      this.#unused.set(digest, (this.#unused.get(digest) ?? new Set<string>()).add(key));
    }
  }

  #claim(digest: string, key: string): string {
    const unused = this.#unused.get(digest);
    if (unused?.delete(key) && unused.size === 0) this.#unused.delete(digest);
    return key;
  }
}
