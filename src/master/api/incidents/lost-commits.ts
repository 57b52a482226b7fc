// GET /v1/losses/:batch lists the jobs that are blocked because of lost commits, and POST …/acknowledge releases them
// (X31).

import { isHookJob } from "../../../core/hooks/fire.ts";
import { labelsOf } from "../../../core/jobs/kinds.ts";
import { findLosses } from "../../../core/lost-commits/acknowledge.ts";
import { holdsBack, needsCheck } from "../../../core/lost-commits/exposure.ts";
import { withheldOf, type CommitLoss } from "../../../core/lost-commits/commit-loss.ts";
import { isPacked, wholeJob } from "../../../core/packing/scanned.ts";
import { idAbove } from "../../../core/settling/settled.ts";
import type { Job, ScannedJob, State } from "../../../core/state.ts";
import { allSteps } from "../../../core/steps/steps.ts";
import { stepLabel } from "../../../protocol/model/steps.ts";
import type { LossView } from "../../../protocol/point-in-time/incident-routes.ts";
import { propose, readState, toError } from "../../deciding/loop/propose.ts";
import { jobWithId } from "../../lineage/load.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { parseJson } from "../http/validation.ts";
import { hookInputSchema, type JobSeen } from "../../records/hook-input.ts";
import { inputLine } from "../tasks/view.ts";

const pageSize = 1_000;

type Item = LossView["items"][number];

export async function handleLostCommits(
  context: ApiContext,
  call: Call<"loss">,
): Promise<LossView> {
  const page = await heldBack(context, call);
  const items: Item[] = [];
  for (const { trigger, ...item } of page.items)
    items.push(trigger ? { ...item, partOf: await namesOfTrigger(context, trigger) } : item);
  return { ...page, items };
}

function heldBack({ master }: ApiContext, { params, query: { after = 0, queue } }: Call<"loss">) {
  return readState(master, (state) => {
    const found = findLosses(state, { batch: params.batch, queue });
    if (!found.ok) throw toError(found);
    const [batch = 0] = found.batches;
    const losses = state.losses.known.filter((loss) => found.batches.includes(loss.batch));
    const items: (Item & { trigger: JobSeen | undefined })[] = [];
    if (losses.every(({ isAcknowledged }) => isAcknowledged)) return { batch, items, next: null };
    for (const job of state.jobs.scan({ beyond: after })) {
      if (job.ended !== "" || (queue !== undefined && job.kind.spec.queue !== queue)) continue;
      const item = itemOf(state, job, losses);
      if (item && items.push(item) === pageSize) return { batch, items, next: job.number };
    }
    return { batch, items, next: null };
  });
}

function itemOf(state: State, job: ScannedJob, losses: readonly CommitLoss[]) {
  const { queue } = job.kind.spec;
  const tasks = isPacked(job) ? [0] : Array.from(allSteps(job), ({ task }) => task);
  const steps = tasks.flatMap((task) => withheldOf(state, job.number, task)?.steps ?? []);
  const waitsFor = (loss: CommitLoss) => needsCheck(loss, job, steps.length > 0);
  if (!losses.some(waitsFor)) return undefined;
  const others = state.losses.known.filter((loss) => !losses.includes(loss) && waitsFor(loss));
  const ancestor = namedAncestorOf(state, job);
  const step = labelsOf(job)[stepLabel];
  return {
    ...namesOf(job),
    queue,
    isEarlier: losses.some((loss) => holdsBack(loss, job)),
    ...(ancestor && { partOf: { ...namesOf(ancestor), ...(step !== undefined && { step }) } }),
    steps: [...new Set(steps)].filter((name) => name !== ""),
    undo: job.spec.undoOf !== undefined,
    otherLosses: others.map(({ batch }) => batch),
    trigger: job.spec.hook === undefined ? undefined : endedJobOf(wholeJob(job)),
  };
}

function endedJobOf(job: Job): JobSeen | undefined {
  if (!isHookJob(job)) return undefined;
  const first = hookInputSchema.safeParse(parseJson(inputLine(job, 0))).data?.occurrences[0];
  return first && "job" in first ? first : undefined;
}

/** A hook's job has no id of its own, so only the job that has fired it tells an operator what to look up. */
async function namesOfTrigger({ master }: ApiContext, { job: id, task }: JobSeen) {
  const callerId = (await jobWithId(master.archive, id))?.callerId;
  return { id, task, ...(callerId && { callerId }) };
}

/** An external service knows a child only by the id of the work that it is part of. */
function namedAncestorOf(state: State, { spec }: ScannedJob): ScannedJob | undefined {
  const above = state.jobs.peek(state.jobNumbers.get(idAbove(spec) ?? "") ?? 0);
  return above?.callerId === "" ? (namedAncestorOf(state, above) ?? above) : above;
}

function namesOf({ id, spec, callerId }: ScannedJob) {
  return { id, task: spec.task, ...(callerId !== "" && { callerId }) };
}

export async function handleAcknowledgeLostCommits(
  { master }: ApiContext,
  { bearer, params: { batch }, body }: Call<"acknowledgeLoss">,
): Promise<RouteResponse<"acknowledgeLoss">> {
  const request = { kind: "acknowledgeLoss", batch, ...body, actor: bearer } as const;
  const { batches } = await propose(master, request);
  return { batch: batches[0] ?? 0, done: true };
}
