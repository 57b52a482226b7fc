// Decides which input an attempt gets if its task has a schema (Q21). The schema runs in every attempt, and may draw
// random values, read the clock or change with a deploy. So the parsed input is recorded before the first step or
// submit, and later attempts and the undo get it back. What could not be recorded is verified, and a difference parks
// the job, because its steps would otherwise work with two values.

import type { SkeinError } from "../../../protocol/errors.ts";
import { listed } from "../../../text/format.ts";
import { isListed } from "../changes.ts";
import { isSameCode } from "../code-digest.ts";
import type { Path } from "./input-changes.ts";
import { InputOverlay, needsSchema, withLeaf } from "./input-overlay.ts";
import { prepareRecord, readRecord, type RecordedInput } from "./input-record.ts";
import { PartHashes } from "./part-hashes.ts";
import { changedParse } from "../refusals.ts";
import type { InputRecord } from "../step-port.ts";

export interface InputSource {
  /** From `codeDigest`. */
  code(): string;
  /** Decodes the input again, because the schema or the function may have modified it. */
  given(): unknown;
  /** The fields that may differ from the record, as patterns. */
  readonly mayChange: readonly string[] | undefined;
  /** Logs a warning, and reports it as a problem. */
  warn(text: string): void;
}

type Parse = { readonly value: unknown } | { readonly issues: string };

type Restored =
  | { readonly value: unknown }
  /** The schema has rejected the input, and the record cannot replace it. */
  | { readonly why: string }
  /** The job must be parked. */
  | { readonly refusal: SkeinError };

const fieldsShown = 10;

export class ParsedInput {
  readonly #source: InputSource;
  readonly #parse: Parse;
  /** What the first new call will record. It is absent if an existing record is still accurate. */
  #prepared: ReturnType<typeof prepareRecord> | undefined;
  #hasOwnRecord = false;

  constructor(source: InputSource, parse: Parse) {
    this.#source = source;
    this.#parse = parse;
    if ("value" in parse) this.#prepared = prepareRecord(() => source.given(), parse.value);
  }

  /** Whether the schema has at most converted the input, so that a record is unlikely to say anything else. */
  get isPredictable(): boolean {
    return this.#prepared?.isPredictable === true;
  }

  /** Returns the function's input, or why it must not be called. `undone` is the record of an undo's task. */
  restore(own: string | undefined, undone: string | undefined): Restored {
    const [ownRecord, undoneRecord] = [own, undone].map((json) => json && readRecord(json));
    // An undo of 0.9.0 recorded its own parse, and not the values that it was given.
    const record = ownRecord && ownRecord.version ? ownRecord : undoneRecord || ownRecord;
    const parse = this.#parse;
    if (!record)
      return "value" in parse ? parse : { why: "No step has recorded that the schema accepted it" };
    this.#hasOwnRecord = own !== undefined;
    this.#prepared = undefined;
    if ("issues" in parse) return this.#withoutSchema(record, parse.issues);
    try {
      return this.#overlay(record, parse.value);
    } catch {
      // A getter that throws must not fail the job.
      return this.#withDifferences(parse.value, [[]]);
    }
  }

  /** Whether the function was called before the log was read, and should have got the input that `own` describes. */
  isStale(own: string | undefined): boolean {
    if (own === undefined || this.#hasOwnRecord) return false;
    return !this.#prepared?.equals(readRecord(own));
  }

  /** What must be added to a log that has the record `own`. */
  record(own: string | undefined): InputRecord | undefined {
    const isNeeded = own === undefined || this.#hasOwnRecord;
    return isNeeded ? this.#prepared?.write(this.#source.code()) : undefined;
  }

  #overlay(record: RecordedInput, fresh: unknown): Restored {
    const source = this.#source;
    const isDeployed = this.#isDeployed(record);
    const hashes = new PartHashes(() => source.given());
    const overlay = new InputOverlay(hashes, { isDeployed });
    const value = record.isComplete
      ? overlay.apply(source.given(), record.rebuild(source.given())?.value, fresh)
      : record.changes.reduce((root, change) => withLeaf(root, change), fresh);
    const { differing, overruled, hasNewParts } = overlay;
    if (record.hash !== undefined && !hashes.matches(value, record.hash)) differing.push([]);
    const restored = this.#withDifferences(value, differing);
    if ("refusal" in restored) return restored;
    if (isDeployed && overruled.length > 0) source.warn(overruledWarning(overruled));
    if (hasNewParts || !record.version) this.#prepared = prepareRecord(() => source.given(), value);
    return restored;
  }

  #withDifferences(value: unknown, differing: Path[]): Restored {
    const undeclared = fieldsAt(differing).filter((one) => !isListed(this.#source.mayChange, one));
    if (undeclared.length > 0) return { refusal: changedParse(undeclared) };
    if (differing.length > 0) this.#source.warn(differingWarning(differing));
    return { value };
  }

  #withoutSchema(record: RecordedInput, issues: string) {
    const rebuilt = record.rebuild(this.#source.given());
    if (!rebuilt || needsSchema(rebuilt.value))
      return {
        why: "It was accepted earlier, but parts of its parsed value could not be recorded",
      };
    const text = `Continuing with the input as it was parsed when the job began, although now ${issues}`;
    this.#source.warn(text);
    return rebuilt;
  }

  #isDeployed({ code = "" }: RecordedInput): boolean {
    return !isSameCode(code, this.#source.code());
  }
}

export function rejectedAgain(
  issues: string,
  why: string,
  { isOfApp }: { isOfApp: boolean },
): string {
  const remedy = isOfApp
    ? "A retry has the same input, so first deploy a schema that accepts it"
    : "A retry has the same input and code, so submit a new job, or reverse the work manually";
  return `${issues}. ${why}. ${remedy}. A check that depends on the time belongs in a step`;
}

function differingWarning(paths: readonly Path[]): string {
  return `The schema has parsed ${listed(fieldsAt(paths), fieldsShown)} differently than when the job began. The job continues with the new value.`;
}

function overruledWarning(paths: readonly Path[]): string {
  return `The schema has parsed ${listed(fieldsAt(paths), fieldsShown)} differently than when the job began, and the code may have changed since. The job continues with the recorded value. If a deploy has changed what that value means, such as its unit, check the job's effects, and use a new field for such a change.`;
}

/** The items of a list share a name. */
function fieldsAt(paths: readonly Path[]): string[] {
  const stepTo = (key: string) => (/^\d+$/.test(key) ? "[]" : `.${key.slice(0, 40)}`);
  const fields = new Set(paths.map((path) => `input${path.slice(0, 10).map(stepTo).join("")}`));
  return [...fields];
}
