// Ties the calls of every producer in the process to the attempt whose task makes them.

import { channel } from "node:diagnostics_channel";
import { warningChannelName, type CallWarning } from "../../../protocol/calls/warn-caller.ts";
import { type NamedCalls, offerCalls } from "../calls/slot-sdk.ts";
import { isCodeOf } from "../calls/task-code.ts";
import { TaskProducer } from "../calls/task-producer.ts";
import { type AttemptHost, mayHaveRecords, type RunnerAttempt } from "./slot-attempt.ts";
import { skeinOf, warn } from "./slot-attempt.ts";
import { stepKeyOf } from "./slot-keys.ts";
import { SlotSkein } from "./slot-skein.ts";

type ProducerHost = AttemptHost & { readonly isInSetup: boolean };

/** Lets producers with their own connections, and warnings about arguments, find the running attempt. Returns a function that stops this. */
export function serveProducers(host: ProducerHost): () => void {
  const stopOffering = SlotSkein.offer(() => {
    const attempt = host.isInSetup ? undefined : host.running;
    return attempt && skeinOf(host, attempt);
  });
  const stopAdapting = offerCalls((calls) => callsOfTask(host, calls));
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
function callsOfTask(host: ProducerHost, calls: NamedCalls): NamedCalls | undefined {
  const attempt = host.isInSetup ? undefined : host.running;
  if (!attempt) return undefined;
  // A bundle has no code that belongs to no task, and a step may have been started by a `wrap`.
  const isOwn = !host.scope.app || isCodeOf(attempt) || attempt.steps?.currentStep !== undefined;
  return isOwn && !attempt.skein?.hasReturned ? producerOf(host, attempt).once(calls) : undefined;
}

export function producerOf(host: AttemptHost, attempt: RunnerAttempt): TaskProducer {
  return (attempt.producer ??= new TaskProducer({
    isRepeat: mayHaveRecords(attempt),
    // A retry whose tasks have too many gaps has no step keys, and recognizes only the repeats of its own attempts.
    keyOf: (step) =>
      stepKeyOf(attempt.origin?.seed === "" ? { ...attempt, origin: undefined } : attempt, step),
    renewed: attempt.origin?.renewed,
    receipts: skeinOf(host, attempt).receipts,
    step: () => attempt.steps?.currentStep,
    declare: () => undefined,
    track: (call) => call,
    delayEnd: (change) => skeinOf(host, attempt).track(change),
  }));
}
