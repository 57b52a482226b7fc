// Keeps the records of a step with `once` from a worker that would ignore them (Q22). Placement gives it no such task,
// so this is a second line of defense.

import { workerOf } from "../../../core/columns.ts";
import type { AttemptName } from "../../../core/flows/flow.ts";
import { knowsOnce } from "../../../core/steps/once.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { isStart, type StepRecord } from "../../../protocol/model/steps.ts";
import type { Master } from "../../wiring/parts.ts";

export function checkReader(
  master: Master,
  attempt: AttemptName,
  records: readonly StepRecord[],
): void {
  const start = records.find(isStart);
  if (!start) return;
  const worker = workerOfAttempt(master, attempt);
  if (!worker || knowsOnce(worker)) return;
  const message = `Step ${JSON.stringify(start.name)} has \`once\` and has begun, but worker ${worker.info.id} is too old for that option.`;
  throw new SkeinError("conflict", message, { hint: "Upgrade the worker to 0.10.0 or later." });
}

export function workerOfAttempt({ loop }: Master, attempt: AttemptName) {
  return loop.peek(({ jobs, workers }) => {
    const job = jobs.get(attempt.job);
    return job && workers.get(workerOf(job.tasks, attempt.task));
  });
}
