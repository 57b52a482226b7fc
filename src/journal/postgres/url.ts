// Parses a URL of PostgreSQL as providers hand it out. The driver's parser is not used, because it verifies
// certificates under `sslmode=require`, and fails on passwords that are not escaped.
//
// No error quotes the URL, because in a malformed one any part may belong to the password.

import type { SecureContextOptions } from "node:tls";
import { readSavedText } from "../../lib/files/saved-text.ts";
import { postgresUrlParts, shownUrl, unescaped } from "../../locations/journal-url.ts";
import { unusable } from "./errors.ts";
import { checkVariables } from "./libpq-variables.ts";
import { isSchemaName } from "./sql.ts";

const sslModes = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] as const;
/** The last is node-postgres's name for `require`. */
const modeNames = [...sslModes, "no-verify"] as const;

const tlsVersions = ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"] as const;
const authMethods = ["none", "password", "md5", "scram-sha-256", "gss", "sspi", "oauth"] as const;
export type AuthMethod = (typeof authMethods)[number];

export interface Endpoint {
  /** A name, an IP address, or the folder of a socket. */
  readonly host: string;
  /** The IP address to connect to. `host` is then only the name in the certificate. */
  readonly hostAddress: string | undefined;
  readonly port: number;
}

export interface PostgresConfig {
  /** For messages, and for the record of a move. */
  readonly address: string;
  /** At least one. Of several, the one that accepts writes is used. */
  readonly endpoints: readonly Endpoint[];
  readonly user: string | undefined;
  readonly password: string;
  readonly database: string | undefined;
  readonly options: string | undefined;
  readonly applicationName: string;
  readonly schema: string;
  readonly trustsDurability: boolean;
  readonly sslMode: (typeof sslModes)[number];
  readonly bindsChannel: boolean;
  /** The ways in which the server may ask for the password. */
  readonly authMethods: readonly AuthMethod[];
  /** PEM texts. Without `ca`, Node's own roots are used. */
  readonly tls: Pick<
    SecureContextOptions,
    "ca" | "cert" | "key" | "passphrase" | "crl" | "minVersion" | "maxVersion"
  >;
}

type Environment = Readonly<Record<string, string | undefined>>;

const understood =
  /^(host(addr)?|port|user|password|dbname|options|(fallback_)?application_name|skein_schema|durability|channel_binding|require_auth|requiressl|ssl(|mode|accept|rootcert|cert|key|password|crl|_m(in|ax)_protocol_version))$/;
/**
 * These parameters tune the pools and timeouts of other clients. They are ignored, so that an application's URL works
 * unchanged.
 */
const forOthers =
  /^(schema|search_path|pgbouncer|supa|workaround|prepare(d_statements)?|serverVersion|charset|max|min|[tT]ime[zZ]one|pool\w*|\w+_(timeout|lifetime)|connection_limit|statement_cache_size|keepalives\w*|(client_)?encoding|target_session_attrs|uselibpqcompat|sslnegotiation)$/;
/** The remaining parameters of libpq, each with the values that require no feature that Skein lacks. */
const ofLibpq: readonly (readonly [name: RegExp, harmless: RegExp])[] = [
  [/^(krbsrvname|gsslib|gssdelegation|sslcompression|sslsni|load_balance_hosts)$/, /^/],
  [/^gssencmode$/, /^(disable|prefer)$/],
  [/^sslcertmode$/, /^allow$/],
  [/^replication$/, /^(0|off|false|no)$/],
  [/^min_protocol_version$/, /^3\.0$/],
  [/^max_protocol_version$/, /^/],
  [/^(passfile|service|requirepeer|sslcrldir|sslkeylogfile|scram_\w+_key|oauth_\w+)$/, /^$/],
];

const form =
  "Use the form postgres://user:password@host:5432/database. In a password or a parameter, encode @ as %40, ? as %3F and & as %26";

export function parsePostgresUrl(url: string, env: Environment = process.env): PostgresConfig {
  const address = shownUrl(url);
  const parts = postgresUrlParts(url);
  if (!parts) throw unusable(address, "the URL is malformed", form);
  const query = new Map(parts.query);
  checkNames({ address, query }, !/password=/i.test(url));
  const endpoints = endpointsOf({ address, query }, parts);
  const hosts = endpoints.map(
    ({ host, port }) => `${host.includes(":") ? `[${host}]` : host}:${port}`,
  );
  const schema = query.get("skein_schema") ?? "skein";
  if (!isSchemaName(schema)) {
    const todo = "Use up to 63 lowercase letters, digits and underscores, and not `public`";
    throw unusable(address, "`skein_schema` is not a valid name for Skein's schema", todo);
  }
  const [user = "", ...password] = parts.login.split(":");
  const database = query.get("dbname") ?? (unescaped(parts.database) || undefined);
  const config: PostgresConfig = {
    address: `postgres://${hosts.join()}/${database ?? ""}`,
    endpoints,
    user: query.get("user") ?? (unescaped(user) || undefined),
    password: query.get("password") ?? unescaped(password.join(":")),
    database,
    options: query.get("options"),
    applicationName:
      query.get("application_name") ?? query.get("fallback_application_name") ?? "skein",
    schema,
    trustsDurability: choice({ address, query }, "durability", ["trust"]) !== undefined,
    authMethods: allowedMethods({ address, query }),
    ...protection({ address, query }, env),
  };
  checkVariables(env, config, { address, given: givenParameters(query, parts) });
  return config;
}

/** Describes what has changed apart from the credentials. Without a name, the database is the user's own. */
export function changeOfConfig(first: PostgresConfig, next: PostgresConfig): string | undefined {
  const differs = (part: (config: PostgresConfig) => unknown[]) =>
    part(first).join("\n") !== part(next).join("\n");
  const addressesOf = ({ endpoints }: PostgresConfig) => endpoints.map((one) => one.hostAddress);
  if (differs((one) => [one.address, addressesOf(one), one.database ?? one.user, one.schema]))
    return "names another database or schema";
  const protectionOf = ({ sslMode, bindsChannel, authMethods: methods, tls }: PostgresConfig) => [
    ...[sslMode, bindsChannel, methods, tls.minVersion],
    ...[tls.ca, tls.crl].map(Boolean),
  ];
  return differs(protectionOf) ? "has other security settings" : undefined;
}

interface Given {
  readonly address: string;
  readonly query: ReadonlyMap<string, string>;
}

function checkNames({ address, query }: Given, mayQuote: boolean): void {
  for (const [name, value] of query) {
    if (understood.test(name) || forOthers.test(name)) continue;
    const harmless = ofLibpq.find(([form]) => form.test(name))?.[1];
    if (harmless?.test(value)) continue;
    const quoted = mayQuote ? ` "${name}"` : "";
    throw harmless
      ? unusable(
          address,
          `Skein does not support what libpq's parameter${quoted} asks for`,
          "Remove it",
        )
      : unusable(address, `the URL has an unknown parameter${quoted}`, "Correct it, or remove it");
  }
}

/** The parameters that the URL sets, however it spells them. */
function givenParameters(query: Given["query"], parts: Record<"port" | "database", string>) {
  const names = new Set(query.keys());
  if (/\d/.test(parts.port)) names.add("port");
  if (parts.database !== "") names.add("dbname");
  if (names.has("ssl") || names.has("requiressl")) names.add("sslmode");
  return names;
}

/** As in libpq, each of the three settings is a list, and a single port applies to all hosts. */
function endpointsOf(
  { address, query }: Given,
  parts: Record<"host" | "port", string>,
): Endpoint[] {
  const named =
    query.get("host") ?? unescaped(parts.host).replaceAll(/(?<=^|,)\[(.*?)](?=,|$)/g, "$1");
  // The name of a socket's folder may contain a comma.
  const names = named.startsWith("/") ? [named] : named.split(",");
  const addresses = query.get("hostaddr")?.split(",") ?? [];
  const ports = query.get("port")?.split(",") ?? parts.port.split(",").map((port) => port || 5432);
  const length = Math.max(names.length, addresses.length);
  const isUneven = (list: unknown[]) => list.join() !== "" && list.length !== length;
  if (isUneven(names) || isUneven(addresses) || (ports.length > 1 && isUneven(ports))) {
    const todo = "List one port for all hosts or one for each, and one `hostaddr` for each or none";
    throw unusable(address, "the lists of hosts, addresses and ports differ in length", todo);
  }
  return Array.from({ length }, (_, at) => {
    const hostAddress = addresses[at] || undefined;
    const host = names[at] || hostAddress;
    if (host === undefined) throw unusable(address, "the URL has no host", form);
    const port = Number(ports[at] ?? ports[0]);
    if (!Number.isInteger(port) || port < 1 || port > 65_535)
      throw unusable(address, "the port is not a number from 1 to 65535", form);
    return { host, hostAddress, port };
  });
}

/** As in libpq, the list names either the allowed methods, or with a "!" the forbidden ones. */
function allowedMethods({ address, query }: Given): readonly AuthMethod[] {
  const items = query.get("require_auth")?.split(",").filter(Boolean) ?? [];
  const sign = items[0]?.startsWith("!") === false ? "" : "!";
  const listed = authMethods.filter((method) => items.includes(sign + method));
  if (listed.length !== items.length) {
    const todo = `List some of ${authMethods.join(", ")}, either all with a "!" or all without`;
    throw unusable(address, "`require_auth` has an unknown value", todo);
  }
  return sign === "" ? listed : authMethods.filter((method) => !listed.includes(method));
}

function choice<const T extends string>(given: Given, name: string, values: readonly T[]) {
  const found = values.find((value) => value === given.query.get(name));
  if (found !== undefined || !given.query.has(name)) return found;
  throw unusable(given.address, `\`${name}\` has an unknown value`, `Use ${values.join(", ")}`);
}

function protection(given: Given, env: Environment) {
  const { address, query } = given;
  const read = (name: string, file = query.get(name)): string | undefined => {
    try {
      return file ? readSavedText(file) : undefined;
    } catch {
      throw unusable(
        address,
        `the file specified by ${name} cannot be read`,
        "Check its path and permissions",
      );
    }
  };
  if (env["SKEIN_JOURNAL_CA"] && env["SKEIN_JOURNAL_CA_FILE"]) {
    throw unusable(
      address,
      "both SKEIN_JOURNAL_CA and SKEIN_JOURNAL_CA_FILE are set",
      "Unset one of them",
    );
  }
  const hasSystemRoots = query.get("sslrootcert") === "system";
  const key = read("sslkey");
  const { mode: named, rootFile } = requestedMode(given, env);
  const ca =
    // Some platforms have no line breaks in their variables.
    (env["SKEIN_JOURNAL_CA"]?.replaceAll("\\n", "\n") || undefined) ??
    read("SKEIN_JOURNAL_CA_FILE", env["SKEIN_JOURNAL_CA_FILE"]) ??
    (hasSystemRoots ? undefined : read("sslrootcert")) ??
    // To Prisma, `sslcert` names the root certificate.
    (key === undefined ? read("sslcert") : undefined) ??
    (hasSystemRoots || rootFile === "system" ? undefined : read("PGSSLROOTCERT", rootFile));
  if (ca?.includes("-----BEGIN CERTIFICATE-----") === false) {
    const todo = "Put the PEM text in SKEIN_JOURNAL_CA, or its path in SKEIN_JOURNAL_CA_FILE";
    throw unusable(address, "the root certificate is not in PEM format", todo);
  }
  let sslMode: PostgresConfig["sslMode"] = named === "no-verify" ? "require" : named;
  // A given root certificate must be used, so the connection never falls back to plain text.
  if (ca !== undefined && /allow|prefer|require/.test(named)) sslMode = "verify-ca";
  const isStrict = choice(given, "sslaccept", ["strict", "accept_invalid_certs"]) === "strict";
  // Anybody can get a certificate from a public root, so only the name in it proves something.
  if (isStrict || hasSystemRoots || (sslMode === "verify-ca" && !ca)) sslMode = "verify-full";
  const binding = choice(given, "channel_binding", ["disable", "prefer", "require"]);
  const own = { key, cert: key && read("sslcert"), passphrase: query.get("sslpassword") };
  const minVersion = choice(given, "ssl_min_protocol_version", tlsVersions);
  const maxVersion = choice(given, "ssl_max_protocol_version", tlsVersions);
  const tls = { ca, ...own, crl: read("sslcrl"), minVersion, maxVersion };
  return { sslMode, bindsChannel: binding === "require", tls };
}

interface RequestedMode {
  readonly mode: (typeof modeNames)[number];
  /** PGSSLROOTCERT, if PGSSLMODE has asked for the check that needs it. */
  readonly rootFile?: string | undefined;
}

/** The URL's mode overrides PGSSLMODE, which can only strengthen the default. */
function requestedMode(given: Given, env: Environment): RequestedMode {
  const isRequired = choice(given, "requiressl", ["0", "1"]) === "1";
  const ssl = isRequired ? "1" : choice(given, "ssl", ["true", "1", "false", "0", ...modeNames]);
  const named = choice(given, "sslmode", modeNames) ?? modeNames.find((mode) => mode === ssl);
  if (named) return { mode: named };
  if (ssl === "false" || ssl === "0") return { mode: "disable" };
  const mode = env["PGSSLMODE"];
  if (mode === "verify-ca" || mode === "verify-full")
    return { mode, rootFile: env["PGSSLROOTCERT"] };
  const needsTls = ssl !== undefined || mode === "require" || mode === "no-verify";
  return { mode: needsTls ? "require" : "prefer" };
}
