// Turns what a worker says about the members of a gang into entries. Only the attempts of the round that runs
// count, so a report of an old round has no effect, whatever it says (K5).

import type { PayloadHash } from "../../protocol/ids.ts";
import { endReason, endReasons } from "../../protocol/model.ts";
import { decodeStored, storedBit } from "../../protocol/outcome-block.ts";
import type { CheckedItem } from "../data/absent.ts";
import { hashesIn } from "../data/hashes-in.ts";
import type { Job } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { bareEnd, isSuccess } from "./ends.ts";
import { endFacts } from "../jobs/facts.ts";

interface ReferencedPayloads {
  /** The stored payloads inside the values of the item's block. */
  readonly payloads: readonly PayloadHash[];
  /** The payloads of the report that workers keep. */
  readonly blobs: ReadonlySet<PayloadHash>;
}

/** Records the end of a member whose attempt is assigned now. */
export function memberEnded(
  turn: Turn,
  job: Job,
  item: CheckedItem,
  named: ReferencedPayloads,
): void {
  const { task, micros, logBytes, value, lacked } = item;
  const payloads = isSuccess(item) ? payloadsOf(item, named.payloads) : [];
  const blobs = payloads.filter((hash) => {
    const use = turn.state.payloads.get(hash);
    return use ? use.copies !== undefined : named.blobs.has(hash);
  });
  const end = { task, code: codeOf(item), micros, logBytes, value, payloads, blobs };
  const lack = lacked !== undefined && { lacked };
  emit(turn, { kind: "memberEnded", v: 1, job: job.number, ...end, ...lack, ...endFacts(item, 2) });
}

function codeOf(item: CheckedItem): number {
  if (isSuccess(item) || item.code === endReasons.startsOver.code) return item.code;
  if (item.code === endReasons.parked.code) return item.code;
  // A registration verdict cancels a member without giving `roundOver` as the reason.
  const { state, code } = endReason(item.code & ~storedBit);
  return state === "cancelled" ? endReasons.roundOver.code : code;
}

/** A stored value cannot be searched, so it may name any of the block's payloads. */
function payloadsOf({ code, value }: CheckedItem, ofBlock: readonly PayloadHash[]): PayloadHash[] {
  if ((code & storedBit) !== 0) return [...new Set([decodeStored(value).hash, ...ofBlock])];
  if (ofBlock.length === 0) return [];
  const named = new Set(hashesIn(value));
  return [...new Set(ofBlock)].filter((hash) => named.has(hash));
}

/** Records the end of a member that its worker gave back, or no longer has. */
export function memberLeft(turn: Turn, job: Job, task: number, why: "givenBack" | "roundOver") {
  const end = bareEnd(task, endReasons[why].code);
  emit(turn, { kind: "memberEnded", v: 1, job: job.number, ...end, blobs: [] });
}
