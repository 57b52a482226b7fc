// Discards a call and what followed it, so that a retry runs them again (Q15).

import type { StepRecord, StepType } from "../../protocol/model.ts";
import { listed, nearest } from "../../protocol/text.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import { recordsForRetry, rewritten } from "./copy.ts";

export interface Rewind {
  /** The name of the call. */
  readonly from: string;
  readonly later?: "keep" | "repeat" | undefined;
}

/** These are never discarded. So an invoke that has no value keeps its child. */
const lastingTypes: readonly StepType[] = ["event", "defaults", "invoked"];
const endingTypes: readonly StepType[] = ["value", "exhausted", "error", "over", "received"];
const namesShown = 20;

export function rewind(
  all: readonly StepRecord[],
  { from, later }: Rewind,
): Answer<{ records: StepRecord[]; renew: string[] }> {
  const unknown = checkName(all, from);
  if (unknown) return unknown;
  const copy = recordsForRetry(all);
  const own = withNested(all, from);
  // Only what follows the call's outcome can depend on it.
  const following = copy.slice(endOf(copy, from) + 1).filter((one) => !own.has(one.name));
  const successes = following.filter(({ type }) => type === "value");
  const refusal = checkLater(all, successes, { from, later });
  if (refusal) return refusal;
  const kept = new Set(later === "keep" ? successes : []);
  const discarded = new Set([...own, ...following.filter(isProgress).map(({ name }) => name)]);
  const records = rewritten(copy, (record) => {
    if (kept.has(record)) return [unordered(record)];
    return isProgress(record) && discarded.has(record.name) ? [] : [record];
  });
  const renewed = copy.filter((one) => one.type === "value" && discarded.has(one.name));
  return {
    ok: true,
    records,
    renew: renewed.filter((one) => !kept.has(one)).map(({ name }) => name),
  };
}

function checkName(all: readonly StepRecord[], from: string): Refusal | undefined {
  const calls = all.filter(({ type }) => !["defaults", "reset", "woken"].includes(type));
  const names = [...new Set(calls.map(({ name }) => name))];
  if (names.includes(from)) return undefined;
  const message = `The job has no step or wait ${JSON.stringify(from)}.`;
  if (names.length === 0) {
    return refuse("invalid", `${message} It has recorded none.`, {
      hint: "Retry it without --from.",
    });
  }
  const closest = nearest(from, names);
  return refuse("invalid", `${message} It has: ${quoted(names)}.`, {
    hint: closest ? `Did you mean ${JSON.stringify(closest)}?` : "Give --from one of these names.",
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

/** The index of the call's outcome. Nothing follows a call that has none. */
function endOf(records: readonly StepRecord[], name: string): number {
  const own = records.filter((one) => one.name === name);
  const end =
    own.find(({ type }) => endingTypes.includes(type)) ?? own.find(({ type }) => type === "event");
  return end ? records.indexOf(end) : records.length;
}

function checkLater(
  all: readonly StepRecord[],
  successes: readonly StepRecord[],
  { from, later }: Rewind,
): Refusal | undefined {
  if (successes.length === 0 || later === "repeat") return undefined;
  const names = successes.map(({ name }) => name);
  const shown = JSON.stringify(from);
  if (later === undefined) {
    return refuse("conflict", `These steps succeeded after ${shown}: ${quoted(names)}.`, {
      hint: "Add `--later keep` to reuse their values, or `--later repeat` to run them again with new keys.",
    });
  }
  const outer = names.find((name) => withNested(all, name).has(from));
  if (outer === undefined) return undefined;
  const message = `${shown} would not run, because it is inside the step ${JSON.stringify(outer)}, which would be kept.`;
  return refuse("conflict", message, {
    hint: "Use `--later repeat`, or retry from the outer step.",
  });
}

function isProgress({ type }: StepRecord): boolean {
  return !lastingTypes.includes(type);
}

/** A replay never waits for a record without `call`, and the new run may not reach this one. */
function unordered(record: StepRecord): StepRecord {
  const { type, name, value, call } = record;
  // Without that mark, the step would seem to have returned nothing.
  return call?.unusable === undefined ? { type, name, value } : record;
}

function quoted(names: readonly string[]): string {
  return listed(
    names.map((name) => JSON.stringify(name)),
    namesShown,
  );
}
