// The routes with which `skein drill` begins and ends a drill. Its tasks are added as parts of its job.

import { z } from "zod";
import { may } from "../access/may.ts";
import { hash } from "../fields.ts";
import { jobIdPattern } from "../ids.ts";
import type { RouteSpecs } from "../route.ts";

const drillPath = z.object({ drill: z.string().regex(jobIdPattern, "16 lower-case hex digits") });

const begunSchema = z.object({
  /** How long the leader waits before it declares a killed worker lost. It is 0 if the leader can detect the exit (W5). */
  lostAfterMs: z.int(),
  term: z.int(),
  /** With `leader`: a standby that is up to date. */
  standby: z.string().nullable(),
});
export type BegunDrill = z.infer<typeof begunSchema>;

export const drillRoutes = {
  beginDrill: {
    may: may.operate,
    summary: "Create a drill's job and admit its two workers; a repeated request only rechecks it",
    params: drillPath,
    body: z.strictObject({
      /** The command of the drill's tasks. */
      argv: z.array(z.string().max(4_096)).min(1).max(16),
      /** The SHA-256 of each worker's secret. Workers with the cluster's own token need none. */
      hashes: z.array(hash).max(2).default([]),
      /** Names the machine and network of the workers, as they do when they register. */
      network: z.string().max(255).default(""),
      /** Refuse unless the leader can hand over safely now. */
      leader: z.boolean().default(false),
    }),
    answer: begunSchema,
  },
  endDrill: {
    may: [...may.operate, "worker"],
    only: "A worker may end only its own drill.",
    summary: "End a drill's job, revoke its tokens and remove its workers; idempotent",
    params: drillPath,
    answer: z.object({ id: z.string(), done: z.literal(true) }),
  },
} as const satisfies Partial<RouteSpecs>;
