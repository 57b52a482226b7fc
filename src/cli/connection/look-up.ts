// The look-up: from the URL of a database to the masters' addresses and a derived token (D22).
//
// - The cluster's own token stays in this process, on a private network too. It only signs and derives.
// - An unresponsive master gets the full connection timeout, unless the database publishes other masters meanwhile.
// - Nothing depends on this machine's clock.
// - An error is `unreachable`, and so transient, if it can be fixed at the masters or their router.

import { Caller } from "../../client/calls.ts";
import type { TransportResponse } from "../../client/transport.ts";
import { delay } from "../../lib/abort.ts";
import { backoffMs, upperHalf } from "../../lib/backoff.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { dialMs } from "../../lib/tls/opening.ts";
import { httpTransportBy } from "../../link/http-transport.ts";
import { derivedPath, signatureHeader, type Generations } from "../../master/access/derivation.ts";
import { readPublished, type Published } from "../../master/access/published.ts";
import { formatToken, parseToken } from "../../protocol/access/token.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Environment } from "../../sdk/locate.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import { reach } from "../../sdk/reach.ts";

export interface AppLookUp {
  readonly url: string;
  readonly app: string;
  /** The token of a running worker. It is never replaced, so that a revocation stops the worker. */
  readonly token?: string | undefined;
}

export interface CliAccess extends Published {
  readonly token: string;
  readonly generation: string;
  /** The cluster could not register the token, which may only read until then. */
  readonly isPending: boolean;
}

/** Longer than a handover among healthy masters. */
const privateRetryMs = 3_000;
/** Behind a router, the handover may begin only after several seconds of these requests (L14). */
const publicRetryMs = 10_000;
/** How much longer the last try may take. */
const responseMs = 5_000;
/** A new leader waits 15 s for a worker before it gives that worker's jobs to others, so the limit is well below that. */
const rereadBackoff = { firstMs: 2_000, maxMs: 4_000 };
/** The generation to register can change during the look-up: on the hour, and after a revocation. */
const registrationsMax = 3;

export async function lookUpForApp({ url, app, token }: AppLookUp, env: Environment) {
  const held = parseToken(token ?? "")?.secret;
  const read = () => readPublished({ url, env, awaitsPromotion: true });
  const visit = await Visit.begin(read, app, env);
  const { pin, derivation, databaseId } = visit.published;
  // This also shows that the masters are those of this database.
  const generations = await visit.read();
  const secret = held ?? derivation.secret(app, await visit.register(generations));
  return { masters: visit.published.masters, token: formatToken({ secret, pin }), databaseId };
}

export interface CliLookUp {
  readonly url: string;
  /** The generation that a running command has. If it was revoked, it is not replaced. */
  readonly held?: string | undefined;
  /** Waits this long for a registration, and then fails. By default, the command continues without one. */
  readonly insistMs?: number | undefined;
}

export async function lookUpForCli(
  { url, held, insistMs }: CliLookUp,
  env: Environment,
): Promise<CliAccess> {
  const givenToken = () => secretVariable(env, "SKEIN_TOKEN");
  // A running command has reached the primary by this URL before.
  const awaitsPromotion = held !== undefined;
  const read = () => readPublished({ url, env, givenToken, awaitsPromotion });
  const visit = await Visit.begin(read, undefined, env);
  const { published } = visit;
  const accessBy = (generation: string, isPending = false) => {
    const secret = published.derivation.secret(undefined, generation);
    const token = formatToken({ secret, pin: published.pin });
    return { ...published, token, generation, isPending };
  };
  const found = await visit.read(held);
  if (held !== undefined && found.isRevoked) return accessBy(held);
  try {
    return accessBy(await visit.register(found, insistMs));
  } catch (error) {
    // `skein status` is needed most when the cluster cannot write. But only revocable tokens may cross a router.
    const generation = found.valid ?? (published.isPublic ? undefined : found.due);
    if (insistMs !== undefined || generation === undefined) throw error;
    return accessBy(generation, found.valid === undefined);
  }
}

/** The requests of one look-up. */
class Visit {
  /** The first of its masters has accepted a connection. */
  readonly published: Published;
  readonly #app: string | undefined;
  readonly #dialer: Dialer;

  private constructor(published: Published, app: string | undefined, dialer: Dialer) {
    this.published = published;
    this.#app = app;
    this.#dialer = dialer;
  }

  static async begin(read: () => Promise<Published>, app: string | undefined, env: Environment) {
    for (let published = await read(); ;) {
      const dialer = new Dialer({ pin: published.pin });
      const cluster = { masters: published.masters, dialer, token: "" };
      const over = new AbortController();
      const { signal } = over;
      const outcome = await Promise.race([
        reach(cluster, { retryMs: 0, env, signal }).catch(explaining(published)),
        whenMoved(published, read, signal),
      ]).finally(() => over.abort());
      if (Array.isArray(outcome)) return new Visit({ ...published, masters: outcome }, app, dialer);
      published = outcome;
    }
  }

  read(generation?: string): Promise<Generations> {
    return this.#send("GET", generation).catch(explaining(this.published));
  }

  /** Returns a valid generation, after registering the one that is due. */
  async register(first: Generations, retryMs?: number): Promise<string> {
    let found = first;
    for (let tries = 0; found.due !== undefined && tries < registrationsMax; tries++)
      found = await this.#send("POST", found.due, retryMs).catch(explaining(this.published));
    if (found.valid !== undefined) return found.valid;
    throw new SkeinError("unreachable", "The token was revoked while it was being registered.", {
      hint: "Try again.",
    });
  }

  async #send(method: "GET" | "POST", generation: string | undefined, insistMs?: number) {
    const { derivation, databaseId, isPublic, masters } = this.published;
    const retryMs = insistMs ?? (isPublic ? publicRetryMs : privateRetryMs);
    const proof = derivation.proof(method, { app: this.#app, databaseId, generation });
    const transport = httpTransportBy(this.#dialer);
    const caller = new Caller({ masters, token: proof, transport, accepts: () => !isPublic });
    const read = async (response: TransportResponse) => {
      const body = await response.text();
      if (response.header(signatureHeader) !== derivation.signResponse(proof, body))
        throw new SkeinError("unauthorized", "The response was not signed by a master.");
      // The cast is safe, because a master of this cluster wrote the body.
      return JSON.parse(body) as Generations;
    };
    const signal = AbortSignal.timeout(Math.max(retryMs + responseMs, dialMs));
    try {
      return await caller.call(
        { method, path: derivedPath, isText: true },
        { retryMs, signal },
        read,
      );
    } catch (error) {
      throw signal.aborted ? new SkeinError("unreachable", "No master responded in time.") : error;
    } finally {
      transport.close();
    }
  }
}

/** Resolves when the database names an address that it did not name before. */
async function whenMoved(
  { masters }: Published,
  read: () => Promise<Published>,
  signal: AbortSignal,
): Promise<Published> {
  for (let tries = 0; ; tries++) {
    await delay(backoffMs(tries, rereadBackoff, upperHalf), signal);
    const next = await read().catch((error: unknown) => {
      // The known addresses may work although the database is down. A refused login must not be repeated.
      if (!(error instanceof SkeinError && error.code === "unreachable")) throw error;
    });
    if (next?.masters.some((one) => !masters.includes(one))) return next;
  }
}

function explaining(published: Published): (cause: unknown) => never {
  return (cause) => {
    if (!(cause instanceof SkeinError) || cause.code === "conflict") throw cause;
    const [why, hint] = reasonAndRemedy(cause, published);
    // A router's error text is not a complete sentence.
    const sentence = /[.?!]$/.test(why) ? why : `The request failed: ${why}.`;
    const message = `Skein cannot use the masters at ${published.masters.join(", ")}, which it found in ${published.address}. ${sentence}`;
    throw new SkeinError("unreachable", message, { hint, cause });
  };
}

function reasonAndRemedy(
  { code, message, hint, kind }: SkeinError,
  { isPublic, pin }: Published,
): readonly [string, string] {
  const start = "Check that `skein master --database` is running on this database";
  const route = `${start}, and that its SKEIN_PUBLIC_URL or --public-url leads to its PORT.`;
  if (code === "invalid") {
    return [
      "They use another database. Either this one is a copy, as from a dump or a branch, or a copy's master has taken their address.",
      "Check the URL, and run `skein master --database` with it. A copy contains the original's unfinished jobs and schedules, which would run again. To start a copy empty, first drop Skein's schema in the copy.",
    ];
  }
  if (code === "other_cluster" && isPublic) {
    return [
      message,
      "Give the router a certificate for that name, or add its CA to NODE_EXTRA_CA_CERTS. NODE_TLS_REJECT_UNAUTHORIZED has no effect.",
    ];
  }
  // The pin has shown that they are this cluster's masters, but they do not know the route.
  if (code === "unauthorized" && pin !== undefined)
    return ["They run a version older than 0.11.0.", "Upgrade the masters."];
  if (code === "unauthorized")
    return [
      "Another cluster or program responds there, or a master older than 0.11.0.",
      isPublic ? route : `${start}.`,
    ];
  const isFromMaster = kind.retryable || code === "not_yet" || code === "journal_full";
  if (isFromMaster && code !== "unreachable") return [message, hint];
  const network = `${start}. If this machine is outside its private network, start it with --public-url https://….`;
  return [message, isPublic ? route : network];
}
