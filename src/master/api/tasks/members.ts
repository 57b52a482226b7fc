// The attempts of a gang's members that have ended while their round continues. The archive gets them only when
// the round is over, so until then they are read from the state.

import { endOfMember, isSuccess } from "../../../core/gangs/ends.ts";
import type { Job, State } from "../../../core/state.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { EndedAttempt } from "../../storage/archive/ended-attempts.ts";

export function memberAttempt(state: State, job: Job, task: number): EndedAttempt | undefined {
  const end = endOfMember(job, task);
  if (!end) return undefined;
  const { attempt, started, micros, logBytes } = end;
  return {
    job: job.number,
    task,
    attempt,
    worker: state.workers.get(end.worker)?.info.id ?? "",
    code: isSuccess(end) ? endReasons.succeeded.code : end.code,
    charged: false,
    started,
    ended: job.createdWall + (job.tasks.run?.since[task] ?? 0),
    micros,
    logBytes,
    error: isSuccess(end) ? null : end.value,
  };
}
