// The token of a data directory, which grants full access. All masters of the directory share it.
//
// - An existing token is replaced only by --new-key, however weak it is, because other programs have it.
// - An empty file is what a power failure leaves of a token that was never synced, as in versions before 0.1.
//   It gets a new token, unless another master is still running with the old one.

import { randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeSaved } from "../../../lib/files/saved-text.ts";
import { delay } from "../../../lib/abort.ts";
import { takeFileLock, waitForFileLock } from "../../../lib/files/file-lock.ts";
import { leftAddresses, mastersDir } from "../../../locations/master-addresses.ts";
import { makeWholeSync, writeWholeSync } from "../../../lib/files/whole-file.ts";
import { parseToken } from "../../../protocol/access/token.ts";
import { SkeinError } from "../../../protocol/errors.ts";

export interface FoundToken {
  readonly token: string;
  /** The given token differs from the directory's, so this master refuses clients that read the file. */
  readonly tokenDiffers: boolean;
  /** The file was empty and now has a new token, which other programs must be given. */
  readonly tokenRepaired: boolean;
}

const tokenCharsMin = 32;
/** Older versions created the file first and filled it afterward. */
const fillMs = 1_000;
const pollMs = 10;

/** A new file is written even for a given token, so that clients that read the directory are let in. */
export async function ensureToken(
  root: string,
  id: string,
  given: string | undefined,
): Promise<FoundToken> {
  const file = join(root, "token");
  const fresh = given ?? newOwnToken();
  if (given !== undefined) checkToken(given, "SKEIN_TOKEN", "Use a longer token.");
  const isNew = !existsSync(file) && makeWholeSync(file, `${fresh}\n`);
  let written = isNew ? fresh : await readFilled(file);
  const tokenRepaired = written === "";
  if (tokenRepaired) written = await repair({ root, id, file, fresh });
  if (given !== undefined) return { token: given, tokenDiffers: written !== given, tokenRepaired };
  const todo =
    `Write a longer one to the file and distribute it to all users of the cluster, or delete the file, and the next ` +
    "start will generate a new one.";
  checkToken(written, file, todo);
  return { token: written, tokenDiffers: false, tokenRepaired };
}

export function newOwnToken(): string {
  return randomBytes(32).toString("base64url");
}

async function readFilled(file: string): Promise<string> {
  const end = performance.now() + fillMs;
  for (;;) {
    const text = textOf(file);
    if (text !== "" || performance.now() > end) return text;
    await delay(pollMs);
  }
}

/** After a power failure, XFS leaves zeros where other file systems leave an empty file. */
function textOf(file: string): string {
  const bytes = readFileSync(file);
  return bytes.every((byte) => byte === 0) ? "" : decodeSaved(bytes, file).trim();
}

interface Broken {
  readonly root: string;
  /** The id of the starting master. */
  readonly id: string;
  readonly file: string;
  readonly fresh: string;
}

/** Repairs under a lock, so that a second master finds the token that the first one wrote. */
async function repair({ root, id, file, fresh }: Broken): Promise<string> {
  const lock = await waitForFileLock(join(mastersDir(root), ".token-repair"), { graceMs: fillMs });
  try {
    const written = textOf(file);
    if (written !== "") return written;
    const living = otherRunning(root, id);
    if (living) {
      throw new SkeinError(
        "invalid",
        `The token in ${file} is empty, and master ${living} is running.`,
        {
          hint: "Stop all masters that use this directory, then restart them to generate a new token.",
        },
      );
    }
    writeWholeSync(file, `${fresh}\n`);
    return fresh;
  } finally {
    if (lock.taken) lock.release();
  }
}

/** Returns the id of another master that serves from this directory. */
export function otherRunning(root: string, id: string): string | undefined {
  return leftAddresses(root).find((left) => left.id !== id && isHeld(root, left.id))?.id;
}

function isHeld(root: string, id: string): boolean {
  const lock = takeFileLock(join(mastersDir(root), id, "lock"));
  if (lock.taken) lock.release();
  return !lock.taken;
}

export function checkToken(token: string, where: string, hint: string): void {
  if (parseToken(token.trim())) {
    const message = `The token in ${where} belongs to a user, a client or a worker. Using it as this master's own token would give its holder full access.`;
    throw new SkeinError("usage", message, {
      hint: `Remove it from ${where}. To add a master to a cluster, use \`skein invite --role master\`.`,
    });
  }
  if (token.length >= tokenCharsMin) return;
  const message = `The token in ${where} has fewer than ${tokenCharsMin} characters.`;
  throw new SkeinError("invalid", message, { hint });
}
