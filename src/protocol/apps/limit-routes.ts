// The routes that list limits on calls and end their pauses. Only code defines a limit.

import { z } from "zod";
import { may } from "../access/may.ts";
import { name } from "../fields.ts";
import { lazyObject } from "../lazy-object.ts";
import type { RouteSpecs } from "../route.ts";

const limitSchema = lazyObject(() => ({
  name: z.string(),
  per: z.enum(["cluster", "tenant", "key"]),
  concurrency: z.int().nullable(),
  /** Such as "100/1m". */
  rate: z.string().nullable(),
  /** The calls that hold it. This and the following figures are sums over all tenants or keys. */
  running: z.int(),
  /** The cost that counts against its rate. */
  used: z.number(),
  /** The jobs and steps that are queued for it. A job is queued once a worker has room for it. */
  waiting: z.int(),
  /** The number of its pauses, and when the last one ends. */
  pauses: z.int(),
  pausedUntil: z.string().nullable(),
}));
/** A limit on calls, and its current use. */
export type LimitView = z.infer<typeof limitSchema>;

export const limitRoutes = {
  limits: {
    may: may.view,
    summary: "The limits on calls that tasks and steps have used, sorted by name",
    answer: z.object({ items: z.array(limitSchema) }),
  },
  resumeLimit: {
    may: may.operate,
    summary: "End the pauses of a limit, for all its tenants or keys",
    params: z.object({ limit: name }),
    answer: z.object({ name: z.string(), resumed: z.int() }),
  },
} as const satisfies Partial<RouteSpecs>;
