// Decides the outcome of a round once none of its members is running (R7). It cannot be decided sooner: when a machine
// dies, the other members fail first, because their connections break.

import { limits } from "../../protocol/limits.ts";
import { endReason, endReasons } from "../../protocol/model.ts";
import { storedBit } from "../../protocol/outcome-block.ts";
import { holdTasks, mayHold } from "../flows/holding.ts";
import { backoff } from "../retries/backoff.ts";
import { lastOutput } from "../services/replica-ends.ts";
import { parseError } from "../jobs/parse-error.ts";
import { inputDelay } from "../data/absent.ts";
import { present } from "../invariants.ts";
import { gangOf, isSuccess } from "./ends.ts";
import type { Job } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import type { MemberEnd, RoundVerdict } from "./gang.ts";
import { policyOf } from "../apps/policy.ts";
import { asciiJson } from "../ascii-json.ts";
import { parkingEntry } from "../parking/park.ts";

export function endRound(turn: Turn, job: Job): void {
  // The sweep ends the tasks of a job that is being stopped.
  if (job.stopping !== null) return;
  const entry = { kind: "roundEnded", v: 1, job: job.number } as const;
  const refused = gangOf(job).ends.find(({ code }) => code === endReasons.parked.code);
  if (refused) {
    const parking = parkingEntry(turn, job, refused);
    emit(turn, {
      ...entry,
      verdict: { kind: "again", until: turn.time, blamed: null, setbacks: 0 },
    });
    return emit(turn, parking);
  }
  const verdict = judge(turn, job);
  if (verdict.kind !== "failed" || !mayHold(job)) return emit(turn, { ...entry, verdict });
  const blamed = endReason(verdict.reason).charged ? verdict.rank : null;
  emit(turn, { ...entry, verdict: { kind: "again", until: turn.time, blamed, setbacks: 0 } });
  holdTasks(turn, job, 0, job.tasks.count, verdict.reason);
}

function judge(turn: Turn, job: Job): RoundVerdict {
  const { ends, round } = gangOf(job);
  if (ends.every(isSuccess)) return { kind: "succeeded" };
  const poison = ends.find((end) => isPoison(job, end));
  if (poison) return failed({ ...poison, code: endReasons.poison.code });
  // If the environment has failed permanently, ignore the earlier failed builds, which would excuse the round (S14).
  const isUnbuilt = ends.some(({ code }) => code === endReasons.environmentFailed.code);
  const ignored = [
    endReasons.roundOver.code,
    ...(isUnbuilt ? [endReasons.noEnvironment.code] : []),
  ];
  const failures = ends.filter((end) => !isSuccess(end) && !ignored.includes(end.code));
  if (failures.length === 0 || failures.some(isBlameless)) return setback(turn, job);
  const cause = present(
    failures.toSorted((a, b) => uncertaintyOf(a) - uncertaintyOf(b))[0],
    "first failure",
  );
  const count = (job.tasks.run?.failures[0] ?? 0) + 1;
  const { retry } = policyOf(turn.state, job.spec);
  if (!reasonOf(cause).retry || count >= retry.attempts) return failed(cause);
  const until = turn.time + backoff(job, 0, round, count, retry);
  return { kind: "again", until, blamed: cause.task, setbacks: 0 };
}

/**
 * Worker deaths are counted per rank. Otherwise a large gang would fail from the few deaths that occur by chance among
 * its many machines. The deaths need not be on different workers, because a gang avoids those workers whenever it can
 * (W9).
 */
function isPoison(job: Job, { task, code }: MemberEnd): boolean {
  const deaths = job.deaths.get(task)?.length ?? 0;
  return code === endReasons.workerLost.code && deaths >= limits.deathsMax;
}

function reasonOf({ code }: MemberEnd) {
  return endReason(code & ~storedBit);
}

function isBlameless(end: MemberEnd): boolean {
  const { retry, charged } = reasonOf(end);
  return retry && !charged;
}

/**
 * Ranks a failure by how unlikely it is to be the root cause, because another member's report can arrive before that of
 * the member that failed first. Running out of memory is never caused by another member, whereas a broken connection is
 * only a symptom.
 */
function uncertaintyOf({ code, value }: MemberEnd): number {
  if (code === endReasons.outOfMemory.code || code === endReasons.environmentFailed.code) return 0;
  return parseError(value).name === gangBrokenName ? 2 : 1;
}

/** The name of the errors of `ctx.gang`. */
const gangBrokenName = "GangError";

function failed(cause: MemberEnd): RoundVerdict {
  const reason = reasonOf(cause);
  const message = `Rank ${cause.task} of its gang failed: ${lastOutput(reason, cause.value)}`;
  const error = asciiJson({ name: endReasons.roundOver.name, message });
  return { kind: "failed", rank: cause.task, reason: reason.code, error };
}

/** The next round starts immediately, unless rounds keep breaking early. Then the backoff grows each time. */
function setback(turn: Turn, job: Job): RoundVerdict {
  const gang = gangOf(job);
  const lasted = gang.ends.some(({ micros }) => micros >= limits.restartsForgottenMs * 1_000);
  const setbacks = lasted ? 1 : gang.setbacks + 1;
  const doublings = Math.min(setbacks - limits.roundsAtOnce - 1, 16);
  const pause = doublings < 0 ? 0 : Math.min(limits.restartMs << doublings, limits.restartMaxMs);
  const forInputs = gang.ends
    .filter(({ code }) => code === endReasons.noInput.code)
    .map(({ task }) => inputDelay(job.data?.lacks.get(task)?.times ?? 1));
  return {
    kind: "again",
    until: turn.time + Math.max(pause, ...forInputs),
    blamed: null,
    setbacks,
  };
}
