// Checks for copies of the cluster's data that outlast their deletion, and for backups that outlast the data they
// need. The cluster works in every case, so no result here fails the command.

import type { StatusView } from "../../client/index.ts";
import { versionsAdvice } from "../../lib/objects/object-store.ts";
import { duration, listed } from "../../text/format.ts";
import { ok, unknown, warn, type CheckResult } from "./check-result.ts";

export function checkCopies({
  database,
  store,
}: Pick<StatusView, "database" | "store">): CheckResult[] {
  const { logSettings, publications } = database ?? {};
  const { graceMs, versioning } = store?.bucket ?? {};
  return [
    ...(logSettings ? [checkLog(logSettings)] : []),
    ...(publications ? [checkPublications(publications)] : []),
    ...(database && graceMs !== undefined ? [checkGrace(graceMs)] : []),
    ...(versioning ? [checkVersions(versioning)] : []),
  ];
}

function checkLog(settings: readonly string[]): CheckResult {
  const check = "database log";
  if (settings.length === 0) return ok(check, "only failed statements are logged");
  const what = `statements are logged: ${settings.join(", ")}`;
  if (settings.some((setting) => /^(auto_explain|pgaudit)\./.test(setting))) {
    const why =
      "These extensions can log the values inside Skein's functions, which include job inputs. The log outlasts `skein job delete`.";
    const todo =
      "Turn auto_explain.log_nested_statements and pgaudit.log_parameter off for Skein's role, with ALTER ROLE.";
    return warn(check, what, why, todo);
  }
  const why =
    "The masters keep secrets and job data out of their statements. But your application's calls to `skein.enqueue` are logged with their inputs, and the log outlasts `skein job delete`.";
  const todo =
    "If you use the outbox, bind the input as a parameter and set log_parameter_max_length = 0, or restrict access to the log.";
  // Most servers log slow statements, and Skein cannot see how the application sends its inputs.
  const isOnlySlow = settings.every((setting) => /^log_min_duration_\w+=[1-9]/.test(setting));
  return isOnlySlow ? unknown(check, what, `${why} ${todo}`) : warn(check, what, why, todo);
}

function checkPublications(names: readonly string[]): CheckResult {
  const check = "database publications";
  if (names.length === 0) return ok(check, "none includes Skein's tables");
  return warn(
    check,
    `Skein's tables are published by ${listed(names)}`,
    "Subscribers receive all inputs, results and logs, and the cluster's token and key if the schema has them. `skein job delete` does not reach their copies.",
    "Publish only your application's tables, instead of FOR ALL TABLES.",
  );
}

/** Skein cannot see how long the database's backups are kept. */
function checkGrace(graceMs: number): CheckResult {
  return unknown(
    "database backups",
    `a backup of the database is usable for ${duration(graceMs)}`,
    "The cluster's state is in the bucket, which keeps replaced data only for --store-grace. Raise that on every master to cover your oldest database backup, or use `skein backup` for older ones.",
  );
}

function checkVersions(versioning: string): CheckResult {
  const check = "bucket versions";
  if (versioning === "expiring") return ok(check, "a lifecycle rule expires old versions");
  const what = "the bucket is versioned, and no rule that expires old versions is visible";
  return warn(check, what, versionsAdvice.why, versionsAdvice.todo);
}
