// Refuses the environment variables with which libpq would choose another server or protect the connection better.
//
// Obeying them would silently move a running cluster, and ignoring them would send its secrets to the wrong server or
// without the protection that they ask for. The other variables are ignored: without PGPASSWORD, for example, the login fails.

import { unusable } from "./errors.ts";

interface Endpoint {
  readonly host: string;
  readonly hostAddress: string | undefined;
  readonly port: number;
}

/** What Skein makes of the URL and of the variables that it obeys. */
interface Connection {
  readonly endpoints: readonly Endpoint[];
  readonly sslMode: string;
  readonly tls: { readonly ca?: unknown };
}

interface Variable {
  /** The parameters of the URL that together override the variable. Absent if Skein has no equivalent. */
  readonly parameters?: readonly string[];
  /** Whether the connection is what the value asks for anyway, or libpq would have no use for the value. */
  readonly isMet?: (value: string, connection: Connection) => boolean;
}

const isSocket = ({ host, hostAddress }: Endpoint) => (hostAddress ?? host).startsWith("/");
const isPlain = ({ sslMode, endpoints }: Connection) =>
  sslMode === "disable" || endpoints.every(isSocket);
const isOptional = (value: string) => value === "disable" || value === "prefer";

/** The driver reads PGUSER, PGDATABASE, PGOPTIONS and PGSSLNEGOTIATION. A URL always has a host, which overrides PGHOST. */
const variables: Readonly<Record<string, Variable>> = {
  PGHOSTADDR: {
    parameters: ["hostaddr"],
    isMet: (value, { endpoints }) => value === endpoints.map(({ host }) => host).join(),
  },
  PGPORT: {
    parameters: ["port"],
    isMet: (value, { endpoints }) => endpoints.every(({ port }) => port === Number(value)),
  },
  // Skein does not read the service's file, which would supply whatever the URL leaves open.
  PGSERVICE: { parameters: ["port", "dbname", "sslmode"] },
  PGREQUIREAUTH: { parameters: ["require_auth"] },
  PGREQUIREPEER: { isMet: (_, { endpoints }) => !endpoints.some(isSocket) },
  PGCHANNELBINDING: { parameters: ["channel_binding"], isMet: isOptional },
  PGGSSENCMODE: { parameters: ["gssencmode"], isMet: isOptional },
  PGSSLMODE: {
    parameters: ["sslmode"],
    isMet: (value) => /^(disable|allow|prefer|require|no-verify|verify-(ca|full))$/.test(value),
  },
  PGREQUIRESSL: {
    parameters: ["sslmode"],
    isMet: (value, connection) =>
      !value.startsWith("1") || isPlain(connection) || /require|verify/.test(connection.sslMode),
  },
  PGSSLROOTCERT: {
    parameters: ["sslrootcert"],
    isMet: (value, connection) =>
      isPlain(connection) ||
      connection.tls.ca !== undefined ||
      (value === "system" && connection.sslMode === "verify-full"),
  },
  PGSSLCRL: { parameters: ["sslcrl"], isMet: (_, connection) => isPlain(connection) },
  PGSSLCRLDIR: { parameters: ["sslcrl"], isMet: (_, connection) => isPlain(connection) },
  PGSSLMINPROTOCOLVERSION: {
    parameters: ["ssl_min_protocol_version"],
    // Node's own minimum is TLS 1.2.
    isMet: (value, connection) => isPlain(connection) || /^TLSv1(\.[12])?$/i.test(value),
  },
};

/** `given` has the parameters that the URL sets. The error quotes no value, which may be secret. */
export function checkVariables(
  env: Readonly<Record<string, string | undefined>>,
  connection: Connection,
  { address, given }: { readonly address: string; readonly given: ReadonlySet<string> },
): void {
  for (const [name, { parameters, isMet }] of Object.entries(variables)) {
    const value = env[name];
    const missing = parameters?.filter((parameter) => !given.has(parameter));
    if (!value || missing?.length === 0 || isMet?.(value, connection)) continue;
    const todo = missing ? `Set ${missing.join(", ")} in the URL, or unset it` : "Unset it";
    throw unusable(address, `the variable ${name} is set, and Skein would not obey it`, todo);
  }
}
