// Turns a worker's report into the request that the core decides.

import type { ReportRequest } from "../../core/jobs/report.ts";
import type { OutcomeBlock, WorkerReport } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import {
  decodeOutcomes,
  allFactsBytes,
  hasOnlyInlineSuccesses,
  outcomeItem,
} from "../../protocol/outcome-block.ts";
import { suspensionIn } from "../../protocol/apps/suspension.ts";

/** `bytes` is about what the report adds to a batch. */
export function reportRequest(
  { worker, incarnation }: Pick<ReportRequest, "worker" | "incarnation">,
  { n, returned, followUps, blocks: sent }: WorkerReport,
  building?: ReportRequest["building"],
): { readonly request: ReportRequest; readonly bytes: number } {
  const blocks = sent.map(withSuspensions);
  let bytes = 64;
  for (const { name } of followUps ?? []) bytes += 128 + name.length;
  for (const block of blocks) bytes += journalBytes(block);
  return {
    request: { kind: "report", worker, incarnation, n, blocks, returned, followUps, building },
    bytes,
  };
}

/** A spool of 0.7.0 has a suspension only in the JSON of its outcome, and the core reads no values. */
export function withSuspensions(block: OutcomeBlock): OutcomeBlock {
  if (block.suspensions || hasOnlyInlineSuccesses(block.bytes)) return block;
  const columns = decodeOutcomes(block.bytes);
  const suspensions = [...columns.codes].flatMap((code, i) => {
    if (code !== endReasons.suspended.code) return [];
    const { task, attempt, value } = outcomeItem(columns, i);
    return { task, attempt, seen: suspensionIn(value).seen };
  });
  return suspensions.length > 0 ? { ...block, suspensions } : block;
}

export function journalBytes({ bytes, facts }: OutcomeBlock): number {
  return bytes.length + allFactsBytes(facts);
}
