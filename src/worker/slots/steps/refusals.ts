// The errors that park a job. Each names the cause, and spells out the change that lets the job continue.

import { SkeinError, type ErrorCode } from "../../../protocol/errors.ts";
import { distance, listed } from "../../../protocol/text.ts";
import { toTaskError } from "../common/task-errors.ts";
import { patternOfEffect } from "./effect-names.ts";
import type { FunctionEnd } from "./step-port.ts";

const namesShown = 5;
const errorCharsMax = 300;

export interface ForeignAwait {
  readonly call: string;
  /** The call whose outcome the function last received. */
  readonly after: string | undefined;
  /** The job has records, so a step that is added for the await must be declared. */
  readonly hasHistory: boolean;
}

export function foreignAwait({ call, after, hasHistory }: ForeignAwait): SkeinError {
  const where = after ? `between ${quoted(after)} and` : "before";
  const message = `The workflow awaited I/O or a timer outside a step, ${where} ${quoted(call)}. A replay could take another path from there.`;
  const declare = hasHistory ? `, and declare it with changes: { added: ["load"] }` : "";
  const hint =
    `Move that await into a step, as in await ctx.step("load", () => db.order(id))${declare}. ` +
    "For a secret, a connection or an import, use await ctx.unrecorded(() => …). " +
    "For a timer, use ctx.sleep. A limiter that several jobs share belongs inside the step.";
  return refusal("unrecorded_await", message, hint);
}

export function insideUnrecorded(name: string): SkeinError {
  const message = `The function of ctx.unrecorded uses ${quoted(name)}, whose outcome cannot arrive before that function has ended.`;
  return refusal("unrecorded_await", message, "Make and await that call outside ctx.unrecorded.");
}

/** `missing` are recorded calls that the replay has not made, and `made` are the new calls in their place. */
export function otherCalls(missing: string[], made: string[]): SkeinError {
  const [former, current] = likeliestRename(missing, made);
  const [ofFormer, ofCurrent] = [former, current].map(patternOfEffect);
  if (ofFormer !== undefined && ofFormer === ofCurrent) return changedEffect(former, ofFormer);
  const message = `The job has recorded ${quoted(former)}, but its replay calls ${names(made)} instead.`;
  const renaming = `For a rename, use changes: { renamed: { ${quoted(former)}: ${quoted(current)} } }. `;
  const hint =
    `If a deploy has inserted ${made.length > 1 ? "them" : "it"}, declare that in the task's definition with changes: { added: ${list(made)} }. ` +
    ((ofFormer ?? ofCurrent) ? "" : renaming) +
    `If ${names(missing)} ${missing.length > 1 ? "are" : "is"} gone for good, use changes: { removed: ${list(missing)} }. ${sameCode}`;
  return refusal("replay_diverged", message, hint);
}

/** Several branches may each have a missing call and a new one. A name that extends another counts as the most similar. */
function likeliestRename(missing: string[], made: string[]): [former: string, current: string] {
  const pairs = missing.slice(0, namesShown).flatMap((former) =>
    made.slice(0, namesShown).map((current) => ({
      former,
      current,
      difference:
        (distance(former, current) - Math.abs(former.length - current.length)) /
        Math.min(former.length, current.length),
    })),
  );
  const [best] = pairs.toSorted((a, b) => a.difference - b.difference);
  return [best?.former ?? "", best?.current ?? ""];
}

/** No declaration makes the new call stand for the recorded one, because its job would have another input. */
function changedEffect(recorded: string, pattern: string): SkeinError {
  const message = `The job has recorded ${quoted(recorded)}, but its replay makes that call with another input or other options, which would create a second job.`;
  const hint =
    "Compute them in a step. If a deploy has changed them, keep the former ones for the jobs that began before it, as ctx.enqueuedAt shows. " +
    `To let this job continue and create the second one, declare changes: { added: [${quoted(pattern)}], removed: [${quoted(pattern)}] }.`;
  return refusal("replay_diverged", message, hint);
}

/** The function has ended, or wants to repeat a step, with these calls unaccounted for. */
export function omittedCalls(missing: string[], end?: FunctionEnd): SkeinError {
  const how = !end ? "continues" : "value" in end ? "has returned" : "has thrown";
  const cause = end && "error" in end ? toTaskError(end.error) : undefined;
  const error = cause ? `: ${cause.name}: ${cause.message.slice(0, errorCharsMax)}` : ".";
  const message = `The job has recorded ${names(missing)}, but its replay ${how} without getting there${error}`;
  const hint =
    (cause ? "Fix that error. " : "") +
    `If a deploy has removed ${missing.length > 1 ? "them" : "it"}, declare that in the task's definition with changes: { removed: ${list(missing)} }. ${sameCode}`;
  return refusal("replay_diverged", message, hint);
}

export function changedInputs(name: string): SkeinError {
  const message = `The replay gives ${quoted(name)} other inputs than its children received, so their results would not match them.`;
  const hint = `Read the list in a step. If a deploy has changed only the form of the inputs, and not their number or order, declare that in the task's definition with changes: { inputs: [${quoted(name)}] }.`;
  return refusal("replay_diverged", message, hint);
}

export function formerName(name: string): SkeinError {
  const message = `The task calls ${quoted(name)}, which its changes declare as renamed. In this job, that name still belongs to the renamed call.`;
  return refusal("replay_diverged", message, "Give this call another name.");
}

const sameCode =
  "If the code is unchanged, it depends on something other than its input and its outcomes, such as the time, a cache or a shared limiter. Read that in a step.";

/** No deploy can follow the hint, if the job has a bundle. */
export function forStoredCode({ code, message, hint }: SkeinError): SkeinError {
  const remedy =
    "This job keeps the code that it was submitted with, so cancel it, and submit its remaining work again.";
  return refusal(code, message, `${hint} ${remedy}`);
}

function refusal(code: ErrorCode, message: string, hint: string): SkeinError {
  return new SkeinError(code, message, { hint });
}

function names(all: readonly string[]): string {
  return listed(all.map(quoted), namesShown);
}

/** The names of a loop become one pattern. */
function list(all: readonly string[]): string {
  const ofLoop = (name: string) =>
    all.length > namesShown ? name.replace(/([:/ -]).+$/, "$1*") : name;
  const patterns = all.map((name) => patternOfEffect(name) ?? ofLoop(name));
  return `[${[...new Set(patterns)].slice(0, namesShown).map(quoted).join(", ")}]`;
}

function quoted(name: string): string {
  return JSON.stringify(name);
}
