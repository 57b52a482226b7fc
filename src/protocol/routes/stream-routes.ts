// The routes that stream the values of `ctx.emit` and the jobs of a tenant as server-sent events (docs/streams.md).

import { z } from "zod";
import { may } from "../access/may.ts";
import { callerPath, jobRef } from "../fields.ts";
import type { RouteSpecs } from "../route.ts";

const query = z.strictObject({
  after: z.string().optional().meta({
    description: "The cursor of the last item that was read. Last-Event-ID overrides it.",
  }),
});
const tenant = z.string().min(1);
const gives = ["text/event-stream"] as const;

export const streamRoutes = {
  taskStream: {
    may: may.viewOwn,
    summary: "The values that a task emits, until it ends",
    params: z.object({ job: jobRef, task: z.coerce.number().int().min(0) }),
    query,
    gives,
  },
  namedStream: {
    may: [...may.viewOwn, "producer"],
    summary: "The values that the job with this caller-assigned id emits, until it ends",
    params: callerPath,
    query: query.extend({
      tenant: tenant.optional().meta({ description: "A job of any other tenant is not found." }),
    }),
    gives,
  },
  followJobs: {
    may: may.viewOwn,
    summary: "The states and progress of a tenant's jobs, as they change",
    query: z.strictObject({
      tenant,
      app: z.string().min(1).optional().meta({
        description: "It is required if there are several apps, unless the token is an app's.",
      }),
      sinceMs: z.coerce.number().int().min(0).default(60_000).meta({
        description: "Includes the jobs that ended within this time before the first connection.",
      }),
      cursor: z.string().optional().meta({
        description: "The id of the last event that was read. Last-Event-ID overrides it.",
      }),
    }),
    gives,
  },
} as const satisfies Partial<RouteSpecs>;
