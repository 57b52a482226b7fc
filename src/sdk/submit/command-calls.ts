// Gives a call of a command the key that it had in the earlier attempts, and that no other call has (F3, I24).
//
// As in a function, the key is derived from the call's content and its rank among equal calls. Each call is a process of
// its own, and several may run at once, so a rank is taken by creating a file in the attempt's folder.

import { hash } from "node:crypto";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { receiptKeyChars, receiptsName } from "../../protocol/model/steps.ts";

/**
 * Calls `act` with the key. If that fails, the next equal call gets the same key, because a script may try again and the
 * first try may have had its effect. `option` is the one by which the user can identify the call instead.
 */
export async function withCallKey<T>(
  identity: string,
  option: string,
  act: (key: string) => Promise<T>,
): Promise<T> {
  const { key, file } = await takeRank(identity).catch((cause: unknown) => {
    const message =
      "This call cannot write to its attempt's directory, so another attempt would create the job again.";
    throw new SkeinError("invalid", message, { hint: `Identify the job with ${option}.`, cause });
  });
  try {
    return await act(key);
  } catch (error) {
    await rm(file, { force: true });
    throw error;
  }
}

/** Receipts and the ids of jobs keep these keys, so their derivation must not change. */
async function takeRank(identity: string) {
  const { SKEIN_INPUT = "", SKEIN_FENCE } = process.env;
  const folder = join(dirname(SKEIN_INPUT), `calls-${SKEIN_FENCE}`);
  // `recursive` would recreate the folder of an attempt that has ended, or that runs outside this container.
  await createOnce(mkdir(folder));
  const digest = hash("sha256", identity);
  for (let rank = 0; ; rank++) {
    const key = hash("sha256", `${digest}#${rank}`).slice(0, receiptKeyChars);
    const file = join(folder, key);
    if (await createOnce(writeFile(file, "", { flag: "wx" }))) return { key, file };
  }
}

/** Resolves to false if the path exists already. */
async function createOnce(creating: Promise<void>): Promise<boolean> {
  try {
    await creating;
    return true;
  } catch (error) {
    if (Object(error).code === "EEXIST") return false;
    throw error;
  }
}

/** The command's task, which is the same in all of its attempts. Job ids are random, so no other cluster has it. */
export function ownTask(): string {
  return `${process.env["SKEIN_JOB"]}/${process.env["SKEIN_TASK"]}`;
}

/** The latest receipt with this key, of any attempt or of the job that this one retries. `client` needs the task token. */
export async function findReceipt(client: Client, key: string, signal: AbortSignal | undefined) {
  const { records } = await client.attemptSteps({ after: 0, version: 2 }, { signal });
  return records
    .filter(({ type, name }) => type === "began" && name === receiptsName)
    .flatMap(({ value }) => value.split("\n"))
    .findLast((line) => line.startsWith(key))
    ?.slice(key.length);
}
