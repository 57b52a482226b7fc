// Ties the calls of every producer in the process to the attempt whose task makes them.

import { offerJudge } from "../../../options/checker/invalid-call.ts";
import { sentBy } from "../calls/sender.ts";
import { offerCalls, type CallingTask } from "../calls/slot-sdk.ts";
import { currentCode } from "../calls/task-code.ts";
import { TaskProducer } from "../calls/task-producer.ts";
import { originOfCode } from "../../steps/call-scope.ts";
import { type AttemptHost, mayHaveRecords, type RunnerAttempt } from "./slot-attempt.ts";
import { effectsOf, skeinOf, stepsOf, warn } from "./slot-attempt.ts";
import { judgeOldCall } from "./old-bundles.ts";
import { SlotSkein } from "./slot-skein.ts";
import { wrappedAttempt } from "./slot-wrap.ts";

type ProducerHost = AttemptHost & { readonly isInSetup: boolean };

/**
 * How long after its end an attempt's enqueues still get keys. When one branch of a `Promise.all` fails an attempt, the
 * other branches still make enqueues that the retry repeats. Code that runs longer belongs to a timer or a connection,
 * whose ranks would grow without bound.
 */
const outlastingMs = 600_000;
/** A master of 0.11.0 rejects a job that has a seed or a sender. */
const seedLevel = 12;

/** Lets producers with their own connections, and invalid calls, find the running attempt. Returns a function that stops this. */
export function serveProducers(host: ProducerHost): () => void {
  const stopOffering = SlotSkein.offer(() => {
    const attempt = host.isInSetup ? undefined : host.running;
    return attempt && skeinOf(host, attempt);
  });
  const stopAdapting = offerCalls(() => {
    const attempt = attemptOfTask(host);
    return attempt ? producerOf(host, attempt) : callsOfWrap(host);
  });
  const stopJudging = offerJudge((invalid) => {
    const attempt = attemptOfTask(host);
    if (attempt?.hasOldCode) return judgeOldCall(invalid, (text) => warn(host, attempt, text));
    if (!attempt || !host.isRunning(attempt)) return undefined;
    return stepsOf(attempt)?.refuseCall(invalid.error);
  });
  return () => {
    stopOffering();
    stopAdapting();
    stopJudging();
  };
}

/** The attempt whose task has started the code that is being executed. */
function attemptOfTask(host: ProducerHost): RunnerAttempt | undefined {
  const code = currentCode();
  // A bundle has only the code of its tasks, and tracking a context would slow down small ones.
  if (!code && !host.scope.app && !host.isInSetup) return host.running;
  if (code?.host !== host) return undefined;
  // This host has stored it.
  const attempt = code.attempt as RunnerAttempt;
  if (host.isRunning(attempt)) return attempt;
  const now = performance.now();
  return now - (attempt.outlastedAt ??= now) < outlastingMs ? attempt : undefined;
}

/** A retry does not repeat the enqueues of a `wrap`, so they get no keys. But they do belong to the job's tenant. */
function callsOfWrap(host: ProducerHost): CallingTask | undefined {
  // Only attempts are wrapped.
  const attempt = wrappedAttempt() as RunnerAttempt | undefined;
  const sender = attempt?.job.tenant && host.isRunning(attempt) && senderOf(attempt);
  if (!sender) return undefined;
  return { sender, once: (calls) => sentBy(sender, calls), track: (call) => call };
}

function senderOf({ job: { job, tenant, featureLevel = 0 }, batch }: RunnerAttempt) {
  if (featureLevel < seedLevel) return undefined;
  if (batch?.mixesTenants) return { sender: job, mixesTenants: true };
  return tenant ? { sender: job, senderTenant: tenant } : { sender: job };
}

export function producerOf(host: AttemptHost, attempt: RunnerAttempt): TaskProducer {
  if (attempt.producer) return attempt.producer;
  const skein = skeinOf(host, attempt);
  const { keyOf, track, declare, failed } = effectsOf(attempt);
  // A loop or a server that the task has left running would otherwise delay its success forever.
  const isOver = () => skein.hasReturned || !host.isRunning(attempt);
  const seedsJobs = (attempt.job.featureLevel ?? 0) >= seedLevel;
  return (attempt.producer = new TaskProducer({
    // A batch has no records, so only their ids protect its enqueues.
    isRepeat: !attempt.batch && mayHaveRecords(attempt),
    isBatch: attempt.batch !== undefined,
    receipts: skein.receipts,
    seedsJobs,
    sender: senderOf(attempt),
    step: () => originOfCode(attempt.bursts),
    keyOf,
    track,
    failed,
    declare: (...effect) => (isOver() ? undefined : declare(...effect)),
    refuse: (refusal) => void stepsOf(attempt)?.refuse(refusal),
    delayEnd: (change) => (isOver() ? change : skein.track(change)),
  }));
}
