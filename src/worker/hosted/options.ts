// Checks the options of `createWorker`, and derives those of its producer. No message quotes the database's URL.

import { isPostgresUrl, postgresUrlParts, schemaFault } from "../../locations/journal-url.ts";
import type { ProducerOptions } from "../../producer/producer.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { checkName } from "./describe-task.ts";
import type { HostedWorkerOptions } from "./types.ts";

/**
 * A platform may take 30 s to replace a container, a master 15 s to restore a million jobs, and the look-up 5 s to
 * notice. A longer wait would outlast the request that has made the call, which most proxies end after a minute.
 */
const databaseCallTimeout = "60s";

/** @throws SkeinError `invalid` */
export function checkOptions(options: HostedWorkerOptions | undefined): void {
  const {
    app,
    version: own = "1",
    data = ".",
    reloadKey = "jobs",
    wrap = () => {},
  } = options ?? {};
  const refuse = (message: string, hint: string) => new SkeinError("invalid", message, { hint });
  for (const [name, value] of Object.entries({ app, version: own })) {
    if (typeof value === "string" && /^[!-~]{1,214}$/.test(value)) continue;
    const hint = `Use 1 to 214 ASCII characters without spaces, as in createWorker({ app: "shop" }).`;
    throw refuse(`${JSON.stringify(value)} is not valid as the option ${name}.`, hint);
  }
  if (typeof data !== "boolean" && (typeof data !== "string" || data === ""))
    throw refuse("The option data is not a path.", "Pass a directory, or true in development.");
  if (typeof reloadKey !== "string" || reloadKey === "")
    throw refuse("The option reloadKey is not a name.", 'Pass a string, such as "jobs".');
  for (const name of ["url", "token"] as const) {
    if (typeof (options?.[name] ?? "") === "string") continue;
    throw refuse(`The option ${name} is not a string.`, "Pass what `skein token create` prints.");
  }
  if (typeof (options?.database ?? "") !== "string") {
    const hint = "Pass a URL such as process.env.DATABASE_URL, and not a pool or a client.";
    throw refuse("The option database is not a string.", hint);
  }
  for (const name of ["data", "url", "token"] as const)
    checkNotDatabase(`The option ${name}`, String(options?.[name] ?? ""));
  checkOneSource(options ?? {});
  // The look-up would be too late, because `jobs.sql` needs none.
  const fault = schemaFault(options?.database ?? "");
  if (fault) throw refuse(fault.message, fault.hint);
  for (const [name, value] of Object.entries(options?.labels ?? {})) {
    if (typeof value !== "string")
      throw refuse(`The label ${name} is not a string.`, "Convert it with String().");
    checkName("label", name);
  }
  if (typeof wrap !== "function")
    throw refuse("wrap is not a function.", "Use wrap: async (ctx, next) => { await next(); }.");
}

/** Other errors would quote a misplaced URL, with its password. */
function checkNotDatabase(setting: string, value: string): void {
  if (!isPostgresUrl(value)) return;
  throw new SkeinError("invalid", `${setting} is the URL of a database.`, {
    hint: "Pass it as createWorker({ app, database }).",
  });
}

/** A guess would leave jobs in a cluster that the application no longer uses. */
export function checkOneSource(options: Partial<HostedWorkerOptions>): void {
  const { data, database, url, token } = options;
  const all = { data, database, url, token, SKEIN_URL: process.env["SKEIN_URL"] };
  const [first, other] = Object.entries(all).flatMap(([name, value]) => (value ? name : []));
  if (other === undefined || !(data || database)) return;
  const variable = other === "database" ? "DATABASE_URL" : "SKEIN_URL";
  const hint = data
    ? `Set only one. To switch by environment, use data: process.env.${variable} ? undefined : ${JSON.stringify(data)}.`
    : "Set only one. With database, the worker finds the masters and derives its token.";
  throw new SkeinError("invalid", `The worker has both ${first} and ${other}.`, { hint });
}

/** @throws SkeinError `invalid` */
export function producerOptions(options: HostedWorkerOptions): ProducerOptions {
  const { database, callTimeout, schema } = options;
  if (!database) return { callTimeout, schema };
  const own = schemaIn(database) ?? schema;
  if (schema === undefined || schema === own)
    return { callTimeout: callTimeout ?? databaseCallTimeout, schema: own };
  throw new SkeinError("invalid", "The options schema and database name different schemas.", {
    hint: "Remove schema, and give the masters and the worker a URL with the same skein_schema.",
  });
}

/** Returns undefined for a malformed URL. The look-up rejects it later, because a build may have only a placeholder. */
export function schemaIn(database: string): string | undefined {
  const query = postgresUrlParts(database)?.query;
  return query && (query.getAll("skein_schema").at(-1) ?? "skein");
}
