// Says why a replica has ended, or why it is not ready. `start_failed` quotes the last line of an error's
// `tail`, or else its message, so an error has a tail only if the program's last output explains the failure.

import { endReasons, type TaskError } from "../../protocol/model.ts";
import { exitCause } from "../slots/parent/exit-cause.ts";
import type { ChildExit } from "../slots/parent/slot-child.ts";
import type { Fault } from "./checks.ts";
import type { StartStep } from "./wire.ts";
import { timeSpan } from "../../text/format.ts";

export interface ReplicaEnd {
  readonly code: number;
  readonly error: TaskError;
}

const tailCharsMax = 2_000;

/** The end reason and error for a slot that has exited without reporting a cause. */
export function endOfExit(
  exit: ChildExit,
  output: string,
  heapMiB: number | undefined,
): ReplicaEnd {
  const { reason, message } = exitCause({ exit, loading: false, stderr: output, heapMiB });
  const exitCode = reason === endReasons.crashed && exit.code !== null && { exitCode: exit.code };
  return { code: reason.code, error: { name: reason.name, message, ...exitCode } };
}

/** Adds the last output to the error of a program that has exited with a code other than 0. */
export function withLastOutput(error: TaskError, output: string): TaskError {
  if (!error.exitCode) return error;
  const lines = output.slice(-tailCharsMax).trimEnd().split("\n");
  // After an uncaught error, Node prints the stack and its own version.
  const isCrash = /^Node\.js v\d/.test(lines.at(-1) ?? "");
  const thrown = isCrash ? lines.findLastIndex((line) => /^\w*Error\b.*:/.test(line)) : -1;
  const tail = (thrown < 0 ? lines : lines.slice(0, thrown + 1)).join("\n");
  return tail === "" ? error : { ...error, tail };
}

export interface StartView {
  readonly step: StartStep | "code" | "socket" | "port";
  readonly startMs: number;
  /** `$PORT`, and the ports on which the replica's processes listen. */
  readonly port: number;
  readonly listens: readonly number[];
  /** What the last check found. */
  readonly fault: Fault | undefined;
}

const steps = {
  code: "its worker was still fetching its code",
  files: "its files were still being copied",
  load: "its module was still loading",
  setup: "its setup was still running",
};

export function whyNotReady({ step, startMs, port, listens, fault }: StartView): string {
  const late = `it was not ready after ${timeSpan(startMs)}`;
  const longer = "If it needs longer, raise --start";
  if (step !== "socket" && step !== "port") return `${late}: ${steps[step]}. ${longer}`;
  if (fault?.kind === "refused") {
    return `${late}: ${fault.text}. Set --health to a path that returns 2xx, and --route to the host that the server expects`;
  }
  const isClosed = step === "port" && fault?.kind === "closed";
  if (!isClosed) return `${late}: ${fault?.text ?? "it is not responding"}. ${longer}`;
  if (listens.includes(port)) {
    return `it listens on $PORT (${port}), but not on 127.0.0.1. Bind it to that address`;
  }
  if (listens.length === 0) return `${late}: nothing is listening on $PORT (${port}). ${longer}`;
  const others = listens.slice(0, 5).join(", ");
  return `it listens on port ${others} instead of $PORT (${port}). Read the port from that variable`;
}
