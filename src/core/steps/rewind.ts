// Discards a call and what followed it, so that a retry runs them again (Q15).

import {
  begunIn,
  isInterrupted,
  readMark,
  receiptsName,
  type StepRecord,
  type StepType,
} from "../../protocol/model/steps.ts";
import { listed, nearest } from "../../text/format.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import { recordsForRetry, rewritten, unordered } from "./copy.ts";

export interface Rewind {
  /** The name of the call. */
  readonly from: string;
  readonly later?: "keep" | "repeat" | undefined;
}

/**
 * Records of these types survive when their call is discarded. So an invoke that has no value keeps its child, and so
 * does a submit outside a step.
 */
const lastingTypes: readonly StepType[] = ["event", "defaults", "invoked"];
const endingTypes: readonly StepType[] = [
  "value",
  "exhausted",
  "error",
  "over",
  "received",
  "passed",
];
const traceTypes: readonly StepType[] = ["sleep", "wait", "received", "stopped", "began"];
const namesShown = 20;

export function rewind(
  all: readonly StepRecord[],
  { from, later }: Rewind,
): Answer<{ records: StepRecord[]; renew: string[] }> {
  const unknown = checkName(all, from);
  if (unknown) return unknown;
  const copy = recordsForRetry(all);
  const own = withNested(all, from);
  // Only a call that ended after this one's outcome can depend on it.
  const ends = endsIn(copy);
  const end = ends.get(from);
  const cut = end === undefined || copy[end]?.type === "started" ? copy.length : end;
  const following = new Set([...ends].filter(([, at]) => at > cut).map(([name]) => name));
  const values = copy.filter(({ type }) => type === "value");
  const begun = new Set(begunIn(copy));
  const isLater = (name: string) => following.has(name) && !own.has(name);
  // A step with `once` may have taken effect whatever its outcome is, so it needs the same decision as a success.
  const effects = copy.filter(
    ({ type, name }) => isLater(name) && (begun.has(name) ? type !== "skipped" : type === "value"),
  );
  const refusal = checkLater(all, effects, { from, later });
  if (refusal) return refusal;
  const kept = new Set(later === "keep" ? effects : []);
  const isDiscarded = ({ type, name }: StepRecord) =>
    !lastingTypes.includes(type) && (own.has(name) || following.has(name));
  const isInDiscarded = ({ call }: StepRecord) =>
    call?.submit?.step !== undefined &&
    (own.has(call.submit.step) || following.has(call.submit.step));
  const lostChildren = new Set(copy.filter(isInDiscarded).map(({ name }) => name));
  const records = rewritten(copy, (record, index) => {
    if (lostChildren.has(record.name)) return [];
    if (kept.has(record)) return [unordered(record)];
    // The child is kept, but the empty code excludes its invoke from the history.
    if (record.type === "invoked" && record.call && !record.call.submit && index > cut)
      return [{ ...record, call: { ...record.call, code: "" } }];
    if (isDiscarded(record)) return [];
    if (index > cut && isInterrupted(record)) return [unordered(record)];
    if (index > cut && record.name === receiptsName) return withoutReads(record);
    return index > cut && isTraceOfCall(record) ? [] : [record];
  });
  const renewed = values.filter((one) => isDiscarded(one) && !kept.has(one));
  return { ok: true, records, renew: renewed.map(({ name }) => name) };
}

/** A step that runs again may give an id to another job, whose result the calls after it must then get. */
function withoutReads(receipts: StepRecord): StepRecord[] {
  const lines = receipts.value.split(/(?<=\n)/).filter((line) => !line.startsWith(readMark));
  return lines.length > 0 ? [{ ...receipts, value: lines.join("") }] : [];
}

/** A replay would have to make such a call again, although the retry may take another path (Q35). */
function isTraceOfCall(record: StepRecord): boolean {
  const { type, value } = record;
  if (type === "skipped") return value === "effect";
  return traceTypes.includes(type) && (type !== "began" || record.call !== undefined);
}

function checkName(all: readonly StepRecord[], from: string): Refusal | undefined {
  const calls = all.filter(
    ({ type, name, call }) =>
      !["defaults", "reset", "woken", "withheld", "skipped"].includes(type) &&
      !call?.submit &&
      name !== receiptsName,
  );
  const names = [...new Set(calls.map(({ name }) => name))];
  if (names.includes(from)) return undefined;
  const message = `The job has no step or wait ${JSON.stringify(from)}.`;
  if (names.length === 0) {
    return refuse("invalid", `${message} It has not recorded any.`, {
      hint: "Retry it without --from.",
    });
  }
  const closest = nearest(from, names);
  return refuse("invalid", `${message} Recorded names: ${quoted(names)}.`, {
    hint: closest
      ? `Did you mean ${JSON.stringify(closest)}?`
      : "Pass one of these names to --from.",
  });
}

/** The call and the steps inside it, at any depth. */
function withNested(all: readonly StepRecord[], name: string): Set<string> {
  const names = new Set([name]);
  // The loop also visits the names that it adds.
  for (const outer of names) {
    for (const record of all) if (record.call?.parent === outer) names.add(record.name);
  }
  return names;
}

/** The call and the steps around it. */
function withOuter(all: readonly StepRecord[], name: string): Set<string> {
  const names = new Set([name]);
  // The loop also visits the names that it adds.
  for (const inner of names)
    for (const { name: own, call } of all)
      if (own === inner && call?.parent !== undefined) names.add(call.parent);
  return names;
}

/** The index of each call's outcome, by name. An event or a start counts only if no other record ends its call. */
function endsIn(records: readonly StepRecord[]): Map<string, number> {
  const ends = new Map<string, number>();
  for (const types of [endingTypes, ["event", "started"]]) {
    for (const [index, { type, name }] of records.entries())
      if (types.includes(type) && !ends.has(name)) ends.set(name, index);
  }
  return ends;
}

function checkLater(
  all: readonly StepRecord[],
  effects: readonly StepRecord[],
  { from, later }: Rewind,
): Refusal | undefined {
  if (effects.length === 0 || later === "repeat") return undefined;
  const names = [...new Set(effects.map(({ name }) => name))];
  const shown = JSON.stringify(from);
  if (later === undefined) {
    const values = effects.filter(({ type }) => type === "value");
    const how = values.length < names.length ? "may have taken effect" : "succeeded";
    const own = withNested(all, from);
    const once = begunIn(all).filter((name) => own.has(name));
    const risk =
      once.length > 0
        ? ` In any case, the retry needs --force, because it would repeat steps that have \`once\`: ${quoted(once)}.`
        : "";
    return refuse("conflict", `These steps ${how} after ${shown}: ${quoted(names)}.${risk}`, {
      hint: "Add `--later keep` to reuse their values, or `--later repeat` to run them again with new keys.",
      laterSteps: names,
    });
  }
  const around = withOuter(all, from);
  const outer = names.find((name) => around.has(name));
  if (outer === undefined) return undefined;
  const message = `${shown} would not run, because it is inside step ${JSON.stringify(outer)}, which would be reused.`;
  return refuse("conflict", message, {
    hint: "Use `--later repeat`, or retry from the outer step.",
  });
}

function quoted(names: readonly string[]): string {
  return listed(
    names.map((name) => JSON.stringify(name)),
    namesShown,
  );
}
