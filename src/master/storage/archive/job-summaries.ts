// What tells small jobs apart in a list: a job's first input and its error, and the errors that many jobs have in
// common. This file does no I/O.

import { hash } from "node:crypto";
import { endReason } from "../../../protocol/model.ts";
import { decodeOutcomes, outcomeItem, storedBit } from "../../../protocol/outcome-block.ts";
import type { JobFailure } from "../../../protocol/summary-views.ts";
import { bitOf, stateBit } from "./block-scan.ts";
import { errorField } from "./error-message.ts";
import { errorHead, withoutParticulars } from "./pictures/codes-and-errors.ts";
import type { EndRows } from "./pictures/ends.ts";
import type { FailedJob, JobErrorGroup, JobPreview } from "./summary-reads.ts";

export function previewOf({ bytes }: { readonly bytes: Uint8Array }, rows: EndRows): JobPreview {
  const failure = firstFailure(rows.blocks());
  return { input: bytes, failure, retried: failure ? undefined : firstRetried(rows.attempts()) };
}

export function firstFailure(
  blocks: Iterable<{ readonly block: Uint8Array }>,
): JobFailure | undefined {
  for (const { block } of blocks) {
    const columns = decodeOutcomes(block);
    const place = columns.codes.findIndex((code) => bitOf(code) === stateBit("failed"));
    if (place < 0) continue;
    const { task, code, value } = outcomeItem(columns, place);
    return failureOf(task, code, value);
  }
  return undefined;
}

/** A lost worker can end any number of attempts without a charge, so the search is bounded. */
const attemptsLookedMax = 100;

function firstRetried(attempts: ReturnType<EndRows["attempts"]>): JobFailure | undefined {
  let looked = 0;
  for (const { task, code, charged, error } of attempts) {
    if (charged) return failureOf(task, code, error ?? new Uint8Array(0));
    if (++looked === attemptsLookedMax) break;
  }
  return undefined;
}

const nameCharsMax = 100;

function failureOf(task: number, code: number, value: Uint8Array): JobFailure {
  const { name: reason, text } = endReason(code & ~storedBit);
  const message = errorHead(value) ?? text;
  const name = errorField(value, "name")?.slice(0, nameCharsMax) ?? null;
  const group = hash("sha256", `${reason}: ${withoutParticulars(message)}`).slice(0, 12);
  return { task, reason, name, message, group };
}

const groupsMax = 100;

/** `jobs` come newest first. */
export function errorGroupsOf(
  jobs: readonly FailedJob[],
  rowsOf: (job: number) => EndRows,
): JobErrorGroup[] {
  const groups = new Map<string | null, { count: number; readonly newest: FailedJob }>();
  for (const job of jobs) {
    const group = groups.get(job.error);
    if (group) group.count++;
    else groups.set(job.error, { count: 1, newest: job });
  }
  return [...groups.values()]
    .sort((a, b) => b.count - a.count)
    .slice(0, groupsMax)
    .flatMap((group) => {
      const failure = firstFailure(rowsOf(group.newest.number).blocks());
      return failure ? [{ ...group, failure }] : [];
    });
}
