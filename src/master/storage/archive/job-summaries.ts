// Summarizes jobs for lists: a job's first input and its error, which distinguish small jobs, and the errors that many
// jobs have in common. This file does no I/O.

import { hash } from "node:crypto";
import { SkeinError } from "../../../protocol/errors.ts";
import { decodeOutcomes, outcomeItem } from "../../../protocol/outcome-block.ts";
import { failureText } from "../../../display/summary-text.ts";
import type { JobFailure } from "../../../protocol/summary-views.ts";
import { bitOf, stateBit } from "./block-scan.ts";
import { describeError, type DescribedError } from "./error-kinds.ts";
import type { EndRows } from "./charts/ends.ts";
import type { FailedJob, JobErrorGroup, JobErrors, JobPreview } from "./summary-reads.ts";

export function previewOf({ bytes }: { readonly bytes: Uint8Array }, rows: EndRows): JobPreview {
  const failure = firstFailure(rows.blocks());
  return { input: bytes, failure, retried: failure ? undefined : firstRetried(rows.attempts()) };
}

type Blocks = Iterable<{ readonly block: Uint8Array }>;

/** Returns the first failed task. Its group covers the other tasks' errors too, because a retry runs them all. */
export function firstFailure(blocks: Blocks): JobFailure | undefined {
  const failures = failuresByKind(blocks);
  return failures[0] && failureOf(failures[0], failures);
}

interface FailedTask extends DescribedError {
  readonly task: number;
}

const tasksScannedMax = 1_000;

/** The first failed task with each kind of error. */
function failuresByKind(blocks: Blocks): FailedTask[] {
  const kinds = new Map<string, FailedTask>();
  let looked = 0;
  for (const { block } of blocks) {
    const columns = decodeOutcomes(block);
    for (let index = 0; index < columns.count && looked < tasksScannedMax; index++) {
      if (bitOf(columns.codes[index] ?? 0) !== stateBit("failed")) continue;
      looked++;
      const { task, code, value } = outcomeItem(columns, index);
      const error = describeError(code, value);
      if (!kinds.has(error.kind)) kinds.set(error.kind, { task, ...error });
    }
    if (looked === tasksScannedMax) break;
  }
  return [...kinds.values()];
}

/** A lost worker can end any number of attempts without a charge, so the search is bounded. */
const attemptsScannedMax = 100;

function firstRetried(attempts: ReturnType<EndRows["attempts"]>): JobFailure | undefined {
  let looked = 0;
  for (const { task, code, charged, error } of attempts) {
    if (charged) return failureOf({ task, ...describeError(code, error) });
    if (++looked === attemptsScannedMax) break;
  }
  return undefined;
}

function failureOf(first: FailedTask, all: readonly FailedTask[] = [first]): JobFailure {
  const { task, reason, name, message } = first;
  const kinds = all.map(({ kind }) => kind).sort();
  return {
    task,
    reason,
    name,
    message,
    group: hash("sha256", kinds.join("\n")).slice(0, groupChars),
  };
}

/** The ids of 0.11.0 are longer, and its groups no longer exist. */
const groupChars = 10;

/** An id that no group can have is refused, because `!error:ID` would exclude nothing. */
export function checkErrorGroup(id: string): void {
  if (id.length === groupChars && /^[\da-f]+$/.test(id)) return;
  throw new SkeinError("invalid", `${JSON.stringify(id)} is not the id of an error group.`, {
    hint: "`skein job errors` shows the ids. They have changed in 0.12.0.",
  });
}

const groupsMax = 100;
/** The newest jobs of a group, whose messages are shown. */
const sampleMax = 20;
/** Messages of one kind are only examples, but each kind among a job's tasks matters. */
const examplesMax = 5;
const kindsShownMax = 20;

/**
 * `newest` are the first of `total` failed jobs. Jobs that were cancelled after they failed are counted, but not grouped.
 */
export function jobErrorsOf(
  newest: readonly FailedJob[],
  total: number,
  rowsOf: (job: number) => EndRows,
): JobErrors {
  const jobs = newest.filter(({ isCancelled }) => !isCancelled);
  const cancelled = newest.length - jobs.length;
  return {
    groups: errorGroupsOf(jobs, rowsOf),
    looked: jobs.length,
    total: total - cancelled,
    ...(cancelled > 0 && { cancelled }),
  };
}

/** `jobs` come newest first. */
function errorGroupsOf(
  jobs: readonly FailedJob[],
  rowsOf: (job: number) => EndRows,
): JobErrorGroup[] {
  const groups = new Map<string | null, { count: number; readonly sample: FailedJob[] }>();
  for (const job of jobs) {
    const group = groups.get(job.error) ?? { count: 0, sample: [] };
    if (group.count++ < sampleMax) group.sample.push(job);
    groups.set(job.error, group);
  }
  return [...groups.values()]
    .sort((a, b) => b.count - a.count)
    .slice(0, groupsMax)
    .flatMap(({ count, sample }) => {
      const failuresOf = ({ number }: FailedJob) => failuresByKind(rowsOf(number).blocks());
      const [newest, ...older] = sample;
      const failures = newest ? failuresOf(newest) : [];
      if (!newest || !failures[0]) return [];
      const messages = new Set(failures.map(textOf));
      for (const job of older)
        if (messages.size < examplesMax)
          for (const one of failuresOf(job)) messages.add(textOf(one));
      const failure = failureOf(failures[0], failures);
      return [{ count, newest, failure, messages: [...messages].slice(0, kindsShownMax) }];
    });
}

function textOf({ name, detailed }: FailedTask): string {
  return failureText({ name, message: detailed });
}
