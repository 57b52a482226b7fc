// Captures task output and sends it to the worker. Output from console.log and process.stdout.write shares a
// message stream with the outcomes, so it is attributed to the right attempt. Native code and a function's
// child processes write directly to fd 1 or 2. The worker attributes that output to the attempt it believes
// is running, but to none of its steps.

import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { limits } from "../../../protocol/limits.ts";
import { processMask } from "../../secrets/process-secrets.ts";
import { MaskedOutput, type Print } from "../../secrets/secret-mask.ts";
import type { AttemptHost, RunnerAttempt } from "./slot-attempt.ts";
import type { SlotOutbox } from "./slot-outbox.ts";
import type { SlotScope } from "./slot-scope.ts";

type WriteDone = (error?: Error | null) => void;

interface Printer {
  readonly scope: SlotScope;
  readonly outbox: SlotOutbox;
  /** The number of the attempt that the output belongs to. */
  readonly printing: number;
  readonly running: Pick<RunnerAttempt, "isAmongJobs" | "steps"> | undefined;
  /** Whether attempts of other jobs may run beside it. */
  readonly isShared?: boolean;
  readonly runsCommands?: boolean;
}

/** Above the limit of a log, an empty message at this interval shows activity. */
export const aliveMs = 100;
export const nothing = new Uint8Array(0);

/** Sends output up to the per-attempt limit. After that, occasional empty messages show activity. */
export function createPrint(runner: Printer): Print {
  let seq = -1;
  let left = 0;
  let saidAt = 0;
  return (stream, bytes, unmasked) => {
    if (runner.printing !== seq) {
      seq = runner.printing;
      left = limits.logBytesMax;
    }
    // The worker passes on all output of an app, so there the limit only bounds what waits for room in the pipe.
    if (runner.scope.app) left = limits.logBytesMax - runner.outbox.backlog;
    if (left >= 0) {
      // Send one byte over the limit, so the worker can tell that the output was truncated.
      const kept = bytes.length > left ? bytes.subarray(0, left + 1) : bytes;
      left -= kept.length;
      const { running, outbox } = runner;
      const step = running?.steps?.currentStep?.name;
      if (step !== undefined) outbox.send({ kind: "log", seq, stream, bytes: kept, step });
      else if (unmasked) outbox.send({ kind: "log", seq, stream, bytes: kept, unmasked });
      else if (runner.isShared ?? running?.isAmongJobs) outbox.printLater(seq, stream, kept);
      else if (runner.runsCommands) outbox.sendSoon({ kind: "log", seq, stream, bytes: kept });
      else outbox.send({ kind: "log", seq, stream, bytes: kept });
      return;
    }
    const now = performance.now();
    if (now - saidAt < aliveMs) return;
    saidAt = now;
    runner.outbox.send({ kind: "log", seq, stream, bytes: nothing });
  };
}

/** From now on console.log and process.stdout.write print through `print`, without secrets. */
export function captureOutput(host: Pick<AttemptHost, "running" | "within">, print: Print): void {
  const mask = () => processMask("output");
  const printMasked: Print = (stream, bytes) => {
    const { running } = host;
    // Outside an attempt, nothing would flush held-back bytes, so the output is masked and printed in full.
    if (!running) return print(stream, mask().split(bytes, true).shown);
    running.output ??= new MaskedOutput(mask, (...part) =>
      host.within(running, () => print(...part)),
    );
    running.output.push(stream, bytes);
  };
  patch(process.stdout, (bytes) => printMasked("stdout", bytes));
  patch(process.stderr, (bytes) => printMasked("stderr", bytes));
}

function patch(stream: NodeJS.WriteStream, print: (bytes: Uint8Array) => void): void {
  const write = (
    chunk: string | Uint8Array,
    encodingOrDone?: BufferEncoding | WriteDone,
    done?: WriteDone,
  ): boolean => {
    const encoding = typeof encodingOrDone === "string" ? encodingOrDone : "utf8";
    print(typeof chunk === "string" ? Buffer.from(chunk, encoding) : chunk);
    const told = typeof encodingOrDone === "function" ? encodingOrDone : done;
    if (told) process.nextTick(told);
    return true;
  };
  stream.write = write as typeof stream.write;
  makeBlocking(stream);
}

/** Makes writes to the descriptor block while the pipe is full. Node has no public API for this. */
export function makeBlocking(stream: Socket): void {
  const { _handle } = stream as { _handle?: { setBlocking?: (on: boolean) => void } };
  _handle?.setBlocking?.(true);
}
