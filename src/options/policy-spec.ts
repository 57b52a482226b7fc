// Turns the settings that users write into the fields of a job's spec. Defaults are left to the spec's schema.

import { checkNames } from "./checker/check-call.ts";
import { parseDelay } from "../protocol/units/duration.ts";
import { parseRate } from "../protocol/units/rate.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { JobSpecInput } from "../protocol/job-spec.ts";
import { limits } from "../protocol/limits.ts";
import type { Concurrency, GivenConcurrency, KeysFrom } from "../protocol/model.ts";
import {
  anyNumber,
  orderedLimitFault,
  overrideConcurrency,
  unlessGiven,
} from "../protocol/model/concurrency.ts";
import { durationOptions, plainNames } from "../protocol/model/job-options.ts";
import { parseBackoff } from "./backoff.ts";
import { retryNames, taskPolicyNames } from "./job-names.ts";
import type { OlderPolicy } from "./older-names.ts";
import type { PerJobOptions } from "./per-job-options.ts";
import type { TaskConcurrency, TaskNeeds, UndoRetry } from "./policy.ts";
import {
  parseCores,
  parseDuration,
  parseMemoryMiB,
  type Duration,
} from "../protocol/units/sizes.ts";
import { memoryMaxFault } from "../protocol/compute/memory-max.ts";
import { undoFault } from "../protocol/apps/undos.ts";
import { taskUsesOf } from "./limit-uses.ts";
import type { TaskUse } from "../protocol/model/call-limits.ts";

type Options = OlderPolicy & PerJobOptions;
type PlainOptions = Pick<PerJobOptions, (typeof plainNames)[number]>;

export type PolicySpec = {
  -readonly [Key in Exclude<keyof JobSpecInput, "task" | "code">]?: JobSpecInput[Key];
};

type SpecWith<Own> = Omit<PolicySpec, "concurrency"> & { concurrency?: Own | null };
export type GivenSpec = SpecWith<GivenConcurrency>;

/**
 * The options override the policy, field by field. Both must have the older names. The order of the fields must stay,
 * because an idempotency key compares the text of a request.
 * @throws SkeinError `invalid` with the name of an invalid field.
 */
export function policySpec(policy: OlderPolicy, options: Options = {}): PolicySpec {
  return specWith(policy, options, concurrencyOf);
}

function specWith<Own>(
  policy: OlderPolicy,
  options: Options,
  resolve: (policy: OlderPolicy, options: Options) => Own | null | undefined,
): SpecWith<Own> {
  const spec: SpecWith<Own> = {};
  for (const given of [policy, options]) {
    checkObject("timeouts", given.timeouts, '{ run: "10m" }');
    checkObject("retry", given.retry, "{ attempts: 3 }");
    checkObject("needs", given.needs, "{ cpu: 2 }");
    checkObject("concurrency", given.concurrency, '{ key: "api", limit: 5 }');
  }
  const timeouts = merged(policy.timeouts, options.timeouts);
  const retry = merged(policy.retry, options.retry);
  // The definition's maximum was chosen for its own backoff, and would silently cap the delays in the list.
  const backoffMax = (Array.isArray(options.retry?.backoff) ? options.retry : retry).backoffMax;
  const needs = merged(policy.needs, options.needs);
  checkNames("timeouts.", timeouts, Object.keys(taskPolicyNames.timeouts), ["silence"]);
  checkNames("retry.", retry, Object.keys(taskPolicyNames.retry));
  const concurrency = resolve(policy, options);
  const onFailure = options.onFailure ?? policy.onFailure;
  const fenced = options.fenced ?? policy.fenced;
  const queue = options.queue ?? policy.queue;
  const priority = options.priority ?? policy.priority;
  if (queue !== undefined) spec.queue = queue;
  if (priority !== undefined) spec.priority = priority;
  if (options.labels !== undefined) spec.labels = options.labels;
  for (const { name, field, unit } of durationOptions) {
    const given = options[name];
    if (given !== undefined) spec[field] = durationParsers[unit](given, name);
  }
  if (isSet(needs)) spec.needs = toNeeds(needs);
  if (isSet(timeouts)) {
    spec.timeouts = defined({
      queuedMs: ms(timeouts.queued, "timeouts.queued"),
      runMs: ms(timeouts.run, "timeouts.run"),
      silenceMs: ms(timeouts.silence, "timeouts.silence"),
    });
  }
  if (isSet(retry)) {
    spec.retry = defined({
      ...retrySpec({ ...retry, backoffMax }, "retry"),
      memoryMax:
        retry.memoryMax === undefined ? undefined : memory(retry.memoryMax, "retry.memoryMax"),
    });
  }
  if (concurrency !== undefined) spec.concurrency = concurrency;
  if (onFailure !== undefined) spec.onFailure = onFailure;
  if (fenced !== undefined) spec.fenced = fenced;
  if (options.scratch ?? policy.scratch) spec.scratch = true;
  if (options.gang ?? policy.gang) spec.gang = true;
  const perSlot = options.perSlot ?? policy.perSlot ?? 1;
  if (perSlot !== 1) spec.perSlot = checkPerSlot(perSlot);
  const cache = options.cache ?? policy.cache;
  if (cache) spec.cache = { ageMs: ageOf(cache) ?? ageOf(policy.cache) ?? limits.cacheAgeMs };
  const undoRetry = undoRetryOf(policy);
  if (undoRetry) {
    checkNames("undoRetry.", undoRetry, Object.keys(retryNames));
    spec.undoRetry = defined(retrySpec(undoRetry, "undoRetry"));
  }
  const keysFrom = keysFromOf(policy);
  if (keysFrom) spec.keysFrom = unlessGiven(withoutEmptyPrefix(keysFrom), options);
  const uses = usesIn(policy);
  if (uses.length > 0) spec.uses = uses;
  return spec;
}

const durationParsers = { duration: parseDuration, delay: parseDelay };

function retrySpec(retry: UndoRetry, name: string) {
  const { attempts, finalErrors } = retry;
  return { attempts, ...parseBackoff(retry, name), finalErrors: finalErrors && [...finalErrors] };
}

/** The members that `defineTask` may add to a task's policy. No submit can set them. */
export function addedNames(hasUndo: boolean): string[] {
  const ofUndo = hasUndo ? ["undo", "undoRetry"] : [];
  return ["keysFrom", "batch", "subscribe", "sharesTopic", "uses", ...ofUndo];
}

/** What a manifest says about the topic that the task subscribes to. */
export function subscriptionOf(policy: object) {
  // `defineTask` has set them.
  const { subscribe, sharesTopic } = policy as { subscribe?: string; sharesTopic?: true };
  return { subscribe, sharesTopic };
}

/** @throws SkeinError `invalid` */
export function usesIn(policy: object): TaskUse[] {
  return "uses" in policy && policy.uses !== undefined ? taskUsesOf(policy.uses) : [];
}

export function keysFromOf(policy: object): KeysFrom | undefined {
  // `defineTask` has built it.
  return (policy as { readonly keysFrom?: KeysFrom }).keysFrom;
}

export function undoRetryOf(policy: object): UndoRetry | undefined {
  // `defineTask` has checked that it is an object.
  return (policy as { readonly undoRetry?: UndoRetry }).undoRetry;
}

function ageOf(cache: OlderPolicy["cache"]): number | undefined {
  if (!cache || cache === true) return undefined;
  checkObject("cache", cache, '{ age: "1d" }, or true');
  checkNames("cache.", cache, Object.keys(taskPolicyNames.cache));
  return ms(cache.age, "cache.age");
}

/**
 * The options of a named job, for `givenSchema`. Unlike in `policySpec`, a value that equals the default stays, because it
 * overrides the task's definition. They must have the older names. @throws SkeinError `invalid`
 */
export function givenSpec(options: Options): GivenSpec {
  const own = options.concurrency ?? undefined;
  const spec = specWith({}, options, () => (own === undefined ? own : toConcurrency(own)));
  const { needs, scratch, gang, perSlot } = options;
  if (spec.needs && needs) spec.needs = { ...spec.needs, amounts: amountsOf(needs) };
  return Object.assign(spec, defined({ scratch, gang, perSlot }), plainOptions(options));
}

/** Returns the plain options that are set, in the order of the table. */
export function plainOptions(options: PlainOptions): Pick<JobSpecInput, keyof PlainOptions> {
  const isSet = (name: keyof PlainOptions) =>
    options[name] !== undefined && (name !== "tenant" || options.tenant !== null);
  return Object.fromEntries(plainNames.filter(isSet).map((name) => [name, options[name]]));
}

/** @throws SkeinError `invalid` */
export function checkMemoryMax(spec: Parameters<typeof memoryMaxFault>[0]): void {
  const fault = memoryMaxFault(spec);
  if (fault) throw new SkeinError("invalid", fault.message, { hint: fault.hint });
}

/** For a task that has an undo. @throws SkeinError `invalid` */
export function checkUndo(spec: Parameters<typeof undoFault>[0]): void {
  const fault = undoFault(spec);
  if (fault) throw new SkeinError("invalid", fault.message, { hint: fault.hint });
}

function checkPerSlot(perSlot: number): number {
  if (Number.isInteger(perSlot) && perSlot > 1 && perSlot <= limits.perSlotMax) return perSlot;
  const given = typeof perSlot === "string" ? JSON.stringify(perSlot) : String(perSlot);
  throw new SkeinError("invalid", `perSlot: ${given} is not a valid number of attempts.`, {
    hint: `Specify an integer from 1 to ${limits.perSlotMax}.`,
  });
}

/** An option that is set to undefined does not override the definition. */
function merged<T extends object>(definition: T | undefined, options: T | undefined): Partial<T> {
  return options ? { ...definition, ...defined(options) } : (definition ?? {});
}

/** A number has no names to check, so a program without types would otherwise lose its `retry: 3` silently. */
export function checkObject(what: string, given: unknown, example: string): void {
  if (!given || (typeof given === "object" && !Array.isArray(given))) return;
  const kind = Array.isArray(given) ? "an array" : `a ${typeof given}`;
  throw new SkeinError("invalid", `${what} must be an object, not ${kind}.`, {
    hint: `For example: ${example}.`,
  });
}

function concurrencyOf(policy: OlderPolicy, options: Options): Concurrency | null | undefined {
  const { concurrency: own } = policy;
  const definition = own === undefined || own === null ? own : overridden(null, own);
  const given = options.concurrency ?? undefined;
  return given === undefined ? definition : overridden(definition ?? null, given);
}

function overridden(definition: Concurrency | null, given: TaskConcurrency): Concurrency {
  const concurrency = overrideConcurrency(definition, toConcurrency(given));
  if ("key" in concurrency) return concurrency;
  throw new SkeinError("invalid", concurrency.message, { hint: concurrency.hint });
}

/** Keeps `hold: false`, which `overrideConcurrency` removes. A rate comes with a limit, because 0.11.0 requires one. */
function toConcurrency(concurrency: TaskConcurrency): GivenConcurrency {
  if (typeof concurrency !== "object") {
    const hint = 'For example: { key: "api", limit: 5 }.';
    throw new SkeinError("invalid", "concurrency must be an object.", { hint });
  }
  checkNames("concurrency.", concurrency, Object.keys(taskPolicyNames.concurrency));
  const { key, limit, hold } = concurrency;
  if (typeof (hold ?? false) !== "boolean") {
    throw new SkeinError("invalid", "concurrency.hold must be true or false.", {
      hint: 'For example: { key: "account-7", hold: true }.',
    });
  }
  if (hold && (limit ?? 1) !== 1) {
    const { message, hint } = orderedLimitFault(key, limit);
    throw new SkeinError("invalid", message, { hint });
  }
  const rate =
    concurrency.rate === undefined ? undefined : parseRate(concurrency.rate, "concurrency.rate");
  const implied = rate ? (limit ?? anyNumber) : limit;
  return defined({ key, limit: hold ? 1 : implied, rate, hold: hold ?? undefined });
}

/** A manifest does not distinguish an empty prefix from a missing one. */
function withoutEmptyPrefix(keysFrom: KeysFrom): KeysFrom {
  const { key } = keysFrom;
  return key?.prefix === "" ? { ...keysFrom, key: { from: key.from } } : keysFrom;
}

function toNeeds(needs: TaskNeeds): NonNullable<JobSpecInput["needs"]> {
  const amounts = amountsOf({ ...needs, cpu: needs.cpu ?? 1 });
  const { required, preferred } = needs.labels ?? {};
  return { amounts, ...(required && { required }), ...(preferred && { preferred }) };
}

/** Returns only the amounts that are given. */
export function amountsOf(needs: TaskNeeds): Record<string, number> {
  checkNames("needs.", needs, Object.keys(taskPolicyNames.needs));
  checkNames("needs.labels.", needs.labels ?? {}, Object.keys(taskPolicyNames.needs.labels));
  const amounts: Record<string, number> = {};
  if (needs.cpu !== undefined) amounts["cpu"] = thousandths(parseCores(needs.cpu), "needs.cpu");
  if (needs.memory !== undefined) amounts["memory"] = memory(needs.memory, "needs.memory");
  if (needs.gpu !== undefined) amounts["gpu"] = thousandths(needs.gpu, "needs.gpu");
  for (const [name, amount] of Object.entries(needs.custom ?? {})) {
    amounts[name] = thousandths(amount, `needs.custom.${name}`);
  }
  return amounts;
}

function memory(size: string | number, what: string): number {
  return thousandths(parseMemoryMiB(size, what), what);
}

/** Amounts are sent as integer thousandths, rounded up, so that a task never gets less than it asked for. */
function thousandths(amount: number, what: string): number {
  if (Number.isFinite(amount) && amount >= 0) return Math.ceil(amount * 1_000 - 1e-6);
  throw new SkeinError("invalid", `${what}: ${String(amount)} is not a valid amount.`, {
    hint: "Specify a non-negative number.",
  });
}

export function ms(value: Duration | undefined, what: string): number | undefined {
  return value === undefined ? undefined : parseDuration(value, what);
}

function isSet(fields: object): boolean {
  return Object.values(fields).some((value) => value !== undefined);
}

type Defined<T> = { [Key in keyof T]?: Exclude<T[Key], undefined> };

export function defined<T extends object>(fields: T): Defined<T> {
  const set = Object.entries(fields).filter(([, value]) => value !== undefined);
  // Object.fromEntries loses the types of the keys.
  return Object.fromEntries(set) as Defined<T>;
}
