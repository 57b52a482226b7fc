// Turns the last record of a call into what the function receives.

import { asInput } from "../../values/codec.ts";
import { deliveredOutcomes } from "../../values/recorded-outcomes.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { isStepStop } from "../../protocol/model/steps.ts";
import type { Call, Outcome } from "./step-call.ts";
import type { StepErrors } from "./step-errors.ts";
import type { StepLog } from "./step-log.ts";
import type { Invocation, StepHost } from "./step-port.ts";
import * as texts from "./step-texts.ts";
import {
  decoded,
  finalIfLasting,
  isStored,
  jsonOf,
  unusableValue,
  valueIn,
} from "./step-values.ts";
import type { StepRecorder } from "./step-recorder.ts";

interface CallOutcomesOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly errors: StepErrors;
  readonly recorder: StepRecorder;
}

export class CallOutcomes {
  readonly #o: CallOutcomesOptions;

  constructor(options: CallOutcomesOptions) {
    this.#o = options;
  }

  /** The outcomes of sleeps and of steps with inline values need no promise, which would be much of a replay's cost. */
  outcomeOf(call: Call, n: number): Outcome | Promise<Outcome> {
    const { host, log } = this.#o;
    const { request, name } = call;
    if (request.type !== "step" && n > (log.inherited ?? 0)) host.onProgress();
    if (request.type === "sleep") return { value: undefined };
    const record = request.type === "step" ? log.find("value", name) : undefined;
    if (!record || isStored(record.value) || record.call?.unusable !== undefined)
      return this.#read(call, n);
    return { value: decoded(host, record.value) };
  }

  async #read(call: Call, n: number): Promise<Outcome> {
    const { host, log } = this.#o;
    const { request, name } = call;
    const stop = request.type === "stop" ? log.find("stopped", name) : undefined;
    const stopped = stop && isStepStop(stop) ? log.finished(name) : undefined;
    if (stopped && stopped.type !== "value") {
      // Returning null would claim that a `once` step had no effect, which only a withdrawal proves.
      if (this.#hasStartWithin(name)) return { errorOf: () => texts.stoppedUnknown(name) };
      if (log.note("timedOut", name)) return { errorOf: () => texts.stoppedAfterTimeout(name) };
      return { value: null };
    }
    // Null would claim that the step has not succeeded.
    if (stopped?.value === "null") return { value: undefined };
    if (request.type === "wait" || (stop && !stopped)) {
      const event = log.find("event", name);
      if (!event) return { value: null };
      return { value: host.decode(await jsonOf(host, event.value), asInput) };
    }
    if (request.type === "child" && !log.finished(name)) {
      const failure = await this.#collect(call, request.invocation);
      if (failure !== undefined) return this.#failure(name, failure);
    }
    const {
      type,
      value = "",
      call: facts,
    } = (log.find("value", name) ? undefined : log.find("error", name)) ?? log.finished(name) ?? {};
    if (facts?.unusable !== undefined) return { value: unusableValue(name, facts.unusable) };
    const json = await jsonOf(host, value, this.#storedAfter(n));
    if (type !== "value") return this.#failure(name, json);
    const recorded = await valueIn(host, json);
    const isSettled = request.type === "child" && request.invocation.isSettled;
    return { value: isSettled ? deliveredOutcomes(recorded) : recorded };
  }

  /** The stored values of the outermost calls that earlier attempts have recorded after this position. */
  *#storedAfter(position: number): Generator<string> {
    const { records, inherited = 0 } = this.#o.log;
    for (let at = Math.floor(position); at < inherited; at++) {
      const { type, value = "", call } = records[at] ?? {};
      if (type === "value" && isStored(value) && call?.parent === undefined) yield value;
    }
  }

  #hasStartWithin(name: string): boolean {
    const { log } = this.#o;
    const names = new Set([name]);
    // The loop also visits the nested steps that it adds.
    for (const outer of names) for (const inner of log.nestedIn(outer)) names.add(inner);
    return [...names].some((one) => log.find("started", one));
  }

  #failure(name: string, line: string): Outcome {
    const { log, errors } = this.#o;
    const isMarked = log.find("error", name) !== undefined;
    return { errorOf: () => errors.deliver(name, line, { isMarked }) };
  }

  /** Records the result of a child that has ended. If that has failed, it returns the error's line instead. */
  async #collect(call: Call, { isMany, isSettled }: Invocation): Promise<string | undefined> {
    const { host, log, errors } = this.#o;
    let results: readonly unknown[];
    try {
      results = await host.port.results(log.find("child", call.name)?.value ?? "", isSettled);
    } catch (error) {
      if (!(error instanceof SkeinError && error.code === "task_failed")) throw error;
      return errors.thrown(call.name, finalIfLasting(error));
    }
    await this.#o.recorder.recordValue(call, isMany ? results : results[0]);
    return undefined;
  }
}
