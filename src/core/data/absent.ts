// Decides what happens when data is missing: the input of an attempt (B10), or the bytes of a result. Neither is the
// task's fault, so it is retried without a charge, until the data is considered permanently lost.

import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { decodeStored, storedBit, type OutcomeItem } from "../../protocol/outcome-block.ts";
import type { Job } from "../state.ts";
import type { BlobFacts } from "./blob-facts.ts";
import { hashesIn } from "./hashes-in.ts";
import { timesLacked } from "./job-data.ts";

export interface CheckedItem extends OutcomeItem {
  /** The payload that the attempt lacked. */
  readonly lacked?: string;
  /** The wait before a retry, if the attempt was told one. */
  readonly afterMs?: number;
  /** A step needs another attempt, whatever the task's policy says. */
  readonly hasTriesLeft?: true;
  /** `afterMs` lasts until the first backoff of a step ends, and the end of any wait cuts it short. */
  readonly awaitsSteps?: true;
}

export interface Gone {
  /** The payloads of the report that nobody has. */
  readonly all: ReadonlySet<string>;
  /** Those of them that are files inside the values of this block. */
  readonly files: readonly string[];
  /** The block has one outcome, so all its files belong to that one. */
  readonly isAlone: boolean;
}

/** Lost results are counted under this hash, because each run of a task may return other bytes. */
const anyResult = "0".repeat(64);

/** Returns the item as it must be judged. A success whose bytes are missing does not count. */
export function checkData(blobs: BlobFacts, job: Job, item: OutcomeItem, gone: Gone): CheckedItem {
  if (item.code === endReasons.noInput.code) {
    const [lacked = ""] = hashesIn(item.value, 1);
    const isGone = lacked !== "" && blobs.awayMs(lacked) >= limits.inputGoneMs;
    return isGone ? { ...item, code: endReasons.payloadGone.code } : { ...item, lacked };
  }
  const isValueGone = (item.code & storedBit) !== 0 && gone.all.has(decodeStored(item.value).hash);
  const file = isValueGone ? undefined : goneFileOf(item, gone);
  if (!isValueGone && file === undefined) return item;
  const isHopeless = timesLacked(job, item.task, anyResult) >= limits.resultLossesMax;
  const { code } = isHopeless ? endReasons.payloadGone : endReasons.resultLost;
  return { ...item, code, value: lostResultError(file), lacked: anyResult };
}

/** Workers of 0.2.0 put several results with files into one block. A stored value may name any of the files. */
function goneFileOf({ code, value }: OutcomeItem, { files, isAlone }: Gone): string | undefined {
  if (files.length === 0 || (code & ~storedBit) !== 0) return undefined;
  if (isAlone || code === storedBit) return files[0];
  return hashesIn(value).find((hash) => files.includes(hash));
}

function lostResultError(file: string | undefined): Uint8Array {
  const message =
    file === undefined
      ? "The task succeeded, but its result was lost before the leader had stored it."
      : `The result contains a file that is no longer stored: ${file}`;
  const json = JSON.stringify({ name: endReasons.payloadGone.name, message });
  return Uint8Array.from(json, (letter) => letter.charCodeAt(0));
}

/** How long a task waits after an uncharged attempt. Without its input: 10 s, 20 s, 40 s, and then a minute. */
export function delayAfter(job: Job, { code, task, lacked = "" }: CheckedItem): number {
  return code === endReasons.noInput.code ? inputDelay(timesLacked(job, task, lacked)) : 0;
}

export function inputDelay(times: number): number {
  const doublings = Math.min(times - 1, 8);
  return Math.min(limits.noInputDelayMs << doublings, limits.noInputDelayMaxMs);
}
