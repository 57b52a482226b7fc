// Builds a job spec from a task definition and submit options. Defaults are left for the master to fill in.

import { parseRate } from "../protocol/data/rate.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { JobSpecInput } from "../protocol/job-spec.ts";
import { limits } from "../protocol/limits.ts";
import type { Concurrency, Dependency, Overlap } from "../protocol/model.ts";
import { withOlderNames } from "./aliases.ts";
import type { Task, TaskConcurrency, TaskNeeds, TaskPolicy } from "./task.ts";
import { type Cores, parseCores, parseDuration, parseMemoryMiB, type Duration } from "./units.ts";

/** The options of one submit. Policy options override the definition's, field by field. */
export interface SubmitOptions<Cpu = number> extends TaskPolicy<Cpu> {
  /** Defaults to "default". */
  readonly queue?: string | undefined;
  /** Higher goes first inside a queue; -1000 to 1000. */
  readonly priority?: number | undefined;
  /**
   * An idempotency key. For 24 hours, the same key and inputs return the same job, and different inputs are
   * refused. With a key, inputs from a slow source are sent in full parts rather than as they arrive.
   */
  readonly key?: string | undefined;
  /** The labels of the job. Lists can filter by them, and tasks find them in `ctx.labels`. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** The tasks wait at least this long. */
  readonly delay?: Duration | undefined;
  /**
   * Jobs that must succeed first. With `on: "ended"`, any end of that job will do. Jobs whose outputs appear
   * in the inputs are added automatically.
   */
  readonly after?:
    | readonly (string | { readonly id: string; readonly on?: "ended" | undefined })[]
    | undefined;
  /** Your jobs with this name run one at a time. */
  readonly unique?: string | undefined;
  /**
   * What happens while an earlier job with the same `unique` name has not ended. With "follow" (the default),
   * the new job waits, and replaces one that has not begun. "replace" cancels the earlier job. "skip" submits
   * nothing, and returns the earlier job with `isNew: false`.
   */
  readonly overlap?: Overlap | undefined;
  /** Inside a task: the job is not its child, so it goes on if the task fails. The task cannot wait for it. */
  readonly detached?: boolean | undefined;
  /** The older name of `detached`. */
  readonly outlive?: boolean | undefined;
  /** Aborting it cancels the job. */
  readonly signal?: AbortSignal | undefined;
}

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };
type Code = JobSpecInput["code"];

/** Builds everything except `after`. Throws SkeinError `invalid` with the name of an invalid field. */
export function toSpec(
  task: Task<never, unknown>,
  code: Code,
  submitted: SubmitOptions<Cores>,
): JobSpecInput {
  const policy = withOlderNames(task.policy);
  const options = withOlderNames(submitted);
  checkNames("", policy, policyNames);
  // A new option fails here until it is in `plainNames` or `submitNames`.
  checkNames("", options satisfies Record<UnlistedName, never>, submitNames, ["outlive"]);
  const spec: Mutable<JobSpecInput> = { task: task.name, code };
  for (const given of [policy, options]) {
    checkObject("timeouts", given.timeouts, '{ run: "10m" }');
    checkObject("retry", given.retry, "{ attempts: 3 }");
    checkObject("needs", given.needs, "{ cpu: 2 }");
    checkObject("concurrency", given.concurrency, '{ key: "api", limit: 5 }');
  }
  const timeouts = merged(policy.timeouts, options.timeouts);
  const retry = merged(policy.retry, options.retry);
  const needs = merged(policy.needs, options.needs);
  checkNames("timeouts.", timeouts, ["queued", "run", "idle"], ["silence"]);
  checkNames("retry.", retry, ["attempts", "backoff", "backoffMax", "finalErrors"]);
  const concurrency = options.concurrency ?? policy.concurrency;
  const onFailure = options.onFailure ?? policy.onFailure;
  const fenced = options.fenced ?? policy.fenced;
  if (options.queue !== undefined) spec.queue = options.queue;
  if (options.priority !== undefined) spec.priority = options.priority;
  if (options.labels !== undefined) spec.labels = options.labels;
  if (options.delay !== undefined) spec.delayMs = parseDuration(options.delay, "delay");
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
      attempts: retry.attempts,
      backoffMs: ms(retry.backoff, "retry.backoff"),
      backoffMaxMs: ms(retry.backoffMax, "retry.backoffMax"),
      finalErrors: retry.finalErrors && [...retry.finalErrors],
    });
  }
  if (concurrency !== undefined) spec.concurrency = toConcurrency(concurrency);
  if (onFailure !== undefined) spec.onFailure = onFailure;
  if (fenced !== undefined) spec.fenced = fenced;
  // Older masters would reject the field.
  if (options.scratch ?? policy.scratch) spec.scratch = true;
  if (options.gang ?? policy.gang) spec.gang = true;
  const perSlot = options.perSlot ?? policy.perSlot ?? 1;
  if (perSlot !== 1) spec.perSlot = checkPerSlot(perSlot);
  return Object.assign(spec, plainOptions(options));
}

function checkPerSlot(perSlot: number): number {
  if (Number.isInteger(perSlot) && perSlot > 1 && perSlot <= limits.perSlotMax) return perSlot;
  const given = typeof perSlot === "string" ? JSON.stringify(perSlot) : String(perSlot);
  throw new SkeinError("invalid", `perSlot: ${given} is not a valid number of attempts.`, {
    hint: `Write a whole number from 1 to ${limits.perSlotMax}.`,
  });
}

/**
 * These options have the same name and value in the SDK, on the command line and in the spec. Add a new one at the
 * end, because an idempotency key compares the text of a request.
 */
const plainNames = ["unique", "overlap"] as const;

export type PlainOptions = Pick<SubmitOptions, (typeof plainNames)[number]>;

/** Returns those of the plain options that are set. */
export function plainOptions(options: PlainOptions): Pick<JobSpecInput, keyof PlainOptions> {
  const given = plainNames.filter((name) => options[name] !== undefined);
  const plain: PlainOptions = Object.fromEntries(given.map((name) => [name, options[name]]));
  return plain;
}

/** Merges `options.after` with the jobs that the inputs reference, without duplicates. */
export function allDependencies(
  options: SubmitOptions<Cores>,
  dependencies: readonly Dependency[],
): Dependency[] {
  const all = new Map<string, Dependency>();
  for (const job of options.after ?? []) {
    const { id, on } = typeof job === "string" ? { id: job, on: undefined } : job;
    all.set(id, { job: id, mode: "all", ...(on !== undefined && { on }) });
  }
  for (const dependency of dependencies) all.set(dependency.job, dependency);
  return [...all.values()];
}

const needNames = ["cpu", "memory", "gpu", "custom", "labels"];
const policyNames = [
  "needs",
  "timeouts",
  "retry",
  "concurrency",
  "onFailure",
  "fenced",
  "scratch",
  "gang",
  "perSlot",
] satisfies (keyof TaskPolicy)[];
const submitNames = [
  ...policyNames,
  "queue",
  "priority",
  "key",
  "labels",
  "delay",
  "after",
  "signal",
  ...plainNames,
  "detached",
  // Only `map` uses this option.
  "onJob",
] satisfies (keyof SubmitOptions | "onJob")[];

type UnlistedName = Exclude<keyof SubmitOptions, (typeof submitNames)[number] | "outlive">;

/** An option that is set to undefined does not override the definition. */
function merged<T extends object>(definition: T | undefined, options: T | undefined): Partial<T> {
  return options ? { ...definition, ...defined(options) } : (definition ?? {});
}

/** Rejects unknown names at run time. A misspelled need would otherwise let the task run anywhere. */
export function checkNames(
  where: string,
  given: object,
  names: readonly string[],
  olderNames: readonly string[] = [],
): void {
  const wrong = Object.keys(given).find(
    (name) => !names.includes(name) && !olderNames.includes(name),
  );
  if (wrong === undefined) return;
  const known = names.map((name) => `${where}${name}`).join(", ");
  throw new SkeinError("invalid", `There is no ${where || "option "}${wrong}.`, {
    hint: `Use one of ${known}.`,
  });
}

/** A number has no names to check, so a program without types would otherwise lose its `retry: 3` silently. */
export function checkObject(what: string, given: unknown, example: string): void {
  if (!given || (typeof given === "object" && !Array.isArray(given))) return;
  const kind = Array.isArray(given) ? "an array" : `a ${typeof given}`;
  throw new SkeinError("invalid", `${what} must be an object, not ${kind}.`, {
    hint: `Write one such as ${example}.`,
  });
}

/** The highest limit that masters accept. */
const anyNumber = 1_000_000;

function toConcurrency(concurrency: TaskConcurrency | null): Concurrency | null {
  if (concurrency === null) return null;
  checkNames("concurrency.", concurrency, ["key", "limit", "rate"]);
  const { key, limit, rate } = concurrency;
  if (rate !== undefined) {
    return { key, limit: limit ?? anyNumber, rate: parseRate(rate, "concurrency.rate") };
  }
  if (limit !== undefined) return { key, limit };
  throw new SkeinError("invalid", `The concurrency key "${key}" has neither a limit nor a rate.`, {
    hint: 'Add one, as in limit: 20 or rate: "500/1m".',
  });
}

function toNeeds(needs: TaskNeeds<Cores>): NonNullable<JobSpecInput["needs"]> {
  const amounts = amountsOf({ ...needs, cpu: needs.cpu ?? 1 });
  const { required, preferred } = needs.labels ?? {};
  return { amounts, ...(required && { required }), ...(preferred && { preferred }) };
}

/** Returns only the amounts that are given. */
export function amountsOf(needs: TaskNeeds<Cores>): Record<string, number> {
  checkNames("needs.", needs, needNames);
  checkNames("needs.labels.", needs.labels ?? {}, ["required", "preferred"]);
  const amounts: Record<string, number> = {};
  if (needs.cpu !== undefined) amounts["cpu"] = thousandths(parseCores(needs.cpu), "needs.cpu");
  if (needs.memory !== undefined) {
    const mib = parseMemoryMiB(needs.memory, "needs.memory");
    amounts["memory"] = thousandths(mib, "needs.memory");
  }
  if (needs.gpu !== undefined) amounts["gpu"] = thousandths(needs.gpu, "needs.gpu");
  for (const [name, amount] of Object.entries(needs.custom ?? {})) {
    amounts[name] = thousandths(amount, `needs.custom.${name}`);
  }
  return amounts;
}

/** Amounts travel as whole thousandths, rounded up: a task never gets less than it asked for. */
function thousandths(amount: number, what: string): number {
  if (Number.isFinite(amount) && amount >= 0) return Math.ceil(amount * 1_000 - 1e-6);
  throw new SkeinError("invalid", `${what}: ${String(amount)} is not a valid amount.`, {
    hint: "Write a number that is not negative.",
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
