// The routes that stream the values of `ctx.emit` as server-sent events (docs/streams.md).

import { z } from "zod";
import { may } from "../access/may.ts";
import { callerPath, jobRef } from "../fields.ts";
import type { Route } from "../route.ts";

const query = z.strictObject({
  after: z.string().optional().meta({
    description: "The cursor of the last item that was read. Last-Event-ID overrides it.",
  }),
});
const gives = ["text/event-stream"] as const;

export const streamRoutes = {
  taskStream: {
    method: "GET",
    path: "/v1/jobs/:job/tasks/:task/stream",
    may: may.viewOwn,
    summary: "The values that a task emits, until it ends",
    params: z.object({ job: jobRef, task: z.coerce.number().int().min(0) }),
    query,
    gives,
  },
  namedStream: {
    method: "GET",
    path: "/v1/tasks/:task/jobs/:id/stream",
    may: [...may.viewOwn, "producer"],
    summary: "The values that the job with this caller-assigned id emits, until it ends",
    params: callerPath,
    query,
    gives,
  },
} as const satisfies Record<string, Route>;
