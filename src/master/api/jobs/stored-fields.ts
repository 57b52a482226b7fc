// Reads the fields that determine a job's keys and costs from its stored inputs, because the core cannot read payloads
// (K18).

import { usesOf } from "../../../core/call-limits/charges.ts";
import type { PartInput } from "../../../core/jobs/create.ts";
import type { JobSettings } from "../../../core/state.ts";
import { timeoutSignal } from "../../../lib/deadline.ts";
import { FieldScanner } from "../../../protocol/apps/input-fields.ts";
import { keyFieldsOf, type StoredField } from "../../../protocol/apps/input-keys.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { useFieldsOf } from "../../../protocol/model/call-limits.ts";
import type { Master } from "../../wiring/parts.ts";
import { referredPayloads } from "./app-scope.ts";

/** An input has up to 512 MiB, and may have to come from a worker or a bucket. */
const readMs = 120_000;

/** The fields of a job's inputs that its keys and the charges of its limits come from. */
export function inputFieldsOf(master: Master, spec: JobSettings): string[] {
  const uses = master.loop.peek((state) => usesOf(state, spec));
  if (!uses && !spec.keysFrom) return [];
  return [...new Set([...keyFieldsOf(spec.keysFrom), ...useFieldsOf(uses)])];
}

/** Returns a promise only if it must read, because a submit that awaits can be overtaken by the next. */
export function withStoredFields(
  master: Master,
  names: readonly string[],
  part: PartInput,
): PartInput | Promise<PartInput> {
  const hashes = names.length > 0 ? referredPayloads(part.bytes) : [];
  if (hashes.length === 0) return part;
  return readFields(master, hashes, names).then((storedFields) => ({ ...part, storedFields }));
}

async function readFields(master: Master, hashes: readonly string[], names: readonly string[]) {
  const fields: StoredField[] = [];
  for (const hash of hashes) {
    const [scanner, decoder] = [new FieldScanner(names), new TextDecoder()];
    for await (const piece of piecesOf(master, hash))
      scanner.add(decoder.decode(piece, { stream: true }));
    fields.push(...storedFieldsOf(hash, names, scanner.found));
  }
  return fields;
}

async function* piecesOf({ relay, clock }: Master, hash: string): AsyncGenerator<Uint8Array> {
  const signal = timeoutSignal(clock, readMs);
  const size = await relay.finder.size(hash);
  const pieces = size === undefined ? undefined : await relay.finder.open({ hash, size }, signal);
  if (!pieces) {
    const fields = [{ pointer: "", detail: hash }];
    throw new SkeinError("payload_missing", `Payload ${hash} is not stored.`, { fields });
  }
  try {
    yield* pieces;
  } catch (cause) {
    if (cause instanceof SkeinError) throw cause;
    const message = `The stored input ${hash} could not be read to find the job's keys.`;
    throw new SkeinError("worker_away", message, { cause, hint: "Retry the request." });
  }
}

export function storedFieldsOf(
  hash: string,
  names: readonly string[],
  found: ReadonlyMap<string, string>,
): StoredField[] {
  return names.map((name) => ({ hash, name, json: found.get(name) ?? null }));
}
