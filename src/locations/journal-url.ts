// Parses the URL of a journal in PostgreSQL or etcd, and shows it without its credentials.

import { readFileSync } from "node:fs";
import { resolve } from "node:path";

export function isPostgresUrl(url: string): boolean {
  return /^[\s"']*postgres(ql)?:\/\//.test(url);
}

/** Names the engine of a journal that is not in the directory. */
export function engineName(url: string): "PostgreSQL" | "etcd" {
  return isPostgresUrl(url) ? "PostgreSQL" : "etcd";
}

/** Removes the spaces and quotes around a URL of PostgreSQL, which some readers of .env files leave. */
export function bareUrl(url: string): string {
  return isPostgresUrl(url) ? url.trim().replace(/^(["'])\s*(.*?)\s*\1$/s, "$2") : url;
}

/**
 * Splits a URL of PostgreSQL, and unescapes only its query. The login ends at the last @, so a password needs
 * no escapes. `host` and `port` are comma-separated lists, like libpq's parameters of those names.
 * Returns undefined if the URL is malformed, or if that @ may belong to a parameter.
 */
export function postgresUrlParts(url: string) {
  const form = /^\w+:\/\/(?:(.*)@)?([^/?@]*)(?:\/([^?@&=\s]*))?(?:\?([^@]*))?$/;
  const found = form.exec(bareUrl(url));
  if (!found || /\?[a-z_]{3,}=.*@|password=.*@|%00/.test(url)) return undefined;
  const [, login = "", list = "", database = "", query = ""] = found;
  const endpoints = list
    .split(",")
    .map((one) => /^(\[[\w:.%]+]|[\w.%-]*)(?::(\d{0,5}))?$/.exec(one));
  if (endpoints.includes(null)) return undefined;
  const [host = "", port = ""] = [1, 2].map((at) => endpoints.map((one) => one?.[at]).join());
  // libpq does not read a plus as a space.
  return { login, host, port, database, query: new URLSearchParams(query.replaceAll("+", "%2B")) };
}

/**
 * Environments that differ only in the application's schema would share Skein's default schema, and run each other's
 * jobs. So `database` and `--database`, which take the application's own URL, require a choice.
 */
export function schemaFault(url: string): { message: string; hint: string } | undefined {
  const query = postgresUrlParts(url)?.query;
  if (!query || query.has("skein_schema")) return undefined;
  // A backslash escapes a space in `options`.
  const options = query.getAll("options").join(" ");
  const settings = options.matchAll(/search[_-]path=((?:\\.|\S)*)/gi);
  const paths = [...query.getAll("search_path"), ...Array.from(settings, ([, path = ""]) => path)];
  const hasSchema = query.getAll("schema").some((name) => name !== "" && name !== "public");
  if (!hasSchema && paths.every(leadsToPublic)) return undefined;
  return {
    message: `The database's URL sets ${hasSchema ? "schema" : "search_path"} but has no skein_schema, so all environments in this database would share one cluster and run each other's jobs.`,
    hint: "Add a parameter such as skein_schema=skein_staging for this environment's masters, workers and commands. To keep or share the default cluster, add skein_schema=skein.",
  };
}

/** PostgreSQL's default path has "$user" before public. */
function leadsToPublic(searchPath: string): boolean {
  const names = searchPath.toLowerCase().match(/[^\s\\"',+]+/g);
  return !names || names.find((name) => name !== "$user" && name !== "pg_catalog") === "public";
}

/** A text with a % that begins no escape was not escaped at all, and stays as it is. */
export function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** The URL without its user, password and query, for messages. */
export function shownUrl(url: string): string {
  if (isPostgresUrl(url) && !postgresUrlParts(url)) return "postgres://…";
  // Other drivers have strings like "host=a password=b".
  if (!isPostgresUrl(url) && /password\s*=/i.test(url)) return "…";
  return bareUrl(url)
    .replace(/^(\w+:\/\/)?.*@/s, "$1")
    .replace(/\?.*/s, "");
}

const postgresFiles = /(?<=[?&]ssl(?:rootcert|cert|key|crl)=)(?!system(?:&|$))[^&]+/g;

/** Returns the certificate files that the URL names and this user cannot read. */
export function unreadableFiles(url: string): string[] {
  const files = isPostgresUrl(url)
    ? (bareUrl(url).match(postgresFiles) ?? []).map(unescaped)
    : [...queryOf(url).values()];
  return files.filter((file) => {
    try {
      readFileSync(file);
      return false;
    } catch {
      return true;
    }
  });
}

/** Makes the paths in the URL absolute, because masters start in other working directories. */
export function withAbsolutePaths(url: string): string {
  if (isPostgresUrl(url)) {
    return bareUrl(url).replace(postgresFiles, (file) => absolute(unescaped(file)));
  }
  const files = [...queryOf(url)].map(([name, file]) => `${name}=${absolute(file)}`);
  return url.replace(/\?.*/s, () => `?${files.join("&")}`);
}

function absolute(file: string): string {
  return encodeURIComponent(resolve(file)).replaceAll("%2F", "/");
}

function queryOf(url: string): URLSearchParams {
  return new URLSearchParams(/\?.*/s.exec(url)?.[0]);
}
