// The rule that takes a job's tenant and concurrency key from its inputs (K18). The core applies it to every new job.

import { isRounded } from "../../text/exact-json.ts";
import { limits } from "../limits.ts";
import type { JobSpec, KeySource, KeysFrom } from "../model.ts";
import { concurrencyKeyProblem } from "../model/caller-names.ts";
import { fieldsIn, stringOf } from "./input-fields.ts";

declare const TextDecoder: new () => { decode(bytes: Uint8Array): string };

export interface KeyFault {
  readonly message: string;
  readonly hint: string;
}

export type InputKeys = { -readonly [Name in keyof KeysFrom]?: string | undefined };

/** The JSON of a field of a stored input, which the leader has read. Null if the input lacks it. */
export interface StoredField {
  readonly hash: string;
  readonly name: string;
  readonly json: string | null;
}

interface InputLines {
  readonly bytes: Uint8Array;
  readonly storedFields?: readonly StoredField[] | undefined;
}

/** Returns the JSON of a field, null if the input lacks it, and undefined if that is unknown. */
export type FieldReader = (name: string) => string | null | undefined;

type KeyedSpec = Pick<JobSpec, "task" | "keysFrom">;

const options = { tenant: "tenant", key: "concurrency key", batch: "batch key" } as const;
const optionNames = ["tenant", "key", "batch"] as const;

/** The batch key of a job whose inputs may have different ones. No input can have it. */
export const variousKeys = "";

/** The names of the fields that the keys come from. */
export function keyFieldsOf(keysFrom: KeysFrom | undefined): string[] {
  return optionNames.flatMap((option) => keysFrom?.[option]?.from ?? []);
}

/** Returns the keys on which all inputs agree with each other and with `known`. They are empty without any input. */
export function keysOfParts(
  spec: KeyedSpec,
  parts: readonly InputLines[],
  known: InputKeys = {},
): InputKeys | KeyFault {
  const names = keyFieldsOf(spec.keysFrom);
  let keys = known;
  for (const { bytes, storedFields = [] } of names.length > 0 ? parts : []) {
    for (const line of new TextDecoder().decode(bytes).split("\n").slice(0, -1)) {
      const own = keysOf(spec, readerOf(line, names, storedIn(storedFields)), keys);
      if ("message" in own) return own;
      keys = own;
    }
  }
  return keys;
}

/** Like `keysOfParts`, for the JSON of one input. */
export function keysOfInput(
  spec: KeyedSpec,
  json: string,
  known: InputKeys = {},
): InputKeys | KeyFault {
  return keysOf(spec, readerOf(json, keyFieldsOf(spec.keysFrom), storedIn([])), known);
}

/** Returns undefined if the input has no valid tenant. */
export function tenantIn(tenant: KeySource, json: string): string | undefined {
  const keys = keysOfInput({ task: "", keysFrom: { tenant } }, json);
  return "message" in keys ? undefined : keys.tenant;
}

/** The tenant of a job that has none in its options. It inherits its sender's only if its task takes none from the input. */
export function impliedTenant(
  source: KeySource | undefined,
  json: string,
  senderTenant: string | undefined,
): string | undefined {
  return source ? tenantIn(source, json) : senderTenant;
}

/** Like a `FieldReader`, for the stored input with this hash. */
type StoredReader = (hash: string, name: string) => ReturnType<FieldReader>;

export function storedIn(fields: readonly StoredField[]): StoredReader {
  return (hash, name) => fields.find((one) => one.hash === hash && one.name === name)?.json;
}

export function readerOf(
  line: string,
  names: readonly string[],
  readStored: StoredReader,
): FieldReader {
  const reference = line.startsWith("@") ? fieldsIn(line, ["stored", "value"]) : undefined;
  const stored = reference?.get("stored");
  if (stored !== undefined) {
    const hash = stringOf(fieldsIn(stored, ["hash"]).get("hash") ?? "");
    return (name) => readStored(hash ?? "", name);
  }
  const fields = fieldsIn(reference ? (reference.get("value") ?? "") : line, names);
  return (name) => fields.get(name) ?? null;
}

function keysOf(spec: KeyedSpec, read: FieldReader, known: InputKeys): InputKeys | KeyFault {
  const keys: InputKeys = {};
  for (const option of optionNames) {
    const source = spec.keysFrom?.[option];
    if (!source) continue;
    const key = keyOf(source, read(source.from));
    const earlier = known[option];
    const agrees = (earlier ?? key) === key;
    if (typeof key === "string" && (agrees || option === "batch")) {
      keys[option] = agrees ? key : variousKeys;
      continue;
    }
    const rule = `Task ${spec.task} takes its ${options[option]} from the field ${JSON.stringify(source.from)} of its input`;
    const asOption = option === "batch" ? "" : `, or pass the ${options[option]} as an option`;
    if (typeof key === "string") {
      const both = `${JSON.stringify(earlier)} and ${JSON.stringify(key)}`;
      return {
        message: `${rule}, but the inputs of this job give both ${both}.`,
        hint: `A job has only one ${options[option]}. Create one job for each, or pass it as an option.`,
      };
    }
    return {
      message: `${rule}, but ${key.problem}.`,
      hint: `Send a string or a number in that field${asOption}. The defaults and transforms of the task's schema do not count.`,
    };
  }
  return keys;
}

export function keyOf(
  { prefix = "" }: KeySource,
  json: string | null | undefined,
): string | { readonly problem: string } {
  // A run of a schedule records only the message, so that must have the remedy.
  if (json === undefined)
    return { problem: "this large input was stored before that applied. Set its schedule again" };
  if (json === null) return { problem: "this input has no such field" };
  const value = stringOf(json) ?? decimalOf(json);
  if (value === undefined) return { problem: `that field is ${describe(json)}` };
  if (value === "") return { problem: "that field is empty" };
  const invalid = concurrencyKeyProblem(prefix + value);
  return invalid ? { problem: `the result ${invalid.why}` } : prefix + value;
}

/** Writes a number or a bigint without an exponent, so that 7, 7.0, 0.7e1 and 7n all equal "7". */
function decimalOf(json: string): string | undefined {
  const text = /^\{"\$skein":"BigInt","of":"(-?\d+)"\}$/.exec(json)?.[1] ?? json;
  const pattern = /^(-?)(\d+)(?:\.(\d+))?(?:e([-+]?\d+))?$/i;
  if (!pattern.test(text)) return undefined;
  const shortest = isRounded(text) ? text : String(Number(text));
  const [, sign = "", whole = "", fraction = "", exponent = "0"] = pattern.exec(shortest) ?? [];
  // Any longer number is refused as a key.
  const zerosMax = limits.inlineBytesMax + limits.callerIdCharsMax;
  const point = whole.length + Math.max(-zerosMax, Math.min(zerosMax, Number(exponent)));
  const digits = "0".repeat(Math.max(0, 1 - point)) + (whole + fraction).padEnd(point, "0");
  const before = digits.slice(0, Math.max(1, point)).replace(/^0+(?=\d)/, "");
  let end = digits.length;
  while (digits[end - 1] === "0") end--;
  const after = digits.slice(Math.max(1, point), end);
  return after === "" ? sign + before : `${sign}${before}.${after}`;
}

function describe(json: string): string {
  if (/^(?:null|true|false)$/.test(json)) return json;
  if (/^\{"\$skein":\d/.test(json)) return "the output of another job, which is not known yet";
  if (json.startsWith('"')) return "too long, or not valid JSON";
  return json.startsWith("[") ? "an array" : "not a string or a finite number";
}
