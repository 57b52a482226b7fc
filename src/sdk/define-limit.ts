// Defines limits on calls. This file is part of every bundle.

import { skeinSlot } from "../protocol/data/slot-mark.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { Limit, LimitOptions, LimitScope } from "../options/limit-types.ts";
import { skeinCheck } from "./unbundled-checks.ts";

/**
 * Defines a limit on calls, which holds across all workers. Tasks and steps name it in their `uses`.
 *
 * @example
 * const openai = defineLimit({ name: "openai", rate: "1000000/1m" });
 * const customer = defineLimit({ name: "customer", concurrency: 3, per: "tenant" });
 *
 * await ctx.step("answer", () => ask(prompt), { uses: [customer, { limit: openai, cost: tokens }] });
 * @throws SkeinError `invalid`
 */
export function defineLimit<Per extends LimitScope = undefined>(
  options: LimitOptions<Per>,
): Limit<NoInfer<Per>>;
export function defineLimit(options: LimitOptions): Limit {
  skeinCheck<LimitOptions>("defineLimit", arguments);
  const { name, per, concurrency, rate } = options;
  // A slot of 0.11.0 would run a step without its limits.
  if (skeinSlot() && !skeinSlot()?.hasLimits) {
    throw new SkeinError("invalid", `This worker is too old to enforce limit ${name}.`, {
      hint: "Upgrade it to Skein 0.12.0 or later.",
    });
  }
  return { kind: "limit", name, per, concurrency, rate };
}
