// The cluster of a command with --database. Its transport repeats the look-up when an address fails or the token
// expires, so a command that keeps running follows the masters. It reads the database at no other time.

import { endpoints } from "../../protocol/endpoints.ts";
import { onlyFromMaster } from "../../client/transport.ts";
import type { Transport, TransportRequest, TransportResponse } from "../../client/transport.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { DialRefused } from "../../lib/tls/opening.ts";
import { httpTransportBy } from "../../link/http-transport.ts";
import { signatureHeader } from "../../master/access/derivation.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Environment } from "../../sdk/locate.ts";
import { usageError } from "../text/errors.ts";
import { databaseUrlOf } from "./database-url.ts";
import { hashOfToken } from "./invitation.ts";
import { lookUpForCli, type CliAccess } from "./look-up.ts";

interface OtherSources {
  readonly url?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly data?: string | undefined;
}

/** The least time between the look-ups for addresses that fail. */
const pauseMs = 1_000;
/** As long as any other change is retried. */
const registerMs = 30_000;

export async function findByDatabase(flag: string | true, others: OtherSources, env: Environment) {
  const url = databaseUrlOf(flag, env);
  checkAlone(others, env);
  const access = await lookUpForCli({ url }, env);
  const { masters, token, pin } = access;
  return {
    masters,
    token,
    dialer: new Dialer({ pin }),
    listens: pin !== undefined,
    hint: "Check that `skein master --database` is running.",
    follower: new Follower(access, url, env),
  };
}

/** A guess could change the wrong cluster. */
function checkAlone({ url, tokenFile, data }: OtherSources, env: Environment): void {
  const all = {
    "--url": url,
    "--token-file": tokenFile,
    "--data": data,
    SKEIN_URL: env["SKEIN_URL"],
  };
  const [other] = Object.entries(all).find(([, value]) => value) ?? [];
  if (other === undefined) return;
  throw usageError(
    `--database cannot be combined with ${other}.`,
    "Use only one of them. The database provides both the address and the token.",
  );
}

export class Follower {
  readonly #url: string;
  readonly #env: Environment;
  /** The addresses that have failed. Requests to one that is no longer published are redirected to a published address. */
  readonly #failed = new Set<string>();
  #access: CliAccess;
  #send: Transport;
  #pendingLookUp: Promise<void> | undefined;
  #polledAt = -Infinity;

  constructor(access: CliAccess, url: string, env: Environment) {
    this.#access = access;
    this.#url = url;
    this.#env = env;
    this.#send = transportFor(access);
  }

  get access(): CliAccess {
    return this.#access;
  }

  readonly transport: Transport = async (request) => {
    const used = this.#access;
    const response = await this.#sendOnce(request);
    const needsRegistration = response.status === 403 && used.isPending;
    if (response.status !== 401 && !needsRegistration) return response;
    if (needsRegistration) await this.#lookUp(registerMs);
    else if (used === this.#access) await this.#lookUpOnce().catch(retriedIfTransient);
    if (!needsRegistration && used.token === this.#access.token) return response;
    // Only the caller can open the body again.
    if (request.stream) throw new Error("the token was renewed");
    return this.#sendOnce(request);
  };

  /** Looks up the masters' addresses again. Errors are ignored, because the caller has its own failure to report. */
  async refresh(): Promise<void> {
    if (performance.now() - this.#polledAt >= pauseMs) await this.#lookUpOnce().catch(() => {});
  }

  async #sendOnce(request: TransportRequest): Promise<TransportResponse> {
    const { origin: wanted } = new URL(request.url);
    const path = request.url.slice(wanted.length);
    const origin = this.#originFor(wanted);
    const headers = { ...request.headers, ...this.#credentials(request, path) };
    try {
      return await onlyFromMaster(await this.#send({ ...request, url: origin + path, headers }));
    } catch (cause) {
      if (request.signal?.aborted) throw cause;
      this.#failed.add(origin);
      await this.refresh();
      // Another program may now listen at a master's old address. Wrap the error, because callers do not retry
      // DialRefused.
      throw cause instanceof DialRefused ? new Error(cause.message) : cause;
    }
  }

  #originFor(wanted: string): string {
    const { masters, isPublic } = this.#access;
    const isGone = (isPublic || this.#failed.has(wanted)) && !masters.includes(wanted);
    return isGone ? (masters[0] ?? wanted) : wanted;
  }

  #credentials({ method, body }: TransportRequest, path: string): Record<string, string> {
    const { token, derivation } = this.#access;
    const authorization = `Bearer ${token}`;
    const createsToken = method === "POST" && path === endpoints.makeToken.path;
    if (!createsToken || typeof body !== "string") return { authorization };
    // The cast is safe, because this command wrote the body.
    const terms = JSON.parse(body) as Record<string, unknown>;
    return { authorization, [signatureHeader]: derivation.signTerms(hashOfToken(token), terms) };
  }

  #lookUpOnce(): Promise<void> {
    return (this.#pendingLookUp ??= this.#lookUp().finally(() => {
      this.#pendingLookUp = undefined;
      this.#polledAt = performance.now();
    }));
  }

  async #lookUp(insistMs?: number): Promise<void> {
    const held = this.#access.generation;
    const next = await lookUpForCli({ url: this.#url, held, insistMs }, this.#env);
    const { pin, databaseId } = this.#access;
    if (next.pin !== pin || next.databaseId !== databaseId) this.#send = transportFor(next);
    this.#access = next;
  }
}

function transportFor({ pin, databaseId }: CliAccess): Transport {
  return httpTransportBy(new Dialer({ pin }, { id: databaseId }));
}

/** A caller retries every error of its transport, except a SkeinError. */
function retriedIfTransient(error: unknown): never {
  throw error instanceof SkeinError && error.code === "unreachable"
    ? new Error(error.message)
    : error;
}
