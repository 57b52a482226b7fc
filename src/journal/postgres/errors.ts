// Classifies the failures of PostgreSQL by their remedy. The driver's own error is never passed on, because its fields
// may quote a statement or a row.

import { asError } from "../../lib/as-error.ts";
import { ifReadOnly } from "../../locations/journal-advice.ts";
import { JournalHalt } from "../halt.ts";
import { EngineUnavailable } from "../unavailable.ts";

/** After `away`, a write may have committed or may still commit. After the other kinds it has not committed. */
export type FailureKind = "away" | "refused" | "read_only" | "full";

export class DatabaseFailure extends EngineUnavailable {
  readonly kind: FailureKind;
  /** The SQLSTATE, or the code of Node's error. */
  readonly code: string;
  readonly why: string;
  /** The remedy, as a whole sentence. */
  readonly todo: string;

  constructor(address: string, error: unknown) {
    const found: Error & { code?: unknown; severity?: unknown; routine?: unknown } = asError(error);
    const code = typeof found.code === "string" ? found.code : "";
    // The messages about bad values and bad syntax quote them.
    const said = /^(22...|42601)$/.test(code) ? `error ${code}` : found.message || code;
    const isReplica = found.routine === "call_bool_check_hook";
    const why = isReplica ? replica : code === "25006" ? "the database is read-only" : said;
    super(`cannot use PostgreSQL at ${address}: ${why}`);
    const [, kind, todo] = remedies.find(([sign]) => sign.test(`${code} ${why}`)) ?? otherwise;
    // A server that panics over its full disk may have written the commit.
    this.kind = kind === "full" && found.severity !== "ERROR" ? "away" : kind;
    this.code = code;
    this.why = why;
    this.todo = todo;
  }

  /** Whether the server refuses every write until an operator acts. */
  get isRefusal(): boolean {
    return this.kind === "refused" || this.kind === "read_only";
  }

  get isOfLogin(): boolean {
    return this.kind === "refused" && this.code !== "42501";
  }
}

export function failureKindOf(error: unknown): FailureKind {
  return new DatabaseFailure("", error).kind;
}

const replica = "it is a read-only replica, and the URL must point to the primary";

type Remedy = readonly [sign: RegExp, kind: FailureKind, todo: string];

/**
 * Messages are matched too, because a pooler may use one code for all of its errors, and the driver's errors have no
 * code.
 */
const remedies: readonly Remedy[] = [
  [/^53100/, "full", "Increase the database's disk space."],
  [/^25006/, "read_only", ifReadOnly],
  [new RegExp(`^\\w* ${replica}`), "read_only", "Promote it, or correct the host in the URL."],
  [
    /^42501/,
    "refused",
    "Use the role that owns Skein's schema. For a new cluster, run `GRANT CREATE ON DATABASE this_database TO this_role`, or `CREATE SCHEMA skein AUTHORIZATION this_role`.",
  ],
  [
    /^3D000|^08P01 (no such database|database .* does not exist)/,
    "refused",
    "Create the database, or correct its name.",
  ],
  [
    /^28P01|^(08P01|XX000) .*authentication failed|^ SASL/,
    "refused",
    "Check the user and the password in the URL. Write a % in a password as %25. Skein reads neither PGPASSWORD nor .pgpass.",
  ],
  [
    /^28000 .*certificate|^ERR_OSSL|^ERR_SSL_\S*ALERT_\w*(CERT|UNKNOWN_CA|DECRYPT)/,
    "refused",
    "Set `sslcert` and `sslkey` in the URL to a certificate that the server accepts for this user, and its key. An encrypted key requires `sslpassword`.",
  ],
  [
    /^28000|^08P01 SSL required/,
    "refused",
    "Check the user and `sslmode` in the URL, and that the server allows connections from this machine.",
  ],
  [
    /^\w*(CERT|UNABLE_TO_VERIFY)/,
    "refused",
    "Set SKEIN_JOURNAL_CA to the provider's root certificate, and use the host name in the server's certificate.",
  ],
  [
    /^UNMET|^ The server does not support/,
    "refused",
    "Enable it on the server, or change `sslmode`, `channel_binding` or `require_auth` in the URL.",
  ],
];

const otherwise: Remedy = [
  /^/,
  "away",
  "Check that PostgreSQL is running and that this machine can reach it.",
];

export function unusable(address: string, why: string, todo: string): JournalHalt {
  const what = `cannot open a journal at ${address}`;
  return new JournalHalt("preflight", { what, why, todo: todo.replace(/\.$/, "") });
}
