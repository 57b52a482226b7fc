// A process, named beyond doubt: its pid, its start time, and where that pid is one. Linux only; elsewhere undefined.
//
// The name tells who is to be signalled. It never tells that a process has ended: one that is not seen here may live in
// another container or on another machine.

import { bootId, pidNamespace, startTime, statFields, switchesOf } from "./proc.ts";

export interface ProcessName {
  readonly pid: number;
  /** In clock ticks since boot, as /proc says it. */
  readonly started: string;
  /** The boot of the machine, and in it the namespace that pids are counted in: containers have one each. */
  readonly machine: string;
}

/** This process; an empty object where the system does not tell. */
export function ownProcess(): { readonly process?: ProcessName } {
  const name = nameOf(process.pid);
  return name ? { process: name } : {};
}

/** The process that has this pid now; undefined when there is none, or the system does not tell. */
export function nameOf(pid: number): ProcessName | undefined {
  const machine = thisMachine();
  if (machine === undefined) return undefined;
  const started = startTime(pid);
  return started === undefined ? undefined : { pid, started, machine };
}

/** Whether exactly this process lives here; false too when it runs on another machine or in another container. */
export function isAlive({ pid, started, machine }: ProcessName): boolean {
  return machine === thisMachine() && startTime(pid) === started;
}

function thisMachine(): string | undefined {
  const boot = bootId();
  const pids = pidNamespace();
  return boot === undefined || pids === undefined ? undefined : `${boot} ${pids}`;
}

/**
 * The stop (SIGSTOP, Ctrl-Z) that exactly this process is in, here; undefined when it is in none, or a debugger holds
 * it (state t). Equal at two looks: it is the same stop, and the process has not run in between.
 */
export function stopOf(name: ProcessName): string | undefined {
  // The counts first: what is said of them holds if it is stopped after they were read.
  const switches = switchesOf(name.pid) ?? "";
  return isAlive(name) && statFields(name.pid)?.[0] === "T" ? switches : undefined;
}
