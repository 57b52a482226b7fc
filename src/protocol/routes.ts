// The route table of the HTTP API: each endpoint of endpoints.ts, with its roles and zod schemas. The server binds
// its handlers to this table, the OpenAPI document is generated from it, and the client takes its types from it.

import { z } from "zod";
import { tokenRoutes } from "./access/token-routes.ts";
import { enqueueRoutes } from "./routes/enqueue-routes.ts";
import { dataRoutes } from "./data/data-routes.ts";
import { flag } from "./fields.ts";
import { incidentRoutes } from "./point-in-time/incident-routes.ts";
import { drillRoutes } from "./point-in-time/drill-routes.ts";
import { whatIfRoutes } from "./point-in-time/what-if-routes.ts";
import { flowRoutes } from "./routes/flow-routes.ts";
import { chartRoutes } from "./routes/chart-routes.ts";
import type { RouteSpecs } from "./route.ts";
import { tenantRoutes } from "./routes/tenant-routes.ts";
import { scheduleRoutes } from "./schedules/schedule-routes.ts";
import { poolRoutes } from "./services/pool-routes.ts";
import { serviceRoutes } from "./services/service-routes.ts";
import { summaryRoutes } from "./routes/summary-routes.ts";
import { submitRoutes } from "./routes/submit-routes.ts";
import { hookRoutes } from "./hooks/hook-routes.ts";
import { streamRoutes } from "./routes/stream-routes.ts";
import { stepRoutes } from "./routes/step-routes.ts";
import { appRoutes } from "./apps/app-routes.ts";
import { topicRoutes } from "./topics/topic-routes.ts";
import { cacheRoutes } from "./compute/cache-routes.ts";
import { resumeRoutes } from "./compute/resume-routes.ts";
import { limitRoutes } from "./apps/limit-routes.ts";
import { clusterRoutes } from "./routes/cluster-routes.ts";
import { endpoints, type Endpoints, type RouteName } from "./endpoints.ts";
import { jobRoutes } from "./routes/job-routes.ts";

export type { RouteName };

/** The query parameters that every GET accepts in addition to its own (L5). */
export const readQuery = z.object({
  atLeast: z.coerce.number().int().min(0).max(Number.MAX_SAFE_INTEGER).optional(),
  strong: flag,
});
export type ReadQuery = z.output<typeof readQuery>;

const specs = {
  ...clusterRoutes,
  ...submitRoutes,
  ...jobRoutes,
  ...flowRoutes,
  ...stepRoutes,
  ...streamRoutes,
  ...enqueueRoutes,
  ...dataRoutes,
  ...cacheRoutes,
  ...resumeRoutes,
  ...serviceRoutes,
  ...appRoutes,
  ...topicRoutes,
  ...limitRoutes,
  ...scheduleRoutes,
  ...tenantRoutes,
  ...hookRoutes,
  ...poolRoutes,
  ...drillRoutes,
  ...whatIfRoutes,
  ...chartRoutes,
  ...summaryRoutes,
  ...incidentRoutes,
  ...tokenRoutes,
} as const satisfies RouteSpecs;

export type Routes = {
  readonly [Name in RouteName]: (typeof specs)[Name] & Pick<Endpoints[Name], "method" | "path">;
};

// Object.entries and Object.fromEntries lose the types of the keys.
export const routes = Object.fromEntries(
  Object.entries(specs).map(([name, spec]) => {
    const { method, path } = endpoints[name as RouteName];
    return [name, { method, path, ...spec }];
  }),
) as Routes;

/** The WebSocket between masters. */
export const peerPath = "/v1/peer";
