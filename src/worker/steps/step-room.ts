// Enforces a task's limits on steps (Q40). They are checked before a call begins, and never afterward, because the
// outcome of a step that has run must be recorded.

import type { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import {
  isMoreRoomNote,
  isWaitType,
  referenceBytes,
  type StepType,
} from "../../protocol/model/steps.ts";
import type { CallTable } from "./call-table.ts";
import * as refusals from "./refusals.ts";
import { keyOf, type Call } from "./step-call.ts";
import type { StepLog } from "./step-log.ts";
import type { StepHost } from "./step-port.ts";

const typesOfCalls: ReadonlySet<StepType> = new Set([
  "started",
  "failed",
  "exhausted",
  "error",
  "value",
  "sleep",
  "wait",
  "received",
  "stopped",
  "child",
]);

export class StepRoom {
  readonly #host: StepHost;
  readonly #log: StepLog;
  readonly #calls: CallTable;
  /** The keys of this attempt's calls, begun or not, and of those in the records, as far as they have been counted. */
  readonly #keys = new Set<string>();
  readonly #uncounted: string[] = [];
  #recordsCounted = 0;
  /** How many times the task may use its limits. Each release adds one. */
  #allowances = 1;
  /** Unlike the log's count, this includes the values that are on their way to the leader. */
  #inlineBytes = 0;
  #requests = 0;
  /** The order of a request could not be noted, so no call may depend on it. */
  #hasLostOrder = false;
  #isCapped: Promise<boolean> | undefined;

  constructor(host: StepHost, log: StepLog, calls: CallTable) {
    this.#host = host;
    this.#log = log;
    this.#calls = calls;
  }

  /** A call counts as soon as it is made, so none of too many parallel calls begins. */
  noteCall({ key, request }: Call): void {
    if (request.type !== "effect") this.#uncounted.push(key);
  }

  /** Whether the position of another request can be noted. */
  takeRequest(): boolean {
    if (++this.#requests <= limits.orderedRequestsMax || this.#host.isUndo) return true;
    this.#count();
    this.#hasLostOrder ||= this.#requests > this.#allowances * limits.orderedRequestsMax;
    return !this.#hasLostOrder;
  }

  /** Whether a value of this size goes into its record. Otherwise it is stored separately. */
  takeInline(bytes: number): boolean {
    const total = Math.max(this.#inlineBytes, this.#log.bytes) + bytes;
    const fits = bytes <= limits.inlineBytesMax && total <= limits.stepInlineBytesMax;
    if (!fits && bytes > referenceBytes) return false;
    this.#inlineBytes = total;
    return true;
  }

  /**
   * Resolves to the error that parks the job instead of beginning this call, if any. Returns undefined if the task is far
   * from all limits, or if the call is a submit or an enqueue, which may create the task's successor.
   */
  check(call: Call): Promise<SkeinError | undefined> | undefined {
    const isShort = this.#isFarBelow(limits.cappedStepsMax, limits.cappedStepBytesMax);
    if (call.request.type === "effect") return undefined;
    if (this.#hasLostOrder && !call.parent)
      return Promise.resolve(
        refusals.tooManyRequests(this.#allowances * limits.orderedRequestsMax),
      );
    return isShort ? undefined : this.#refusalOf(call);
  }

  /** A cheap upper bound, which counts a replayed call twice or more. It saves most attempts the exact count. */
  #isFarBelow(steps: number, bytes: number): boolean {
    const log = this.#log;
    return this.#keys.size + this.#uncounted.length + log.count <= steps && log.bytes <= bytes;
  }

  async #refusalOf(call: Call): Promise<SkeinError | undefined> {
    const isCapped = await (this.#isCapped ??= this.#host.port.isCapped?.());
    if (!isCapped && this.#hasTooManyWaits(call)) return refusals.tooManyWaits();
    if (!isCapped && this.#isFarBelow(limits.stepsMax, limits.stepBytesMax)) return undefined;
    this.#count();
    const [steps, { bytes }] = [this.#keys.size, this.#log];
    if (isCapped) {
      const fits = steps <= limits.cappedStepsMax && bytes <= limits.cappedStepBytesMax;
      return fits ? undefined : refusals.cappedSteps();
    }
    // The step around a nested one has begun, and would run again.
    if (this.#host.isUndo || call.parent) return undefined;
    const stepsMax = this.#allowances * limits.stepsMax;
    if (steps > stepsMax) return refusals.tooManySteps(stepsMax);
    const bytesMax = this.#allowances * limits.stepBytesMax;
    return bytes > bytesMax ? refusals.tooManyBytes(bytesMax) : undefined;
  }

  /** The records also have the calls that a deploy has removed, and the steps inside those that have finished. */
  #count(): void {
    for (const key of this.#uncounted.splice(0)) this.#keys.add(key);
    const { records } = this.#log;
    for (const record of records.slice(this.#recordsCounted)) {
      const { type, name } = record;
      if (typesOfCalls.has(type)) this.#keys.add(type === "stopped" ? keyOf("stop", name) : name);
      else if (isMoreRoomNote(record)) this.#allowances++;
    }
    this.#recordsCounted = records.length;
  }

  #hasTooManyWaits(call: Call): boolean {
    const { waiting } = this.#calls;
    if (waiting.size <= limits.openWaitsMax || !isWait(call)) return false;
    return [...waiting].filter(isWait).length > limits.openWaitsMax;
  }
}

function isWait({ request }: Call): boolean {
  return isWaitType(request.type);
}
