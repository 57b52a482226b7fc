// The token of a data directory: who has it may do anything. All masters of the directory have the same.
//
//   T1. A token that somebody wrote is never replaced, however bad it is: programs elsewhere have it.
//   T2. A file without any character in it is what a power cut leaves of one that was never synced (so did versions before
//       0.1). Nobody can have written that on purpose: a new token is made, unless another master lives with the old one.

import { randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { delay } from "../lib/abort.ts";
import { takeFileLock, waitForFileLock } from "../lib/file-lock.ts";
import { leftAddresses, mastersDir } from "../lib/master-addresses.ts";
import { makeWholeSync, writeWholeSync } from "../lib/whole-file.ts";
import { SkeinError } from "../protocol/errors.ts";

export interface FoundToken {
  readonly token: string;
  /** The directory's own token is another: who reads it is refused by this master. */
  readonly tokenDiffers: boolean;
  /** The file was empty, and has a new token: programs elsewhere must be given it. */
  readonly tokenRepaired: boolean;
}

const tokenCharsMin = 32;
/** Older versions made the file first and filled it then. */
const fillMs = 1_000;
const lookMs = 10;

/** The file is made with the token that was given too: whoever reads this directory is to be let in. */
export async function findToken(
  root: string,
  id: string,
  given: string | undefined,
): Promise<FoundToken> {
  const file = join(root, "token");
  const fresh = given ?? randomBytes(32).toString("base64url");
  if (given !== undefined) checkToken(given, "SKEIN_TOKEN", "Set a longer one.");
  const isNew = !existsSync(file) && makeWholeSync(file, `${fresh}\n`);
  let written = isNew ? fresh : await readFilled(file);
  const tokenRepaired = written === "";
  if (tokenRepaired) written = await repair({ root, id, file, fresh });
  if (given !== undefined) return { token: given, tokenDiffers: written !== given, tokenRepaired };
  const todo =
    `Write a longer one into the file, and give it to all who use the cluster; or delete the file, and the next ` +
    "start makes a new one.";
  checkToken(written, file, todo);
  return { token: written, tokenDiffers: false, tokenRepaired };
}

async function readFilled(file: string): Promise<string> {
  const end = performance.now() + fillMs;
  for (;;) {
    const text = textOf(file);
    if (text !== "" || performance.now() > end) return text;
    await delay(lookMs);
  }
}

/** XFS leaves zeros where others leave nothing. */
function textOf(file: string): string {
  return readFileSync(file, "utf8").replaceAll("\0", "").trim();
}

interface Broken {
  readonly root: string;
  /** Of the master that starts. */
  readonly id: string;
  readonly file: string;
  readonly fresh: string;
}

/** One master at a time: the next one finds what the first has written. */
async function repair({ root, id, file, fresh }: Broken): Promise<string> {
  const lock = await waitForFileLock(join(mastersDir(root), ".token-repair"), { graceMs: fillMs });
  try {
    const written = textOf(file);
    if (written !== "") return written;
    const living = leftAddresses(root).find((left) => left.id !== id && isHeld(root, left.id));
    if (living) {
      throw new SkeinError(
        "invalid",
        `The token in ${file} is empty, and master ${living.id} runs.`,
        {
          hint: "Stop all masters of this directory and start them again: a new token is then made.",
        },
      );
    }
    writeWholeSync(file, `${fresh}\n`);
    return fresh;
  } finally {
    if (lock.taken) lock.release();
  }
}

function isHeld(root: string, id: string): boolean {
  const lock = takeFileLock(join(mastersDir(root), id, "lock"));
  if (lock.taken) lock.release();
  return !lock.taken;
}

function checkToken(token: string, where: string, hint: string): void {
  if (token.length >= tokenCharsMin) return;
  const message = `The token in ${where} has fewer than ${tokenCharsMin} characters.`;
  throw new SkeinError("invalid", message, { hint });
}
