// Parses limits and their uses as programs write them. A program without types may pass anything.

import { parseRate } from "../protocol/units/rate.ts";
import { SkeinError } from "../protocol/errors.ts";
import { namePattern } from "../protocol/ids.ts";
import { optionLimits } from "../protocol/limits/options.ts";
import {
  costFault,
  type LimitDeclaration,
  type PausedLimit,
  type StepUse,
  type TaskUse,
} from "../protocol/model/call-limits.ts";
import { concurrencyKeyProblem } from "../protocol/model/caller-names.ts";

/** @throws SkeinError `invalid` */
export function declarationOf(given: unknown): LimitDeclaration {
  const { name, concurrency, rate, per }: Record<string, unknown> = Object(given);
  if (typeof name !== "string" || !namePattern.test(name)) {
    const hint = "Use up to 128 letters, digits and _ . : @ # -, starting with a letter or digit.";
    throw invalid(`${JSON.stringify(name)} is not a valid name for a limit.`, hint);
  }
  if (concurrency === undefined && rate === undefined) {
    const hint = 'Add one or both, as in concurrency: 5 or rate: "100/1m".';
    throw invalid(`Limit ${name} has neither a concurrency nor a rate.`, hint);
  }
  if (per !== undefined && per !== "tenant" && per !== "key") {
    const hint = "Omit it for a limit of the entire cluster.";
    throw invalid(`Limit ${name}: per must be "tenant" or "key".`, hint);
  }
  const { limitCountMax } = optionLimits;
  return {
    name,
    ...(concurrency !== undefined && { concurrency: concurrencyOf(name, concurrency) }),
    // It refuses anything but a string.
    ...(rate !== undefined && { rate: parseRate(rate as string, `Limit ${name}`, limitCountMax) }),
    ...(per && { per }),
  };
}

function concurrencyOf(name: string, given: unknown): number {
  if (typeof given === "number" && Number.isSafeInteger(given) && given >= 1) return given;
  throw invalid(
    `Limit ${name}: concurrency must be a positive integer, not ${shown(given)}.`,
    "It is the number of calls that may run at the same time.",
  );
}

/** @throws SkeinError `invalid` */
export function stepUsesOf(given: unknown): StepUse[] {
  return usesOf(given, ({ limit, cost, key }) => ({
    limit,
    ...(cost !== undefined && { cost: fittingCostOf(limit, cost, false) }),
    ...(key !== undefined && { key: keyOf(limit, key) }),
  }));
}

/** @throws SkeinError `invalid` */
export function taskUsesOf(given: unknown): TaskUse[] {
  return usesOf(given, ({ limit, cost, key, perInput }) => ({
    limit,
    ...(cost !== undefined && { cost: sourceOf(cost) ?? fittingCostOf(limit, cost, true) }),
    ...(key !== undefined && { key: sourceOf(key) ?? keyOf(limit, key) }),
    ...(perInput && { perInput }),
  }));
}

/** @throws SkeinError `invalid` */
export function pausedLimitOf(given: unknown): PausedLimit {
  const { limit, key } = useOf(given);
  const { name, per } = limit;
  return { limit: name, ...(per && { per }), ...(key !== undefined && { key: keyOf(limit, key) }) };
}

/** The arguments of `ctx.setCost`. @throws SkeinError `invalid` */
export function correctionOf(given: unknown, cost: unknown): { limit: string; cost: number } {
  const limit = limitOf(given);
  checkHasRate(limit);
  return { limit: limit.name, cost: fittingCostOf(limit, cost, false) };
}

interface GivenUse {
  readonly limit: LimitDeclaration;
  readonly cost: unknown;
  readonly key: unknown;
  readonly perInput: boolean;
}

function usesOf<Use>(given: unknown, read: (use: GivenUse) => Use): Use[] {
  if (!Array.isArray(given) || given.length > optionLimits.usesMax) {
    const message = `uses must be a list of at most ${optionLimits.usesMax} limits.`;
    throw invalid(message, "For example: uses: [customer, { limit: openai, cost: 500 }].");
  }
  const uses = Array.from(given, useOf);
  const names = uses.map(({ limit }) => limit.name);
  const twice = names.find((name, at) => names.indexOf(name) < at);
  if (twice) throw invalid(`uses has limit ${twice} twice.`, "List it once, with the total cost.");
  return uses.map(read);
}

function useOf(given: unknown): GivenUse {
  const members: Record<string, unknown> = Object(given);
  const {
    limit: own,
    cost,
    key,
    perInput = false,
    ...others
  } = "limit" in members ? members : { limit: given };
  const limit = limitOf(own);
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw invalid(
      `A use of limit ${limit.name} has no option ${unknown}.`,
      "Use cost, key or perInput.",
    );
  if (typeof perInput !== "boolean")
    throw invalid(
      `perInput of limit ${limit.name} must be true or false.`,
      "Set the cost in cost.",
    );
  // An undefined cost, such as a field that is missing from a response, must not silently become the default of 1.
  if ("cost" in members && cost === undefined) fittingCostOf(limit, cost, false);
  if (cost !== undefined || perInput) checkHasRate(limit);
  if (limit.per === "key" && key === undefined) {
    const hint = `Pass it, as in { limit, key: "example.com" }.`;
    throw invalid(`Limit ${limit.name} applies per key, but no key is given.`, hint);
  }
  if (limit.per !== "key" && key !== undefined) {
    const hint = 'Remove the key, or define the limit with per: "key".';
    throw invalid(`A key is given, but limit ${limit.name} does not apply per key.`, hint);
  }
  return { limit, cost, key, perInput };
}

function limitOf(given: unknown): LimitDeclaration {
  if (Object(given).kind === "limit") return declarationOf(given);
  throw invalid(
    `Expected a limit, but got ${shown(given)}.`,
    "Pass the value that defineLimit returned. If it is undefined, check for a circular import.",
  );
}

function checkHasRate({ name, rate }: LimitDeclaration): void {
  if (rate) return;
  const hint = "Remove the cost. A concurrency counts calls, whatever they cost.";
  throw invalid(`A cost counts against a rate, but limit ${name} has none.`, hint);
}

/** The leader checks a step's cost, so that the step can fail with an error that the task may catch. */
function fittingCostOf(limit: LimitDeclaration, given: unknown, mustFit: boolean): number {
  if (typeof given !== "number" || !(given >= 0 && given <= Number.MAX_SAFE_INTEGER)) {
    const message = `The cost for limit ${limit.name} must be a non-negative number, not ${shown(given)}.`;
    throw invalid(message, 'A task can also take it from its input, as in { from: "tokens" }.');
  }
  const fault = mustFit && costFault(limit, Math.ceil(given));
  if (fault) throw invalid(fault.message, fault.hint);
  return Math.ceil(given);
}

function keyOf({ name }: LimitDeclaration, given: unknown): string {
  if (typeof given !== "string" && !Number.isFinite(given)) {
    const message = `The key for limit ${name} must be a string or a number, not ${shown(given)}.`;
    throw invalid(message, 'A task can also take it from its input, as in { from: "host" }.');
  }
  const problem = concurrencyKeyProblem(String(given));
  if (problem) throw invalid(`The key for limit ${name} ${problem.why}.`, problem.hint);
  return String(given);
}

function sourceOf(given: unknown): { from: string } | undefined {
  const { from, ...others }: Record<string, unknown> = Object(given);
  return typeof from === "string" && from && !Object.keys(others)[0] ? { from } : undefined;
}

function shown(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "function") return "a function";
  return typeof value === "object" && value !== null ? "another object" : String(value);
}

function invalid(message: string, hint: string): SkeinError {
  return new SkeinError("invalid", message, { hint });
}
