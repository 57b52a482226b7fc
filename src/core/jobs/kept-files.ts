// Makes a job keep the files of each attempt of a command that does not become a success. They have their own entry,
// because such an attempt may have no outcome: it may be retried, superseded, or overtaken by a cancel.

import { type KeptAttempt, wholeJob } from "../../protocol/model.ts";
import { decodeStored, storedBit } from "../../protocol/outcome-block.ts";
import type { AttemptFacts, OutcomeItem } from "../../protocol/outcome-block.ts";
import { mayReportOn } from "../apps/scope.ts";
import { attemptOf } from "../columns.ts";
import { blobsAmong, markBlobs } from "../data/blobs.ts";
import { useStored } from "../data/payload-uses.ts";
import type { Effect } from "../effect.ts";
import type { FilesKept } from "../entry.ts";
import { jobNumbered } from "../invariants.ts";
import { mayWrite } from "../masters/level-table.ts";
import type { Job, State, Worker } from "../state.ts";
import { isCurrent, isTerminatingAttempt } from "../tasks.ts";
import { emit, type Turn } from "../turn.ts";
import { applyEndFacts } from "./facts.ts";
import { utf8Text } from "./parse-error.ts";

interface Reported {
  /** The block's payloads that the cluster has. An attempt with files has its own block. */
  readonly payloads: readonly string[];
  readonly blobs: ReadonlySet<string>;
}

/** For failures. Call this before the attempts are ended. Returns their other facts. */
export function keepFiles(
  turn: Turn,
  worker: Worker,
  job: Job,
  { facts, ...reported }: Reported & { readonly facts: readonly AttemptFacts[] },
): AttemptFacts[] {
  return facts.map(({ kept, ...others }) => {
    const { task, attempt } = others;
    if (kept && reported.payloads.includes(kept.hash))
      keep(turn, worker, job, { task, attempt, ...kept }, reported);
    return others;
  });
}

/** For a success that is not sure to become its task's outcome. Call this before the attempt is ended. */
export function keepResult(
  turn: Turn,
  worker: Worker,
  job: Job,
  { task, attempt, code, value }: OutcomeItem,
  reported: Reported,
): void {
  if (job.spec.code.kind !== "command" || reported.payloads.length === 0) return;
  if ((code & storedBit) !== 0) {
    const { hash, size } = decodeStored(value);
    return keep(turn, worker, job, { task, attempt, hash, size, isResult: true }, reported);
  }
  const result = utf8Text(value);
  if (result !== undefined) keep(turn, worker, job, { task, attempt, result }, reported);
}

function keep(turn: Turn, worker: Worker, job: Job, kept: KeptAttempt, reported: Reported): void {
  if (job.spec.code.kind !== "command" || !mayWrite(turn.state, "filesKept")) return;
  const { task, attempt } = kept;
  if (task >= job.tasks.count) return;
  const own = "hash" in kept ? [kept.hash] : [];
  const isResult = "result" in kept || kept.isResult;
  const payloads = isResult ? [...new Set(reported.payloads)].filter((one) => one !== own[0]) : [];
  const all = [...own, ...payloads];
  const isAwaited =
    isCurrent(job, task, attempt, worker.number) ||
    isTerminatingAttempt(job, task, attempt, worker.number);
  if (!isAwaited) {
    const isEarlier = attempt > 0 && attempt <= attemptOf(job.tasks, task);
    // The state does not say whether a superseded attempt has been reported before, but then the job has its files.
    const isNew = !all.every((hash) => job.payloads.has(hash));
    if (!isEarlier || !isNew || !mayReportOn(worker.info, job.spec)) return;
  }
  const blobs = blobsAmong(turn.state, all, reported.blobs);
  const named = { ...(payloads[0] && { payloads }), ...(blobs[0] && { blobs }) };
  emit(turn, { kind: "filesKept", v: 1, job: job.number, ...kept, ...named });
}

export function applyFilesKept(state: State, entry: FilesKept, effects: Effect[]): void {
  const { kind: _kind, v: _v, job: number, payloads = [], blobs, ...keptBy } = entry;
  const job = jobNumbered(state, number);
  if (blobs) markBlobs(state, blobs, job.spec.scratch ? "scratchResult" : "lasting", effects);
  if ("hash" in keptBy) useStored(state, job, keptBy.hash);
  for (const hash of payloads) useStored(state, job, hash);
  state.touched.jobs.add(job.number);
  applyEndFacts(job, { task: wholeJob, attempt: 0, keptBy }, effects);
}
