// Checks the arguments of definitions. A bundle gets an empty function instead (bundling/package-root.ts), because the
// program that submits a task has evaluated the same definitions.

import { checkCall } from "../protocol/calls/check-call.ts";
import { refuseRemovedOptions } from "../protocol/removed-names.ts";
import { retryNames, taskPolicyNames } from "../protocol/policy/job-names.ts";
import { copied, ifUnknown, names, orScalar } from "../protocol/calls/signature.ts";

const fromInput = orScalar(names("from", "prefix"));

// A definition that copies another one's `policy` has `keysFrom`.
const common = ifUnknown("defer", {
  ...names("name", "input", "keysFrom"),
  ...copied(taskPolicyNames),
  tenant: fromInput,
  concurrency: { ...taskPolicyNames.concurrency, key: fromInput },
});

const signatures = {
  defineTask: [
    {
      ...common,
      ...names("run", "setup", "undo", "errors", "module", "events", "emits"),
      undoRetry: retryNames,
      changes: {
        added: "list",
        removed: "list",
        inputs: "list",
        renamed: "record",
        skipped: "record",
      },
    },
  ],
  defineCommand: [{ ...common, ...names("fill", "cwd", "stdin"), argv: "list", env: "record" }],
  defineApp: [ifUnknown("defer", names("name", "perSlot", "wrap"))],
  typeOnly: [],
} as const;

/** The names of the calls whose signatures have all of these options. */
type CallWith<Options> = {
  [Call in keyof typeof signatures]: keyof Options extends keyof (typeof signatures)[Call][number]
    ? Call
    : never;
}[keyof typeof signatures];

export function skeinCheck<Options = object>(
  call: CallWith<Options>,
  given: ArrayLike<unknown>,
): void {
  refuseRemovedOptions(given[0]);
  checkCall(call, signatures[call], given);
}
