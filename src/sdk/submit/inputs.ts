// Validates and serializes inputs, and packs them into parts of NDJSON.
//
// - The schema checks the input after a round trip, just as the slot will. An input with references is
//   checked only in the slot, where their values are known.
// - A line above `inlineBytesMax` becomes a stored payload and is replaced by a reference line.
// - A part never exceeds `partBytesMax`.

import { createHash } from "node:crypto";
import { dateAdvice, validateJson } from "../../values/validate-json.ts";
import { decodeValue, toPlain, type MakeFile } from "../../values/decode.ts";
import { encodeValue, type EncodeOptions } from "../../values/encode.ts";
import { inputRuleOf, unsendable } from "../../values/sent-value.ts";
import { withDatesAsText } from "../../protocol/data/spellings.ts";
import { storedLine } from "../values/stored-line.ts";
import { fileTag, mayHaveTags } from "../../protocol/data/values.ts";
import { isTooLong } from "../../values/bad-value.ts";
import { referenceMark } from "../../values/inspect.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { jobIdPattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import type { OutputRef } from "../../protocol/lines.ts";
import { mayBePartial } from "../refs.ts";
import type { Task } from "../task.ts";
import { issuePointer } from "../standard-schema.ts";
import type { SchemaIssue, SchemaResult, StandardSchemaV1 } from "../standard-schema.ts";
import type { Parent } from "./parent.ts";
import { warnOnce } from "../warn-once.ts";
import { type Ambiguity, ambiguousPlaceholders } from "./ambiguous-placeholders.ts";

/** One request's worth of inputs. */
export interface InputPart {
  /** NDJSON. A small part stays text, so that it is encoded only once, together with the head of its submit. */
  readonly body: Uint8Array | string;
  readonly tasks: number;
  /** The stored payloads that the lines reference, by hash. */
  readonly payloads: ReadonlyMap<string, Uint8Array>;
}

/** Returns the id of the job whose id begins with this text. */
type WholeId = (job: string) => Promise<string>;

/** Rejects if the outputs of this job are only a part of the results. */
type CheckOutputs = (job: string) => Promise<void>;

interface StoredInput {
  readonly line: string;
  readonly hash: string;
  readonly bytes: Uint8Array;
}

const packLines = 256;
const packChars = 16 * 1024;
/** The worst case for a pack: `packChars` three-byte characters plus one full line. */
const packBytesMax = 3 * packChars + limits.inlineBytesMax + 1;
/** Limited because the hashes are sent in the part's URL. */
const payloadsPerPartMax = 100;

/** Turns inputs into lines and lines into parts. */
export class PartBuilder {
  readonly #schema: StandardSchemaV1 | undefined;
  readonly #isCommand: boolean;
  readonly #sendsDatesAsText: boolean;
  readonly #ambiguities: readonly Ambiguity[];
  /** The jobs whose outputs the inputs reference. */
  readonly jobs = new Set<string>();
  /** Inputs taken so far. */
  taken = 0;
  #lines: string[] = [];
  #chars = 0;
  #packs: Uint8Array[] = [];
  #bytes = 0;
  #tasks = 0;
  #payloads = new Map<string, Uint8Array>();
  /** A long list of files that did not fit. It begins the next part. */
  #waiting: StoredInput | undefined;
  /** The references in the input that was encoded last. */
  #refs: OutputRef[] = [];
  /** The jobs among them that may be retries. */
  readonly #unchecked: string[] = [];
  readonly #encoding: EncodeOptions;
  readonly #checkOutputs: CheckOutputs;
  readonly #makeFile: MakeFile;
  readonly #wholeId: WholeId;

  /** `makeFile` makes the files that the schema sees. */
  constructor(
    { input, kind, command, sendsDatesAsText }: InputRules & Pick<Parent, "sendsDatesAsText">,
    makeFile: MakeFile,
    wholeId: WholeId = async (job) => job,
    checkOutputs: CheckOutputs = async () => {},
  ) {
    this.#checkOutputs = checkOutputs;
    this.#makeFile = makeFile;
    this.#wholeId = wholeId;
    this.#schema = input;
    this.#sendsDatesAsText = sendsDatesAsText === true;
    this.#isCommand = kind === "command";
    this.#ambiguities = command?.fill ? ambiguousPlaceholders(command.argv) : [];
    this.#encoding = {
      input: inputRuleOf({ input, kind }),
      onReference: (job, task, reference) => {
        if (mayBePartial(reference)) this.#unchecked.push(job);
        return this.#refs.push(task === undefined ? { job } : { job, task }) - 1;
      },
    };
  }

  get empty(): boolean {
    return this.#tasks === 0;
  }

  /** Whether the part must be taken before another input is added. The next part may be full at once. */
  get full(): boolean {
    if (this.#waiting) return true;
    return (
      this.#bytes > limits.partBytesMax - packBytesMax || this.#payloads.size >= payloadsPerPartMax
    );
  }

  /**
   * Adds one input. Returns a promise only if the schema is async, or a job must be looked up. Check `full`
   * after each call.
   *
   * @throws SkeinError `bad_input` or `too_large`
   */
  add(input: unknown): void | Promise<void> {
    const index = this.taken++;
    const json = this.#encode(input, index);
    if (this.#refs.length > 0) {
      const isWhole = this.#refs.every(({ job }) => jobIdPattern.test(job));
      return isWhole && this.#unchecked.length === 0
        ? this.#addReferring(json, index)
        : this.#addResolving(json, index);
    }
    const schema = this.#schema?.["~standard"];
    if (!schema) return this.#addValue(json, index);
    const result = validateJson(
      (value) => schema.validate(value),
      decodeValue(json, this.#makeFile),
    );
    if (result instanceof Promise)
      return result.then((late) => this.#addChecked(late, json, index));
    this.#addChecked(result, json, index);
  }

  /** Returns everything added since the last call as one part. */
  take(): InputPart {
    const isSmall = this.#packs.length === 0;
    if (!isSmall) this.#pack();
    const body = isSmall ? this.#takeLines() : Buffer.concat(this.#packs);
    const part = { body, tasks: this.#tasks, payloads: this.#payloads };
    this.#packs = [];
    this.#bytes = 0;
    this.#tasks = 0;
    this.#payloads = new Map();
    const waiting = this.#waiting;
    this.#waiting = undefined;
    if (waiting) this.#addStored(waiting);
    return part;
  }

  #encode(input: unknown, index: number): string {
    if (this.#refs.length > 0) this.#refs = [];
    if (this.#ambiguities.length > 0) this.#checkAmbiguities(input);
    try {
      const json = encodeValue(input, this.#encoding);
      return this.#sendsDatesAsText ? withDatesAsText(json) : json;
    } catch (error) {
      throw unwritable(error, index);
    }
  }

  /** The fields of a referenced result are not known yet, and most `${NAME}` are plain variables. */
  #checkAmbiguities(input: unknown): void {
    if (typeof input !== "object" || input === null) return;
    for (const { field, conflict, hint } of this.#ambiguities) {
      if (referenceMark in input)
        warnOnce(`If a referenced result has the field "${field}", ${conflict} ${hint}`);
      else if (Object.hasOwn(input, field)) throw new SkeinError("invalid", conflict, { hint });
    }
  }

  #addChecked(result: SchemaResult<unknown>, json: string, index: number): void {
    if (result.issues) throw refusal(result.issues, index);
    // Slots do not apply a command's schema, so send the parsed value, which includes defaults.
    this.#addValue(this.#isCommand ? this.#encode(result.value ?? null, index) : json, index);
  }

  /** Workers accept only full ids, because a prefix may match a second job by the time the task runs. */
  async #addResolving(json: string, index: number): Promise<void> {
    this.#refs = await Promise.all(
      this.#refs.map(async (ref) => ({ ...ref, job: await this.#wholeId(ref.job) })),
    );
    const ids = await Promise.all(this.#unchecked.splice(0).map(this.#wholeId));
    const fresh = [...new Set(ids)].filter((job) => !this.jobs.has(job));
    await Promise.all(fresh.map(this.#checkOutputs));
    this.#addReferring(json, index);
  }

  #addReferring(json: string, index: number): void {
    this.#addLine(referenceLine(json, this.#refs, index));
    for (const { job } of this.#refs) this.jobs.add(job);
  }

  #addValue(tagged: string, index: number): void {
    const json = this.#isCommand ? forCommand(tagged) : tagged;
    if (isLong(json)) this.#addStored(toStored(json, index));
    else this.#addLine(json);
  }

  #addStored(input: StoredInput): void {
    // `full` leaves room for an ordinary line, but not for a long list of files.
    if (isLong(input.line)) {
      this.#pack();
      if (this.#bytes + Buffer.byteLength(input.line) >= limits.partBytesMax) {
        this.#waiting = input;
        return;
      }
    }
    this.#payloads.set(input.hash, input.bytes);
    this.#addLine(input.line);
    if (isLong(input.line)) this.#pack();
  }

  #addLine(line: string): void {
    this.#lines.push(line);
    this.#tasks++;
    this.#chars += line.length + 1;
    if (this.#lines.length >= packLines || this.#chars >= packChars) this.#pack();
  }

  #pack(): void {
    const bytes = Buffer.from(this.#takeLines());
    this.#packs.push(bytes);
    this.#bytes += bytes.length;
  }

  #takeLines(): string {
    // The empty string gives the last line its newline, without a second copy of the text.
    this.#lines.push("");
    const text = this.#lines.join("\n");
    this.#lines = [];
    this.#chars = 0;
    return text;
  }
}

function unwritable(cause: unknown, index: number): SkeinError {
  if (isTooLong(cause)) return tooLarge(index, `more than ${limits.payloadBytesMax}`);
  return unsendable(`Input ${index}`, cause);
}

/** A command reads plain JSON. Only files and escapes are left for its worker to convert. */
function forCommand(json: string): string {
  const plain = toPlain(json, fileTag);
  return mayHaveTags(plain) ? json : plain;
}

function toStored(json: string, index: number): StoredInput {
  const bytes = Buffer.from(json);
  if (bytes.length > limits.payloadBytesMax) throw tooLarge(index, String(bytes.length));
  const hash = createHash("sha256").update(bytes).digest("hex");
  return { line: storedLine(bytes, hash, `Input ${index}`), hash, bytes };
}

function tooLarge(index: number, size: string): SkeinError {
  return new SkeinError("too_large", `Input ${index} is ${size} bytes as JSON.`, {
    hint: `The limit is ${limits.inputBytesMax} bytes. Split it across several tasks, or store it with put().`,
  });
}

function refusal(issues: readonly SchemaIssue[], index: number): SkeinError {
  const fields = issues.map((issue) => ({
    pointer: issuePointer(issue),
    detail: issue.message,
  }));
  const [first] = fields;
  const more = fields.length > 1 ? ` (and ${fields.length - 1} more)` : "";
  const where = first?.pointer ? ` at ${first.pointer}` : "";
  const message = `Input ${index} does not match the task's schema${where}: ${first?.detail}${more}${dateAdvice(issues)}`;
  return new SkeinError("bad_input", message, { fields });
}

function referenceLine(json: string, refs: readonly OutputRef[], index: number): string {
  const line = `@{"value":${json},"refs":${JSON.stringify(refs)}}`;
  if (!isLong(line)) return line;
  throw new SkeinError("too_large", `Input ${index} refers to outputs and is too large.`, {
    hint: `An input that contains references is limited to ${limits.inlineBytesMax} bytes as JSON.`,
  });
}

/** Counts bytes only if the character count is inconclusive. */
function isLong(line: string): boolean {
  if (line.length > limits.inlineBytesMax) return true;
  return line.length * 3 > limits.inlineBytesMax && Buffer.byteLength(line) > limits.inlineBytesMax;
}

/** The fields of a task that determine how its inputs are read. */
export type InputRules = Pick<Task<never, unknown>, "kind" | "input" | "command">;

/**
 * A task without an input gets null, because JSON has no undefined. A command that contains a literal `{}`
 * gets "{}" instead, so that even the oldest workers leave its braces unchanged.
 */
export function noInputFor({ command }: InputRules): "{}" | null {
  return command?.argv.some((argument) => argument.includes("{}")) ? "{}" : null;
}
