// The signatures of the calls about named jobs, queues and selections, for `checkCall`.

import { jobNames } from "../../options/job-names.ts";
import {
  atOnce,
  booleans,
  copied,
  names,
  without,
  withRule,
  type Signatures,
} from "../../options/checker/signature.ts";
import { invalid } from "../../protocol/errors.ts";
import { checkFitsNamed } from "../../options/fits-named.ts";
import { removed } from "../../options/checker/removed-names.ts";
import type { NamedQueue, SelectedJobs } from "./queue-types.ts";
import type { JobCalls } from "./types.ts";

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

const named = withRule(copied(without(jobNames, "environment", "cache")), checkFitsNamed);

const ofOneJob = {
  ...names("id", "callKey", "at", "traceparent"),
  ...booleans("reuseId", "keepFirst"),
};
const singleNames = [...Object.keys(ofOneJob), "delay", "after", "overlap"];

const job = withRule(copied({ ...named, ...ofOneJob }), ({ id, reuseId }) => {
  if (reuseId === true && id === undefined) throw invalid("reuseId requires id.", "Add the id.");
});

export const scheduledNames = withRule(
  { ...without(named, "delay", "after", "overlap"), ...call },
  (given) => {
    const single = singleNames.find((name) => given[name] !== undefined);
    if (single === undefined) return;
    throw invalid(
      `A schedule cannot have the option ${single}, which applies only to a single enqueue.`,
      'Omit it. The timing sets when runs begin, as in { every: "1h", start, overlap: "skip" }.',
    );
  },
);

const message = copied({
  ...names("id", "tenant", "delay", "at", "traceparent"),
  ...booleans("keepFirst"),
  labels: jobNames.labels,
});

export const sqlMessageSignature = ["data", "data", { ...message, schema: true }] as const;

export const topicSignatures = {
  publish: ["data", "data", { ...message, ...call }],
  subscriptions: [call],
  unsubscribe: ["scalar", "scalar", call],
} as const;

/** What producers and connections have in common. */
export const namedSignatures = {
  enqueue: ["scalar", "data", { ...job, ...call }],
  enqueueMany: [[{ ...job, task: true, input: true }], call],
  sql: atOnce("scalar", "data", { ...job, schema: true }),
  job: atOnce("scalar", "scalar"),
  queue: atOnce("scalar"),
  where: atOnce(selectionNames),
  unschedule: ["scalar", call],
  schedules: [call],
} as const;

export const jobCallSignatures = {
  view: [call],
  result: [{ timeout: true, ...call }],
  cancel: [call],
  retry: [{ ...names("from", "later"), ...booleans("fromStart", "again", "force"), ...call }],
  change: [names("at", "priority"), call],
  send: ["scalar", "data", { keepFirst: "boolean", ...call }],
  delete: [call],
  stream: atOnce(streamNames),
} as const satisfies Signatures<JobCalls>;

const filter = without(selectionNames, "queue");
const page = { ...names("after", "limit"), ...booleans("oldestFirst") };
const recovery = { ...names("timeout"), ...booleans("restartUndone", "fromStart", "dryRun") };
const retry = withRule(recovery, (given) => {
  if ("overtakenUndos" in given) throw removed("overtakenUndos");
});
const settings = {
  ...booleans("paused"),
  ...names("runningMax", "queuedMax", "rate", "keep", "keepFailed", "stallAfter"),
};

/** The other methods accept these options, so an untyped program would expect them to apply here too. */
const counts = withRule(call, (given) => {
  if ("tenant" in given || "labels" in given)
    throw invalid("counts covers the whole queue.", "Use jobs.where({ queue, tenant }).count().");
});

export const queueSignatures = {
  counts: [counts],
  list: [{ ...filter, ...page, ...call }],
  settings: [call],
  set: [settings, call],
  retry: [{ ...filter, ...retry }, call],
  recover: [{ ...filter, ...retry }, call],
  delete: [filter, call],
} as const satisfies Signatures<NamedQueue>;

export const selectionSignatures = {
  list: [{ ...page, ...call }],
  count: [call],
  cancel: [{ reason: true, dryRun: "boolean", ...call }],
  retry: [{ ...retry, ...call }],
  recover: [{ ...retry, ...call }],
} as const satisfies Signatures<SelectedJobs>;
