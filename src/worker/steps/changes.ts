// Interprets the `changes` of a task's definition, by which a deploy declares how its calls differ from a job's history.

import { isStepName } from "../../protocol/apps/step-name.ts";
import { limits } from "../../protocol/limits.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import type { TaskChanges } from "../../options/policy.ts";
import type { CallRequest } from "./step-call.ts";

export function isListed(patterns: readonly string[] | undefined, name: string): boolean {
  return patterns?.some((pattern) => suffixOf(pattern, name) !== undefined) === true;
}

/** The value that a job gets for a newly added call, if the job is already past that call's position. */
export function skippedValue(
  changes: TaskChanges | undefined,
  name: string,
): { readonly value: unknown } | undefined {
  const found = Object.entries(changes?.skipped ?? {}).find(([pattern]) =>
    isListed([pattern], name),
  );
  return found && { value: found[1] };
}

/** What a trailing `*` stands for. Returns undefined if the name does not match. */
function suffixOf(pattern: string, name: string): string | undefined {
  if (!pattern.endsWith("*")) return pattern === name ? "" : undefined;
  return name.startsWith(pattern.slice(0, -1)) ? name.slice(pattern.length - 1) : undefined;
}

function translate(name: string, from: string, to: string): string | undefined {
  const suffix = suffixOf(from, name);
  return suffix === undefined ? undefined : to.replace(/\*$/, () => suffix);
}

/**
 * A job keeps the call names with which it began, so that even a step that was interrupted without a record keeps its
 * key. A job that begins after a rename was declared records that in a note, before its first call.
 */
export class Renames {
  readonly #declared: readonly (readonly [former: string, current: string])[];
  /** The declarations that are newer than the job. */
  readonly #applied: readonly (readonly [former: string, current: string])[];
  readonly #records: ReadonlyMap<string, readonly StepRecord[]>;
  readonly #ofCalls = new Map<string, string>();
  /** The names of the notes that the job must record. */
  readonly notes: readonly string[];

  /** `records` is undefined if no attempt has run before. */
  constructor(changes: TaskChanges | undefined, records?: readonly StepRecord[]) {
    this.#declared = Object.entries(changes?.renamed ?? {});
    this.#records = Map.groupBy((this.#declared.length > 0 && records) || [], ({ name }) => name);
    this.#applied = records ? this.#declared.filter(([former]) => !this.#has(noteOf(former))) : [];
    this.notes = records ? [] : this.#declared.map(([former]) => noteOf(former));
  }

  /** The name under which the job records a step, a sleep or an invoke. */
  recordedName(name: string): string {
    const former = this.#formerNames(name);
    if (former.length === 0 || this.#has(name)) return name;
    return former.find((one) => this.#has(one)) ?? former[0] ?? name;
  }

  /** Gives a call its recorded name. A `stopWaiting` follows the call that it stops. */
  apply(request: CallRequest): CallRequest {
    const { type, name: given } = request;
    if (this.#applied.length === 0 || !isStepName(given)) return request;
    const isOfEvent = type === "wait" || type === "stop";
    const name =
      this.#ofCalls.get(given) ?? (isOfEvent ? this.nameOfEvent(given) : this.recordedName(given));
    this.#ofCalls.set(given, name);
    if (request.type !== "child") return { ...request, name };
    return { ...request, name, invocation: { ...request.invocation, name } };
  }

  /** Senders use the new name, so only a wait that has already ended keeps the former one. */
  nameOfEvent(name: string): string {
    const hasEnded = (one: string) => this.#has(one, ["event", "over"]);
    if (this.#has(name, ["wait", "received", "stopped"])) return name;
    return this.#formerNames(name).find(hasEnded) ?? name;
  }

  currentName(recorded: string): string {
    if (this.#applied.length === 0) return recorded;
    const names = this.#applied.flatMap(([from, to]) => translate(recorded, from, to) ?? []);
    return names[0] ?? recorded;
  }

  /** Whether the code still uses a name that it declares as renamed, so that two calls would share one record. */
  isFormerName(name: string): boolean {
    return this.currentName(name) !== name && this.#formerNames(name).length === 0;
  }

  isNewName(name: string): boolean {
    return this.#formerNames(name).length > 0;
  }

  #formerNames(name: string): string[] {
    return this.#applied.flatMap(([from, to]) => translate(name, to, from) ?? []);
  }

  #has(name: string, types?: readonly StepRecord["type"][]): boolean {
    return this.#records.get(name)?.some(({ type }) => types?.includes(type) ?? true) === true;
  }
}

function noteOf(former: string): string {
  return `skein.renamed/${former}`.slice(0, limits.stepNameCharsMax);
}
