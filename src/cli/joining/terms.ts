// What `skein invite` and `skein token create` share: the parsers of a token's terms, and a warning.

import type { Client, WorkerView } from "../../client/index.ts";
import { isLoopback } from "../../lib/tls/dialer.ts";
import { parseDuration } from "../../protocol/units/sizes.ts";
import type { Cli } from "../invocation/cli.ts";
import { take } from "../invocation/lists.ts";
import { usageError } from "../text/errors.ts";

export const tokenRoles = ["viewer", "submitter", "operator", "admin", "worker"] as const;

export function lifetime(text: string): number {
  const ms = parseDuration(text, "--for");
  if (ms > 0) return ms;
  throw usageError("--for must be longer than 0 s.", "Specify a duration such as 1h or 90d.");
}

/** Names are written to the journal and to logs, so a token must not become one. */
export function tokenName(text: string): string {
  if (!text.includes("skn_")) return text;
  throw usageError("A token was passed instead of a name.", "`skein token list` shows the names.");
}

/** Warns if this role could gain admin rights by running a task that reads a master's files (D11). */
export async function warnOfExposedSecrets(role: string, client: Client, cli: Cli): Promise<void> {
  if (role !== "submitter" && role !== "operator") return;
  const exposing = await workersBesideMasters(client).catch(() => []); // The token is made by now.
  if (exposing.length === 0) return;
  cli.say(
    `${cli.err.symbols.warn} A worker runs on a master's machine (${exposing.join(", ")}). If both run as ` +
      "the same user, a task can read the cluster's own token, so any submitter can become an admin. " +
      "To prevent this, use `--workers 0` or `--sandbox` there, or run them as different users.",
  );
}

async function workersBesideMasters(client: Client): Promise<string[]> {
  const masters = (await client.masters()).items;
  // A master's address has an IP address or a host name, and a joined master is named after its host.
  const hosts = new Set(masters.flatMap(({ id, address }) => [id, hostIn(address)]));
  const isBeside = ({ hostname, address }: WorkerView) => {
    const from = hostIn(address ?? "");
    return hosts.has(hostname) || hosts.has(from) || isLoopback(from);
  };
  const { items } = await take(10_000, (part) => client.workers(part));
  return items
    .filter(({ state }) => state !== "gone" && state !== "lost")
    .filter((worker) => isBeside(worker) && worker.labels["sandbox"] !== "on")
    .map(({ id }) => id);
}

/** Takes a URL, or HOST:PORT. */
function hostIn(address: string): string {
  return address.replace(/^https?:\/\/|::ffff:|[[\]]|:\d+$/g, "");
}
