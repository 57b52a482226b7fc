// Reads --store, --store-grace and the variables with the bucket's credentials. A URL that contains keys is refused, so
// the options can safely appear in a child's arguments, in a systemd unit and in the record of a join.

import type { Command } from "commander";
import { keyVariables, parseBucketUrl } from "../../lib/objects/s3-url.ts";
import { withSkeinCode } from "../../protocol/errors.ts";
import { parseDuration } from "../../protocol/units/sizes.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import { usageError } from "../text/errors.ts";
import { isRereadable } from "./variables.ts";

export interface StoreFlags {
  readonly store?: string | undefined;
  readonly storeGrace?: string | undefined;
}

type Env = Parameters<typeof secretVariable>[0];

const graceMsMin = 3_600_000;
const keyNames = [
  ["SKEIN_STORE_ACCESS_KEY", "SKEIN_STORE_SECRET_KEY"],
  ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"],
];

/** An invalid value is refused during argument parsing, before it is passed on. */
export function storeOptions(command: Command): Command {
  const checkedBy = (check: (text: string) => unknown) => (text: string) => {
    check(text);
    return text;
  };
  return command
    .option(
      "--store <url>",
      "bucket for large data, as s3://BUCKET/PREFIX (SKEIN_STORE)",
      checkedBy(urlOf),
    )
    .option(
      "--store-grace <time>",
      "how long freed data stays in the bucket (default: 7d)",
      checkedBy(graceOf),
    );
}

/** The options as arguments for `skein master`. */
export function storeWords({ store, storeGrace }: StoreFlags): string[] {
  return [
    ...(store ? ["--store", store] : []),
    ...(storeGrace ? ["--store-grace", storeGrace] : []),
  ];
}

/** Sends no request. @throws SkeinError `usage` */
export async function storeSettings({ store, storeGrace }: StoreFlags, env: Env) {
  const text = store ?? secretVariable(env, "SKEIN_STORE");
  if (text === undefined) {
    if (storeGrace === undefined) return {};
    throw usageError("--store-grace requires a bucket.", "Add --store, or set SKEIN_STORE.");
  }
  const url = urlOf(text);
  const { awsChain, S3Store } = await import("../../lib/objects/s3.ts");
  const keys = url.usesAwsChain ? coded(awsChain) : rotatingKeys(env);
  const bucket = coded(() => new S3Store({ url, keys }));
  return { objects: { bucket }, ...(storeGrace && { trashMs: { bucket: graceOf(storeGrace) } }) };
}

/** Reads the keys' files again for each request. */
function rotatingKeys(env: Env) {
  let keys = keysIn(env);
  const files = keyNames.flat().flatMap((name) => env[`${name}_FILE`] || []);
  const mayChange = files.length > 0 && files.every(isRereadable);
  return async () => {
    try {
      if (mayChange) keys = keysIn(env);
    } catch {
      // A file is being replaced. If the previous keys have expired too, the bucket's refusal is reported.
    }
    return keys;
  };
}

/** The key id and the secret always come from the same pair of variables, and are never mixed. */
function keysIn(env: Env) {
  for (const names of keyNames) {
    const values = names.map((name) => secretVariable(env, name));
    const [accessKeyId, secretAccessKey, sessionToken] = values;
    if (accessKeyId && secretAccessKey) return { accessKeyId, secretAccessKey, sessionToken };
    if (accessKeyId || secretAccessKey)
      throw usageError(`Only one of ${names[0]} and ${names[1]} is set.`, "Set both.");
  }
  const hint = `Set ${keyVariables}. To use an AWS role, add credentials=aws to the URL.`;
  throw usageError("The bucket's access keys are missing.", hint);
}

function graceOf(text: string): number {
  const ms = parseDuration(text, "--store-grace");
  if (ms >= graceMsMin) return ms;
  const message = `--store-grace: ${text} is too short, because a download may still need the data.`;
  throw usageError(message, "Specify at least 1h.");
}

const urlOf = (text: string) => coded(() => parseBucketUrl(text));

function coded<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    return withSkeinCode(error);
  }
}
