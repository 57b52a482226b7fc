// Turns a worker's report into the request that the core decides.

import type { ReportRequest } from "../../core/jobs/report.ts";
import type { OutcomeBlock, WorkerReport } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import {
  decodeOutcomes,
  factsBytes,
  hasOnlyInlineSuccesses,
  outcomeItem,
} from "../../protocol/outcome-block.ts";
import { suspensionIn } from "../../protocol/apps/suspension.ts";

/** `bytes` is about what the report adds to a batch. */
export function reportRequest(
  { worker, incarnation }: Pick<ReportRequest, "worker" | "incarnation">,
  { n, returned, followUps, ...report }: WorkerReport,
  building?: ReportRequest["building"],
): { readonly request: ReportRequest; readonly bytes: number } {
  const blocks = report.blocks.map(withSuspensions);
  const own = (followUps ?? []).reduce((sum, { name }) => sum + 128 + name.length, 64);
  const bytes = blocks.reduce((sum, block) => sum + journalBytes(block), own);
  return {
    request: { kind: "report", worker, incarnation, n, blocks, returned, followUps, building },
    bytes,
  };
}

/** A worker of 0.7.0 reports a suspension only in the JSON of its outcome, and the core reads no values. */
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
  return bytes.length + factsBytes * (facts?.length ?? 0);
}
