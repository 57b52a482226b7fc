// Checks the options `undo`, `undoRetry`, `errors`, `changes`, `subscribe`, `events` and `emits` of a task's definition. This file is part of every bundle.

import { undoFault } from "../protocol/apps/undos.ts";
import { unlimitedAttempts } from "../protocol/model/unlimited-attempts.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { UndoRetry } from "../options/policy.ts";
import type { Task } from "./task.ts";

/** The prefix keeps this name from colliding with a user's own at the top level of a bundle. */
export function skeinCheckFlowOptions(task: Task<never, unknown>, options: object): void {
  if ("errors" in options && options.errors !== undefined) checkErrors(task.name, options.errors);
  if ("changes" in options && options.changes !== undefined)
    checkChanges(task.name, options.changes);
  if ("undo" in options && options.undo !== undefined) checkUndo(task, options.undo);
  if ("undoRetry" in options && options.undoRetry !== undefined)
    checkUndoRetry(task, options.undoRetry);
  // An import can be undefined, as in a cycle of modules. That must be an error, or the task would silently get no
  // messages.
  if ("subscribe" in options && Object(options.subscribe).kind !== "topic") {
    throw new SkeinError("invalid", `${task.name}: subscribe must be a topic.`, {
      hint: "Pass what defineTopic has returned. A task subscribes to one topic, so define a task for each.",
    });
  }
  for (const option of ["events", "emits"]) {
    const given: unknown = Reflect.get(options, option);
    if (given === undefined || Object(given).typeOnly === true) continue;
    const message = `${task.name}: ${option} must be a typeOnly(), because its values are not validated at run time.`;
    throw new SkeinError("invalid", message, {
      hint: "Use events: typeOnly<{ paid: Payment }>() and emits: typeOnly<Progress>(). To validate an event, parse the value of ctx.waitFor.",
    });
  }
}

/** The fields of a policy that declare the undo to a worker. */
export function skeinUndoPolicy(given: UndoRetry | undefined): object {
  if (!given) return { undo: true };
  // A policy crosses threads and processes as JSON.
  const undoRetry = given.attempts === Infinity ? { ...given, attempts: unlimitedAttempts } : given;
  return { undo: true, undoRetry };
}

function checkUndoRetry({ name, undo }: Task<never, unknown>, given: unknown): void {
  if (!undo) {
    throw new SkeinError("invalid", `${name}: undoRetry is set, but the task has no undo.`, {
      hint: "Add the undo, or remove undoRetry.",
    });
  }
  if (typeof given === "object" && given !== null && !Array.isArray(given)) return;
  throw new SkeinError("invalid", `${name}: undoRetry must be an object.`, {
    hint: "For example: { attempts: Infinity }.",
  });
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

/** Without this check, a misspelled declaration would be noticed only when the affected jobs are parked. */
function checkChanges(task: string, changes: unknown): void {
  const isName = (name: unknown): name is string => typeof name === "string" && name !== "";
  const isRecord = (value: unknown): value is object =>
    typeof value === "object" && value !== null && !Array.isArray(value);
  const isRename = ([from, to]: [string, unknown]) =>
    isName(from) && isName(to) && from !== to && from.endsWith("*") === to.endsWith("*");
  const isValid = ([kind, value]: [string, unknown]) =>
    value === undefined ||
    (kind === "skipped" && isRecord(value)) ||
    (kind === "renamed"
      ? isRecord(value) && Object.entries(value).every(isRename)
      : ["added", "removed", "inputs"].includes(kind) &&
        Array.isArray(value) &&
        value.every(isName));
  if (isRecord(changes) && Object.entries(changes).every(isValid)) return;
  const message = `The changes option of ${task} may have only the lists of names added, removed and inputs, and the objects renamed and skipped.`;
  throw new SkeinError("invalid", message, {
    hint: 'For example: changes: { added: ["check"], renamed: { "charge:*": "pay:*" } }. In a pair, both names or neither end in *.',
  });
}
