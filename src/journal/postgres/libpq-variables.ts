// Refuses the environment variables with which libpq would choose another server or protect the connection better.
//
// Obeying them would silently move a running cluster, and ignoring them would send its secrets to the wrong server or
// without the protection that they ask for. The other variables are ignored: without PGPASSWORD, for example, the login fails.

import { unusable } from "./errors.ts";

type Environment = Readonly<Record<string, string | undefined>>;

interface Variable {
  /** The parameter of the URL that overrides the variable. Absent if Skein has no equivalent. */
  readonly parameter?: string;
  /** The values that Skein obeys, or that ask for no more than it does anyway. */
  readonly harmless?: RegExp;
}

/** The driver reads PGUSER, PGDATABASE, PGOPTIONS and PGSSLNEGOTIATION. A URL always has a host, which overrides PGHOST. */
const variables: Readonly<Record<string, Variable>> = {
  PGHOSTADDR: { parameter: "hostaddr" },
  PGPORT: { parameter: "port", harmless: /^5432$/ },
  PGREQUIREAUTH: { parameter: "require_auth" },
  PGCHANNELBINDING: { parameter: "channel_binding", harmless: /^(disable|prefer)$/ },
  PGSSLMODE: {
    parameter: "sslmode",
    harmless: /^(disable|allow|prefer|require|no-verify|verify-(ca|full))$/,
  },
  PGREQUIRESSL: { parameter: "sslmode", harmless: /^0$/ },
  PGSSLROOTCERT: { parameter: "sslrootcert" },
  PGSSLCRL: { parameter: "sslcrl" },
  PGSSLCRLDIR: { parameter: "sslcrl" },
  PGSSLMINPROTOCOLVERSION: { parameter: "ssl_min_protocol_version" },
  PGSERVICE: {},
  PGREQUIREPEER: {},
  PGGSSENCMODE: { parameter: "gssencmode", harmless: /^(disable|prefer)$/ },
};

/** `given` has the parameters that Skein has a value for. The error quotes no value, which may be secret. */
export function checkVariables(
  address: string,
  given: ReadonlySet<string>,
  env: Environment,
): void {
  for (const [name, { parameter, harmless }] of Object.entries(variables)) {
    const value = env[name];
    if (!value || harmless?.test(value) || (parameter && given.has(parameter))) continue;
    const todo = parameter ? `Set the parameter ${parameter} in the URL, or unset it` : "Unset it";
    throw unusable(address, `the variable ${name} is set, and Skein would not obey it`, todo);
  }
}
