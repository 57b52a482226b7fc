// The errors that park a job. Each names the cause, and spells out the change that lets the job continue.

import { SkeinError, type ErrorCode } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { count, distance, listed, sizeText } from "../../text/format.ts";
import { toTaskError } from "../outcomes/task-errors.ts";
import { isEnqueue, patternOfEffect } from "./effect-names.ts";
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
  const declare = hasHistory
    ? ` Declare that step with changes: { added: ["load"] }, or with changes: { skipped: { load: VALUE } } if a job that is under way must not read it again, as for a check whether the order is already paid.`
    : "";
  const hint =
    `Move that await into a step, as in await ctx.step("load", () => db.order(id)). What it awaited has already run, and will run again.${declare} ` +
    "For a secret, a connection or an import, use await ctx.unrecorded(() => …). " +
    "For a timer, use ctx.sleep. A limiter that several jobs share belongs inside the step.";
  return refusal("unrecorded_await", message, hint);
}

export function insideUnrecorded(name: string): SkeinError {
  const message = `The function of ctx.unrecorded uses ${quoted(name)}, whose outcome cannot arrive before that function has ended.`;
  return refusal("unrecorded_await", message, "Make and await that call outside ctx.unrecorded.");
}

export function ambiguousStop(name: string, hasEvent: boolean): SkeinError {
  const what = hasEvent
    ? "both an event and a step or an invoke"
    : "an invoke, a nested step or a step without options, which it cannot stop";
  const message = `ctx.stopWaiting(${quoted(name)}) names ${what}.`;
  const hint =
    "If you mean an event, give it another name. To stop a step, give it options, such as a timeout. Await an invoke, and put the deadline inside the child.";
  return refusal("replay_diverged", message, hint);
}

export function stoppedTooEarly(name: string): SkeinError {
  const message = `The step ${quoted(name)} was called after ctx.stopWaiting(${quoted(name)}), which has taken that name for an event's.`;
  const hint =
    "If the step must run, give it another name. Otherwise do not call it after the stop. With a limiter, stop the step inside the limited function.";
  return refusal("replay_diverged", message, hint);
}

export function undecidedStep(name: string): SkeinError {
  const message = `The workflow returned while the step ${quoted(name)} had tries left, and a sleep or an event had overtaken it.`;
  const hint = `If the step must still succeed, await it. If it has lost a race, give it options, such as a timeout, and end it with await ctx.stopWaiting(${quoted(name)}).`;
  return refusal("replay_diverged", message, hint);
}

/** `missing` are recorded calls that the replay has not made, and `made` are the new calls in their place. */
export function otherCalls(missing: string[], made: string[]): SkeinError {
  const [former, current] = likeliestRename(missing, made);
  const [ofFormer, ofCurrent] = [former, current].map(patternOfEffect);
  if (ofFormer !== undefined && ofFormer === ofCurrent) return changedEffect(former, ofFormer);
  const message = `The job has recorded ${quoted(former)}, but its replay calls ${names(made)} instead.`;
  const [from, to] = renameOf(former, current);
  const those = made.length > 1 ? "them" : "it";
  const choices = [
    !(ofFormer ?? ofCurrent) &&
      `If ${quoted(former)} was renamed: changes: { renamed: { ${quoted(from)}: ${quoted(to)} } }.`,
    ofFormer &&
      !ofCurrent &&
      `If it has moved into that step, and so must not happen again: changes: { skipped: { ${quoted(current)}: null }, removed: [${quoted(ofFormer)}] }.`,
    `If a deploy has added ${those} here, and this job should run ${those} now: changes: { added: ${list(made, { isOfLoops: true })} }.`,
    `To let this job skip ${those} instead: changes: { skipped: { ${quoted(ofCurrent ?? loopOf(current))}: VALUE } }.`,
    `If ${names(missing)} ${missing.length > 1 ? "were" : "was"} removed: changes: { removed: ${list(missing)} }.`,
    "If you have rolled back, deploy the code that this job last ran on instead.",
  ];
  const hint = `Declare the change in the task's definition. ${choices.filter(Boolean).join(" ")} ${sameCode}`;
  return refusal("replay_diverged", message, hint);
}

/** The items of a loop are renamed together. */
function renameOf(former: string, current: string): [from: string, to: string] {
  const [from, to] = [loopOf(former), loopOf(current)];
  const itemOf = (name: string, pattern: string) => name.slice(pattern.length - 1);
  const isOfLoop =
    from !== former && to !== current && itemOf(former, from) === itemOf(current, to);
  return isOfLoop ? [from, to] : [former, current];
}

/** The pattern for all items, if the name ends in an id after a colon, or in a number after a hyphen. */
function loopOf(name: string): string {
  return name.replace(/(?<=.:).+$|(?<=.-)\d+$/, "*");
}

/** A step that a deploy has inserted reads today's data, which the job's own steps may have changed. */
export function afterInsertion({ code, message, hint }: SkeinError, step: string): SkeinError {
  const first =
    `The added step ${quoted(step)} may have read what this job has changed since, such as whether an order is paid, or a list of unpaid ones. ` +
    `Its value is recorded. If that is the cause, declare changes: { skipped: { ${quoted(step)}: VALUE } }, or let the step return what the job first saw, and declare it as added under a new name.`;
  return refusal(code, message, `${first} Otherwise: ${hint}`);
}

/** The job has begun on a release that kept no record of its submits and enqueues. */
export function earlierEffect(name: string): SkeinError {
  const pattern = quoted(patternOfEffect(name) ?? name);
  const what = isEnqueue(name)
    ? "an enqueue without an id"
    : "a submit that matches none of its children";
  const message = `The job began on Skein 0.11.0 or earlier, and its replay makes ${what} before calls that it has recorded. It has probably created that job already.`;
  const hint =
    `To continue without a second job, declare changes: { skipped: { ${pattern}: VALUE } } in the task's definition. ${valueOfEffect} ` +
    `If a deploy has added the call, and this job should make it now, use changes: { added: [${pattern}] }.`;
  return refusal("replay_diverged", message, hint);
}

const valueOfEffect = "VALUE is what ctx.skein.run would return, or else null.";

export function invalidCall({ message, hint }: SkeinError): SkeinError {
  return refusal("invalid_call", message, hint);
}

export function invalidInReplay({ message, hint }: SkeinError): SkeinError {
  return refusal(
    "replay_diverged",
    `The replay cannot get through the job's history. ${message}`,
    hint,
  );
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

/** No declaration can map the new call to the recorded one, because its job would have a different input. */
function changedEffect(recorded: string, pattern: string): SkeinError {
  const message = `The job has recorded ${quoted(recorded)}, but its replay makes that call with another input or other options, which would create a second job.`;
  const hint =
    `Compute them in a step. To let this job continue without that call, declare changes: { skipped: { ${quoted(pattern)}: VALUE }, removed: [${quoted(pattern)}] }. ${valueOfEffect} ` +
    `To create the second job, use added: [${quoted(pattern)}] in place of skipped.`;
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

export function changedParse(fields: readonly string[]): SkeinError {
  const message = `The schema has parsed ${listed(fields, namesShown)} differently than when the job began, and the earlier value cannot be restored.`;
  const hint = `Compute a value that can vary in a step, and look up a client in run. If this job may continue with the new value, declare that in the task's definition with changes: { inputs: [${fields.map(quoted).join(", ")}] }.`;
  return refusal("replay_diverged", message, hint);
}

export function lostResult(task: string, job: string): SkeinError {
  const message = `The workflow has read the result of job ${job} of ${quoted(task)} between its steps, and a replay can no longer read that job.`;
  const hint = `Move that read into a step, as in await ctx.step("load", () => job.result()), and give this job the value with changes: { skipped: { load: VALUE } }.`;
  return refusal("replay_diverged", message, hint);
}

export function formerName(name: string): SkeinError {
  const message = `The task calls ${quoted(name)}, which its changes declare as renamed. In this job, that name still belongs to the renamed call.`;
  return refusal("replay_diverged", message, "Give this call another name.");
}

export function tooManySteps(most: number): SkeinError {
  const message = `The task would exceed its limit of ${count(most)} steps, waits and invokes.`;
  return refusal("too_large", message, releaseHint(`${count(limits.stepsMax)} more`));
}

export function tooManyRequests(most: number): SkeinError {
  const message = `The task has awaited more than ${count(most)} concurrent calls between its steps, such as enqueues or the items of a stream, so their order cannot be recorded.`;
  return refusal("too_large", message, releaseHint(`${count(limits.orderedRequestsMax)} more`));
}

export function tooManyBytes(most: number): SkeinError {
  const message = `The task's inline values, errors and events exceed its limit of ${sizeText(most)}.`;
  return refusal("too_large", message, releaseHint(`another ${sizeText(limits.stepBytesMax)}`));
}

function releaseHint(more: string): string {
  return `Unless it is in an endless loop, run skein job release, which lets it continue with ${more}. To keep later jobs below the limit, let the task enqueue a successor.`;
}

export function cappedSteps(): SkeinError {
  const message = `Below feature level 12, a task can have at most ${count(limits.cappedStepsMax)} steps, with ${sizeText(limits.cappedStepBytesMax)} of inline values, errors and events.`;
  const hint = "Upgrade all masters, and remove any cap on the level. The job then continues.";
  return refusal("too_large", message, hint);
}

export function tooManyWaits(): SkeinError {
  const message = `The workflow has more than ${count(limits.openWaitsMax)} sleeps, waits and invokes open at once.`;
  return refusal("invalid_call", message, "Make these calls in batches, or use ctx.invokeAll.");
}

const sameCode =
  "If the code is unchanged, it depends on something other than its input and its outcomes, such as the time, a cache or a shared limiter. Read that in a step.";

/**
 * A job with a bundle cannot be fixed by a deploy, so the hint gets another remedy. An exceeded limit needs no deploy.
 */
export function forStoredCode(error: SkeinError): SkeinError {
  const { code, message, hint } = error;
  if (code === "too_large") return error;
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
function list(all: readonly string[], { isOfLoops = all.length > namesShown } = {}): string {
  const ofLoop = (name: string) => (isOfLoops ? loopOf(name) : name);
  const patterns = all.map((name) => patternOfEffect(name) ?? ofLoop(name));
  return `[${[...new Set(patterns)].slice(0, namesShown).map(quoted).join(", ")}]`;
}

function quoted(name: string): string {
  return JSON.stringify(name);
}
