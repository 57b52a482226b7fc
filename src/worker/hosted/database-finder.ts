// Finds the masters and the token of a hosted worker with the option `database`, and follows masters that move (H11).
//
// - A look-up costs a process. So it runs only when all known addresses have failed or a master has refused the
//   database's id, one at a time, and with a backoff.
//   Nothing is scheduled: the worker's thread and the calls keep asking for as long as they need a master.
// - The known addresses stay in use until a look-up returns others, so nothing waits for the database.
// - A revoked token is replaced only by `start`.

import type { Transport } from "../../client/transport.ts";
import { delay, unlessAborted } from "../../lib/abort.ts";
import { asError } from "../../lib/as-error.ts";
import { backoffMs, upperHalf } from "../../lib/backoff.ts";
import { shownUrl } from "../../locations/journal-url.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { plainTransport, type ClusterFinder, type FinderHost } from "./cluster-finder.ts";
import { lookUp } from "./look-up.ts";
import { checkOneSource, schemaIn } from "./options.ts";
import type { ClusterAccess } from "./thread-wire.ts";
import type { HostedWorkerOptions } from "./types.ts";
import { WatchedTransport } from "./watched-transport.ts";

type Options = HostedWorkerOptions & { readonly database: string };

/** A new leader waits 15 s for a worker before it gives that worker's jobs to others, so the limit is well below that. */
const lookUpBackoff = { firstMs: 1_000, maxMs: 5_000 };
const pauseMsMin = 500;
/** A permanent error may be a refused login, and a pooler bans an address that repeats those (J14). */
const refusalBackoff = { firstMs: 2_000, factor: 4, maxMs: 60_000 };
/** The backoff begins again once no look-up was needed for this long. */
const steadyMs = 15_000;

export class DatabaseFinder implements ClusterFinder {
  readonly source = "database";
  readonly name: string;
  readonly #o: Options;
  readonly #host: FinderHost;
  readonly #lookUp: typeof lookUp;
  #known: ClusterAccess | undefined;
  #transport: WatchedTransport | undefined;
  /** The known token is revoked, or the thread has ended with it. */
  #isSpent = false;
  /** Why the last look-up failed. */
  #failure: Error | undefined;
  #lookingUp: Promise<void> | undefined;
  #child: AbortController | undefined;
  #lookUps = 0;
  #dueAt = -Infinity;
  /** The pause after the last look-up, if that failed permanently. */
  #refusalMs = 0;

  constructor(options: Options, host: FinderHost, runLookUp = lookUp) {
    this.#o = options;
    this.#host = host;
    this.#lookUp = runLookUp;
    this.name = `${shownUrl(options.database)} ${schemaIn(options.database)}`;
  }

  async find(): Promise<ClusterAccess> {
    if (this.#known) return this.#known;
    // The application may have loaded an env file since it created the worker.
    checkOneSource(this.#o);
    await this.#lookUpIfDue(undefined);
    if (!this.#known) throw this.#failure;
    return this.#known;
  }

  async reach(): Promise<ClusterAccess> {
    const { closing } = this.#host;
    // A look-up in progress would bring the old token back.
    if (this.#isSpent) await unlessAborted(Promise.resolve(this.#lookingUp), closing);
    if (this.#isSpent) this.#moveTo(undefined);
    this.#isSpent = false;
    // The cause of a permanent error may just have been fixed.
    if (!this.#known && !isTransient(this.#failure)) this.#dueAt = -Infinity;
    for (;;) {
      closing.throwIfAborted();
      try {
        return await unlessAborted(this.find(), closing);
      } catch (error) {
        if (!isTransient(error)) throw error;
        await delay(Math.max(1, this.#dueAt - performance.now()), closing);
      }
    }
  }

  /** A cluster does not know the token if its database was recreated or restored. The token is then derived again. */
  async relocate(failed: ClusterAccess, isTokenUnknown: boolean) {
    if (failed === this.#known)
      await this.#lookUpIfDue(isTokenUnknown && !this.#isSpent ? undefined : failed.token);
    return this.#known;
  }

  lost(): void {
    this.#isSpent = true;
  }

  /** A call that still needs a master starts another look-up. */
  release(): void {
    this.#child?.abort();
  }

  transportFor(access: ClusterAccess): Transport {
    const onAllFailed = (isTokenUnknown: boolean) => this.relocate(access, isTokenUnknown);
    this.#transport?.close();
    const inner = plainTransport(access, () => void onAllFailed(false));
    this.#transport = new WatchedTransport(access, inner, onAllFailed);
    return this.#transport.send;
  }

  explain(error: SkeinError, access: ClusterAccess): SkeinError {
    if (error.code === "unauthorized") {
      if (access === this.#known) this.lost();
      return new SkeinError(error.code, error.message, { ...error.details, hint: revokedHint });
    }
    if (error.code !== "unreachable") return error;
    const hint = this.#failure
      ? withRemedy(this.#failure)
      : "Check that `skein master --database` is running, and that this machine can reach it.";
    return new SkeinError(error.code, error.message, { cause: error, hint });
  }

  #lookUpIfDue(token: string | undefined): Promise<void> | undefined {
    const overdueMs = performance.now() - this.#dueAt;
    if (this.#lookingUp || overdueMs < 0) return this.#lookingUp;
    if (overdueMs > steadyMs) {
      this.#lookUps = 0;
      this.#failure = undefined;
    }
    // The backoff includes the look-up, which may itself wait seconds for a silent master.
    const dueAt = performance.now() + backoffMs(this.#lookUps++, lookUpBackoff, upperHalf);
    return (this.#lookingUp = this.#run(token).finally(() => {
      this.#lookingUp = undefined;
      const { firstMs, factor, maxMs } = refusalBackoff;
      const isRefused = this.#failure instanceof SkeinError && this.#failure.code === "invalid";
      this.#refusalMs = isRefused ? Math.min(this.#refusalMs * factor || firstMs, maxMs) : 0;
      this.#dueAt = Math.max(dueAt, performance.now() + Math.max(pauseMsMin, this.#refusalMs));
    }));
  }

  async #run(token: string | undefined): Promise<void> {
    const { app, database } = this.#o;
    const { signal } = (this.#child = new AbortController());
    try {
      const found = await this.#lookUp({ app, database, token, signal });
      this.#failure = undefined;
      if (!this.#known || textOf(found) !== textOf(this.#known)) this.#moveTo(found);
    } catch (thrown) {
      const error = asError(thrown);
      const isNews = !isRepeated(error, this.#failure) && !signal.aborted;
      this.#failure = error;
      // Otherwise the callers get the error.
      if (isNews && (this.#known || isTransient(error))) this.#host.warn(withRemedy(error), error);
    }
  }

  /** Requests that wait for a silent address fail here, and are retried at the new ones. */
  #moveTo(access: ClusterAccess | undefined): void {
    this.#known = access;
    this.#transport?.close();
  }
}

export const revokedHint = "Call start again or restart the process, which derives a new token.";

function isTransient(error: unknown): boolean {
  return error instanceof SkeinError && error.code === "unreachable";
}

/** The reports of one outage differ in their counts of tries and seconds. */
function isRepeated(error: Error, last: Error | undefined): boolean {
  const textOf = (one: Error) => withRemedy(one).replaceAll(/\d+/g, "");
  return last !== undefined && textOf(error) === textOf(last);
}

/** Most applications log only the message of a `problem`. */
function withRemedy(error: Error): string {
  return error instanceof SkeinError ? `${error.message} ${error.hint}` : error.message;
}

function textOf({ masters, token, databaseId }: ClusterAccess): string {
  return [token, databaseId, ...masters.toSorted()].join();
}
