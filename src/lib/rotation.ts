// Chooses between credentials that were just read from their files and those that the server last accepted.
//
// A rotation is not atomic. A file may be half written, the two files of a pair may change one after the other, and
// the server may learn of the new credentials later than the files. The old ones therefore remain as a fallback.

import { isDeepStrictEqual } from "node:util";

export class Rotation<Credentials> {
  #accepted: Credentials;

  constructor(first: Credentials) {
    this.#accepted = first;
  }

  get accepted(): Credentials {
    return this.#accepted;
  }

  /** Tries `fresh`, and then the accepted credentials. If the server refuses both, rejects with its first refusal. */
  async use<Result>(
    fresh: Credentials,
    attempt: (credentials: Credentials) => Promise<Result>,
    isRefusal: (error: unknown) => boolean,
  ): Promise<Result> {
    const before = this.#accepted;
    if (isDeepStrictEqual(fresh, before)) return attempt(before);
    try {
      const result = await attempt(fresh);
      this.#accepted = fresh;
      return result;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      return attempt(before).catch((second: unknown) => {
        throw isRefusal(second) ? error : second;
      });
    }
  }
}
