// Finds out whether a bucket keeps what Skein deletes. With versioning, a deletion only hides the object, and a
// lifecycle rule has to expire it.

import { StoreUnavailable, type Versioning } from "./object-store.ts";
import { elements, field, type S3Http } from "./s3-http.ts";

const askMs = 3_000;
const againMs = 60_000;

export class S3Versions {
  versioning: Versioning | undefined;
  readonly #http: S3Http;
  readonly #prefix: string;
  #askedAt = -Infinity;

  constructor(http: S3Http, prefix: string) {
    this.#http = http;
    this.#prefix = prefix;
  }

  /** Call this after a write. It sends a request only to a versioned bucket, and at most once a minute. */
  async poll(): Promise<void> {
    if (!this.#http.isVersioned) this.versioning = undefined;
    else if (performance.now() - this.#askedAt >= againMs) {
      this.#askedAt = performance.now();
      this.versioning = (await this.#rules()).some((rule) => expiresVersions(rule, this.#prefix))
        ? "expiring"
        : "kept";
    }
  }

  async #rules(): Promise<string[]> {
    const signal = AbortSignal.timeout(askMs);
    try {
      const call = { method: "GET", query: { lifecycle: "" }, signal } as const;
      return elements(await this.#http.document(call, "LifecycleConfiguration"), "Rule");
    } catch (error) {
      // A bucket without rules responds with an error, and so does one whose rules these keys may not read.
      if (error instanceof StoreUnavailable) return [];
      throw error;
    }
  }
}

/** A rule that selects by tag or size, or retains the newest versions, leaves some objects forever. */
function expiresVersions(rule: string, prefix: string): boolean {
  const isPartial = /<(Tag|ObjectSize\w+|NewerNoncurrentVersions)>/.test(rule);
  const applies = field(rule, "Status") === "Enabled" && prefix.startsWith(field(rule, "Prefix"));
  return applies && !isPartial && rule.includes("<NoncurrentVersionExpiration>");
}
