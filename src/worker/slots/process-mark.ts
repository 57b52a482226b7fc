// A second sign of a slot's processes, for daemons that write over their environment (redis, nginx, PostgreSQL).
//
// Limits of a process are inherited by all that it starts, and everybody may read them. The one on the time without a
// pause of real-time processes is "unlimited"; a slot sets it to some 36,000 years, of which the last digits are its
// cookie. Linux with util-linux only: elsewhere the environment has to do.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

/** Hexadecimal digits of the cookie that fit. */
const digits = 14;

function markOf(cookie: string): string {
  return String(2n ** 60n + BigInt(`0x${cookie.slice(0, digits)}`));
}

/** Marks this process; what it starts from now on has the mark as well. */
export function markProcess(cookie: string): void {
  const args = ["--pid", String(process.pid), `--rttime=${markOf(cookie)}:`];
  try {
    execFileSync("prlimit", args, { stdio: "ignore" });
  } catch {
    // Not there, or not allowed: strays are still known by their environment.
  }
}

export function hasMark(pid: string, cookie: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/limits`, "latin1").includes(` ${markOf(cookie)} `);
  } catch {
    // It ended meanwhile.
    return false;
  }
}
