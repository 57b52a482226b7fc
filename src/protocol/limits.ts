// The cluster's limits, combined from one file per subject. Sizes are in bytes and times in milliseconds.
// `pastLimits` in limits/past.ts is separate, because neither the core nor a worker needs it.
//
// Each comment in those files says what is limited and why, and `@reached` says what happens past the limit.
// `@user` marks a limit that users can reach: past it, their work is rejected, held back, cut or deleted.
// `npm run reference` lists those in docs/reference/limits.md. The others tune Skein, and the manual omits them.

import { apiLimits } from "./limits/api.ts";
import { batchingLimits } from "./limits/batching.ts";
import { clientLimits } from "./limits/clients.ts";
import { computeLimits } from "./limits/compute.ts";
import { flowLimits } from "./limits/flows.ts";
import { jobLimits } from "./limits/jobs.ts";
import { logLimits } from "./limits/logs.ts";
import { masterLimits } from "./limits/masters.ts";
import { optionLimits } from "./limits/options.ts";
import { placementLimits } from "./limits/placement.ts";
import { scalingLimits } from "./limits/scaling.ts";
import { serviceLimits } from "./limits/services.ts";
import { storageLimits } from "./limits/storage.ts";
import { triggerLimits } from "./limits/triggers.ts";
import { workerLimits } from "./limits/workers.ts";

export const limits = {
  ...optionLimits,
  ...jobLimits,
  ...batchingLimits,
  ...storageLimits,
  ...placementLimits,
  ...workerLimits,
  ...logLimits,
  ...apiLimits,
  ...clientLimits,
  ...masterLimits,
  ...serviceLimits,
  ...scalingLimits,
  ...flowLimits,
  ...triggerLimits,
  ...computeLimits,
} as const;
