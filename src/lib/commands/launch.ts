// The interface between start-command.ts and its two ways of starting a process on Linux.

import { constants } from "node:os";

export interface Launch {
  readonly program: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly env: Readonly<NodeJS.ProcessEnv>;
  /** Whether it gets a new session. */
  readonly detached: boolean;
  readonly stdio: readonly ("ignore" | "inherit" | number)[];
}

export type OnExit = (code: number | null, signal: string | null) => void;

/** Returns the pid, or undefined if nothing has started. The child keeps this process alive. */
export type Launcher = (launch: Launch, onExit: OnExit) => number | undefined;

/** Decodes a status of `waitpid`. Real-time signals have no names. */
export function exitOf(status: number): Parameters<OnExit> {
  const signal = status & 0x7f;
  if (signal === 0) return [status >> 8, null];
  const name = Object.entries(constants.signals).find(([, one]) => one === signal)?.[0];
  return [null, name ?? `SIG${signal}`];
}
