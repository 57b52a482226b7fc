// Builds the third argument of an `undo` from the records of its task. It needs no slot, so `runTask` uses it too.

import type { KeySource } from "../../../hashes/step-key.ts";
import { checkMethods } from "../../../options/checker/check-call.ts";
import { removedMembers } from "../../../options/checker/removed-names.ts";
import { undoneSignatures } from "../../../options/context-signatures.ts";
import type { TaskError } from "../../../protocol/model.ts";
import { checkStepName } from "../../../protocol/apps/step-name.ts";
import type { StepEvidence } from "../../../protocol/model/step-evidence.ts";
import { recordsForUndo, type StepRecord } from "../../../protocol/model/steps.ts";
import { Renames } from "../../steps/changes.ts";
import { isSameCode } from "../../steps/code-digest.ts";
import type { StepHost, StepPort } from "../../steps/step-port.ts";
import { jsonOf, unusableValue, valueIn } from "../../steps/step-values.ts";
import { checkedKey } from "./slot-keys.ts";
import { limits } from "../../../protocol/limits.ts";
import { SkeinError } from "../../../protocol/errors.ts";

/** The response of GET /v1/attempt/undo. */
export interface UndoWork {
  readonly origin: KeySource;
  readonly state: "failed" | "cancelled";
  readonly error: TaskError;
  readonly records: readonly StepRecord[];
  readonly evidence?: StepEvidence | undefined;
}

interface Reader extends Pick<StepHost, "changes" | "code" | "decode" | "warn"> {
  readonly port: Pick<StepPort, "load">;
  /** What earlier attempts of the undo itself have recorded, and how this one adds a question to that. */
  readonly own?: { readonly records: readonly StepRecord[]; noteQuestion(name: string): void };
  /** What the invoke of this child would have returned, or undefined if none of its tasks has succeeded. */
  childValue(child: string): Promise<{ readonly value: unknown } | undefined>;
}

export async function undoneTask(work: UndoWork, reader: Reader) {
  const { origin, state, error, records, evidence } = work;
  const all = recordsForUndo(records);
  const ofType = (type: StepRecord["type"]) => all.filter((one) => one.type === type);
  const values: [name: string, value: unknown][] = [];
  // An event that was accepted belongs to the task, even if the task never read it. A step of the same name wins.
  for (const { name, value, call } of [...ofType("event"), ...ofType("value")]) {
    // With undefined, an undo would conclude that the step had no effect.
    if (call?.unusable !== undefined) {
      values.push([name, unusableValue(name, call.unusable)]);
      continue;
    }
    values.push([name, await valueIn(reader, await jsonOf(reader, value))]);
  }
  const invokes = [...ofType("invoked"), ...ofType("child")];
  const children = new Map(invokes.map(({ name, value }) => [name, value]));
  // A child that has succeeded gets no undo of its own, so its result counts even if the task never read it.
  const collected = new Set(ofType("value").map(({ name }) => name));
  for (const [name, child] of children) {
    const found = collected.has(name) ? undefined : await uncollected(reader, name, child);
    if (found) values.push([name, found.value]);
  }
  const renames = new Renames(reader.changes, records);
  const byCurrentName = <Value>(entries: Iterable<[string, Value]>) =>
    Object.fromEntries(Array.from(entries, ([name, value]) => [renames.currentName(name), value]));
  const mayHaveRun = answers(reader, evidence);
  const undone = {
    state,
    error,
    values: byCurrentName(values),
    children: byCurrentName(children),
    mayHaveRun: (name: string) => mayHaveRun(renames.recordedName(name)),
    keyOf: (name: string) => checkedKey(origin, renames.recordedName(name)),
  };
  return Object.defineProperties(checkMethods(undone, undoneSignatures), removedMembers("undone"));
}

/** Builds `mayHaveRun`. A replay after a deploy must get the same answer, or it would diverge. */
function answers({ code, own }: Reader, evidence: StepEvidence | undefined) {
  const notes = own?.records.filter(({ type, value }) => type === "skipped" && value === "asked");
  const known = new Map(notes?.map(({ name, call }) => [name, call?.code]));
  const traced = new Set(evidence?.steps);
  /** Returns the code that first made this note. */
  const note = (name: string) => {
    if (!known.has(name)) {
      known.set(name, code);
      own?.noteQuestion(name);
    }
    return known.get(name) ?? code;
  };
  return (step: string): boolean => {
    checkStepName(step);
    if (!evidence || traced.has(step)) return true;
    const nameOf = (kind: string) => `skein.${kind}/${step}`.slice(0, limits.stepNameCharsMax);
    // A deploy can add gaps, because an attempt without records is then no longer known to have had the undo's code.
    if (known.has(nameOf("cleared"))) return false;
    // The step has `once` in the undo's own code, so an attempt of that code cannot have run it without a record (Q30).
    const mayHaveRun = evidence.gaps.some(
      (gap) => !isSameCode(gap.code, note(nameOf("asked"))) && !gap.once.includes(step),
    );
    if (!mayHaveRun) note(nameOf("cleared"));
    return mayHaveRun;
  };
}

/** A deletion is permanent, so failing here would also prevent the rest of the undo. */
async function uncollected(reader: Reader, name: string, child: string) {
  try {
    return await reader.childValue(child);
  } catch (error) {
    const isGone =
      error instanceof SkeinError && ["not_found", "archive_gone"].includes(error.code);
    if (!isGone) throw error;
    reader.warn(
      `The invoke ${JSON.stringify(name)} may have succeeded, but is missing from values: ${error.message}`,
    );
    return undefined;
  }
}
