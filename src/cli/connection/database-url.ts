// Reads the URL of `--database [URL]`. No error quotes the value, because any part of it may be the password.

import { bareUrl, isPostgresUrl, schemaFault, shownUrl } from "../../locations/journal-url.ts";
import type { Environment } from "../../sdk/locate.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import { usageError } from "../text/errors.ts";

const form = "postgres://user:password@host:5432/database";

/** Without a value, the flag reads DATABASE_URL. @throws SkeinError `usage` */
export function databaseUrlOf(flag: string | true, env: Environment): string {
  if (flag !== true) hideFromProcessList(flag);
  const url = flag === true ? secretVariable(env, "DATABASE_URL") : flag.trim();
  if (url === undefined) {
    const state = env["DATABASE_URL"] === undefined ? "not set" : "empty";
    const hint = `Set it to a URL like ${form}. Skein does not load .env files.`;
    throw usageError(`--database reads DATABASE_URL, which is ${state}.`, hint);
  }
  if (isPostgresUrl(url)) {
    const fault = schemaFault(url);
    if (fault) throw usageError(fault.message, fault.hint);
    return bareUrl(url);
  }
  const source = flag === true ? "DATABASE_URL" : "The value of --database";
  throw usageError(
    `${source} is ${url === "" ? "empty" : "not a PostgreSQL URL"}.`,
    /^["']?\$/.test(url)
      ? "It refers to a variable that was not expanded. Put the URL itself in DATABASE_URL, and pass --database without a value."
      : `Use the database's own connection string, in the form ${form}.`,
  );
}

/** Takes the password of a typed URL out of the process list, which every user can read. */
export function hideFromProcessList(typed: string): void {
  if (!/@|password=/.test(typed)) return;
  const words = process.argv.slice(2).map((word) => word.split(typed).join(shownUrl(typed)));
  process.title = ["skein", ...words].join(" ");
}
