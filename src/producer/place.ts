// Finds the addresses and the token of a producer, and rejects those with which `fetch` would expose the token.

import { passUrlName, tokenTraits } from "../protocol/access/token.ts";
import { invalid } from "../protocol/errors.ts";

export interface ClusterAddress {
  readonly origins: readonly string[];
  readonly token: string;
}

/** @throws SkeinError `invalid`. Its message repeats no setting, because a token may be in the wrong one. */
export function findPlace(given: {
  url?: string | undefined;
  token?: string | undefined;
}): ClusterAddress {
  const urls = given.url || variable("SKEIN_URL") || "";
  const token = (given.token || variable("SKEIN_TOKEN") || "").trim();
  const origins = [...new Set(urls.match(/[^\s,]+/g)?.map(originOf))];
  if (origins.length === 0 || token === "") {
    const missing = origins.length === 0 ? "address" : "token";
    throw invalid(
      `The producer has no ${missing}.`,
      "Set SKEIN_URL and SKEIN_TOKEN, which `skein token create NAME --role producer` prints, or pass url and token.",
    );
  }
  if (!/^[!-~]+$/.test(token)) throw invalid("The token is malformed.", "Copy it again.");
  const { hasPin, isPass } = tokenTraits(token);
  // The address of a command's pass is a tunnel of its worker, which checks the pin.
  const isTunnelled = isPass && urls === variable(passUrlName);
  if (hasPin && !isTunnelled) {
    throw invalid(
      "This token has a pin, which fetch cannot verify. The token was not sent.",
      "Use createWorker().jobs or connect(), which accept any token. Or create one with --via URL or --role producer.",
    );
  }
  const exposed = origins.find((origin) => origin.startsWith("http:") && !isPlainLoopback(origin));
  if (exposed !== undefined && variable("SKEIN_ALLOW_PLAIN_HTTP") !== "1") {
    throw invalid(
      `${exposed} is not a loopback address, and plain HTTP would expose the token. The token was not sent.`,
      "Use https. If your own tunnel protects this connection, set SKEIN_ALLOW_PLAIN_HTTP=1.",
    );
  }
  return { origins, token };
}

export function variable(name: string): string | undefined {
  // This layer has no types for Node, and some runtimes have no `process`.
  const { process, Deno } = globalThis as {
    process?: { env?: Record<string, string | undefined> };
    Deno?: { env: { get(name: string): string | undefined } };
  };
  try {
    return process?.env?.[name] ?? Deno?.env.get(name);
  } catch {
    // Deno throws without --allow-env. The options may still say all that is needed.
    return undefined;
  }
}

export function isPlainLoopback(origin: string): boolean {
  return /^http:\/\/(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/.test(origin);
}

/** As for `connect`, an address without a scheme means https and port 7420. */
function originOf(address: string): string {
  const port = /:\d+$/.test(address) ? "" : ":7420";
  const text = address.includes("://") ? address : `https://${address}${port}`;
  // A token is a valid host name, so it would otherwise be sent to a name server.
  const url = URL.canParse(text) && !text.includes("skn_") ? new URL(text) : undefined;
  if (url && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`) return url.origin;
  throw invalid(
    "The producer's address is not valid.",
    "Set SKEIN_URL to https://HOST:PORT, without a path or a password. Separate addresses with commas.",
  );
}
