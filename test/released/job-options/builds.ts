// Loads the modules that handle job options, from this source and from a release.

import { join } from "node:path";

const modules = {
  "cli/submit/job-options": await import("../../../src/cli/submit/job-options.ts"),
  "client/named/sql": await import("../../../src/client/named/sql.ts"),
  "core/flows/children": await import("../../../src/core/flows/children.ts"),
  "core/machine": await import("../../../src/core/machine.ts"),
  "core/state": await import("../../../src/core/state.ts"),
  "core/undos/start": await import("../../../src/core/undos/start.ts"),
  "master/api/http/validation": await import("../../../src/master/api/http/validation.ts"),
  "master/api/jobs/child-identity": await import("../../../src/master/api/jobs/child-identity.ts"),
  "master/api/jobs/retry": await import("../../../src/master/api/jobs/retry.ts"),
  "master/api/jobs/retrying/plan": await import("../../../src/master/retries/plan.ts"),
  "master/api/jobs/submit-body": await import("../../../src/master/api/jobs/submit-body.ts"),
  "master/api/named/members": await import("../../../src/master/api/named/members.ts"),
  "master/api/schedules/settings": await import("../../../src/master/api/schedules/settings.ts"),
  "master/controllers/schedules/calendar":
    await import("../../../src/master/controllers/schedules/calendar.ts"),
  "protocol/routes/enqueue-routes": await import("../../../src/protocol/routes/enqueue-routes.ts"),
  "protocol/schedules/schedule-routes":
    await import("../../../src/protocol/schedules/schedule-routes.ts"),
  "sdk/flows/invoke": await import("../../../src/sdk/flows/invoke.ts"),
  "sdk/spec": await import("../../../src/sdk/spec.ts"),
};

type Intersection<Union> = (Union extends unknown ? (one: Union) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never;

/** The exports of all these modules. */
export type Build = Intersection<(typeof modules)[keyof typeof modules]>;

export const currentBuild: Build = Object.assign({}, ...Object.values(modules));

export async function releasedBuild(folder: string): Promise<Build> {
  const loading = Object.keys(modules).map((path) => import(join(folder, "dist", `${path}.js`)));
  return Object.assign({}, ...(await Promise.all(loading)));
}
