// The signatures of the calls about named jobs, queues and selections, for `checkCall`.

import { jobNames } from "../../protocol/policy/job-names.ts";
import {
  copied,
  ifUnknown,
  names,
  without,
  type Signatures,
} from "../../protocol/calls/signature.ts";
import type { NamedQueue, SelectedJobs } from "./queue-types.ts";
import type { NamedJob } from "./types.ts";

const call = names("callTimeout", "signal");

export const streamNames = names("after", "signal", "onEnd");
export const timingNames = names(
  "cron",
  "timezone",
  "every",
  "missed",
  "overlap",
  "start",
  "end",
  "runs",
);
export const selectionNames = {
  tenant: true,
  labels: "record",
  ...names("task", "state", "queue", "olderThan"),
} as const;

const job = copied({
  ...without(jobNames, "environment", "cache"),
  ...names("id", "reuseId", "keepFirst", "callKey", "at", "traceparent"),
});

/** The arguments of the same names overwrite these. */
const overwritten = { task: false, input: false } as const;

export const enqueueNames = { ...job, ...call };

/** What producers and connections have in common. Without a master, nothing validates a job's options. */
export function namedSignatures(action: "validate" | "defer") {
  return {
    enqueue: ["scalar", "data", ifUnknown(action, { ...enqueueNames, ...overwritten })],
    enqueueMany: [[ifUnknown(action, { ...job, task: true, input: true })], call],
    sql: ["scalar", "data", ifUnknown("defer", { ...job, ...overwritten, schema: true })],
    job: ["scalar", "scalar"],
    queue: ["scalar"],
    where: [ifUnknown("validate", selectionNames)],
    unschedule: ["scalar", call],
    schedules: [call],
  } as const;
}

export const namedJobSignatures = {
  view: [call],
  result: [{ timeout: true, ...call }],
  cancel: [call],
  retry: [{ ...names("fromStart", "again", "from", "later", "force"), ...call }],
  change: [ifUnknown("validate", names("at", "priority")), call],
  send: ["scalar", "data", { keepFirst: true, ...call }],
  delete: [call],
  stream: [streamNames],
} as const satisfies Signatures<NamedJob>;

const filter = ifUnknown("validate", without(selectionNames, "queue"));
const page = names("after", "limit", "oldestFirst");
/** The call itself refuses `overtakenUndos`, and names its replacement. */
const retry = names("restartUndone", "fromStart", "timeout", "dryRun", "overtakenUndos");
const settings = names(
  "paused",
  "runningMax",
  "queuedMax",
  "rate",
  "keep",
  "keepFailed",
  "stallAfter",
);

export const queueSignatures = {
  counts: [call],
  list: [{ ...filter, ...page, ...call }],
  settings: [call],
  set: [ifUnknown("validate", settings), call],
  retry: [{ ...filter, ...retry }, call],
  recover: [{ ...filter, ...retry }, call],
  delete: [filter, call],
} as const satisfies Signatures<NamedQueue>;

/** A misspelled `dryRun` would change jobs. */
const strictCall = ifUnknown("refuse", call);

export const selectionSignatures = {
  list: [{ ...page, ...strictCall }],
  count: [strictCall],
  cancel: [{ reason: true, dryRun: true, ...strictCall }],
  retry: [{ ...retry, ...strictCall }],
  recover: [{ ...retry, ...strictCall }],
} as const satisfies Signatures<SelectedJobs>;
