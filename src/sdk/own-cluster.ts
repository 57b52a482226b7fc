// Decides whether `connect` may start a cluster for a program that has given no address.
//
// Such a cluster accepts jobs, but stops when the program exits. If anything suggests that the program meant to use
// another cluster, `connect` therefore fails, unless the program passes `temporary: true`.

import { once } from "node:events";
import { connect } from "node:net";
import { leftAddresses } from "../locations/master-addresses.ts";
import { SkeinError } from "../protocol/errors.ts";
import { defaultDataDir, type Environment } from "./locate.ts";

interface ClusterChoice {
  readonly url?: string | undefined;
  readonly token?: string | undefined;
  readonly dataDir?: string | undefined;
  readonly temporary?: boolean | undefined;
}

const orOwn = "or pass { temporary: true } to connect() for a cluster that ends with this program.";
const probeMs = 1_000;

/** @throws SkeinError `unreachable` */
export async function checkOwnCluster(asked: ClusterChoice, env: Environment): Promise<void> {
  if (asked.temporary === true) return;
  const refuse = (why: string, advice: string) =>
    new SkeinError(
      "unreachable",
      `connect() has no address, and starts no cluster because ${why}.`,
      {
        hint: advice,
      },
    );
  if (asked.temporary === false)
    throw refuse("temporary is false", "Set SKEIN_URL, or pass the url option.");
  const reason = reasonToWarn(asked, env);
  if (reason) throw refuse(reason, `Set SKEIN_URL or the url option, ${orOwn}`);
  // The CLI would use this cluster.
  const url = asked.dataDir === undefined ? await runningAt(defaultDataDir(env)) : undefined;
  if (url) throw refuse(`one is running at ${url}`, `Set SKEIN_URL=${url} to use it, ${orOwn}`);
}

/**
 * Whether the cluster would discard its jobs although the program has not asked for that. With a data directory, jobs are
 * kept for the next start.
 */
export function mayLoseWork({ temporary, dataDir }: ClusterChoice): boolean {
  return temporary !== true && dataDir === undefined;
}

/** The error for work that is scheduled for later, because such a cluster may stop before the work is due. */
export function lostAtExit(what: string): SkeinError {
  const message = `${what} would be lost when this program exits, because connect() had no address and started a temporary cluster.`;
  return new SkeinError("invalid", message, { hint: `Set SKEIN_URL, ${orOwn}` });
}

function reasonToWarn({ url, token }: ClusterChoice, env: Environment): string | undefined {
  if (url !== undefined) return "the url option is empty";
  if (env["SKEIN_URL"] !== undefined) return "SKEIN_URL is empty";
  if (token) return "a token was passed";
  const variable = ["SKEIN_TOKEN", "SKEIN_TOKEN_FILE"].find((name) => env[name]);
  if (variable) return `${variable} is set`;
  return env["NODE_ENV"] === "production" ? "NODE_ENV is production" : undefined;
}

/** A killed master leaves its address behind, which must not keep scripts from running. */
async function runningAt(dataDir: string): Promise<string | undefined> {
  const urls = leftAddresses(dataDir).map(({ url }) => url);
  const open = await Promise.all(urls.map(isListening));
  return urls.filter((_, i) => open[i]).join() || undefined;
}

async function isListening(address: string): Promise<boolean> {
  if (!URL.canParse(address)) return false;
  const { hostname, port, protocol } = new URL(address);
  const socket = connect({
    host: hostname.replace(/^\[|\]$/g, ""),
    port: Number(port || (protocol === "https:" ? 443 : 80)),
  });
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(probeMs) });
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
