// Stores the files that a command has left, and makes its outcome. The files are removed only after that is recorded.
// Otherwise they stay on the worker (rescued-files.ts).

import { lstatSync } from "node:fs";
import { mapLimited } from "../../../lib/map-limited.ts";
import { keptLevel, keptName } from "../../../protocol/data/kept-files.ts";
import { fileTag } from "../../../protocol/data/values.ts";
import { limits } from "../../../protocol/limits.ts";
import type { StoredPayload } from "../../../protocol/model.ts";
import type { StoreResultOptions } from "../../payloads/results.ts";
import type { SlotOutputs } from "../common/wire.ts";
import type { HeldFiles, SlotOutcome } from "../executor.ts";
import type { SentAttempt } from "./attempt-queue.ts";
import { notStored, rowItem, store, type StoreContext } from "./outcome-items.ts";
import { valueItem, verdictItem } from "./outcome-items.ts";
import { moveToKept, type Rescued, rescueFiles } from "./rescued-files.ts";
import { removeTakenSync, takeSlotFile } from "./slot-folder.ts";

/** Never rejects. */
export async function commandItem(
  entry: SentAttempt,
  said: SlotOutputs,
  context: StoreContext,
): Promise<SlotOutcome> {
  const taken: Rescued[] = [];
  const stored: StoredPayload[] = [];
  let failed: SlotOutcome | undefined;
  try {
    failed = failureOf(entry, said);
    await takeAll(said, context.folder, taken);
    const canStore = !failed || (taken.length > 0 && entry.job.featureLevel >= keptLevel);
    if (failed && (!canStore || said.left)) return rescueFiles(entry, failed, taken, context);
    await storeAll(entry, taken, stored, context);
    // A verdict has overridden a success, whose result names the files.
    if (failed && !said.failure) stored.push(await store(resultOf(said, stored), "json", context));
    const item = failed
      ? withKept(failed, stored)
      : await valueItem(entry, resultOf(said, stored), said.micros, context);
    const files = taken.length > 0 && { files: held(entry, taken, context) };
    return { ...item, payloads: stored.map(({ hash }) => hash), ...files };
  } catch (error) {
    // Both lists may have holes.
    context.forgetResults(Object.values(stored).map(({ hash }) => hash));
    const item = failed ?? notStored(entry, error, said.micros, context);
    return rescueFiles(entry, item, Object.values(taken), context);
  }
}

function held(entry: SentAttempt, taken: readonly Rescued[], context: StoreContext): HeldFiles {
  return {
    remove: () => taken.forEach(([path]) => removeTakenSync(path, context.log)),
    keep: () => void moveToKept(entry, taken, context),
  };
}

function failureOf(entry: SentAttempt, { failure, micros, seq }: SlotOutputs) {
  if (failure?.code)
    return rowItem(entry, { seq, micros, code: failure.code, value: Buffer.from(failure.error) });
  return entry.verdict?.overSuccess ? verdictItem(entry, entry.verdict, micros) : undefined;
}

/** The outputs come first, in their order, and then the archive. */
async function takeAll({ files, kept, left }: SlotOutputs, folder: string, taken: Rescued[]) {
  const named: Rescued[] =
    left === undefined ? files.map(({ file, name }) => [file, `out/${name}`]) : [[left, "."]];
  if (kept !== undefined && left === undefined) named.push([kept, "files.tar"]);
  await mapLimited(named, async ([file, name], i) => {
    taken[i] = [await takeSlotFile(folder, file), name];
  });
}

async function storeAll(
  entry: SentAttempt,
  taken: readonly Rescued[],
  stored: StoredPayload[],
  context: StoreContext,
): Promise<void> {
  const all = taken.map(([file, name], i) => {
    const found = lstatSync(file);
    if (!found.isFile()) throw new Error(`${name} is not a regular file`);
    return { i, file, size: found.size };
  });
  const storeSome = (some: typeof all, wishes: StoreResultOptions, atOnce?: number) => {
    const step = async ({ i, ...source }: (typeof all)[number]) => {
      stored[i] = await store(source, "bytes", { ...context, wishes });
    };
    return mapLimited(some, step, atOnce);
  };
  const { small = [], large = [] } = Object.groupBy(all, ({ size }) =>
    size <= limits.blobBytesAbove ? "small" : "large",
  );
  // The lane need not wait for a small upload. But if its next command kills the worker, this attempt is charged (W9),
  // which must not happen to a task twice.
  if (large.length === 0 && entry.given.attempt === 1) context.wishes.onCopying?.();
  // The next group is collected while the previous one is being sent.
  await storeSome(small, { ...context.wishes, isOneOfMany: true }, 2 * limits.smallPayloadsMax);
  await storeSome(large, context.wishes);
}

function withKept(failed: SlotOutcome, stored: readonly StoredPayload[]): SlotOutcome {
  const last = stored.at(-1);
  const isResult = last?.encoding === "json" && { isResult: true as const };
  const kept = last && { hash: last.hash, size: last.size, ...isResult };
  return { ...failed, facts: { ...failed.facts, kept } };
}

function resultOf(
  { files, layout = [], stdout, stdoutBytes }: SlotOutputs,
  stored: readonly StoredPayload[],
) {
  const outputs = files.map(({ name }, i) => [name, stored[i] && fileTag({ ...stored[i], name })]);
  const archive = stored[files.length];
  const result = {
    exitCode: 0,
    stdout,
    outputs: Object.fromEntries(outputs),
    ...(layout.length > 0 && { layout }),
    ...(stdoutBytes !== undefined && { stdoutBytes }),
    ...(archive && { kept: fileTag({ ...archive, encoding: "tar", name: keptName }) }),
  };
  return { bytes: Buffer.from(JSON.stringify(result)) };
}
