// What the guide to steps promises about a deploy: when a job must not continue, and when it must not be parked. It
// reads only the names of a task's records and their order, and none of the facts by which the engine decides.

import type { StepRecord } from "../../src/protocol/model/steps.ts";
import { exempt } from "../exemptions.ts";
import {
  isExtra,
  isListed,
  namesOf,
  originalName,
  without,
  type Edit,
  type Version,
} from "./versions.ts";

const ofCalls = new Set<string>([
  ...["started", "began", "failed", "backoff", "value", "exhausted", "error", "dropped"],
  ...["sleep", "wait", "received", "child", "invoked"],
]);

function isEnd({ type, value }: StepRecord): boolean {
  return type === "over"
    ? value !== "backoff"
    : ["value", "exhausted", "event", "received"].includes(type);
}

/** Which recorded calls are known to follow a removed one: all later ones, those of its site, or none. */
export type Passing = "sequence" | "branch" | "none";

/** What a task has recorded before an attempt, beside the version that the attempt runs. */
export class History {
  readonly #version: Version;
  readonly #edits: readonly Edit[];
  readonly #records: readonly StepRecord[];
  /** The names of the recorded calls, in the order of their first records. */
  readonly calls: readonly string[];

  constructor(records: readonly StepRecord[], version: Version, edits: readonly Edit[]) {
    this.#version = version;
    this.#edits = edits;
    // The replay of a finished step does not call the steps that are nested in it.
    this.#records = records.filter(({ name }) => !name.endsWith(" inner"));
    const calls = this.#records.filter(({ type, call }) => ofCalls.has(type) && call);
    this.calls = [...new Set(calls.map(({ name }) => this.#current(name)))];
  }

  /** The edits that the task's records have reached. */
  get editsBehind(): Edit[] {
    return this.#edits.filter((edit) => this.#recordedAt(edit).length > 0);
  }

  /** Whether this call has come late in an earlier attempt, so that this one must not suspend before it. */
  wasWokenBy(name: string): boolean {
    return name !== "" && this.#records.some((one) => one.type === "woken" && one.name === name);
  }

  /** Whether a record or a declaration mentions this name. */
  knowsOf(name: string): boolean {
    return this.calls.includes(name) || name in this.#version.declaration.renamed;
  }

  /** The recorded calls that the attempt has neither made, nor passed by making one that has a later record. */
  unreached(made: ReadonlySet<string>): string[] {
    const last = this.#records.findLastIndex(({ name }) => made.has(this.#current(name)));
    const earlier = new Set(
      this.#records.slice(0, last + 1).map(({ name }) => this.#current(name)),
    );
    return this.calls.filter((name) => !earlier.has(name));
  }

  /** Whether each change is declared, is ahead of the job's position, or is a removal that the replay passes. */
  followsGuide(passing: Passing): boolean {
    return this.editsBehind.every((edit) => !this.#inserts(edit) && !this.#removes(edit, passing));
  }

  /** Whether a branch of a race now ends with another call than it did, which no declaration can make up for. */
  get mayChangeWinner(): boolean {
    const changesEnd = (edit: Edit) => {
      const [now, recorded] = [this.#namesAt(edit), this.#recordedAt(edit)];
      if (edit.kind === "replace") return without(recorded, [edit.site]).length > 1;
      // The loop that polls a branch sees its end in a variable, and not in an outcome.
      if (edit.rival === "loop" && ["append", "truncate"].includes(edit.kind)) return true;
      if (edit.kind === "move") return recorded[0] !== now[0];
      return (edit.kind === "truncate" || edit.kind === "append") && recorded.length > now.length;
    };
    const edits = this.editsBehind.filter(({ rival }) => rival);
    return exempt("new winner", edits.some(changesEnd));
  }

  /** Whether a rollback has brought back an unfinished call that the job has continued without. */
  get revivesOpenCall(): boolean {
    return this.editsBehind.some((edit) => this.#revives(edit));
  }

  /** Whether an undeclared call comes before a recorded one, which it did not precede. */
  #inserts(edit: Edit): boolean {
    const { now, recorded, kept } = this.#callsAt(edit);
    if (kept.some((name, i) => name !== now[i]) || this.#revives(edit)) return true;
    const hasContinued = recorded.includes(edit.site) && recorded.at(-1) !== this.calls.at(-1);
    const isOpen = (name: string) => !this.#records.some((one) => one.name === name && isEnd(one));
    return hasContinued && (kept.length < now.length || kept.filter(isExtra).some(isOpen));
  }

  #revives(edit: Edit): boolean {
    const { recorded, kept } = this.#callsAt(edit);
    return kept.some((name) => name !== recorded.at(-1) && !this.#endedInTurn(name));
  }

  /** The undeclared calls that the code makes at an edit, the recorded ones, and those that are both. */
  #callsAt(edit: Edit): Record<"now" | "recorded" | "kept", string[]> {
    const { added } = this.#version.declaration;
    const now = this.#namesAt(edit).filter((name) => !isListed(added, name));
    const recorded = this.#recordedAt(edit);
    return { now, recorded, kept: recorded.filter((name) => now.includes(name)) };
  }

  /** Whether an undeclared call is gone, and no call that is known to have followed it remains. */
  #removes(edit: Edit, passing: Passing): boolean {
    const line: readonly string[] = {
      sequence: this.calls,
      branch: this.#recordedAt(edit),
      none: [],
    }[passing];
    const gone = this.#edits.flatMap((one) => without(this.#recordedAt(one), this.#namesAt(one)));
    const { added } = this.#version.declaration;
    const isNew = (name: string) => !this.calls.includes(name) && !isListed(added, name);
    // Behind the new call that replaces it, nothing is reached.
    const isReplaced = ["rename", "replace"].includes(edit.kind) && this.#namesAt(edit).some(isNew);
    // A call that a replay has inserted has a later record, but has not followed the missing one.
    const inserted = this.#records
      .filter(({ type, value }) => type === "skipped" && value === "added")
      .map(({ name }) => this.#current(name));
    const isPassed = (name: string) =>
      !isReplaced && without(line.slice(line.indexOf(name)), [...gone, ...inserted]).length > 0;
    return without(this.#recordedAt(edit), this.#namesAt(edit)).some(
      (name) => !isListed(this.#version.declaration.removed, name) && !isPassed(name),
    );
  }

  /** Whether the call ended before the next one of its site was made. */
  #endedInTurn(name: string): boolean {
    const names = this.#records.map((one) => this.#current(one.name));
    const edit = this.#edits.find((one) => this.#recordedAt(one).includes(name));
    const line = edit ? this.#recordedAt(edit) : [];
    const next = names.indexOf(line[line.indexOf(name) + 1] ?? "");
    return this.#records.slice(0, next).some((one, i) => names[i] === name && isEnd(one));
  }

  #namesAt(edit: Edit): string[] {
    return namesOf(edit, this.#version.applied.includes(edit));
  }

  #recordedAt(edit: Edit): string[] {
    const names = [...namesOf(edit, false), ...namesOf(edit, true)];
    return this.calls.filter((name) => names.includes(name));
  }

  /** The name that a recorded call has now, if its renaming is declared. */
  #current(name: string): string {
    const renamed = this.#version.declaration.renamed[name];
    return renamed !== undefined && originalName(renamed) === originalName(name) ? renamed : name;
  }
}
