// Bounds the searches (lists, counts, summaries and charts) that clients have queued at the archive's thread.
//
// That thread serves results and enqueues from the same queue, and still runs a read whose request has timed out.
// So a search counts until the archive has finished it, or each retry would lengthen the queue. The rest of its
// request does not count: a stalled journal must keep causing `stalled`, on which a client fails over.

import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";

export class Searches {
  #unfinished = 0;

  /** @throws SkeinError `overloaded` */
  async run<T>(search: () => Promise<T>): Promise<T> {
    if (this.#unfinished >= limits.searchesMax) {
      const message = `${limits.searchesMax} searches are already waiting for this master's archive.`;
      throw new SkeinError("overloaded", message, { retryAfter: 1 });
    }
    this.#unfinished++;
    try {
      return await search();
    } finally {
      this.#unfinished--;
    }
  }
}
