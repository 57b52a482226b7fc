// Works out why a slot's process exited, which determines the outcome of the running attempt.

import { type EndReason, endReasons, type TaskError } from "../../../protocol/model.ts";
import type { SlotOutcome } from "../executor.ts";
import { bystander, type SentAttempt } from "./attempt-queue.ts";
import { errorItem, verdictItem } from "./outcome-items.ts";
import type { ChildExit } from "./slot-child.ts";

export interface ExitCause {
  readonly reason: EndReason;
  readonly message: string;
}

export const forcedCause: ExitCause = {
  reason: endReasons.drained,
  message: "its slot was force-killed",
};

export interface ExitView {
  readonly exit: ChildExit;
  readonly killedForMemory: boolean;
  /** The agent stopped the slot by force. */
  readonly forced: boolean;
  /** The slot was exiting on purpose. */
  readonly deliberate: boolean;
  /** The module's top level was running. */
  readonly loading: boolean;
  /** The tail of the process's raw stderr. */
  readonly stderr: string;
  readonly heapMiB: number | undefined;
}

/** The outcome of the oldest unfinished attempt, or undefined if it did not run and can be dropped. */
export function exitItem(entry: SentAttempt, view: ExitView): SlotOutcome | undefined {
  if (entry.verdict) return verdictItem(entry, entry.verdict);
  // The attempt that used too much memory has finished, and the kill hit the next one.
  if (view.killedForMemory) return verdictItem(entry, bystander);
  if (view.forced) return causeItem(entry, forcedCause, "");
  return view.deliberate ? undefined : causeItem(entry, exitCause(view), view.stderr);
}

/** The outcome of an attempt that has died with a shared slot. */
export function sharedExitItem(
  entry: SentAttempt,
  cause: ExitCause,
  { isAlone, stderr, micros }: { isAlone: boolean; stderr: string; micros: number },
): SlotOutcome {
  if (entry.verdict) return verdictItem(entry, entry.verdict, micros);
  if (isAlone || !cause.reason.charged)
    return causeItem(entry, cause, isAlone ? stderr : "", micros);
  return causeItem(entry, { ...cause, reason: endReasons.slotDied }, "", micros);
}

function causeItem(
  entry: SentAttempt,
  { reason, message }: ExitCause,
  stderr: string,
  micros = 0,
): SlotOutcome {
  const tail = stderr.slice(-2_000);
  const error = { name: reason.name, message, ...(tail === "" ? {} : { tail }) };
  return errorItem(entry, reason.code, error, micros);
}

export function exitCause(
  view: Pick<ExitView, "exit" | "loading" | "stderr" | "heapMiB">,
): ExitCause {
  const { exit, loading, stderr, heapMiB } = view;
  if (stderr.includes("heap out of memory") || stderr.includes("Allocation failed - JavaScript")) {
    const limit = heapMiB === undefined ? "Node's default limit" : `${heapMiB} MiB`;
    const message = `its heap exceeded ${limit}: give the task more memory (needs.memory)`;
    return { reason: endReasons.outOfMemory, message };
  }
  const how = exitText(exit);
  if (loading) {
    const message = `the process ${how} while the module was loading. Its top-level code runs in every slot`;
    return { reason: endReasons.load, message };
  }
  return { reason: endReasons.crashed, message: `its process ${how} while it was running` };
}

export function exitText({ code, signal, problem }: ChildExit): string {
  if (problem !== undefined) return problem;
  if (signal === "SIGKILL") {
    return "was killed by SIGKILL (possibly by the kernel's OOM killer)";
  }
  return signal === null ? `exited with code ${code}` : `was killed by ${signal}`;
}

/** Whether a command's error says that it died of SIGKILL. A shell reports that of its child as the exit code 137. */
export function isKilledCommand(code: number, json: Uint8Array | string): boolean {
  if (code !== endReasons.exit.code) return false;
  try {
    const { signal, exitCode } = JSON.parse(Buffer.from(json).toString()) as Partial<TaskError>;
    return signal === "SIGKILL" || exitCode === 137;
  } catch {
    return false; // A task can write to its slot's pipe too.
  }
}
