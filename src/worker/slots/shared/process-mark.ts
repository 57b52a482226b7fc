// A second way to recognize a slot's processes, for daemons that overwrite their environment (Redis, nginx,
// PostgreSQL).
//
// Resource limits are inherited and world-readable. RLIMIT_RTTIME is normally unlimited. A slot sets it to
// about 36,000 years, with its cookie in the low digits. This needs Linux with util-linux. Elsewhere, only
// the environment is used.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

/** Hexadecimal digits of the cookie that fit. */
const digits = 14;

function markOf(cookie: string): string {
  return String(2n ** 60n + BigInt(`0x${cookie.slice(0, digits)}`));
}

/** Marks this process and all processes that it starts from now on. */
export function markProcess(cookie: string): void {
  const args = ["--pid", String(process.pid), `--rttime=${markOf(cookie)}:`];
  try {
    execFileSync("prlimit", args, { stdio: "ignore" });
  } catch {
    // `prlimit` is missing or not permitted. Strays are still recognized by their environment.
  }
}

export function hasMark(pid: string, cookie: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/limits`, "latin1").includes(` ${markOf(cookie)} `);
  } catch {
    // The process has exited.
    return false;
  }
}
