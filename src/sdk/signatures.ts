// The signatures of a connection's and its handles' calls, for `checkCall`. Each class ties its own to its type.

import { namedSignatures, streamNames, timingNames } from "../client/named/signatures.ts";
import { putSource } from "../protocol/policy/context-signatures.ts";
import { namesOf, refusedOptions } from "../protocol/model/job-options.ts";
import { jobNames, taskPolicyNames } from "../protocol/policy/job-names.ts";
import { ifUnknown, names, without } from "../protocol/calls/signature.ts";

const wait = names("signal");
const submit = ifUnknown("validate", {
  ...jobNames,
  ...names("key", "detached", "signal"),
  onJob: false,
});
const serve = {
  ...names("name", "dir", "npm", "signal", "replicas", "concurrency"),
  ...names("timeout", "start", "drain", "health", "stopFirst"),
  exclude: "list",
  routes: "list",
  env: "record",
  needs: taskPolicyNames.needs,
  environment: taskPolicyNames.environment,
} as const;

const { unschedule, schedules } = namedSignatures("validate");

export const skeinSignatures = {
  job: ["scalar"],
  unschedule,
  schedules,
  submit: ["data", "data", submit],
  run: ["data", "data", submit],
  map: ["data", "data", { ...submit, onJob: true }],
  schedule: [
    "scalar",
    ifUnknown("refuse", timingNames),
    "data",
    "data",
    { ...without(submit, "key", ...namesOf(refusedOptions("scheduled"))), gangSize: true },
  ],
  serve: ["data", ifUnknown("refuse", serve)],
  call: ["data", "data", ifUnknown("refuse", names("timeout", "signal"))],
  fetch: ["scalar", "scalar", names("method", "headers", "body", "signal")],
  put: [
    putSource,
    ifUnknown("refuse", {
      name: true,
      without: "list",
      ...names("ignoreMtimes", "signal", "onProgress"),
    }),
  ],
  saveOutputs: ["data", "scalar", ifUnknown("refuse", names("signal", "onNote"))],
  keep: ["scalar", "data", ifUnknown("refuse", names("for", "signal"))],
  kept: ["scalar", wait],
  close: [],
} as const;

const results = names("whole", "signal");
const why = names("waited", "at", "signal");
const logs = names("attempt", "stream", "follow", "grep", "tail", "step", "signal");

export const jobHandleSignatures = {
  outcomes: [results],
  results: [results],
  resultsInOrder: [results],
  wait: [names("timeout", "signal")],
  view: [names("at", "signal")],
  use: [wait],
  progress: [names("every", "signal")],
  cancel: ["scalar", wait],
  delete: [wait],
  // The client applies the last three, although the handle's type lacks them.
  retry: [
    names("fromStart", "from", "later", "force", "signal", "again", "unlessSuperseded", "dryRun"),
  ],
  retryTask: ["scalar", names("force", "signal")],
  why: ["scalar", why],
  logs: ["scalar", logs],
  stream: [{ task: true, ...streamNames }],
} as const;

export const taskHandleSignatures = {
  result: [wait],
  outcome: [wait],
  wait: jobHandleSignatures.wait,
  cancel: jobHandleSignatures.cancel,
  retry: [wait],
  why: [why],
  logs: [logs],
  stream: [streamNames],
} as const;
