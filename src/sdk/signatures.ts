// The signatures of a connection's and its handles' calls, for `checkCall`. Each class ties its own to its type.

import { namedSignatures, streamNames, timingNames } from "../client/named/signatures.ts";
import { putSource } from "../options/context-signatures.ts";
import { namesOf, refusedOptions } from "../protocol/model/job-options.ts";
import { jobNames, taskPolicyNames } from "../options/job-names.ts";
import { atOnce, booleans, names, without } from "../options/checker/signature.ts";
import { withRule, withSurplusRule } from "../options/checker/signature.ts";
import { SkeinError } from "../protocol/errors.ts";
import { removed } from "../options/checker/removed-names.ts";

const wait = names("signal");
const submit = { ...jobNames, ...names("key", "signal"), ...booleans("detached") };

/** These options apply only to a single submit. A schedule has its own `overlap`, as part of its timing. */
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
  ...names("name", "dir", "signal", "replicas", "concurrency"),
  ...names("timeout", "start", "drain", "health"),
  ...booleans("npm", "stopFirst"),
  exclude: "list",
  include: "list",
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
      ...names("signal", "onProgress"),
      ...booleans("ignoreMtimes"),
    },
  ],
  saveOutputs: ["data", "scalar", names("signal", "onNote")],
  keep: ["scalar", "data", names("for", "signal")],
  kept: ["scalar", wait],
  close: [],
} as const;

const results = { ...booleans("whole"), ...wait };
const why = { ...booleans("waited"), ...names("at", "signal") };
const logs = {
  ...booleans("follow"),
  ...names("attempt", "stream", "grep", "tail", "step", "signal"),
};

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
    {
      ...names("from", "later", "signal"),
      ...booleans("fromStart", "force", "again", "unlessSuperseded", "dryRun"),
    },
  ],
  retryTask: ["scalar", { ...booleans("force"), ...wait }],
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
