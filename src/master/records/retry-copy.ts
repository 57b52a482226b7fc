// Reads the records of a task that is retried, and packs the copy (Q9). The copy is one entry, so that the task never
// runs with half of it. The journal compresses a long copy, and values that would make it too large are stored first.

import { Readable } from "node:stream";
import type { StepsCopy } from "../../core/steps/copy.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { filesIn } from "../../protocol/lines.ts";
import type { StoredPayload } from "../../protocol/model.ts";
import { hasStepValue, referenceBytes, type StepRecord } from "../../protocol/model/steps.ts";
import { count } from "../../text/format.ts";
import { compressionLevel, encodeAtLevel } from "../deciding/state-machine/codec.ts";
import type { Master } from "../wiring/parts.ts";
import { rangesText } from "../storage/store-error.ts";
import { mayLackLast } from "./whole-records.ts";
import { mayHaveUndos } from "./undo-views.ts";

export const fromStartHint =
  "Retry it with --from-start --force, if all of its steps may run again.";

/** @throws SkeinError `archive_gone` if the archive may lack the task's last records */
export async function checkLastRecords(
  master: Master,
  { number, id }: { readonly number: number; readonly id: string },
  task: number,
): Promise<void> {
  if (!(await mayLackLast(master, number, task))) return;
  const message = `Steps of job ${id} may be missing: the archive is missing batches ${rangesText(master.archive.lacks)}.`;
  throw new SkeinError("archive_gone", message, { hint: fromStartHint });
}

/** An undo is recorded after its task's end. @throws SkeinError `archive_gone` if the archive may lack that record */
export async function checkUndoRecords(
  master: Master,
  { number, id }: { readonly number: number; readonly id: string },
): Promise<void> {
  const { archive } = master;
  if (!(await mayLackUndo(master, number))) return;
  const message = `Job ${id} may have been undone: the archive is missing batches ${rangesText(archive.lacks)}.`;
  throw new SkeinError("archive_gone", message, { hint: fromStartHint });
}

export async function mayLackUndo(master: Master, number: number): Promise<boolean> {
  const { archive } = master;
  if (archive.lacks.length === 0 || !(await mayHaveUndos(master, number))) return false;
  const [row] = await archive.job(number);
  return archive.lacks.some(({ last }) => last >= (row?.endedIndex ?? 0));
}

type Copy = Omit<StepsCopy, "at">;

/** Storing the values of more records than this, one after another, would outlast the request. */
const shrunkRecordsMax = 1_000;

/** @throws SkeinError `too_large` if the task has too many records. A batch that the journal rejects would fail other requests too. */
export async function packedCopy(master: Master, all: readonly StepRecord[]): Promise<Copy> {
  const whole = all.length > shrunkRecordsMax ? copyOf(all) : undefined;
  if (whole && fitsBatch(master, whole)) return whole;
  const copy = copyOf(await shrunk(master, all));
  if (fitsBatch(master, copy)) return copy;
  const message = `The task has ${count(all.length)} records of steps and children, which is more than a retry can copy on this journal.`;
  const hint = `${fromStartHint} To stay below the limit, use one map in place of many submits.`;
  throw new SkeinError("too_large", message, { hint });
}

function copyOf(records: readonly StepRecord[]): Copy {
  return { records, payloads: [...new Set(records.flatMap(payloadsOf))] };
}

function fitsBatch({ journal, loop, blobs }: Master, copy: Copy): boolean {
  const stored = { ...copy, blobs: copy.payloads.filter((hash) => blobs.isBlob(hash)) };
  if (Buffer.byteLength(JSON.stringify(stored)) <= journal.batchBytesMax) return true;
  const level = loop.peek(({ featureLevel }) => featureLevel);
  if (level < compressionLevel) return false;
  const origin = { job: 0, task: 0, attempt: 0, request: 0 };
  const { bytes } = encodeAtLevel([{ kind: "stepsAdded", v: 4, ...origin, ...stored }], level);
  // The batch also has the job and its input.
  return bytes.length + limits.partBytesMax <= journal.batchBytesMax;
}

function payloadsOf(record: StepRecord): string[] {
  const { value } = record;
  // An event has no files.
  const files = hasStepValue(record) ? filesIn(Buffer.from(value)) : [];
  // The leader checked this reference when it recorded it.
  const own = value.startsWith("@")
    ? [(JSON.parse(value.slice(1)) as { stored: StoredPayload }).stored]
    : [];
  return [...own, ...files].map(({ hash }) => hash);
}

async function shrunk({ relay }: Master, records: readonly StepRecord[]): Promise<StepRecord[]> {
  const result = [...records];
  const sizes = records.map(({ value }) => Buffer.byteLength(value));
  let bytes = sizes.reduce((sum, size) => sum + size, 0);
  const largestFirst = [...records.entries()].toSorted(
    ([a], [b]) => (sizes[b] ?? 0) - (sizes[a] ?? 0),
  );
  for (const [i, record] of largestFirst) {
    const { value } = record;
    const size = sizes[i] ?? 0;
    if (bytes <= limits.partBytesMax || size <= referenceBytes) break;
    if (value.startsWith("@")) continue;
    const json = Buffer.from(value);
    const { hash } = await relay.uploads.store(Readable.from([json]), { size });
    const inside = hasStepValue(record) ? filesIn(json) : [];
    const files = inside.map((file) => ({ $skein: "File", hash: file.hash, size: file.size }));
    const reference = { stored: { hash, size }, ...(files.length > 0 && { files }) };
    result[i] = { ...record, value: `@${JSON.stringify(reference)}` };
    bytes -= size - referenceBytes;
  }
  return result;
}
