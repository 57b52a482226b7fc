// Converts the option `batch` of a task's definition.

import { checkNames } from "./checker/check-call.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import type { BatchSettings } from "../protocol/model.ts";
import { parseDuration, type Duration } from "../protocol/units/sizes.ts";

const waitDefaultMs = 1_000;
const example = 'For example: batch: { size: 100, wait: "1s", key: { from: "model" } }.';

/** Returns undefined unless the policy is that of a batch task. @throws SkeinError `invalid` */
export function batchSettingsOf(policy: object): BatchSettings | undefined {
  const given: unknown = Reflect.get(policy, "batch");
  if (given === undefined) return undefined;
  if (typeof given !== "object" || given === null) throw invalid("batch must be an object.");
  checkNames("batch.", given, ["size", "wait", "key", "mixTenants"]);
  const {
    size,
    wait = waitDefaultMs,
    key,
    mixTenants = false,
  }: Record<string, unknown> = { ...given };
  if (typeof size !== "number" || !Number.isInteger(size) || size < 1 || size > limits.batchSizeMax)
    throw invalid(`batch.size must be an integer from 1 to ${limits.batchSizeMax}.`);
  // `parseDuration` refuses any other value.
  const waitMs = parseDuration(wait as Duration, "batch.wait");
  if (waitMs > limits.batchWaitMaxMs) throw invalid("batch.wait can be at most a day.");
  if (typeof mixTenants !== "boolean") throw invalid("batch.mixTenants must be true or false.");
  return {
    size,
    waitMs,
    ...(key !== undefined && { keyFrom: fieldOf(key) }),
    ...(mixTenants && { mixTenants }),
  };
}

function fieldOf(key: unknown): string {
  if (typeof key === "object" && key !== null) checkNames("batch.key.", key, ["from"]);
  const { from }: Record<string, unknown> = Object(key);
  if (typeof from === "string" && from !== "") return from;
  throw invalid("batch.key must name a field of the input.");
}

function invalid(message: string): SkeinError {
  return new SkeinError("invalid", message, { hint: example });
}
