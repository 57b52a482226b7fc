// Reads SKEIN_KEY: one line from `skein secrets`, or the PEM text of a file `tls.key`.

import { keyOf, pinOf } from "../../lib/tls/certificate.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import type { Environment } from "../../sdk/locate.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import { usageError } from "../text/errors.ts";

/** Returns the key as PEM. */
export function givenKey(env: Environment): string | undefined {
  const text = secretVariable(env, "SKEIN_KEY");
  if (text === undefined) return undefined;
  const key = keyOf(text) ?? keyOf(Buffer.from(text, "base64url"));
  if (key !== undefined) return key;
  throw usageError(
    "SKEIN_KEY does not contain a P-256 private key.",
    "Copy it again from the output of `skein secrets`, or set SKEIN_KEY_FILE to a master's tls.key.",
  );
}

/** The cluster's own token has no pin, so outside a master's data directory only the key can authenticate the cluster. */
export function dialerByKey(env: Environment): Dialer | undefined {
  const key = givenKey(env);
  return key === undefined ? undefined : new Dialer({ pin: pinOf(key) });
}
