// SIGHUP: the terminal was closed. It ends who works for a person at that terminal, and nobody else.
//
// A process that was started by `nohup` inherits "ignore SIGHUP", but Node sets every signal back to its default before
// any program runs, so that neither /proc nor `ps` can tell of it. What can be seen is how it was started:
//
//   H1. Shells name the command they start in the variable `_`, and `nohup` passes it on.
//   H2. A daemon without a terminal on any stream, as `nohup`, `setsid` and service managers start it, has no terminal
//       that could be closed. (On macOS `nohup` leaves stdin as it is: there H1 tells.)

import { isatty } from "node:tty";

export interface Start {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Whether this file descriptor is a terminal. */
  readonly isTerminal: (descriptor: number) => boolean;
}

const ownStart: Start = { env: process.env, isTerminal: isatty };

export function isUnderNohup({ env }: Pick<Start, "env"> = ownStart): boolean {
  return /(^|\/)nohup$/.test(env["_"] ?? "");
}

/** Whether a closed terminal is to end a process that works until it is told to end. */
export function hangUpEndsDaemon(start: Start = ownStart): boolean {
  return !isUnderNohup(start) && [0, 1, 2].some((descriptor) => start.isTerminal(descriptor));
}
