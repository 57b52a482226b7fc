// Applies the entries of gangs: a round starts, its members end one by one, and then it ends as a whole.

import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { unbook } from "../accounting.ts";
import { reserve } from "../classes.ts";
import { workerOf } from "../columns.ts";
import { markBlobs } from "../data/blobs.ts";
import { unuseStored, useStored } from "../data/payload-uses.ts";
import { applyOutcomes } from "../jobs/report.ts";
import { dataOf, noteLack, timesLacked } from "../data/job-data.ts";
import type { Effect } from "../effect.ts";
import { present, unreachable } from "../invariants.ts";
import { breakRound, endedAttempt, gangOf, isSuccess, keepEnd, takeEnds } from "./ends.ts";
import { reserveFor, unreserve } from "./life.ts";
import type { Job, State } from "../state.ts";
import { backOffAll, chargeFailure, touch } from "../tasks.ts";
import type { GangEntry, GangReserved, MemberEnd, MemberEnded } from "./gang.ts";
import type { RoundStarted, RoundVerdict } from "./gang.ts";
import { applyEndFacts } from "../jobs/facts.ts";
import { forgetRefusals } from "../parking/records.ts";

export function applyGang(state: State, entry: GangEntry, effects: Effect[]): void {
  if (entry.kind === "gangReserved") return applyGangReserved(state, entry);
  const job = present(state.jobs.get(entry.job), `job ${entry.job}`);
  switch (entry.kind) {
    case "roundStarted":
      return applyRoundStarted(state, job, entry);
    case "memberEnded":
      return applyMemberEnded(state, job, entry, effects);
    case "roundEnded":
      return applyRoundEnded(state, job, entry.verdict, effects);
    default:
      return unreachable(entry);
  }
}

function applyGangReserved(state: State, { job: number, workers }: GangReserved): void {
  const before = state.jobs.get(state.gangs.reserving);
  if (before) unreserve(state, before);
  const job = state.jobs.get(number);
  if (!job) return;
  for (const worker of workers) {
    const other = state.reserved.get(worker);
    if (other) reserve(state, other, 0);
  }
  reserveFor(state, job, workers);
  state.touched.jobs.add(number);
}

function applyRoundStarted(state: State, job: Job, { round, hosts }: RoundStarted): void {
  const gang = gangOf(job);
  gang.round = round;
  gang.hosts = hosts;
  unreserve(state, job);
  state.touched.jobs.add(job.number);
}

function applyMemberEnded(state: State, job: Job, entry: MemberEnded, effects: Effect[]): void {
  const { task, blobs, lacked: hash } = entry;
  const worker = present(state.workers.get(workerOf(job.tasks, task)), "worker of a member");
  if (blobs.length > 0) {
    markBlobs(state, blobs, job.spec.scratch ? "scratchResult" : "lasting", effects);
    dataOf(state, job).lastBlob = blobs.at(-1) ?? "";
  }
  for (const payload of entry.payloads) useStored(state, job, payload);
  if (hash !== undefined) {
    const lack = { hash, attempt: gangOf(job).round, worker: worker.number };
    noteLack(state, job, task, { ...lack, times: timesLacked(job, task, hash) });
  }
  keepEnd(state, job, entry);
  applyEndFacts(job, entry.facts, effects);
  unbook(state, worker, job, 1);
  touch(state, job, worker);
  if (!isSuccess(entry)) breakRound(job, effects);
}

function applyRoundEnded(state: State, job: Job, verdict: RoundVerdict, effects: Effect[]): void {
  const ends = takeEnds(state, job);
  if (verdict.kind === "succeeded") record(state, job, ends, effects);
  else if (verdict.kind === "failed") {
    const cause = present(
      ends.find(({ task }) => task === verdict.rank),
      "rank that failed",
    );
    const stopped = { code: endReasons.stopped.code, value: verdict.error, payloads: [] };
    const others = ends.filter((end) => end !== cause).map((end) => ({ ...end, ...stopped }));
    // The failure comes first, so that a reader of the outcomes meets it before any cancellation.
    record(state, job, [{ ...cause, code: verdict.reason }, ...others], effects);
  } else {
    for (const end of ends) {
      effects.push(endedAttempt(job, end, end.task === verdict.blamed));
      if (verdict.blamed !== null) chargeFailure(state, job, end.task);
      if (job.parking) forgetRefusals(state, job, end.task);
      job.runMicros += end.micros;
      if (end.micros > 0) job.runCount++;
    }
    gangOf(job).setbacks = verdict.setbacks;
    backOffAll(state, job, verdict.until);
  }
  // The outcomes have uses of their own by now.
  for (const { payloads } of ends) for (const hash of payloads) unuseStored(state, job, hash);
}

/** Records the outcomes in blocks as workers send them: each of one worker, and of a bounded size. */
function record(state: State, job: Job, ends: readonly MemberEnd[], effects: Effect[]): void {
  let items: MemberEnd[] = [];
  let bytes = 0;
  for (const [i, end] of ends.entries()) {
    items.push(end);
    bytes += end.value.length;
    if (ends[i + 1]?.worker === end.worker && bytes < limits.partBytesMax) continue;
    const block = encodeOutcomes(items);
    const named = { block, payloads: items.flatMap(({ payloads }) => payloads) };
    const from = { job: job.number, worker: end.worker };
    applyOutcomes(state, { kind: "outcomes", v: 1, ...from, ...named }, effects);
    items = [];
    bytes = 0;
  }
}
