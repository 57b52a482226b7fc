// Identifies a process uniquely by its pid, start time and pid namespace. Linux only.
//
// Use the identity to decide which process to signal, never to conclude that one has exited. A process that
// is not visible here may be running in another container or on another machine.

import { bootId, pidNamespace, startTime, statFields, switchesOf } from "./proc.ts";

export interface ProcessName {
  readonly pid: number;
  /** The start time in clock ticks since boot, from /proc. */
  readonly started: string;
  /** The machine's boot id and the pid namespace. Each container has its own namespace. */
  readonly machine: string;
}

/** Identifies this process. Returns an empty object on unsupported systems. */
export function ownProcess(): { readonly process?: ProcessName } {
  const name = nameOf(process.pid);
  return name ? { process: name } : {};
}

/** Identifies the process with this pid. Returns undefined if there is none or the system is unsupported. */
export function nameOf(pid: number): ProcessName | undefined {
  const machine = thisMachine();
  if (machine === undefined) return undefined;
  const started = startTime(pid);
  return started === undefined ? undefined : { pid, started, machine };
}

/** Whether this exact process is running here. False if it runs on another machine or in another container. */
export function isAlive({ pid, started, machine }: ProcessName): boolean {
  return machine === thisMachine() && startTime(pid) === started;
}

function thisMachine(): string | undefined {
  const boot = bootId();
  const pids = pidNamespace();
  return boot === undefined || pids === undefined ? undefined : `${boot} ${pids}`;
}

/**
 * Returns a token if this exact process is stopped (SIGSTOP, Ctrl-Z), but not if a debugger holds it (state
 * t). If two calls return the same token, the process did not run between them.
 */
export function stopOf(name: ProcessName): string | undefined {
  // Read the counts first. They are only meaningful if the process is still stopped afterward.
  const switches = switchesOf(name.pid) ?? "";
  return isAlive(name) && statFields(name.pid)?.[0] === "T" ? switches : undefined;
}
