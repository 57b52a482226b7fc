// Checks a cluster's PostgreSQL and its bucket. The leader reports how they are set up. They are also tried from
// here if this machine has their URLs, because a master that cannot reach its database reports nothing.

import type { StatusView } from "../../client/index.ts";
import { asError } from "../../lib/as-error.ts";
import { ifReadOnly } from "../../locations/journal-advice.ts";
import { isPostgresUrl } from "../../locations/journal-url.ts";
import { readJournalUrl } from "../../locations/journal-file.ts";
import type { ObjectStores } from "../../lib/objects/object-store.ts";
import { sizeText } from "../../text/format.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import type { Io } from "../process/io.ts";
import { bad, judged, ok, unknown, warn, type CheckResult } from "./check-result.ts";

/** A master on an empty disk needs about a minute for an archive of this size. */
const largeArchiveBytes = 1e9;
const askMs = 5_000;

/** Creates nothing in the database. */
export async function examineDatabase(dataDir: string, env: Io["env"]): Promise<CheckResult[]> {
  try {
    const url = secretVariable(env, "SKEIN_JOURNAL") ?? readJournalUrl(dataDir);
    if (url === undefined || !isPostgresUrl(url)) return [];
    const { visitDatabase } = await import("../../master/storage/disk/journal-url.ts");
    const { address, journalId, isReadOnly } = await visitDatabase(url);
    if (isReadOnly)
      return [bad("database", `read-only at ${address}`, "No job can be stored.", ifReadOnly)];
    const empty = journalId === undefined ? ", and has no cluster yet" : "";
    return [ok("database", `reachable at ${address}${empty}`)];
  } catch (error) {
    return [unusable("database", error)];
  }
}

/** Only lists, so it does not find a bucket that refuses writes. The leader reports that. */
export async function examineBucket(env: Io["env"]): Promise<CheckResult[]> {
  try {
    const { storeSettings } = await import("../daemon/store-flags.ts");
    const settings: { readonly objects?: ObjectStores } = await storeSettings({}, env);
    const bucket = settings.objects?.bucket;
    if (!bucket) return [];
    for await (const _ of bucket.list("doctor/", AbortSignal.timeout(askMs))) break;
    return [ok("bucket", `reachable at ${bucket.address}`)];
  } catch (error) {
    return [unusable("bucket", error)];
  }
}

function unusable(check: string, error: unknown): CheckResult {
  const { message, todo, hint }: Error & { todo?: string; hint?: string } = asError(error);
  return bad(
    check,
    "cannot be used from here",
    message,
    todo ?? hint ?? "Fix the problem, and try again.",
  );
}

export function checkStore(
  status: Pick<StatusView, "database" | "store" | "archive" | "masters">,
): CheckResult[] {
  const { database, store, archive, masters } = status;
  const results = database ? checkDatabase(database) : [];
  const failure = store?.bucket?.failure;
  if (failure) results.push(bad("leader's bucket", "cannot be used", failure.why, failure.todo));
  if (database && masters.standingBy.length === 0 && archive.bytes >= largeArchiveBytes) {
    const what = `one master, with an archive of ${sizeText(archive.bytes)}`;
    const why =
      "A new master on an empty disk must download the archive first, so no task starts for several minutes.";
    results.push(warn("restart time", what, why, "Start a second master with the same URL."));
  }
  return results;
}

const connections = {
  verified: "encrypted, with a verified certificate",
  local: "local to the leader's machine",
  unverified: "encrypted, but the certificate is not verified",
  plain: "not encrypted",
};

function checkDatabase({
  security,
  hasSecrets,
  hasSynchronousStandby,
}: NonNullable<StatusView["database"]>): CheckResult[] {
  return [
    judged(security === "verified" || security === "local" ? "ok" : "warn", {
      check: "database link",
      what: connections[security],
      why: "Anyone who controls the network can impersonate the database, and then read and change all jobs.",
      todo: "Put `sslmode=verify-full` in the URL, and the provider's root certificate in SKEIN_JOURNAL_CA.",
    }),
    judged(hasSecrets ? "warn" : "ok", {
      check: "database secrets",
      what: hasSecrets ? "the cluster's token or key is in the schema" : "none is in the schema",
      why: "Anyone who can read the schema or its backups has admin access to the cluster. That may include your application's role.",
      todo: "The option `database` needs them there, so first move all applications to `url` and `token`. Then start the masters with SKEIN_TOKEN and SKEIN_KEY set to the columns `token` and `tls_key` of the table `cluster`. Commands with --database then need SKEIN_TOKEN too.",
    }),
    // Many providers replicate below PostgreSQL. Their users could never get rid of a warning.
    hasSynchronousStandby
      ? ok("database standby", "commits wait for a synchronous standby")
      : unknown(
          "database standby",
          "no synchronous standby is visible",
          "A database failover may lose acknowledged work. Add a synchronous standby, unless your provider replicates the storage itself.",
        ),
  ];
}
