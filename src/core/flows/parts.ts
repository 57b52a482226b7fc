// Handles the parts and the close that a task sends to a child. For a claimed child, they verify that the inputs are
// really the same. The client cannot resend its earlier parts, so if they differ, the attempt starts over (F2).

import { endReasons } from "../../protocol/model.ts";
import { stopJob } from "../jobs/stop.ts";
import type { CloseRequest, PartRequest } from "../jobs/create.ts";
import type { Answer } from "../refusal.ts";
import { emit, type Turn } from "../turn.ts";
import { attemptOver, runningJob } from "./children.ts";
import { recordOf } from "./claims.ts";

/** The refusals that mean other inputs: a different part, more parts, or fewer. */
const differences: readonly string[] = ["part_differs", "job_closed", "conflict"];

export function compared<T extends object>(
  turn: Turn,
  { job: number, from }: PartRequest | CloseRequest,
  decide: () => Answer<T>,
): Answer<T> {
  if (!from) return decide();
  const job = runningJob(turn.state, from);
  if (!job) return attemptOver(from);
  const answer = decide();
  if (answer.ok) return answer;
  const family = job.flow?.families.get(from.task);
  const record = recordOf(job, from.task, number);
  const isClaimed = record?.attempt === from.attempt && record.born < from.attempt;
  if (!isClaimed || !differences.includes(answer.code)) return answer;
  // A child that a person has cancelled is closed for that reason, and its parent must learn of it.
  if (turn.state.jobs.get(number)?.stopping?.reason === endReasons.cancelled.code) return answer;
  if (turn.state.jobs.has(number)) stopJob(turn, number, "replaced");
  if (family?.startedOver !== from.attempt) {
    emit(turn, {
      kind: "startedOver",
      v: 1,
      job: job.number,
      task: from.task,
      attempt: from.attempt,
    });
  }
  return answer;
}
