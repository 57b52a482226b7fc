// Ties the calls of every producer in the process to the attempt whose task makes them.

import { channel } from "node:diagnostics_channel";
import { warningChannelName, type CallWarning } from "../../../protocol/calls/warn-caller.ts";
import { offerCalls } from "../calls/slot-sdk.ts";
import { isCodeOf } from "../calls/task-code.ts";
import { TaskProducer } from "../calls/task-producer.ts";
import { type AttemptHost, mayHaveRecords, type RunnerAttempt } from "./slot-attempt.ts";
import { effectsOf, skeinOf, warn } from "./slot-attempt.ts";
import { SlotSkein } from "./slot-skein.ts";

type ProducerHost = AttemptHost & { readonly isInSetup: boolean };

/** Lets producers with their own connections, and warnings about arguments, find the running attempt. Returns a function that stops this. */
export function serveProducers(host: ProducerHost): () => void {
  const stopOffering = SlotSkein.offer(() => {
    const attempt = host.isInSetup ? undefined : host.running;
    return attempt && skeinOf(host, attempt);
  });
  const stopAdapting = offerCalls(() => {
    const attempt = attemptOfTask(host);
    return attempt && producerOf(host, attempt);
  });
  const claim = (message: unknown) => {
    const attempt = host.running;
    if (!attempt) return;
    const report = (text: string) => warn(host, attempt, text);
    // Only `warnCaller` publishes there.
    (message as CallWarning).attempt ??= { task: attempt.job.name, report };
  };
  const warnings = channel(warningChannelName);
  warnings.subscribe(claim);
  return () => {
    stopOffering();
    stopAdapting();
    warnings.unsubscribe(claim);
  };
}

/** Returns undefined unless the code that is being executed is that of a running task. */
function attemptOfTask(host: ProducerHost): RunnerAttempt | undefined {
  const attempt = host.isInSetup ? undefined : host.running;
  if (!attempt) return undefined;
  // A bundle has no code that belongs to no task, and a step may have been started by a `wrap`.
  const isOwn = !host.scope.app || isCodeOf(attempt) || attempt.steps?.currentStep !== undefined;
  return isOwn && !attempt.skein?.hasReturned ? attempt : undefined;
}

export function producerOf(host: AttemptHost, attempt: RunnerAttempt): TaskProducer {
  return (attempt.producer ??= new TaskProducer({
    isRepeat: mayHaveRecords(attempt),
    receipts: skeinOf(host, attempt).receipts,
    step: () => attempt.steps?.currentStep,
    ...effectsOf(attempt),
    delayEnd: (change) => skeinOf(host, attempt).track(change),
  }));
}
