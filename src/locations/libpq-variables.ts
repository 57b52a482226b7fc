// Finds the environment variables that would affect a libpq connection, but that Skein ignores.
//
// Obeying them would move a running cluster to another server or lock it out, so they only cause a warning.

import { isPostgresUrl, postgresUrlParts } from "./journal-url.ts";

type Environment = Readonly<Record<string, string | undefined>>;

interface Variable {
  /** The parameter of the URL that overrides the variable. Absent if Skein has no equivalent. */
  readonly parameter?: string;
  /** The values that Skein obeys, or that ask for what it does anyway. */
  readonly harmless?: RegExp;
}

/** The driver reads PGUSER, PGDATABASE, PGOPTIONS and PGSSLNEGOTIATION. A URL always has a host, which overrides PGHOST. */
const variables: Readonly<Record<string, Variable>> = {
  PGHOSTADDR: { parameter: "hostaddr" },
  PGPORT: { parameter: "port", harmless: /^5432$/ },
  PGPASSWORD: { parameter: "password" },
  PGPASSFILE: { parameter: "password" },
  PGAPPNAME: { parameter: "application_name" },
  PGREQUIREAUTH: { parameter: "require_auth" },
  PGCHANNELBINDING: { parameter: "channel_binding", harmless: /^(disable|prefer)$/ },
  PGSSLMODE: { parameter: "sslmode", harmless: /^(prefer|require|no-verify|verify-(ca|full))$/ },
  PGREQUIRESSL: { parameter: "sslmode", harmless: /^0$/ },
  PGSSLROOTCERT: { parameter: "sslrootcert" },
  PGSSLCERT: { parameter: "sslcert" },
  PGSSLKEY: { parameter: "sslkey" },
  PGSSLCRL: { parameter: "sslcrl" },
  PGSSLCRLDIR: { parameter: "sslcrl" },
  PGSSLMINPROTOCOLVERSION: { parameter: "ssl_min_protocol_version" },
  PGSSLMAXPROTOCOLVERSION: { parameter: "ssl_max_protocol_version" },
  PGSERVICE: {},
  PGREQUIREPEER: {},
  PGCONNECT_TIMEOUT: {},
  PGSSLCERTMODE: { harmless: /^allow$/ },
  PGSSLSNI: { harmless: /^1$/ },
  PGGSSENCMODE: { harmless: /^(disable|prefer)$/ },
  PGTARGETSESSIONATTRS: { harmless: /^(any|read-write|primary)$/ },
  PGLOADBALANCEHOSTS: { harmless: /^disable$/ },
  PGMINPROTOCOLVERSION: { harmless: /^3\.0$/ },
};

/** Returns one warning per ignored variable. None quotes a value, which may be secret. */
export function libpqWarnings(url: string, env: Environment): string[] {
  const given = givenParameters(url, env);
  if (!given) return [];
  return Object.entries(variables).flatMap(([name, { parameter, harmless }]) => {
    const value = env[name];
    if (!value || harmless?.test(value) || (parameter && given.has(parameter))) return [];
    return parameter
      ? `Skein ignores ${name}. Set the parameter ${parameter} in the database's URL instead.`
      : `Skein ignores ${name}, and has no equivalent. If nothing else in this process needs it, unset it.`;
  });
}

/** The parameters that Skein has a value for, however it was spelled. */
function givenParameters(url: string, env: Environment): Set<string> | undefined {
  const parts = isPostgresUrl(url) ? postgresUrlParts(url) : undefined;
  if (!parts) return undefined;
  const given = new Set(parts.query.keys());
  if (/\d/.test(parts.port)) given.add("port");
  if (/:./.test(parts.login)) given.add("password");
  if (!/^(true|1)?$/.test(parts.query.get("ssl") ?? "")) given.add("sslmode");
  const readsRoot = !given.has("sslmode") && env["PGSSLMODE"]?.startsWith("verify-");
  if (readsRoot || env["SKEIN_JOURNAL_CA"] || env["SKEIN_JOURNAL_CA_FILE"])
    given.add("sslrootcert");
  return given;
}
