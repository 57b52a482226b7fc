// Reverts a task's `process.chdir` when its attempt ends, so that later jobs do not inherit the directory. A change
// by a module's top-level code or by `setup` stays, because that code runs only once.
//
// Only a slot's own process does this. The directory of a hosted worker belongs to its application.

import { syncBuiltinESMExports } from "node:module";
import type { RunnerAttempt } from "./slot-attempt.ts";

export interface DirectoryPorts {
  /** The attempt whose function is being executed. */
  readonly caller: () => RunnerAttempt | undefined;
  /** The directory to return to is gone, so the slot must be replaced. */
  readonly onLost: (reason: string) => void;
}

/** Wraps `process.chdir`, because in a shared slot the calling attempt can be identified only during the call. */
export function confineChdir({ caller, onLost }: DirectoryPorts): void {
  const chdir = process.chdir.bind(process);
  const away = new Set<RunnerAttempt>();
  let home = process.cwd();
  let isReturning = false;
  const release = (attempt: RunnerAttempt) => {
    away.delete(attempt);
    if (away.size > 0) return;
    isReturning = true;
    try {
      // graceful-fs caches the directory until its own wrapper of this function is called.
      process.chdir(home);
    } catch (error) {
      onLost(`it could not return to its working directory: ${String(error)}`);
    }
    isReturning = false;
  };
  process.chdir = (directory) => {
    chdir(directory);
    if (isReturning) return;
    const attempt = caller();
    if (attempt) {
      away.add(attempt);
      attempt.leaveDirectory = () => release(attempt);
    } else home = process.cwd();
  };
  syncBuiltinESMExports();
}
