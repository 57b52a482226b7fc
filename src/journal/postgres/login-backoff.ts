// Delays the logins of all of a master's connections after the server has refused one (J14).
//
// Poolers ban an address after a few failed logins, which would also lock out the applications that share it.
// Supabase's bans it after ten in 150 s.

import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../lib/clock.ts";
import { failureKindOf } from "./errors.ts";

const refusalsMax = 5;
const windowMs = 150_000;
const pauses = { firstMs: 2_000, factor: 4, maxMs: 40_000 };
/** How long a login waits for the result of the previous login, which may hang if its host has vanished. */
const turnMs = 1_000;

export const backoffAdvice = `A master repeats a refused login at most ${refusalsMax} times in ${windowMs / 1000} s.`;

/** One login may be refused several times: with and without TLS, and with new and old credentials. */
type LogIn<Result> = (onRefusal: () => void) => Promise<Result>;

interface Wait {
  readonly credentials: unknown;
  readonly error: unknown;
  readonly pauseMs: number;
  until: number;
}

export class LoginBackoff {
  readonly #clock: Clock;
  /** The times of the latest refusals, oldest first. */
  #refusedAt: readonly number[] = [];
  #wait: Wait | undefined;
  #previous: Promise<unknown> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** During a wait, rejects with the last refusal instead of logging in, unless the credentials have changed. */
  run<Result>(credentials: unknown, logIn: LogIn<Result>): Promise<Result> {
    const turn = new Promise<void>((resolve) => {
      const cancel = this.#clock.after(turnMs, resolve);
      void this.#previous.then(cancel).then(resolve);
    });
    const result = turn.then(() => this.#try(credentials, logIn));
    this.#previous = Promise.allSettled([result]);
    return result;
  }

  async #try<Result>(credentials: unknown, logIn: LogIn<Result>): Promise<Result> {
    if (!isDeepStrictEqual(credentials, this.#wait?.credentials)) this.#wait = undefined;
    const wait = this.#wait;
    if (wait && this.#clock.now() < wait.until) throw wait.error;
    // The other connections keep waiting, however long this login takes.
    if (wait) wait.until = Infinity;
    let refusals = 0;
    try {
      return await logIn(() => refusals++);
    } catch (error) {
      // A failed check of the server's certificate has sent no login, and may end with a failover.
      if (refusals > 0 && failureKindOf(error) === "refused") {
        const pauseMs = wait
          ? Math.min(wait.pauseMs * pauses.factor, pauses.maxMs)
          : pauses.firstMs;
        const until = Math.max(this.#clock.now() + pauseMs, this.#count(refusals));
        this.#wait = { credentials, error, pauseMs, until };
      }
      throw error;
    } finally {
      if (this.#wait === wait) this.#wait = undefined;
    }
  }

  /** Records refusals, and returns the time from which the window has room for as many again. */
  #count(refusals: number): number {
    const added = Array.from({ length: refusals }, () => this.#clock.now());
    this.#refusedAt = [...this.#refusedAt, ...added].slice(-refusalsMax);
    const room = Math.max(0, refusalsMax - refusals);
    return (this.#refusedAt.at(-room - 1) ?? -Infinity) + windowMs;
  }
}
