// Runs the attempts of one task for `runTask`, with its retries and suspensions, on the slot's own code for schemas,
// values and steps.

import { asError } from "../lib/as-error.ts";
import { isInstance } from "../lib/untrusted.ts";
import { validateJson } from "../values/validate-json.ts";
import { checked } from "../options/checker/check-call.ts";
import { removedMembers } from "../options/checker/removed-names.ts";
import { contextSignatures } from "../options/context-signatures.ts";
import { decodeValue, type DecodeOptions } from "../values/decode.ts";
import { encodeValue } from "../values/encode.ts";
import { isRetryAfter } from "../options/retry-after.ts";
import { emittedJson } from "../values/stream-items.ts";
import { placeholder, unusableResultWarning } from "../values/unusable.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { endReasons, type Backoff, type StepRetry } from "../protocol/model.ts";
import { inputRecordIn, type StepRecord } from "../protocol/model/steps.ts";
import { backoffWith, longestBackoff } from "../protocol/model/backoff.ts";
import type { Skein, Task, TaskContext } from "../sdk/index.ts";
import type { InputSchema } from "../worker/slots/child/slot-scope.ts";
import { issuesText } from "../worker/slots/common/input-issues.ts";
import { awaitable, whyNotStored } from "../worker/outcomes/returned-value.ts";
import { isFinalError } from "../worker/outcomes/task-errors.ts";
import { Bursts } from "../worker/steps/bursts.ts";
import { AbandonedFunction } from "../worker/slots/child/abandoned-functions.ts";
import { ParsedInput, rejectedAgain } from "../worker/steps/input/parsed-input.ts";
import { thrownOfLine } from "../worker/steps/step-errors.ts";
import { Halt } from "../worker/steps/step-halts.ts";
import { Suspended, type StepHost, type StepVerdict } from "../worker/steps/step-port.ts";
import { StepRun } from "../worker/steps/step-run.ts";
import { skippedStep } from "../worker/steps/step-texts.ts";
import { failuresIn } from "../worker/steps/step-work.ts";
import { fileInMemory } from "./fakes.ts";
import { activeResources, lateCallOf, quietMs } from "./late-calls.ts";
import { asInSlot } from "./memory-skein.ts";
import { abortError, onCancel, type MemoryFlow } from "./memory-flow.ts";
import { splitMessages } from "./memory-topics.ts";
import { MemoryProducers } from "./memory-producers.ts";
import type { MemorySteps } from "./memory-steps.ts";
import { undoneName } from "../protocol/apps/undos.ts";
import { attemptsAsNumber, unlimitedAttempts } from "../protocol/model/unlimited-attempts.ts";
import type { EmittedValue, RanStep, RanTask } from "./run-task-types.ts";
import { awaitOverdue, graceMs, type RunTimeout, withinRunTimeout } from "./run-timeout.ts";
import { startFunction, trackedRequests } from "./tracked-requests.ts";
import { asAttemptOf } from "./invalid-calls.ts";
import { batchSettingsOf } from "../options/batch-settings.ts";
import { usesIn } from "../options/policy-spec.ts";
import type { HeldAbove } from "./memory-limits.ts";

export type AnyTask = Task<never, unknown>;

/** A task's position in its flow. `stop` cancels the task. */
export interface FlowPosition {
  readonly flow: MemoryFlow;
  readonly stop: AbortSignal;
  /** The runs of its siblings, which it joins. */
  readonly runs?: Promise<unknown>[];
  readonly above?: HeldAbove;
}

/** What the children of one task have returned so far, by the name of their invoke. */
export type ChildValues = Map<string, { readonly value: unknown }>;

/** Backoffs take no real time, so an undo that always fails would otherwise hang its test. */
const unlimitedAttemptsTried = 100;

export async function runAttempts(trial: Trial, json: string): Promise<RanTask<unknown>> {
  const { task, port, skein, flow, stop } = trial;
  let told = 0;
  for (let attempts = 1; ; attempts++) {
    const given = await validatedInput(trial, json);
    const resources = activeResources();
    let result: unknown;
    stop.throwIfAborted();
    trial.hasStarted = true;
    port.beginAttempt();
    trial.emitted = trial.emitted.filter(({ step }) => step !== null && port.hasFinished(step));
    const producers = new MemoryProducers(port, trial.base, batchSettingsOf(task.policy));
    try {
      const run = (timeout: RunTimeout | undefined) =>
        asInSlot(skein, producers.producer, () =>
          attempt(trial, { ...given, producers }, attempts, timeout),
        );
      result = await trial.atItsDate(() =>
        withinRunTimeout(task.policy, port.watchChildren(), run),
      );
    } catch (error) {
      stop.throwIfAborted();
      await producers.receipts.flush("failure");
      // A run timeout overrides the attempt's own error.
      const verdict = trial.failure?.error === error ? trial.failure?.verdict : undefined;
      if (verdict instanceof SkeinError) return flow.park(verdict);
      const isFree = isRetryAfter(error) && told++ < limits.retriesLaterMax;
      if (!isFree && !chargeFailure(trial, error, verdict)) throw error;
      const retry = typeof verdict === "object" ? verdict : undefined;
      if (retry?.seen === undefined) port.backOff(delayAfter(trial, error, retry, told));
      else if (retry.seen >= 0 && port.hasBackoff) {
        for (const name of port.awaited) flow.reached(name);
        if (!stop.aborted) await port.advance();
      }
      continue;
    }
    if (isInstance(result, Halt)) for (const name of port.awaited) flow.reached(name);
    stop.throwIfAborted();
    if (!isInstance(result, Halt)) {
      const { enqueued, published } = splitMessages(flow.jobs.enqueued);
      const steps = await stepsOf(port, task);
      const { emitted } = trial;
      return {
        result: storedResult(result),
        steps,
        emitted,
        enqueued,
        published,
        calls: flow.jobs.calls,
        attempts,
        elapsedMs: port.elapsedMs,
      };
    }
    await producers.receipts.flush("halt");
    const late = trial.abandoned && (await lateCallOf(trial.abandoned, resources));
    if (late === undefined) await port.advance();
    else port.records.push({ type: "woken", name: late, value: "late" });
  }
}

/** Returns whether the task is retried. */
function chargeFailure(
  { port, attemptsMax, finalErrors }: Trial,
  error: unknown,
  verdict: Exclude<StepVerdict, SkeinError> | undefined,
): boolean {
  port.failures++;
  if (verdict === "final" || isFinalError(error, finalErrors)) return false;
  if (attemptsMax === unlimitedAttempts) return port.failures < unlimitedAttemptsTried;
  return port.failures < attemptsMax || (verdict !== undefined && !verdict.isDeferral);
}

/** The task's backoff as the core chooses it (Q23, S11), without the jitter. */
function delayAfter(
  { port, backoff }: Trial,
  error: unknown,
  retry: StepRetry | undefined,
  deferrals: number,
): number {
  if (isRetryAfter(error)) return error.afterMs ?? longestBackoff(deferrals, backoff);
  if (!retry) return longestBackoff(port.failures, backoff);
  const ownMs = longestBackoff(retry.tries || 1, backoffWith(backoff, retry.backoff));
  return Math.max(ownMs, retry.taskTries ? longestBackoff(retry.taskTries, backoff) : 0);
}

export interface Trial extends FlowPosition {
  readonly task: AnyTask;
  readonly port: MemorySteps;
  readonly attemptsMax: number;
  readonly finalErrors: readonly string[];
  readonly backoff: Backoff;
  readonly base: TaskContext<unknown>;
  readonly skein: Skein;
  readonly childValues: ChildValues;
  readonly atItsDate: <T>(act: () => Promise<T>) => Promise<T>;
  /** For an undo: what its task recorded about the input. */
  readonly undoneRecord?: string | undefined;
  readonly outlastsOutages?: boolean | undefined;
  emitted: EmittedValue[];
  hasStarted?: boolean;
  /** The error of the last attempt, and what its steps say about it. */
  failure?: { readonly error: unknown; readonly verdict: StepVerdict | undefined } | undefined;
  /** The function of the last attempt, if that was suspended provisionally. */
  abandoned?: AbandonedFunction | undefined;
}

interface AttemptInput {
  readonly input: unknown;
  readonly parsed?: ParsedInput;
}

/** Resolves to a `Halt` at a suspension. */
function attempt(
  trial: Trial,
  { input, parsed, producers }: AttemptInput & { readonly producers: MemoryProducers },
  number: number,
  timeout: RunTimeout | undefined,
): Promise<unknown> {
  const { task, base, stop } = trial;
  let forget = () => {};
  return new Promise((resolve, reject) => {
    const suspension = new AbortController();
    const signal = AbortSignal.any([base.signal, suspension.signal]);
    let hasReadSignal = false;
    let abandoned: AbandonedFunction | undefined;
    const bursts = new Bursts();
    const fail = (error: unknown) => {
      trial.failure = { error, verdict: run.verdictOn(error) };
      reject(error);
    };
    const run: StepRun = new StepRun({
      ...stepHostOf(trial),
      port: producers.port,
      input: parsed,
      extensions: timeout,
      bursts,
      hasHistory: trial.port.records.length > 0,
      interruption: () => (hasReadSignal && signal.aborted ? asError(signal.reason) : undefined),
      onFail: fail,
      onLate: (name) => abandoned?.acted(name),
      onHalt(halt) {
        // Only the function and its promise refer to `run`.
        abandoned = halt.isProvisional ? new AbandonedFunction(number, run, undefined) : undefined;
        trial.abandoned = abandoned;
        const abort = () => suspension.abort(new Suspended(() => abandoned?.acted()));
        if (abandoned) abandoned.abort(abort);
        else abort();
        resolve(halt);
      },
    });
    const abort = (error: Error) => {
      run.abort(error);
      suspension.abort(error);
      run.abortSignals(error);
    };
    const stops = [
      onCancel(stop, { abort, kill: reject }),
      onAbort(base.signal, () => run.abortSignals(base.signal.reason)),
    ];
    forget = () => stops.forEach((one) => one());
    if (timeout) timeout.onDeadline = () => run.deadline?.passed();
    timeout?.signal.addEventListener("abort", () => abort(abortError(endReasons.runTimeout.text)));
    const context = contextOf(trial, { run, bursts }, number, () => {
      hasReadSignal = true;
      return signal;
    });
    producers.serve(run, bursts, context);
    startFunction(bursts, producers.track, async () =>
      awaitable(asAttemptOf(run, () => task.run?.(input as never, context as never))),
    )
      .then(
        (value) => run.finish({ value }),
        (error: unknown) => run.finish({ error }),
      )
      .then(resolve, fail);
  }).finally(() => forget());
}

/** The part of a `StepHost` that is the same for all attempts. */
function stepHostOf({ task, port, finalErrors, attemptsMax, ...trial }: Trial) {
  return {
    port,
    code: "test",
    errors: task.errors,
    changes: task.changes,
    uses: () => usesIn(task.policy),
    isUndo: undoneName(task.name) !== undefined,
    finalErrors,
    attemptsMax,
    outageClock: trial.outlastsOutages ? () => port.elapsedMs : undefined,
    overdueMs: graceMs,
    onOverdue: (_, ended) => awaitOverdue(ended),
    isLast: () => port.failures + 1 >= attemptsMax,
    encode: encodeValue,
    decode,
    lingerMs: () => 0,
    quietMs,
    warn,
    onSkipped: (name) => warn(skippedStep(name)),
    onProgress() {},
  } satisfies Partial<StepHost>;
}

/** Returns a function that stops listening. */
function onAbort(signal: AbortSignal, listener: () => void): () => void {
  if (signal.aborted) listener();
  signal.addEventListener("abort", listener);
  return () => signal.removeEventListener("abort", listener);
}

function contextOf(
  trial: Trial,
  { run, bursts }: { run: StepRun; bursts: Bursts },
  number: number,
  readSignal: () => AbortSignal,
) {
  const { port, attemptsMax, base, flow } = trial;
  const context = {
    ...base,
    ...trackedRequests(base, run, bursts),
    ...flow.watching(run),
    attempt: number,
    fence: number,
    setCost: checked("ctx.setCost", contextSignatures.setCost, run.setCost.bind(run)),
    emit: checked("ctx.emit", contextSignatures.emit, emitOf(trial, run)),
  };
  const getters = {
    signal: readSignal,
    isLastAttempt: () => run.currentStep?.isLastTry ?? port.failures + 1 >= attemptsMax,
    failures: () => failuresIn(run.currentStep, port.failures),
    maxAttempts: () => run.currentStep?.ownAttempts ?? attemptsAsNumber(attemptsMax),
  };
  for (const [name, get] of Object.entries(getters)) {
    const set = (value: unknown) => Object.defineProperty(context, name, { value, writable: true });
    Object.defineProperty(context, name, { get, set });
  }
  return Object.defineProperties(context, removedMembers("ctx"));
}

export function warn(text: string): void {
  console.error(`[skein] ${text}`);
}

/** Each attempt has its own list, so values that an earlier attempt emits late are dropped, as in a slot. */
function emitOf({ emitted, base }: Trial, run: StepRun): (value: unknown) => void {
  return (value) => {
    emitted.push({ step: run.currentStep?.name ?? null, value: decode(emittedJson(value)) });
    base.emit(value);
  };
}

/** Each attempt gets its own copy of the input, as the schema returns it. */
export async function validatedInput(
  trial: Pick<Trial, "task"> & Partial<Trial>,
  json: string,
): Promise<AttemptInput> {
  const { task, port, undoneRecord } = trial;
  const schema: InputSchema | undefined = task.input;
  if (!schema) return { input: decode(json) };
  const validated = await validateJson(
    (value) => schema["~standard"].validate(value),
    decode(json),
  );
  const mayChange = task.changes?.inputs;
  const source = { code: () => "test", given: () => decode(json), mayChange, warn };
  const issues = validated.issues ? issuesText(validated.issues) : "";
  const parsed = new ParsedInput(source, validated.issues ? { issues } : validated);
  const restored = parsed.restore(port && inputRecordIn(port.records), undoneRecord);
  if ("value" in restored) return { input: restored.value, parsed };
  if ("refusal" in restored)
    return trial.flow?.park(restored.refusal) ?? Promise.reject(restored.refusal);
  const isFirst = !(trial.hasStarted ?? undoneRecord);
  const text = isFirst ? issues : rejectedAgain(issues, restored.why, { isOfApp: true });
  throw new SkeinError("bad_input", `${task.name}: ${text}`);
}

async function stepsOf(port: MemorySteps, { errors = [] }: AnyTask): Promise<RanStep[]> {
  const invoked = new Set(
    port.records.filter(({ type }) => type === "child").map(({ name }) => name),
  );
  const stepOf = async ({ type, name, value }: StepRecord): Promise<RanStep[]> => {
    const kind = invoked.has(name) ? "child" : "step";
    if (type === "error")
      return [{ name, kind, error: asError(thrownOfLine(value, { declared: errors })) }];
    if (type === "event") return [{ name, kind: "event", value: decode(value) }];
    if (type === "over" && value === "sleep") return [{ name, kind: "sleep" }];
    if (type === "over" && value === "wait") return [{ name, kind: "event", value: null }];
    if (type !== "value") return [];
    const json = value.startsWith("@") ? await port.load(value) : value;
    return [{ name, kind, value: json === "" ? undefined : decode(json) }];
  };
  return (await Promise.all(port.records.map(stepOf))).flat();
}

export function decode(json: string, options?: DecodeOptions): unknown {
  return decodeValue(json, fileInMemory, options);
}

export function storedResult(result: unknown): unknown {
  try {
    return copied(result);
  } catch (error) {
    const why = whyNotStored(result, error);
    console.error(`[skein] ${unusableResultWarning(why)}`);
    return placeholder(why);
  }
}

function copied(value: unknown): unknown {
  return decode(encodeValue(value ?? null));
}
