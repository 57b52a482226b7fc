// Makes a job keep the files of a command that did not succeed. They have their own entry, because such an attempt may
// not become an outcome: it may be retried, or its task may have been cancelled before it stopped.

import { wholeJob } from "../../protocol/model.ts";
import type { AttemptFacts } from "../../protocol/outcome-block.ts";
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

interface Reported {
  readonly facts: readonly AttemptFacts[];
  /** The block's payloads that the cluster has. */
  readonly stored: readonly string[];
  readonly blobs: ReadonlySet<string>;
}

/** Call this before the attempts are ended. Returns their other facts. */
export function keepFiles(
  turn: Turn,
  { number: worker }: Worker,
  job: Job,
  { facts, stored, blobs: admitted }: Reported,
): AttemptFacts[] {
  const mayKeep = job.spec.code.kind === "command" && mayWrite(turn.state, "filesKept");
  return facts.map(({ kept, ...others }) => {
    const { task, attempt } = others;
    if (!kept || !mayKeep || task >= job.tasks.count || !stored.includes(kept.hash)) return others;
    if (isCurrent(job, task, attempt, worker) || isTerminatingAttempt(job, task, attempt, worker)) {
      const blobs = blobsAmong(turn.state, [kept.hash], admitted);
      const whose = { job: job.number, task, attempt };
      emit(turn, { kind: "filesKept", v: 1, ...whose, ...kept, ...(blobs[0] && { blobs }) });
    }
    return others;
  });
}

export function applyFilesKept(state: State, entry: FilesKept, effects: Effect[]): void {
  const { task, attempt, hash, size, blobs } = entry;
  const job = jobNumbered(state, entry.job);
  if (blobs) markBlobs(state, blobs, job.spec.scratch ? "scratchResult" : "lasting", effects);
  useStored(state, job, hash);
  state.touched.jobs.add(job.number);
  const keptBy = { task, attempt, hash, size };
  applyEndFacts(job, { task: wholeJob, attempt: 0, keptBy }, effects);
}
