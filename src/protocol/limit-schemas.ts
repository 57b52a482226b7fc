// The schemas of limits on calls, in specs, manifests and the requests of steps.

import { z } from "zod";
import { concurrencyKey, milliseconds, name } from "./fields.ts";
import { limits } from "./limits.ts";

const per = z.enum(["tenant", "key"]).optional();
const cost = z.int().min(0);
const fromInput = z.strictObject({ from: z.string().min(1).max(100) });

const limit = z.strictObject({
  name,
  concurrency: z.int().min(1).optional(),
  rate: z
    .strictObject({
      count: z.int().min(1).max(limits.limitCountMax),
      perMs: z.int().min(1).max(limits.ratePeriodMaxMs),
    })
    .optional(),
  per,
});

function usesSchema<Use extends z.ZodType<{ limit: { name: string } }>>(use: Use) {
  return z
    .array(use)
    .min(1)
    .max(limits.usesMax)
    .refine(
      (all) => new Set(all.map((one) => one.limit.name)).size === all.length,
      "distinct limits",
    )
    .readonly();
}

export const taskUsesSchema = usesSchema(
  z.strictObject({
    limit,
    cost: z.union([cost, fromInput]).optional(),
    key: z.union([concurrencyKey, fromInput]).optional(),
    perInput: z.literal(true).optional(),
  }),
);

const ask = { type: z.literal("limit"), name: z.string().max(limits.stepNameCharsMax) };

export const limitAskSchema = z.discriminatedUnion("action", [
  z.strictObject({
    ...ask,
    name: ask.name.min(1),
    action: z.literal("take"),
    uses: usesSchema(
      z.strictObject({ limit, cost: cost.optional(), key: concurrencyKey.optional() }),
    ),
    isBack: z.literal(true).optional(),
  }),
  z.strictObject({ ...ask, action: z.enum(["sent", "release"]) }),
  z.strictObject({ ...ask, action: z.literal("cost"), limit: name, cost }),
  z.strictObject({
    ...ask,
    action: z.literal("pause"),
    paused: z.strictObject({ limit: name, per, key: concurrencyKey.optional() }),
    ms: milliseconds.optional(),
  }),
]);
