// The signatures of `createWorker` and of a worker's calls, for `checkCall`.

import { atOnce, names, type Names, type Signatures } from "../../options/checker/signature.ts";
import type { HostedWorker, HostedWorkerOptions } from "./types.ts";

export const workerNames = {
  ...names("app", "data", "database", "url", "token", "version", "reloadKey"),
  labels: "record",
  ...names("wrap", "callTimeout", "schema"),
} as const satisfies Names<HostedWorkerOptions>;

export const workerSignatures = {
  handle: atOnce("data"),
  setConcurrency: atOnce(names("queue", "task"), "scalar"),
  on: atOnce("scalar", "scalar"),
  off: atOnce("scalar", "scalar"),
  dashboard: atOnce({ authorize: true, readOnly: "boolean" }),
  start: [],
  close: [names("grace")],
} as const satisfies Signatures<HostedWorker>;
