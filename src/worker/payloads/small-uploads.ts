// Uploads the small files of commands in groups. One request is under way at a time, and the files that arrive
// meanwhile form the next.
//
// This is only a shortcut. After any failure, each file is uploaded alone, with the retries and the errors of
// upload.ts. That also serves masters before version 0.7.0, which lack the route.

import { setImmediate as nextTurn } from "node:timers/promises";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { MasterHttp } from "./master-http.ts";
import { bytesOf, type ResultSource } from "./upload.ts";

/** After a failure, no group is sent for this long. */
const restMs = 60_000;

interface Waiting {
  readonly source: ResultSource;
  readonly done: (stored: ReadonlySet<string>) => void;
}

export class SmallUploads {
  readonly #http: MasterHttp;
  readonly #signal: AbortSignal;
  readonly #waiting: Waiting[] = [];
  #isSending = false;
  #failedAt = -Infinity;

  constructor(http: MasterHttp, signal: AbortSignal) {
    this.#http = http;
    this.#signal = signal;
  }

  /** Resolves with whether the leader has stored the payload. Never rejects. */
  tryToStore(hash: string, source: ResultSource): Promise<boolean> {
    return new Promise((resolve) => {
      this.#waiting.push({ source, done: (stored) => resolve(stored.has(hash)) });
      if (!this.#isSending) void this.#sendAll();
    });
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    await nextTurn();
    while (this.#waiting.length > 0) {
      const group = this.#waiting.splice(0, limits.smallPayloadsMax);
      const isBackingOff = performance.now() - this.#failedAt < restMs;
      const stored = new Set(isBackingOff ? [] : await this.#send(group).catch(() => []));
      if (!isBackingOff && stored.size === 0) this.#failedAt = performance.now();
      for (const { done } of group) done(stored);
    }
    this.#isSending = false;
  }

  async #send(group: readonly Waiting[]): Promise<readonly string[]> {
    const payloads = group.map(({ source }) => Buffer.from(bytesOf(source)).toString("base64"));
    const body = JSON.stringify({ payloads });
    const answer = await this.#http.request(
      {
        method: "POST",
        path: "/v1/payloads:small",
        // A master that is too old may also answer with a status that is retried forever.
        signal: AbortSignal.any([this.#signal, AbortSignal.timeout(limits.heldMs)]),
        contentType: "application/json",
        bytes: body.length,
        body: () => body,
        leaderOnly: true,
        onFailed: ({ detail }) => {
          throw new SkeinError("internal", detail);
        },
      },
      // The leader's responses are trusted.
      async (response) => (await response.json()) as { hashes: readonly string[] },
    );
    return answer.kind === "ok" ? answer.value.hashes : [];
  }
}
