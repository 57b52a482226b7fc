// Finds a responsive address of a remote cluster, or explains why there is none.

import { isSilence, slowMasterHint } from "../client/transport.ts";
import { delay } from "../lib/abort.ts";
import { asError } from "../lib/as-error.ts";
import { isLoopback } from "../lib/tls/dialer.ts";
import { DialRefused } from "../lib/tls/opening.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { Environment, Located } from "./locate.ts";

interface ReachOptions {
  /** How long to retry addresses that fail at once. */
  readonly retryMs: number;
  /** How long to retry an address that accepts connections, but is too slow to open them. */
  readonly slowMs?: number | undefined;
  readonly env: Environment;
  readonly signal?: AbortSignal | undefined;
}

/** The head start of each address over the next. */
const staggerMs = 200;

/**
 * Returns the masters, beginning with the first that proves to have the cluster's key. The addresses are tried
 * concurrently, because a machine that is off would otherwise cost every command a full timeout.
 */
export async function reach(cluster: Located, options: ReachOptions): Promise<string[]> {
  const { masters, dialer } = cluster;
  const done = new AbortController();
  const begin = performance.now();
  const { retryMs, slowMs = retryMs } = options;
  const tries = masters.map(async (url, position) => {
    const signal = AbortSignal.any([done.signal, ...(options.signal ? [options.signal] : [])]);
    for (let waitMs = position * staggerMs; ; waitMs = staggerMs) {
      await delay(waitMs, signal);
      try {
        (await dialer.dial(new URL(url), signal)).destroy();
        return url;
      } catch (error) {
        const isOver = performance.now() - begin >= (isSilence(error) ? slowMs : retryMs);
        if (error instanceof DialRefused || isOver) throw error;
      }
    }
  });
  try {
    return [...new Set([await Promise.any(tries), ...masters])];
  } catch (error) {
    options.signal?.throwIfAborted();
    throw notReached(
      cluster,
      error instanceof AggregateError ? error.errors : [error],
      options.env,
    );
  } finally {
    done.abort();
  }
}

/** Takes the errors of the masters' addresses, in their order. */
export function notReached(
  { masters, isJoined }: Pick<Located, "masters" | "isJoined">,
  errors: readonly unknown[],
  env: Environment,
): SkeinError {
  const moved = isJoined ? " If the cluster has moved: `skein join NEW-ADDRESS`." : "";
  const refused = errors.find((error) => error instanceof DialRefused);
  if (refused) return new SkeinError(refused.code, refused.message, { hint: refused.hint + moved });
  const urls = masters.map((url) => new URL(url));
  const slow = errors.find(isSilence);
  const cause = asError(slow ?? errors[0]);
  const [why, advice] = explain(cause, urls[0]);
  const message = `No master is reachable at ${urls.map(({ host }) => host).join(", ")}: ${why}.`;
  if (slow) return new SkeinError("unreachable", message, { cause, hint: slowMasterHint });
  // Only the variable's name is shown, because its value may contain a password.
  const variable = Object.keys(env).find((name) => /^(https?|all)_proxy$/i.test(name) && env[name]);
  const proxy = variable
    ? ` ${variable} is set, but Skein does not support HTTP proxies yet: it requires a direct connection.`
    : "";
  return new SkeinError("unreachable", message, { cause, hint: advice + moved + proxy });
}

function explain(
  { code = "", message }: NodeJS.ErrnoException,
  url: URL | undefined,
): [string, string] {
  const host = url?.hostname.replace(/^\[|\]$/g, "") ?? "";
  const isHere = host === "localhost" || isLoopback(host);
  const firewall = isHere ? "" : `Is a firewall blocking TCP port ${url?.port || "443"}?`;
  switch (code) {
    case "ECONNREFUSED":
      return ["connection refused", `Is a master running there with --listen? ${firewall}`.trim()];
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return ["the host name cannot be resolved", "Check its spelling, or use the IP address."];
    case "EHOSTUNREACH":
    case "ENETUNREACH":
      return ["no route to host", `Is the host up and reachable from this machine? ${firewall}`];
    default:
      return [
        message || code,
        firewall || "The master on this machine may be overloaded. Retry later.",
      ];
  }
}
