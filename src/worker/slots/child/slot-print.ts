// Captures task output and sends it to the worker. Output from console.log and process.stdout.write shares a
// message stream with the outcomes, so it is attributed to the right attempt. Native code and a function's
// child processes write directly to fd 1 or 2. The worker attributes that output to the attempt it believes
// is running, but to none of its steps.

import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { emittedJson } from "../../../protocol/data/stream-items.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { emittedHeadBytes, unsplitJsonBytesMax } from "../../../protocol/log-record.ts";
import { processMask } from "../common/process-secrets.ts";
import { MaskedOutput, type Print } from "../common/secret-mask.ts";
import { notYet } from "../steps/step-texts.ts";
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

const aliveMs = 100;
const nothing = new Uint8Array(0);
const lateText =
  "[skein] ctx.emit was called after its attempt had ended, so the value was dropped";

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

/** Creates `ctx.emit`, whose values go into the log too. It throws SkeinError `bad_input`, `too_large` or `not_yet`. */
export function createEmit(host: AttemptHost, attempt: RunnerAttempt): (value: unknown) => void {
  const { seq } = attempt;
  let sentBytes = 0;
  let aliveAt = 0;
  let hasWarned = false;
  return (value) => {
    // Values count as output, so an older master would report them as output that it has lost.
    if (attempt.job.stepsVersion !== 2) throw notYet("ctx.emit");
    const json = emittedJson(value);
    if (!attempt.job.splitsValues) checkUnsplit(json);
    const now = performance.now();
    if (!host.isRunning(attempt)) {
      if (!hasWarned) host.within(attempt, () => host.scope.warn(lateText));
      hasWarned = true;
    } else if (sentBytes <= limits.logBytesMax) {
      // One value goes over the limit, so that the worker records the gap.
      const content = Buffer.from(`${attempt.steps?.currentStep?.name ?? ""}\n${json}`);
      sentBytes += emittedHeadBytes + content.length;
      host.outbox.emit(seq, content, now);
    } else if (now - aliveAt >= aliveMs) {
      // As with output, a dropped value still resets the idle timeout.
      aliveAt = now;
      host.outbox.emit(seq, nothing, now);
    }
  };
}

function checkUnsplit(json: string): void {
  if (Buffer.byteLength(json) <= unsplitJsonBytesMax) return;
  const message = "A value of ctx.emit above 64 KiB requires version 0.9.0 on masters and workers.";
  const hint =
    "Upgrade all masters, raise the feature level if it is held, and restart this worker. Until then, emit smaller values.";
  throw Object.assign(new SkeinError("too_large", message, { hint }), { final: true });
}

/** From now on console.log and process.stdout.write print through `print`, without secrets. */
export function captureOutput(host: Pick<AttemptHost, "running" | "within">, print: Print): void {
  const mask = () => processMask("output");
  const printMasked: Print = (stream, bytes) => {
    const { running } = host;
    // No end of an attempt would release what is held back.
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
