// Finds the addresses and the token of a producer, and rejects those with which `fetch` would expose the token.

import { resolveCluster, type ClusterSettings } from "../client/resolver.ts";
import { taskTokenUrlName, tokenTraits } from "../protocol/access/token.ts";
import { invalid } from "../protocol/errors.ts";

export interface ClusterAddress {
  readonly origins: readonly string[];
  readonly token: string;
}

const caller = {
  name: "The producer",
  hint: "Set SKEIN_URL and SKEIN_TOKEN, which `skein token create NAME --role producer` prints, or pass url and token.",
};

/** @throws SkeinError `invalid`, `unauthorized` */
export function findAddress(options: ClusterSettings): ClusterAddress {
  const { masters: origins, token } = resolveCluster(options, { variable }, caller);
  const { hasPin, isTaskToken } = tokenTraits(token);
  // The address of a command's task token is a tunnel of its worker, which checks the pin.
  const isTunnelled = isTaskToken && origins.join() === variable(taskTokenUrlName);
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
