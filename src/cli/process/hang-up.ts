// Decides whether SIGHUP, which means that the terminal closed, should stop this process.
//
// A process started by `nohup` inherits "ignore SIGHUP", but Node resets all signals before any program runs,
// so neither /proc nor `ps` shows it. Two other clues remain:
//
// - Shells put the command they start in the variable `_`, and `nohup` passes it on.
// - `nohup`, `setsid` and service managers start a daemon with no terminal on any stream. On macOS, `nohup`
//   leaves stdin attached, so only the first clue works there.

import { isatty } from "node:tty";

export interface Start {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly isTerminal: (descriptor: number) => boolean;
}

const ownStart: Start = { env: process.env, isTerminal: isatty };

export function isUnderNohup({ env }: Pick<Start, "env"> = ownStart): boolean {
  return /(^|\/)nohup$/.test(env["_"] ?? "");
}

/** Whether closing the terminal should stop a long-running command. */
export function hangUpEndsDaemon(start: Start = ownStart): boolean {
  return !isUnderNohup(start) && [0, 1, 2].some((descriptor) => start.isTerminal(descriptor));
}
