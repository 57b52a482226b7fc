// The route that erases a tenant.

import { z } from "zod";
import { name } from "../fields.ts";
import { plainShape } from "../job-spec.ts";
import { lazyObject } from "../lazy-object.ts";
import type { RouteSpecs } from "../route.ts";
import { waitQuery } from "./time-queries.ts";
import { waiterQuery } from "./waiter-query.ts";

const erasureSchema = lazyObject(() => ({
  tenant: z.string(),
  /** Set if the erasure covers only this app. The tenant's jobs in other apps remain. */
  app: z.string().optional(),
  done: z.boolean().meta({
    description: "If it is false, the status is 202. Repeat the request until it is true.",
  }),
  /** What has been erased so far, or what a dry run has found. */
  jobs: z.int(),
  schedules: z.int(),
  outboxRows: z.int(),
  /** Until it is done: what it waits for. */
  waitsFor: z.string().optional(),
  copiesExpireAt: z.string().nullable().meta({
    description:
      "When the last copy in logs, history, snapshots, checkpoints and the store's trash expires. Backups are not covered. It is null until the erasure is done, and if `copiesKept` is set.",
  }),
  /** The reason that some copies have no expiry time. */
  copiesKept: z.string().optional(),
}));
export type ErasureView = z.infer<typeof erasureSchema>;

export const tenantRoutes = {
  eraseTenant: {
    may: ["operator", "admin", "app", "scopedPass", "pass"],
    only: "An app's token, or the task token of its task, erases only what belongs to that app.",
    summary:
      "Erase a tenant's jobs, schedules and outbox rows; ?wait=MS waits that long for the end (default 20 s)",
    query: waiterQuery.omit({ waiting: true }).extend({ wait: waitQuery.default(20_000) }),
    body: z.strictObject({
      tenant: plainShape.tenant.unwrap(),
      app: name.optional().meta({
        description:
          "Erases only what belongs to this app. A caller who may erase nothing else must name it if the cluster has several.",
      }),
      undos: z.enum(["run", "waive"]).optional().meta({
        description:
          "Without it, the request is refused if an undo is owed, or would be after a cancellation.",
      }),
      dryRun: z.boolean().optional(),
    }),
    answer: erasureSchema,
  },
} as const satisfies Partial<RouteSpecs>;
