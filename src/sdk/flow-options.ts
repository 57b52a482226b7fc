// Checks the options `undo` and `errors` of a task's definition. This file is part of every bundle.

import { undoFault } from "../protocol/apps/undos.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { Task } from "./task.ts";

/** The prefix keeps this name from colliding with a user's own at the top level of a bundle. */
export function skeinCheckFlowOptions(task: Task<never, unknown>, options: object): void {
  if ("errors" in options && options.errors !== undefined) checkErrors(task.name, options.errors);
  if ("undo" in options && options.undo !== undefined) checkUndo(task, options.undo);
}

function checkUndo({ kind, name, policy }: Task<never, unknown>, undo: unknown): void {
  const fault = undoFault({ code: { kind }, gang: policy.gang });
  if (fault) throw new SkeinError("invalid", `${name}: ${fault.message}`, { hint: fault.hint });
  if (typeof undo === "function") return;
  throw new SkeinError("invalid", `${name}: undo is not a function.`, {
    hint: "Use undo: async (input, ctx, { values, keyOf }) => { … }.",
  });
}

function checkErrors(task: string, errors: unknown): void {
  const isList = Array.isArray(errors) && errors.every((one) => typeof one === "function");
  if (isList && new Set(errors.map(({ name }) => name)).size === new Set(errors).size) return;
  throw new SkeinError(
    "invalid",
    `The errors option of ${task} must be a list of classes with distinct names.`,
    { hint: "Use errors: [CardError]. A recorded error is matched to its class by name." },
  );
}
