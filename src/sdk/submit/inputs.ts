// Validates and serializes inputs, and packs them into parts of NDJSON.
//
// - The schema checks the input after a JSON round trip, just as the slot will, so a Date is a string by
//   then. An input with references is checked only in the slot, where their values are known.
// - A line above `inlineBytesMax` becomes a stored payload and is replaced by a reference line.
// - A part never exceeds `partBytesMax`.

import { createHash } from "node:crypto";
import { validateJson } from "../../lib/validate-json.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { OutputRef, ReferenceLine } from "../../protocol/lines.ts";
import type { Task } from "../define-task.ts";
import { stringifyWithRefs } from "../refs.ts";
import { issuePointer } from "../standard-schema.ts";
import type { SchemaIssue, SchemaResult, StandardSchemaV1 } from "../standard-schema.ts";

/** One request's worth of inputs. */
export interface InputPart {
  /** NDJSON. A small part stays text, so that it is encoded only once, together with the head of its submit. */
  readonly body: Uint8Array | string;
  readonly tasks: number;
  /** The stored payloads that the lines reference, by hash. */
  readonly payloads: ReadonlyMap<string, Uint8Array>;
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

  constructor({ input, kind }: Pick<Task<never, unknown>, "input" | "kind">) {
    this.#schema = input;
    this.#isCommand = kind === "command";
  }

  get empty(): boolean {
    return this.#tasks === 0;
  }

  /** Whether the part must be taken before another input is added. */
  get full(): boolean {
    return (
      this.#bytes > limits.partBytesMax - packBytesMax || this.#payloads.size >= payloadsPerPartMax
    );
  }

  /**
   * Adds one input. Returns a promise only if the schema is async. Check `full` after each call.
   *
   * @throws SkeinError `bad_input` or `too_large`
   */
  add(input: unknown): void | Promise<void> {
    const index = this.taken++;
    const { json, refs } = stringify(input, index);
    const schema = this.#schema?.["~standard"];
    if (!schema || refs.length > 0) return this.#addLine(json, refs, index);
    const result = validateJson((value) => schema.validate(value), JSON.parse(json));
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
    return part;
  }

  #addChecked(result: SchemaResult<unknown>, json: string, index: number): void {
    if (result.issues) throw refusal(result.issues, index);
    // Slots do not apply a command's schema, so send the parsed value, which includes defaults.
    const line = this.#isCommand ? stringify(result.value ?? null, index).json : json;
    this.#addLine(line, [], index);
  }

  #addLine(json: string, refs: readonly OutputRef[], index: number): void {
    let line = json;
    if (refs.length > 0) {
      line = referenceLine(json, refs, index);
      for (const { job } of refs) this.jobs.add(job);
    } else if (isLong(json)) line = this.#store(json, index);
    this.#lines.push(line);
    this.#tasks++;
    this.#chars += line.length + 1;
    if (this.#lines.length >= packLines || this.#chars >= packChars) this.#pack();
  }

  #store(json: string, index: number): string {
    const bytes = Buffer.from(json);
    if (bytes.length > limits.payloadBytesMax) {
      throw new SkeinError("too_large", `Input ${index} has ${bytes.length} bytes as JSON.`, {
        hint: `At most ${limits.payloadBytesMax} bytes; split it over several tasks.`,
      });
    }
    const hash = createHash("sha256").update(bytes).digest("hex");
    this.#payloads.set(hash, bytes);
    const reference: ReferenceLine = { stored: { hash, size: bytes.length } };
    return `@${JSON.stringify(reference)}`;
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

function stringify(input: unknown, index: number) {
  let why = silentlyLost(input);
  try {
    if (why !== undefined) throw new TypeError(why);
    const { json, refs } = stringifyWithRefs(input);
    if (json !== undefined) return { json, refs };
    why = `it is ${typeof input === "function" ? "a function" : String(input)}`;
  } catch (error) {
    why = error instanceof Error ? (error.message.split("\n")[0] ?? "") : String(error);
  }
  throw new SkeinError("bad_input", `Input ${index} cannot be serialised: ${why}.`, {
    hint: "Inputs travel as JSON: send plain objects, arrays, strings, finite numbers, booleans, null.",
  });
}

/** Detects values that JSON would silently change. Nested values are left to the schema. */
function silentlyLost(input: unknown): string | undefined {
  if (typeof input === "number") return Number.isFinite(input) ? undefined : `it is ${input}`;
  return input instanceof Map || input instanceof Set ? "it is a Map or a Set" : undefined;
}

function refusal(issues: readonly SchemaIssue[], index: number): SkeinError {
  const fields = issues.map((issue) => ({
    pointer: issuePointer(issue),
    detail: issue.message,
  }));
  const [first] = fields;
  const more = fields.length > 1 ? ` (and ${fields.length - 1} more)` : "";
  const where = first?.pointer ? ` at ${first.pointer}` : "";
  const message = `Input ${index} was refused by the task's schema${where}: ${first?.detail}${more}`;
  return new SkeinError("bad_input", message, { fields });
}

function referenceLine(json: string, refs: readonly OutputRef[], index: number): string {
  const line = `@{"value":${json},"refs":${JSON.stringify(refs)}}`;
  if (!isLong(line)) return line;
  throw new SkeinError("too_large", `Input ${index} refers to outputs and is too large.`, {
    hint: `An input that holds references has at most ${limits.inlineBytesMax} bytes as JSON.`,
  });
}

/** Counts bytes only if the character count is inconclusive. */
function isLong(line: string): boolean {
  if (line.length > limits.inlineBytesMax) return true;
  return line.length * 3 > limits.inlineBytesMax && Buffer.byteLength(line) > limits.inlineBytesMax;
}
