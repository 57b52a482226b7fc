// The route by which a worker asks for cached results.

import { z } from "zod";
import { may } from "../access/may.ts";
import { hash } from "../fields.ts";
import { limits } from "../limits.ts";
import type { RouteSpecs } from "../route.ts";
import { cacheKeySchema, factsSchema, missSchema, originSchema } from "./facts.ts";

const { task, attempt } = factsSchema.shape;
const question = z.strictObject({ job: z.int(), task, attempt, key: cacheKeySchema });
export type CacheQuestion = z.infer<typeof question>;

/** `code`, `value` and `payloads` are those of an outcome. */
const answer = z.union([
  z.object({ origin: originSchema, code: z.int(), value: z.base64(), payloads: z.array(hash) }),
  z.object({ miss: missSchema }),
]);
export type CacheAnswer = z.infer<typeof answer>;

export const cacheRoutes = {
  findCached: {
    may: may.work,
    summary: "Look up cached results for attempts assigned to this worker",
    body: z.strictObject({ attempts: z.array(question).max(limits.cacheQuestionsMax) }),
    answer: z.object({ answers: z.array(answer) }),
  },
} as const satisfies Partial<RouteSpecs>;
