// Turns `skein master --database`, --public-url and PORT into a master's settings.
//
// Only --database reads PORT. With a public address, PORT serves the cluster to the platform's router. Without one, it
// serves only the probes, so a platform's health check passes and nothing is exposed unasked.

import type { Command } from "commander";
import { bareUrl } from "../../locations/journal-url.ts";
import type { Environment } from "../../sdk/locate.ts";
import { databaseUrlOf } from "../connection/database-url.ts";
import { usageError } from "../text/errors.ts";
import type { ListenFlags } from "./listen-flags.ts";
import { proxyPortOf, type ProxyFlag } from "./proxy-flag.ts";
import { givenJournal, withListenVariables } from "./variables.ts";

export interface DatabaseFlags {
  readonly database?: string | true | undefined;
  readonly publicUrl?: string | undefined;
}

interface Flags extends DatabaseFlags, ListenFlags, ProxyFlag {
  readonly journal?: string | undefined;
  /** These two are set only if they were typed. */
  readonly host?: string | undefined;
  readonly port?: number | undefined;
}

export const usualPort = 7420;
const example = "https://jobs.example.com";

export function databaseOptions(command: Command): Command {
  return command
    .option("--database [url]", "keep everything in PostgreSQL, and listen (default: DATABASE_URL)")
    .option(
      "--public-url <url>",
      "with --database: the https:// address of a router that forwards to PORT (SKEIN_PUBLIC_URL)",
    );
}

/** Returns the options that --database stands for, or undefined without it. @throws SkeinError `usage` */
export function impliedByDatabase(flags: Flags, env: Environment) {
  const source = flags.publicUrl === undefined ? "SKEIN_PUBLIC_URL" : "--public-url";
  const address = flags.publicUrl ?? (env["SKEIN_PUBLIC_URL"] || undefined);
  if (flags.database === undefined) {
    if (address === undefined) return undefined;
    throw usageError(
      `${source} requires --database.`,
      "Run `skein master --database`, or remove it.",
    );
  }
  const journal = databaseUrlOf(flags.database, env);
  checkNoOtherJournal(journal, flags, env);
  const publicUrl = address === undefined ? undefined : originOf(address, source);
  const ports = publicUrl === undefined ? privatePorts(flags, env) : publicPorts(flags, env);
  const listen = withListenVariables(flags, env).listen ?? flags.host ?? (true as const);
  // Clients read the port from the database, so any free one will do.
  return { journal, listen, publicUrl, ...ports, nextPort: flags.port === undefined };
}

function checkNoOtherJournal(url: string, { journal }: Flags, env: Environment): void {
  const other = givenJournal(journal, env);
  if (other === undefined || bareUrl(other) === url) return;
  const variable = env["SKEIN_JOURNAL_FILE"] ? "SKEIN_JOURNAL_FILE" : "SKEIN_JOURNAL";
  const source = journal === undefined ? variable : "--journal";
  throw usageError(
    `--database and ${source} specify different URLs.`,
    `Remove ${source}. If the cluster is already in that database, give its URL to --database.`,
  );
}

/** The text is never quoted, because it may be the database's URL in the wrong variable. */
function originOf(text: string, source: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol === "http:") {
    throw usageError(
      `${source} must begin with https://, because tokens are sent to that address.`,
      "Use the address at which the router terminates TLS. On a private network, omit it.",
    );
  }
  if (url?.protocol !== "https:" || !/^([\w.-]+|\[.+])$/.test(url.hostname)) {
    throw usageError(`${source} is not a valid https:// address.`, `Use the form ${example}.`);
  }
  if (url.href === `${url.origin}/`) return url.origin;
  throw usageError(
    `${source} must not have a path, a query or a login.`,
    `Give the master a host name of its own, such as ${example}.`,
  );
}

function privatePorts(flags: Flags, env: Environment) {
  const wanted = platformPort(env);
  // The master's other ports serve the probes too.
  const isServed = wanted === flags.port || wanted === proxyPortOf(flags, env);
  return { port: ownPort(flags, wanted), probePort: isServed ? undefined : wanted };
}

function publicPorts(flags: Flags, env: Environment) {
  const proxyPort = proxyPortOf(flags, env) ?? platformPort(env);
  if (proxyPort === undefined) {
    const hint = "Set PORT or --proxy-port to the port that the router forwards to.";
    throw usageError("This master has a public address, but PORT is not set.", hint);
  }
  if (proxyPort === flags.port) {
    const hint = "Remove --port, which sets the private port that masters use among themselves.";
    throw usageError(`--port and the public port are both ${proxyPort}.`, hint);
  }
  return { port: ownPort(flags, proxyPort), proxyPort };
}

/** Chooses a private port that avoids the platform's port, which must serve plain HTTP. 7421 is reserved for workers. */
function ownPort({ port }: Flags, taken: number | undefined): number {
  return port ?? (taken === usualPort ? usualPort + 2 : usualPort);
}

function platformPort(env: Environment): number | undefined {
  const text = env["PORT"]?.trim();
  if (!text) return undefined;
  const port = /^\d+$/.test(text) ? Number(text) : 0;
  if (port >= 1 && port <= 65_535) return port;
  throw usageError(
    "PORT is not a valid port number.",
    "Use a number from 1 to 65535, or unset it.",
  );
}
