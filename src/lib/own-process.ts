// Identifies processes, and signals only those that are provably Skein's own (M10). No other file calls
// `process.kill`.
//
// A pid proves nothing, because the system reuses it. There are three proofs:
//
// - The process is a child that has not been reaped. `ChildProcess.kill` checks that.
// - It has the `birth` (see below) that was recorded with its pid. Windows and a Linux without /proc report none.
// - It belongs to a slot, by its process group or its cookie (worker/slots/common/process-tree.ts).
//
// Use an identity to decide which process to signal, never to conclude that one has exited. A process that
// is not visible here may be running in another container or on another machine.

import { isLinux, isWindows } from "./platform.ts";
import { bootId, pidNamespace, startTime, statFields, switchesOf } from "./proc.ts";

export interface RecordedProcess {
  readonly pid: number;
  /**
   * The boot id, the pid namespace and the start time. They distinguish the process from any other with its pid: a
   * later one, or one in another container.
   */
  readonly birth: string;
}

/** Returns "" if the system does not report it. Other versions read it from files, so the format is fixed. */
export function birthOf(pid: number): string {
  // Outside Linux it is a date from `ps`, and the application's time zone may differ from the terminal's.
  const started = startTime(pid, { ...process.env, TZ: "UTC", LC_ALL: "C" });
  // Linux counts from its boot, so the same start time recurs.
  const isAmbiguous = isLinux && thisMachine() === undefined;
  return started === undefined || isAmbiguous ? "" : [bootId(), pidNamespace(), started].join(" ");
}

/** Whether the recorded process is running here. "unknown" means that a process has its pid, but cannot be identified. */
export function presenceOf({ pid, birth }: RecordedProcess): "present" | "absent" | "unknown" {
  if (!isRunning(pid)) return "absent";
  // Version 0.8.0 recorded an unknown birth as spaces.
  const actual = birth.trim() === "" ? "" : birthOf(pid);
  if (actual === "") return "unknown";
  return actual === birth ? "present" : "absent";
}

/** Returns whether the signal was sent. */
export function signalRecorded(recorded: RecordedProcess, signal: NodeJS.Signals): boolean {
  return presenceOf(recorded) === "present" && tryKill(recorded.pid, signal);
}

/** Signals a child that Node has not started, unless its pid has passed to another program. Linux only. */
export function signalChild(pid: number, signal: NodeJS.Signals): boolean {
  return statFields(pid)?.[1] === String(process.pid) && tryKill(pid, signal);
}

/**
 * Whether any process of this user has the pid. A zombie does not count, because nobody collects an orphan in a
 * container without an init process.
 */
export function isRunning(pid: number): boolean {
  return probe(pid) === "found" && statFields(pid)?.[0] !== "Z";
}

/** Whether no process of any user has the pid. */
export function isPidFree(pid: number): boolean {
  return probe(pid) === "free";
}

function probe(pid: number): "found" | "free" | "refused" {
  if (!Number.isInteger(pid) || pid < 1) return "refused";
  try {
    process.kill(pid, 0);
    return "found";
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ESRCH" ? "free" : "refused";
  }
}

/** Signals a process, or a group if the number is negative. The caller has proved that it is its own. */
export function tryKill(target: number, signal: NodeJS.Signals | 0): boolean {
  // 0 is this process's group, 1 is init, and -1 is every process.
  if (!Number.isInteger(target) || Math.abs(target) <= 1) return false;
  try {
    return process.kill(target, signal);
  } catch {
    return false; // It has exited, or runs as another user.
  }
}

/** Signals this process. On Windows that would end it without calling its listeners. */
export function raise(signal: NodeJS.Signals): void {
  if (isWindows && process.emit(signal, signal)) return;
  process.kill(process.pid, signal);
}

/** The form in which the journal records a master's process. Linux only. */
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

/** Returns whether the signal was sent. */
export function killNamed(name: ProcessName): boolean {
  return isAlive(name) && tryKill(name.pid, "SIGKILL");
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
