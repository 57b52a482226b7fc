// Checks the arguments of definitions. A bundle gets an empty function instead (bundling/package-root.ts), because the
// program that submits a task has evaluated the same definitions.

import { undoFault } from "../protocol/apps/undos.ts";
import { checkCall } from "../options/checker/check-call.ts";
import { refuseRemovedOptions } from "../options/checker/removed-names.ts";
import type { TaskPolicy } from "../options/policy.ts";
import { batchFault, batchUseFault } from "../protocol/model/batching.ts";
import { batchSettingsOf } from "../options/batch-settings.ts";
import { retryNames, taskPolicyNames } from "../options/job-names.ts";
import { copied, names, orScalar, withRule } from "../options/checker/signature.ts";
import { SkeinError } from "../protocol/errors.ts";
import { declarationOf, taskUsesOf } from "../options/limit-uses.ts";

const fromInput = orScalar(names("from", "prefix"));

/** A job may inherit the key from its definition, but a definition must specify the key itself. */
const concurrency = withRule({ ...taskPolicyNames.concurrency, key: fromInput }, ({ key }) => {
  if (key !== undefined) return;
  throw new SkeinError("invalid", "concurrency requires a key, whose jobs share the limit.", {
    hint:
      'To limit this task on all workers, use a name of your choice, as in { key: "reports", limit: 5 }. ' +
      'For a limit per customer, use { key: { from: "customer" }, limit: 5 }. To limit one process, call worker.setConcurrency.',
  });
});

/** A slot would ignore an `input` that is not a schema, and the task would then get unvalidated inputs. */
function checkSchema({ input }: Readonly<Record<string, unknown>>): void {
  if (input === undefined || input === null || "~standard" in Object(input)) return;
  throw new SkeinError(
    "invalid",
    "input must be a Standard Schema, such as one of Zod, Valibot or ArkType.",
    {
      hint: "Pass the schema itself, as in input: z.object({ id: z.number() }), and not its fields or its parse function.",
    },
  );
}

// A definition that copies another one's `policy` has `keysFrom`.
const common = withRule(
  {
    ...names("name", "input", "keysFrom"),
    ...copied(taskPolicyNames),
    tenant: fromInput,
    concurrency,
  },
  (given) => {
    refuseRemovedOptions(given);
    checkSchema(given);
  },
);

const command = withRule(common, ({ undo }) => {
  const fault = undo !== undefined && undoFault({ code: { kind: "command" } });
  if (fault) throw new SkeinError("invalid", fault.message, { hint: fault.hint });
});

const task = withRule(common, (given) => {
  const batch = batchSettingsOf(given);
  if (!batch) return;
  const {
    needs,
    retry,
    gang,
    undo,
    concurrency,
    uses = [],
  }: Partial<TaskPolicy & { undo: unknown; uses: unknown }> = given;
  if (concurrency?.hold) {
    const message = "A task with batch cannot have an ordered key, whose jobs run one at a time.";
    throw new SkeinError("invalid", message, { hint: "Remove hold or batch." });
  }
  const amounts = { gpu: needs?.gpu ?? 0, ...needs?.custom };
  const fault =
    batchFault({ gang: gang === true, undo: undo !== undefined, retry, needs: { amounts } }) ??
    batchUseFault(batch, taskUsesOf(uses));
  if (fault) throw new SkeinError("invalid", fault.message, { hint: fault.hint });
});

const limitNames = names("name", "per", "concurrency", "rate");
/** A misspelled option must be reported as such, and not as a missing one. */
const limit = withRule(limitNames, (given) => {
  if (Object.keys(given).every((name) => name in limitNames)) declarationOf(given);
});

const signatures = {
  defineTask: [
    {
      ...withRule(task, ({ uses }) => void taskUsesOf(uses === undefined ? [] : uses)),
      uses: "list",
      batch: copied({ ...names("size", "wait", "mixTenants"), key: fromInput }),
      ...names("run", "setup", "undo", "errors", "module", "events", "emits", "subscribe"),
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
  defineCommand: [{ ...command, ...names("fill", "cwd", "stdin"), argv: "list", env: "record" }],
  defineLimit: [limit],
  defineApp: [names("name", "perSlot", "wrap")],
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
  checkCall(call, signatures[call], given);
}
