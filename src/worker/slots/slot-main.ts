// The entry point of a slot's process. It runs the attempts that the worker sends over fd 3, so stdout and
// stderr stay free for user code. Its working folder is removed when it exits.
//
// Arguments: the watchdog thread's file (slot-thread.ts), optionally a function's memory limit in MiB, and `shared`
// for a slot that runs many attempts at once.
//
// Do not move this file or slot-thread.ts. A running worker still starts slots from these paths after the
// package is upgraded under it.

import { Socket } from "node:net";
import { getHeapStatistics } from "node:v8";
import { Worker } from "node:worker_threads";
import { immediateWriter } from "../../lib/platform/pipes.ts";
import { isInstance, orElse } from "../../lib/untrusted.ts";
import { isAttemptOver, SkeinError } from "../../protocol/errors.ts";
import { endReasons } from "../../protocol/model.ts";
import { cleanUp, hasCleanUp, withholdSignals } from "./child/app-clean-up.ts";
import { AppProducer } from "./child/app-producer.ts";
import { reportInspector } from "./child/inspector-heartbeats.ts";
import { killSlot } from "./common/kill-slot.ts";
import { MemoryHeadroom } from "./child/memory-headroom.ts";
import { refusalIfOutdated } from "./child/outdated-worker.ts";
import { loadApp, takeAppOrder } from "./child/slot-app.ts";
import { skeinOf } from "./child/slot-attempt.ts";
import { serveProducers } from "./child/slot-producers.ts";
import { ProcessCensus } from "./commands/process-census.ts";
import { hereCommand } from "./commands/here-command.ts";
import { CommandPerformer } from "./commands/slot-command.ts";
import { processScope, slotEnd } from "./child/process-scope.ts";
import { Unanswered } from "./calls/attempt-over.ts";
import { FunctionPerformer, type PreparedTasks } from "./child/slot-function.ts";
import { offerConnect, offerToApp, slotApp } from "./child/slot-module.ts";
import { SlotOutbox } from "./child/slot-outbox.ts";
import { captureOutput, createPrint, makeBlocking } from "./child/slot-print.ts";
import { type AttemptPerformer, Runner } from "./child/slot-runner.ts";
import { SharedRunner } from "./child/slot-sharing.ts";
import { exportTraces, flushTraces } from "./child/slot-trace.ts";
import { confineChdir } from "./child/working-directory.ts";
import { trackDescendants } from "./common/descendants.ts";
import { assignedVariables } from "./common/device-variables.ts";
import { SlotFrameReader } from "./common/frames.ts";
import { readSecrets, reportSecrets } from "../secrets/process-secrets.ts";
import { cookieName } from "./common/process-tree.ts";
import { RealPipes } from "./common/real-pipes.ts";
import { cell, phase, RowBuffer, rowsFile } from "./common/rows.ts";
import { errorJson, toTaskError } from "../outcomes/task-errors.ts";
import type { SlotJob, ToSlot } from "./common/wire.ts";
import { suspensionBehind } from "../steps/step-port.ts";
import { takeForAbortedRead } from "./child/abandoned-functions.ts";

const mib = 1_048_576;
const isShared = process.argv.at(-1) === "shared";
const [threadFile = "", limitMiB] = process.argv.slice(2, isShared ? -1 : undefined);
const rows = new RowBuffer(rowsFile.fd);
const thread = new Worker(threadFile, {
  workerData: { shared: rows.shared, fd: 4, isShared },
  execArgv: [],
  // Keep the thread small, because its memory counts toward the task's limit.
  resourceLimits: { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 32 },
});
thread.unref();
// Without its watchdog a slot must not run anything.
thread.on("error", (error: Error) => exit(`its watchdog failed: ${error.message}`));

trackDescendants(process.env[cookieName] ?? "0");
const app = takeAppOrder();
if (!app) exportTraces();
const socket = new Socket({ fd: 3, readable: true, writable: true });
const outbox = new SlotOutbox(immediateWriter(socket), rows);
const wake = () => thread.postMessage("poll");
const runner = isShared
  ? new SharedRunner(outbox, rows, {
      scope: processScope,
      wake,
      isUsedUp: () => room.isUsedUp(),
      refusalOf: refusalIfOutdated,
    })
  : new Runner(outbox, rows, { wake, performerOf, between: replaceIfUnfit });
// If the task sets no memory limit, use V8's heap limit for the whole process.
const memoryMiB = Number(limitMiB ?? getHeapStatistics().heap_size_limit / mib);
const room = new MemoryHeadroom(memoryMiB * mib);
const print = runner instanceof Runner ? createPrint(runner) : runner.print;
const prepared: PreparedTasks = new Map();
const pipes = RealPipes.reusing();
const census = new ProcessCensus();
const reader = new SlotFrameReader();
const producer = new AppProducer(runner);
const checkInspector = reportInspector(outbox, () => runner.isIdle);
let isLeaving = false;

reportSecrets((message) => outbox.send(message));
captureOutput(runner, print);
serveProducers(runner);
confineChdir({
  caller: () => (runner.isInSetup || isLoading() ? undefined : runner.running),
  onLost: (reason) => (isShared ? outbox.send({ kind: "unfit", reason }) : leave(reason)),
});
if (app?.announced) offerToApp(producer, () => !isLeaving && runningSkein());
else offerConnect(() => runningSkein() ?? outsideRun());
socket.on("data", (chunk: Buffer) => {
  for (const message of reader.push(chunk)) take(message as ToSlot);
});
// The worker has exited. The watchdog thread detects that too, but it may not have started yet.
socket.on("close", () => killSlot(rows.cells));
socket.on("error", () => {});
process.on("uncaughtException", (error, origin) => broken(error, origin));
process.on("exit", () => {
  runner.running?.output?.flush();
  outbox.flush();
});
// `systemctl stop` signals every process of a service. The worker drains, so the slot must keep running.
if (app) withholdSignals(interrupted);
for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, interrupted);
if (!app) outbox.send({ kind: "ready" });
else {
  void loadApp(app).then((said) => {
    readSecrets();
    if (said.kind === "leaving") leave(said.reason);
    else outbox.send(said);
  });
}

function take(message: ToSlot): void {
  switch (message.kind) {
    case "job":
      if (message.code.kind === "function")
        Object.assign(process.env, message.variables, assignedVariables);
      return runner.serve(message);
    case "give":
      checkInspector();
      return runner.give(message);
    case "ping":
      return outbox.send({ kind: "pong" });
    case "abort":
      return runner.abort(message);
    case "discard":
      return "discard" in runner ? runner.discard(message) : undefined;
    case "answer":
      return runner.files.answered(message);
    case "drain":
      runner.setDraining(message.on);
      return message.on ? runner.abandoned.settle() : undefined;
    case "stop":
      return leave("stopped");
    default:
      message satisfies never;
  }
}

function performerOf(job: SlotJob, of: Runner): AttemptPerformer {
  const { code } = job;
  const refusal = refusalIfOutdated(job);
  if (refusal) return { perform: (one) => of.end(one, refusal.code, errorJson(refusal.error)) };
  if (code.kind === "function") return new FunctionPerformer(job, code.file, of, prepared);
  const onGroup = (pid: number) => {
    Atomics.store(rows.cells, cell.group, pid);
    if (pid === 0) outbox.sendSoon({ kind: "group", pid });
    else outbox.send({ kind: "group", pid });
  };
  const options = { print, pipes, census, onGroup, onBroken: leave };
  if (!job.here) return new CommandPerformer(job, code, of, options);
  const here = hereCommand(code, job.here);
  if ("error" in here) return { perform: (one) => of.end(one, here.reason, errorJson(here.error)) };
  return new CommandPerformer(job, here.code, of, { ...options, saved: here.saved });
}

function isLoading(): boolean {
  return Atomics.load(rows.cells, cell.phase) === phase.load;
}

function runningSkein(): unknown {
  const { running } = runner;
  return running && !runner.isInSetup ? skeinOf(runner, running).skein : undefined;
}

function outsideRun(): never {
  throw new SkeinError("inside_task", "connect() was called outside a task's `run`.", {
    hint: "A connection belongs to one attempt. Use ctx.skein inside `run`.",
  });
}

/** An uncaught error fails the running attempt. The process can no longer be trusted, so it exits or retires. */
function broken(error: unknown, origin: NodeJS.UncaughtExceptionOrigin): void {
  // The worker has already ended the attempt that made this request. Its error must not fail the next attempt.
  if (isInstance(error, Unanswered) && error.seq !== runner.running?.seq) return;
  // The same applies to an unawaited `ctx.skein` call of an attempt that has ended.
  if (isAttemptOver(error)) return;
  // It also applies to an operation that was aborted by the signal of a suspended attempt.
  const suspension = suspensionBehind(error);
  if (suspension) return suspension.wasUncaught();
  if (origin === "unhandledRejection" && takeForAbortedRead(error)) return;
  // Node would print it too, and an app's operators look for it in the worker's output.
  if (slotApp()) orElse(() => console.error(error), undefined);
  if (isLeaving) return;
  const what = origin === "unhandledRejection" ? "an unhandled rejection" : "an uncaught exception";
  const problem = toTaskError(error);
  const message = `${what}: ${problem.message}`;
  if (runner instanceof SharedRunner) return runner.broken({ ...problem, message });
  runner.close();
  const running = runner.running;
  if (running) {
    const reason = isLoading() ? endReasons.load : endReasons.error;
    runner.end(running, reason.code, errorJson({ ...problem, message }));
  }
  // The error may have interrupted a read of a suspended function, so do not confirm that those functions are idle.
  leave(message, { confirms: false });
}

function replaceIfUnfit({ isSpoiled, runsCommands }: Runner): void {
  if (isSpoiled) leave("a task could not read a file, and its module may have cached the failure");
  else if (!runsCommands && room.isUsedUp())
    leave("earlier tasks retained too much memory for the next one");
}

/** The signal may also end the attempt or its children. The worker decides whether that is a failure. */
function interrupted(signal?: string): void {
  // There is no `signal` if it is withheld from an app.
  if (signal && process.listenerCount(signal) > 1) slotEnd.signalledAt = performance.now();
  // In a shared slot, the signal has hit all attempts.
  const seq = isShared ? 0 : runner.running?.seq;
  if (seq !== undefined) outbox.send({ kind: "interrupted", seq });
}

function leave(reason: string, { confirms = true } = {}): void {
  if (isLeaving) return;
  isLeaving = true;
  runner.close();
  if (confirms && runner.abandoned.size > 0) runner.abandoned.settle();
  if (slotApp() && (hasCleanUp(interrupted) || producer.isBusy)) void leaveAfterCleanUp(reason);
  else exit(reason);
}

async function leaveAfterCleanUp(reason: string): Promise<void> {
  // The app may exit at any moment, and its last output must not be left in a buffer.
  makeBlocking(socket);
  outbox.send({ kind: "leaving", reason, cleansUp: true });
  outbox.refuseOutcomes();
  await Promise.all([producer.settled(), flushTraces()]);
  const isDone = await cleanUp(exitError(reason), interrupted);
  if (!isDone) return void socket.unref();
  await producer.settled();
  exit(reason);
}

function exit(reason: string): void {
  runner.close();
  outbox.send({ kind: "leaving", reason });
  slotEnd.abort(exitError(reason));
  socket.removeAllListeners("close");
  outbox.end(() => void flushTraces().finally(() => process.exit(0)));
}

function exitError(reason: string): Error {
  return new Error(`the slot is exiting: ${reason}`);
}
