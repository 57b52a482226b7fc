// GET /v1/jobs/:job/stream: when and where each attempt ran. The archive's thread builds the response from
// the ended attempts. The state supplies the running attempts and each worker's slot count.

import { slotCount } from "../../../core/accounting.ts";
import { sortedAmounts } from "../../../core/classes.ts";
import { assignedWall, attemptOf, workerOf } from "../../../core/columns.ts";
import type { Amount, Job, State } from "../../../core/state.ts";
import type { LiveRun } from "../../storage/archive/archive.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import { JsonText, type ApiContext, type Call } from "../http/handler.ts";
import { checkArchived, findJob, readJob } from "../jobs/lookup.ts";
import { specOfRow, viewOfRow } from "../jobs/view.ts";
import { assignedFrom } from "../tasks/state-search.ts";
import { isRunning } from "../tasks/view.ts";

interface Run {
  readonly started: number;
  /** 0 while the job is unfinished. */
  readonly ended: number;
  readonly amounts: readonly Amount[];
  readonly live: readonly LiveRun[];
}

export async function handleStream(context: ApiContext, call: Call<"stream">): Promise<JsonText> {
  const { query, params } = call;
  const { master, clock } = context;
  const job = await findJob(context, params.job);
  await checkArchived(context, job);
  const now = clock.wall();
  const { started, ended, amounts, live } = await readJob<Run>(
    context,
    job,
    (found, state) => liveRun(master, state, found),
    (row) => {
      const view = viewOfRow(row);
      const needs = sortedAmounts(specOfRow(row).needs);
      return { started: millis(view.started), ended: millis(view.ended), amounts: needs, live: [] };
    },
  );
  const from = query.from ?? started;
  const to = Math.max(from + 1, query.to ?? (ended || now));
  const slots = await readState(master, (state) => slotsIn(state, amounts));
  const ask = { from, to, barsMax: query.bars, live, now, slots };
  return new JsonText(await context.searches.run(() => master.archive.stream(job, ask)));
}

function millis(iso: string | null): number {
  return iso === null ? 0 : Date.parse(iso);
}

/** Collects the job's running attempts, and its start and end times. */
function liveRun(master: Master, state: State, job: Job): Run {
  const live: LiveRun[] = [];
  for (const task of assignedFrom(job.tasks, 0)) {
    if (!isRunning(master, job, task)) continue;
    live.push({
      worker: state.workers.get(workerOf(job.tasks, task))?.info.id ?? "?",
      task,
      attempt: attemptOf(job.tasks, task),
      start: assignedWall(job, task),
    });
  }
  const started = job.startedWall || job.createdWall;
  return { started, ended: job.endedWall, amounts: job.amounts, live };
}

/** More lanes than any chart shows. */
const slotsMax = 1_000;

/** Counts how many such attempts each worker can run at once, including workers that have left. */
function slotsIn({ workers }: State, amounts: readonly Amount[]): Map<string, number> {
  const slots = new Map<string, number>();
  for (const worker of workers.values()) {
    const count = slotCount(worker, amounts, slotsMax);
    // A worker that rejoined with fewer resources may have run these tasks earlier, so 0 is not reported.
    if (count > 0) slots.set(worker.info.id, count);
  }
  return slots;
}
