// Reads a pipe on stdin and puts its bytes back, so that a `while read` loop around `skein run` keeps its lines.
//
// A pipe cannot be read without emptying it. But once its writers have ended, Linux lets a reader open it for
// writing, and the bytes go back in their order. The pipe is marked, so that the next `skein run` leaves it alone.

import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { closeSync, constants, fchmodSync, openSync, rmSync, type Stats } from "node:fs";
import { writeFileSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { limits } from "../../protocol/limits.ts";

const ownPipe = "/proc/self/fd/0";
/** The kernel gives a pipe the mode 0o600. The execute bit has no effect on a pipe, so it can serve as a mark. */
const markedMode = 0o700;

export function isMarked({ mode }: Stats): boolean {
  return (mode & 0o777) === markedMode;
}

/**
 * Yields stdin, which must be an anonymous pipe. Calls `onTaken` once if an enclosing loop may miss the bytes. While the
 * pipe still has a writer (`isFed`), this process holds the bytes and waits for more. A loop that started it with `&`
 * keeps reading meanwhile, and may reach EOF before the bytes are put back.
 */
export async function* borrowPipe(isFed: boolean, onTaken: () => void): AsyncGenerator<Uint8Array> {
  let isTold = false;
  const notify = () => {
    if (!isTold) onTaken();
    isTold = true;
  };
  let held: Uint8Array[] | undefined = [];
  let size = 0;
  for await (const chunk of process.stdin as AsyncIterable<Uint8Array>) {
    if (size === 0 && !succeeds(mark)) held = undefined;
    size += chunk.length;
    if (size > limits.stdinPieceBytes) held = undefined;
    if (isFed || !held) notify();
    held?.push(chunk);
    yield chunk;
  }
  if (!held || size === 0) return;
  const bytes = Buffer.concat(held);
  if (!succeeds(() => putBack(bytes))) notify();
}

function mark(): void {
  fchmodSync(0, markedMode);
}

function putBack(bytes: Uint8Array): void {
  const flags = constants.O_WRONLY | constants.O_NONBLOCK;
  const written = withOpen(ownPipe, flags, (pipe) => writeSync(pipe, bytes));
  if (written < bytes.length) feedLater(bytes.subarray(written));
}

/** A pipe holds about 64 KiB, so `cat` writes the rest. It outlives this process, and ends with the last reader. */
function feedLater(bytes: Uint8Array): void {
  const path = join(tmpdir(), `skein-stdin-${randomUUID()}`);
  try {
    writeFileSync(path, bytes, { flag: "wx", mode: 0o600 });
    const cat = withOpen(path, constants.O_RDONLY, (file) =>
      withOpen(ownPipe, constants.O_WRONLY, (pipe) =>
        spawn("cat", { stdio: [file, pipe, "ignore"], detached: true }),
      ),
    );
    // A start that has failed leaves no pid.
    cat.on("error", () => {}).unref();
    if (cat.pid === undefined) throw new Error("cat did not start");
  } finally {
    rmSync(path, { force: true });
  }
}

function withOpen<T>(path: string, flags: number, use: (fd: number) => T): T {
  const fd = openSync(path, flags);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

function succeeds(act: () => void): boolean {
  try {
    act();
    return true;
  } catch {
    // The pipe belongs to another user, or the disk is full. The caller tells the user.
    return false;
  }
}
