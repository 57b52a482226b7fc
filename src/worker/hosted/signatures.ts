// The signatures of `createWorker` and of a worker's calls, for `checkCall`.

import { ifUnknown, names, type Names, type Signatures } from "../../protocol/calls/signature.ts";
import type { DashboardOptions, HostedWorker, HostedWorkerOptions } from "./types.ts";

export const workerNames = ifUnknown("refuse", {
  ...names("app", "data", "database", "url", "token", "version", "reloadKey"),
  labels: "record",
  ...names("wrap", "callTimeout", "schema"),
}) satisfies Names<HostedWorkerOptions>;

export const dashboardNames = ifUnknown(
  "refuse",
  names("authorize", "readOnly"),
) satisfies Names<DashboardOptions>;

/** `dashboard` throws instead of rejecting, so it calls `checkCall` itself. */
export const workerSignatures = {
  handle: ["data"],
  setConcurrency: [names("queue", "task"), "scalar"],
  on: ["scalar", "scalar"],
  off: ["scalar", "scalar"],
  start: [],
  close: [ifUnknown("refuse", names("grace"))],
} as const satisfies Signatures<Omit<HostedWorker, "dashboard">>;
