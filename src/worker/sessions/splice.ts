// Puts the results of other jobs into an input that refers to them (protocol/lines.ts). They have come with the
// order, or were fetched (payloads/inputs.ts). Results are spliced in as bytes, and only the slot parses them.

import { JsonText } from "../../text/exact-json.ts";
import { mustKeepSpelling, parseSpelled } from "../../protocol/data/spellings.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { ReferenceLine } from "../../protocol/lines.ts";
import type { KnownResults } from "../../protocol/messages.ts";

/** Counts bytes towards the limit of one input; throws past it. */
export type Count = (bytes: number) => void;

const newline = 10;
const utf8 = new TextDecoder();

/** Resolves a line with the results that came with its order. Returns it unchanged if they are not sufficient. */
export function withResults(line: Uint8Array, results: KnownResults): Uint8Array {
  try {
    const reference = referenceIn(line);
    if ("stored" in reference) return line;
    const known = new Map(results);
    const parts = reference.refs.map(({ job, task }) => {
      const values = known.get(job);
      return task === undefined ? values && joined(values) : values?.[task];
    });
    if (!parts.every((part) => part !== undefined)) return line;
    // A line may name one result many times.
    const input = spliced(reference.value, parts, inputCount(limits.partBytesMax));
    return Buffer.concat([input, Uint8Array.of(newline)]);
  } catch {
    // The regular path then ends the attempt, and reports what is wrong with the line.
    return line;
  }
}

/** The value as JSON, with `parts[n]` wherever it holds {"$skein": n}. */
export function spliced(
  value: unknown,
  parts: readonly Uint8Array[],
  count = inputCount(),
): Uint8Array {
  const chunks: Uint8Array[] = [];
  let text = "";
  const part = (n: number): void => {
    const bytes = parts[n];
    if (!bytes) throw new TypeError(`the input uses reference ${n} of ${parts.length}`);
    count(text.length + bytes.length);
    chunks.push(Buffer.from(text), bytes);
    text = "";
  };
  const write = (item: unknown): void => {
    if (typeof item !== "object" || item === null) {
      text += JSON.stringify(item) ?? "null";
    } else if (item instanceof JsonText) {
      text += item.text;
    } else if (Array.isArray(item)) {
      text += "[";
      item.forEach((element, i) => {
        if (i > 0) text += ",";
        write(element);
      });
      text += "]";
    } else {
      const entries = Object.entries(item);
      const [only] = entries;
      if (entries.length === 1 && only?.[0] === "$skein" && typeof only[1] === "number") {
        return part(only[1]);
      }
      text += "{";
      entries.forEach(([name, element], i) => {
        text += `${i > 0 ? "," : ""}${JSON.stringify(name)}:`;
        write(element);
      });
      text += "}";
    }
  };
  write(value);
  chunks.push(Buffer.from(text));
  return Buffer.concat(chunks);
}

export function joined(values: readonly Uint8Array[]): Uint8Array {
  const chunks: Uint8Array[] = [Buffer.from("[")];
  values.forEach((value, i) => {
    if (i > 0) chunks.push(Buffer.from(","));
    chunks.push(value);
  });
  chunks.push(Buffer.from("]"));
  return Buffer.concat(chunks);
}

export function referenceIn(line: Uint8Array): ReferenceLine {
  try {
    const json = utf8.decode(line.subarray(1));
    return (mustKeepSpelling(json) ? parseSpelled(json) : JSON.parse(json)) as ReferenceLine;
  } catch (error) {
    throw new TypeError("a reference is not JSON", { cause: error });
  }
}

export function inputCount(most: number = limits.inputBytesMax): Count {
  let all = 0;
  return (bytes) => {
    all += bytes;
    if (all > most) throw tooLarge();
  };
}

export function tooLarge(): SkeinError {
  const most = limits.inputBytesMax / 2 ** 20;
  return new SkeinError(
    "too_large",
    `the input exceeds ${most} MiB after its references are resolved: ` +
      "split it across several tasks",
  );
}
