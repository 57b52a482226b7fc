// The signatures of a connection's and its handles' calls, for `checkCall`. Each class ties its own to its type.

import { namedSignatures, streamNames, timingNames } from "../client/named/signatures.ts";
import { putSource } from "../protocol/policy/context-signatures.ts";
import { namesOf, refusedOptions } from "../protocol/model/job-options.ts";
import { jobNames, taskPolicyNames } from "../protocol/policy/job-names.ts";
import { atOnce, names, without, withRule, withSurplusRule } from "../protocol/calls/signature.ts";
import { SkeinError } from "../protocol/errors.ts";
import { removed } from "../protocol/removed-names.ts";

const wait = names("signal");
const submit = { ...jobNames, ...names("key", "detached", "signal") };

/** These are about one submit. A schedule has an `overlap` of its own, in its timing. */
const notRepeated = ["key", "overlap", ...namesOf(refusedOptions("scheduled"))] as const;

const scheduled = withRule({ ...without(submit, ...notRepeated), gangSize: true }, (given) => {
  const wrong = notRepeated.find((option) => given[option] !== undefined);
  if (wrong === undefined) return;
  throw new SkeinError("invalid", `A schedule does not accept the option ${wrong}.`, {
    hint:
      wrong === "overlap"
        ? "Move it into the timing."
        : "Remove it. To run jobs in order, schedule a task that submits them.",
  });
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

const { unschedule, schedules } = namedSignatures;

export const skeinSignatures = {
  job: withSurplusRule(atOnce("scalar"), (id) => {
    if (typeof id === "string") throw removed("skein.job(task, id)");
  }),
  unschedule,
  schedules,
  submit: ["data", "data", submit],
  run: ["data", "data", submit],
  map: ["data", "data", { ...submit, onJob: true }],
  schedule: ["scalar", timingNames, "data", "data", scheduled],
  serve: ["data", serve],
  call: ["data", "data", names("timeout", "signal")],
  fetch: ["scalar", "scalar", names("method", "headers", "body", "signal")],
  put: [
    putSource,
    {
      name: true,
      without: "list",
      ...names("ignoreMtimes", "signal", "onProgress"),
    },
  ],
  saveOutputs: ["data", "scalar", names("signal", "onNote")],
  keep: ["scalar", "data", names("for", "signal")],
  kept: ["scalar", wait],
  close: [],
} as const;

const results = names("whole", "signal");
const why = names("waited", "at", "signal");
const logs = names("attempt", "stream", "follow", "grep", "tail", "step", "signal");

export const jobHandleSignatures = {
  outcomes: atOnce(results),
  results: [results],
  resultsInOrder: atOnce(results),
  wait: [names("timeout", "signal")],
  view: [names("at", "signal")],
  use: [wait],
  progress: atOnce(names("every", "signal")),
  cancel: ["scalar", wait],
  delete: [wait],
  // The client applies the last three, although the handle's type lacks them.
  retry: [
    names("fromStart", "from", "later", "force", "signal", "again", "unlessSuperseded", "dryRun"),
  ],
  retryTask: ["scalar", names("force", "signal")],
  why: ["scalar", why],
  logs: atOnce("scalar", logs),
  stream: atOnce({ task: true, ...streamNames }),
} as const;

export const taskHandleSignatures = {
  result: [wait],
  outcome: [wait],
  wait: jobHandleSignatures.wait,
  cancel: jobHandleSignatures.cancel,
  retry: [wait],
  why: [why],
  logs: atOnce(logs),
  stream: atOnce(streamNames),
} as const;
