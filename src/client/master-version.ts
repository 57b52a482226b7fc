// Refuses a master that is older than this client supports. It could ignore a parameter, or omit a required field.
//
// Masters since 0.12.0 send their version in every response, so they need no extra request. Any other master is either
// 0.11.0 or too old, and is asked for its version once, before its response is used. Asking before the first request
// would add a round trip to every short program, so the first requests do reach an old master, but later ones do not.

import { SkeinError } from "../protocol/errors.ts";
import { versionHeader } from "../protocol/headers/own-headers.ts";
import { isSuccess, type Head } from "../protocol/responses.ts";
import { producerPaths } from "../protocol/producer-paths.ts";
import type { TransportResponse } from "./transport.ts";

const versionMin = "0.11.0";
const versionPath = producerPaths.version;

/** A complete response is waiting for this version check, so a hung master must not delay it for long. */
const askMs = 2_000;

type Get = (
  url: string,
  signal: AbortSignal,
) => Promise<Pick<TransportResponse, "status" | "header" | "text">>;

interface Request {
  readonly method: string;
  readonly path: string;
}

export class MasterVersions {
  readonly #get: Get;
  /** The version checks that are pending or have passed. */
  readonly #asked = new Map<string, Promise<void>>();
  /** The version of each master that was too old when it last responded. */
  readonly #tooOld = new Map<string, string>();

  constructor(get: Get) {
    this.#get = get;
  }

  /** Asks a master that was too old again, because it may have been upgraded. Otherwise it returns no promise. */
  beforeRequest(origin: string, { path }: Request): Promise<void> | undefined {
    return this.#tooOld.has(origin) ? this.#check(origin, path, false) : undefined;
  }

  /** Returns a promise only if the response names no version. */
  afterResponse(origin: string, { method, path }: Request, head: Head): Promise<void> | undefined {
    // Every master sends its age. A mock does not, and neither it nor a mounted dashboard has a version to ask for.
    if (head.header(versionHeader) || !head.header("skein-age-ms")) return undefined;
    return this.#check(origin, path, method !== "GET" && head.status < 300);
  }

  async #check(origin: string, path: string, wasAccepted: boolean): Promise<void> {
    if (path.startsWith(versionPath)) return;
    const asked = this.#asked.get(origin) ?? this.#ask(origin);
    this.#asked.set(origin, asked);
    // An outage proves nothing about the version, and must not discard a response that has arrived. The next call asks
    // again.
    await asked.catch(() => this.#asked.delete(origin));
    const version = this.#tooOld.get(origin);
    if (version === undefined) return;
    this.#asked.delete(origin);
    const effect = wasAccepted ? " The request may have taken effect." : "";
    const message = `The master at ${origin} runs Skein ${version}, but this client needs ${versionMin} or later.`;
    throw new SkeinError("not_yet", message + effect, {
      hint: "Upgrade the masters first. Until then, use the client or CLI of their version.",
    });
  }

  async #ask(origin: string): Promise<void> {
    const response = await this.#get(origin + versionPath, AbortSignal.timeout(askMs));
    const text = await response.text();
    if (response.status >= 500) throw new Error(text);
    // A proxy may block the route, and a token may lack the right to it. Neither shows that the master is too old.
    if (!isSuccess(response)) return;
    const { version }: { version: string } = JSON.parse(text);
    const isTooOld = version.localeCompare(versionMin, "en", { numeric: true }) < 0;
    if (isTooOld) this.#tooOld.set(origin, version);
    else this.#tooOld.delete(origin);
  }
}
