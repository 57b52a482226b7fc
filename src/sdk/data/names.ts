// Stores values under names, and reads them back. A kept value is encoded as one NDJSON record, like the input of a task.

import { createHash } from "node:crypto";
import type { Client } from "../../client/index.ts";
import { decodeValue } from "../../values/decode.ts";
import { encodeValue } from "../../values/encode.ts";
import { storedLine } from "../values/stored-line.ts";
import { isTooLong } from "../../values/bad-value.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { dataNameProblem } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import type { StoredPayload } from "../../protocol/model.ts";
import { parseDuration, type Duration } from "../../protocol/units/sizes.ts";
import { filesOf } from "./files.ts";
import { put } from "./put.ts";

export interface KeepOptions {
  /** How long the value is kept. By default, it is kept until it is removed. */
  readonly for?: Duration | undefined;
  /** Aborts the call. */
  readonly signal?: AbortSignal | undefined;
}

export async function keep(
  client: Client,
  name: string,
  value: unknown,
  options: KeepOptions,
): Promise<void> {
  const problem = dataNameProblem(name);
  if (problem !== undefined)
    throw new SkeinError("invalid", problem, { hint: "Choose another name." });
  const { signal } = options;
  const forMs = options.for === undefined ? undefined : keepingMs(options.for, "for");
  const what = `The value of ${name}`;
  const line = await lineFor(client, encoded(value, what), what, signal);
  await client.keep(name, line, { forMs, signal });
}

/** Stores JSON that is too long for the journal, and returns the line that refers to the value. */
export async function lineFor(
  client: Client,
  json: Uint8Array,
  what: string,
  signal?: AbortSignal,
): Promise<Uint8Array | string> {
  if (json.length <= limits.inlineBytesMax) return json;
  // Build the line first, so that a value with too many files is rejected before the upload.
  const line = storedLine(json, createHash("sha256").update(json).digest("hex"), what);
  await put(client, json, { signal });
  return line;
}

export function keepingMs(time: Duration, what: string): number {
  const ms = parseDuration(time, what);
  if (ms > 0) return ms;
  throw new SkeinError("invalid", `${what}: a value must be kept for longer than 0 s.`, {
    hint: "Specify a duration such as 90d. Without one, the value is kept until it is removed.",
  });
}

function encoded(value: unknown, what: string): Uint8Array {
  try {
    const bytes = Buffer.from(encodeValue(value));
    if (bytes.length <= limits.payloadBytesMax) return bytes;
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    const hint = "A kept value supports the same types as a task result.";
    if (!isTooLong(cause))
      throw new SkeinError("invalid", `${what} cannot be kept: ${why}.`, { cause, hint });
  }
  throw new SkeinError("too_large", `${what} exceeds ${limits.payloadBytesMax} bytes as JSON.`, {
    hint: "Store its large parts as files with put().",
  });
}

export async function kept(client: Client, name: string, signal?: AbortSignal): Promise<unknown> {
  const json = await keptJson(client, name, signal);
  return json === undefined ? undefined : decodeValue(json, filesOf(client));
}

/** Returns a kept value as JSON with tags. */
export async function keptJson(
  client: Client,
  name: string,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const line = await client.kept(name, { signal });
  if (!line?.startsWith("@")) return line;
  const { stored }: { stored: StoredPayload } = JSON.parse(line.slice(1));
  try {
    return await filesOf(client, { signal })({ ...stored, encoding: "json", name }).text();
  } catch (error) {
    // The name may have been overwritten in the meantime, which freed the old value.
    const isGone = error instanceof SkeinError && error.code === "not_found";
    if (!isGone || (await client.kept(name, { signal })) === line) throw error;
    return keptJson(client, name, signal);
  }
}
