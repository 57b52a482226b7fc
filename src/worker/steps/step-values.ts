// Writes and reads the values of steps, and checks the arguments of waits.

import { isInstance } from "../../lib/untrusted.ts";
import { parseDelay, type Duration } from "../../protocol/units/duration.ts";
import { partsIn } from "../../values/list-parts.ts";
import { placeholder } from "../../values/unusable.ts";
import { SkeinError, type ErrorCode } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { secretNameIn, secretWarning } from "../secrets/process-secrets.ts";
import { whyNotStored } from "../outcomes/returned-value.ts";
import type { StepHost, StepPort } from "./step-port.ts";
import { exactTime } from "../../protocol/units/time.ts";
import { invalid, unusable } from "./step-texts.ts";

/** Errors with these codes would recur in every attempt. */
const finalCodes: readonly ErrorCode[] = [
  "invalid",
  "too_large",
  "too_deep",
  "cannot_wait",
  "bad_input",
  "task_failed",
  "replay_diverged",
];

/** Marks an error of Skein that no retry can fix. */
export function finalIfLasting(error: unknown): unknown {
  const lasts = isInstance(error, SkeinError) && finalCodes.includes(error.code);
  return lasts ? Object.assign(error, { final: true }) : error;
}

/** The line that stands for a value, or why there is none. */
type Line = string | { readonly unusable: string };

interface Writer {
  readonly host: StepHost;
  readonly room: { takeInline(bytes: number): boolean };
}

/** Even with three bytes for each character, any worker can read a part of this length. */
const partCharsMax = limits.hostedValueBytesMax / 4;

/** The value is serialized synchronously, before the first `await`. */
export async function lineOf({ host, room }: Writer, name: string, value: unknown): Promise<Line> {
  if (value === undefined) return "";
  let json: string;
  try {
    json = host.encode(value);
  } catch (error) {
    return { unusable: whyNotStored(value, error) };
  }
  const secret = secretNameIn(json);
  if (secret) host.warn(secretWarning(`The value of the step ${JSON.stringify(name)}`, secret));
  if (room.takeInline(Buffer.byteLength(json))) return json;
  return unlessTooLarge(host.port.store(json, name), value);
}

/** Results that are too large for one value are stored in parts (Q39). */
export async function lineOfResults(writer: Writer, name: string, results: unknown): Promise<Line> {
  const { port, encode } = writer.host;
  const whole = await lineOf(writer, name, results);
  if (typeof whole === "string" || !port.storeParts || !Array.isArray(results)) return whole;
  let parts: string[];
  try {
    parts = partsOf(results.map((result) => encode([result]).slice(1, -1)));
  } catch {
    // One result is unusable by itself.
    return whole;
  }
  return unlessTooLarge(port.storeParts(parts, name), results);
}

function partsOf(items: readonly string[]): string[] {
  const parts: string[][] = [];
  let room = 0;
  for (const item of items) {
    if (item.length >= room) {
      parts.push([]);
      room = partCharsMax;
    }
    parts.at(-1)?.push(item);
    room -= item.length + 1;
  }
  return parts.map((part) => `[${part.join()}]`);
}

function unlessTooLarge(storing: Promise<string>, value: unknown): Promise<Line> {
  return storing.catch((error: unknown) => {
    if (error instanceof SkeinError && error.code === "too_large")
      return { unusable: whyNotStored(value, error) };
    throw error;
  });
}

/**
 * A placeholder for a value that could not be recorded. A function that ignores it loses nothing, and any use of it
 * throws.
 */
export function unusableValue(name: string, why: string): object {
  return placeholder(why, () => finalIfLasting(unusable(name, why)));
}

interface Reader extends Pick<StepHost, "decode"> {
  readonly port: Pick<StepPort, "load">;
}

export function isStored(line: string): boolean {
  return line.startsWith("@");
}

export async function jsonOf(
  { port }: Reader,
  line: string,
  following?: Iterable<string>,
): Promise<string> {
  return isStored(line) ? port.load(line, following) : line;
}

export function decoded(reader: Reader, json: string): unknown {
  return json === "" ? undefined : reader.decode(json);
}

/** Takes what `jsonOf` returns for the value of a step or an invoke. */
export async function valueIn(reader: Reader, json: string): Promise<unknown> {
  const parts = partsIn(json);
  if (!parts) return decoded(reader, json);
  const lists: unknown[] = [];
  for (const line of parts) lists.push(reader.decode(await reader.port.load(line)));
  return lists.flat();
}

/** @throws SkeinError `invalid` */
export function deadlineOf(name: string, when: unknown): { ms: number } | { at: number } {
  const what = `The wait ${JSON.stringify(name)}`;
  if (when === undefined) {
    throw invalid(
      `${what} has no duration or deadline.`,
      'Use ctx.sleep(name, "1h") or ctx.waitFor(name, { timeout: "3d" }).',
    );
  }
  // A date from plain JSON, or from a step of 0.11.0, is text.
  const inText = typeof when === "string" ? exactTime(when) : undefined;
  const at = when instanceof Date ? when.getTime() : inText;
  if (Number.isNaN(at))
    throw invalid(`${what} has an invalid date.`, "Check how the date is constructed.");
  // It refuses anything else.
  const ms = at === undefined ? parseDelay(when as Duration, what) : at - Date.now();
  if (ms > limits.stepWaitMaxMs) {
    throw invalid(
      `${what} is longer than 5 years.`,
      "Check its unit: a number means milliseconds.",
    );
  }
  return at === undefined ? { ms } : { at: Math.max(0, at) };
}
