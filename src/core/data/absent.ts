// Decides what follows when data is not there: the input of an attempt (B10), or the bytes of a result. Neither
// is the task's fault, so it runs again uncharged, until there is no hope left.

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
}

export interface Gone {
  /** The payloads of the report that nobody has. */
  readonly all: ReadonlySet<string>;
  /** Those of them that are files inside the values of this block. */
  readonly files: readonly string[];
  /** The block has one outcome, so all its files belong to that one. */
  readonly isAlone: boolean;
}

const noValue = new Uint8Array(0);

/** Returns the item as it must be judged. A success whose bytes are missing does not count. */
export function checkData(blobs: BlobFacts, job: Job, item: OutcomeItem, gone: Gone): CheckedItem {
  if (item.code === endReasons.noInput.code) {
    const [lacked = ""] = hashesIn(item.value, 1);
    const isGone = lacked !== "" && blobs.awayMs(lacked) >= limits.inputGoneMs;
    return isGone ? { ...item, code: endReasons.payloadGone.code } : { ...item, lacked };
  }
  if ((item.code & storedBit) !== 0 && gone.all.has(decodeStored(item.value).hash)) {
    return { ...item, code: endReasons.resultLost.code, value: noValue };
  }
  const lacked = goneFileOf(item, gone);
  if (lacked === undefined) return item;
  // A task that only passes on a file cannot make it again, however often it runs.
  const isUnrecoverable = timesLacked(job, item.task, lacked) >= limits.resultLossesMax;
  const { code } = isUnrecoverable ? endReasons.payloadGone : endReasons.resultLost;
  return { ...item, code, value: goneFileError(lacked), lacked };
}

/** Workers of 0.2.0 put several results with files into one block. A stored value may name any of the files. */
function goneFileOf({ code, value }: OutcomeItem, { files, isAlone }: Gone): string | undefined {
  if (files.length === 0 || (code & ~storedBit) !== 0) return undefined;
  if (isAlone || code === storedBit) return files[0];
  return hashesIn(value).find((hash) => files.includes(hash));
}

function goneFileError(hash: string): Uint8Array {
  const message = `The result contains a file that is no longer stored: ${hash}`;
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
