// Reads what the retry of a job takes over from its steps (Q9). The copy is one entry, so that the new job never
// runs with half of it. Values that would make that entry too large are stored first.

import { Readable } from "node:stream";
import { recordsForRetry, type StepsCopy } from "../../../core/steps/copy.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { filesIn } from "../../../protocol/lines.ts";
import type { JobSpec, StepRecord, StoredPayload } from "../../../protocol/model.ts";
import type { Master } from "../../wiring/parts.ts";
import { rangesText } from "../../storage/store-error.ts";
import { mayLackLast, wholeRecords } from "./whole-records.ts";

interface Repeated {
  readonly number: number;
  readonly id: string;
  readonly spec: JobSpec;
  readonly tasks: number;
}

/** A reference is about this long, so a shorter value stays inline. */
const referenceBytes = 128;

/** Returns undefined if the job has nothing to copy. @throws SkeinError `archive_gone` */
export async function stepsForRetry(
  master: Master,
  { number: job, id, spec, tasks }: Repeated,
  fromStart: boolean,
): Promise<StepsCopy | undefined> {
  if (tasks !== 1 || spec.gang || spec.code.kind === "command") return undefined;
  const all = fromStart
    ? (await master.archive.steps(job, 0, 0)).map(({ n: _n, wall: _wall, ...record }) => record)
    : await wholeRecords(master, { job, task: 0 }, { after: 0, count: 0 });
  const needsAll = !fromStart && (all.length > 0 || spec.code.kind === "app");
  if (needsAll && (await mayLackLast(master, job, 0))) {
    const message = `Steps of job ${id} may be missing: the archive lacks batches ${rangesText(master.archive.lacks)}.`;
    const hint = "Retry it with --from-start, if all of its steps may run again.";
    throw new SkeinError("archive_gone", message, { hint });
  }
  const records = await shrunk(master, recordsForRetry(all, fromStart));
  if (records.length === 0) return undefined;
  return { records, payloads: [...new Set(records.flatMap(payloadsOf))] };
}

function payloadsOf({ type, value }: StepRecord): string[] {
  // An event is plain JSON, whose text may only look like a file.
  const files = type === "value" ? filesIn(Buffer.from(value)) : [];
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
  for (const [i, { type, name, value }] of largestFirst) {
    const size = sizes[i] ?? 0;
    if (bytes <= limits.partBytesMax || size <= referenceBytes) break;
    if (value.startsWith("@")) continue;
    const json = Buffer.from(value);
    const { hash } = await relay.uploads.store(Readable.from([json]), { size });
    const inside = type === "value" ? filesIn(json) : [];
    const files = inside.map((file) => ({ $skein: "File", hash: file.hash, size: file.size }));
    const reference = { stored: { hash, size }, ...(files.length > 0 && { files }) };
    result[i] = { type, name, value: `@${JSON.stringify(reference)}` };
    bytes -= size - referenceBytes;
  }
  return result;
}
