// The signatures of the calls of a task's context. Slots cannot import its type, so src/testing/fakes.ts ties them to it.

import { namesOf, refusedOptions } from "../protocol/model/job-options.ts";
import { jobNames, retryNames } from "./job-names.ts";
import { atOnce, booleans, names, without } from "./checker/signature.ts";

const invoke = [
  "scalar",
  "data",
  "data",
  without(jobNames, ...namesOf(refusedOptions("child"))),
] as const;

const stepSignatures = {
  step: ["scalar", "scalar", { once: "boolean", timeout: true, retry: retryNames, uses: "list" }],
  sleep: ["scalar", "scalar"],
  waitFor: ["scalar", names("timeout")],
  stopWaiting: ["scalar"],
  unrecorded: ["scalar"],
  invoke,
  invokeAll: invoke,
  invokeAllSettled: invoke,
} as const;

const path = names("path");

/** Any other source is bytes or a stream. */
export const putSource = (source: object) =>
  "path" in source && Object.getPrototypeOf(source) === Object.prototype ? path : "data";

export const attemptSignatures = {
  progress: atOnce("scalar", "scalar"),
  stepKey: atOnce("scalar"),
  kept: ["scalar"],
  put: [
    putSource,
    {
      ...names("name", "skipFolder", "onRead", "onListed"),
      ignoreMtimes: "boolean",
      without: "list",
    },
  ],
  retryAfter: atOnce("scalar", { ...booleans("pauseKey"), pause: true }),
  checkpoint: ["scalar", "data"],
  lastCheckpoint: [],
} as const;

export const contextSignatures = {
  ...stepSignatures,
  ...attemptSignatures,
  emit: atOnce("data"),
  setCost: atOnce("data", "scalar"),
} as const;

const line = atOnce("data", "data");

export const logSignatures = { debug: line, info: line, warn: line, error: line };

export const gangSignatures = {
  send: ["scalar", "data"],
  receive: ["scalar"],
  barrier: [],
} as const;

export const undoneSignatures = { keyOf: atOnce("scalar"), mayHaveRun: atOnce("scalar") };
