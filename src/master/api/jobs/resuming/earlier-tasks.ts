// Reads the tasks of the jobs that a resumed map continues (K17), for the copy of their results and for
// POST /v1/jobs:earlier.

import { inputIdentifier } from "../../../../values/input-matcher.ts";
import type { EarlierTasks, InputIdentity } from "../../../../protocol/compute/resume-routes.ts";
import { savedVariablesPath } from "../../../../protocol/compute/saved-variables.ts";
import { limits } from "../../../../protocol/limits.ts";
import { isReferenceLine, splitLines } from "../../../../protocol/lines.ts";
import { jobStates, type JobSpec } from "../../../../protocol/model.ts";
import type { OutcomeItem } from "../../../../protocol/outcome-block.ts";
import type { Archive } from "../../../storage/archive/archive.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext, Call } from "../../http/handler.ts";
import { withReusedRuns } from "./reused-runs.ts";
import { hashLayers } from "../environment.ts";
import { outcomeReason } from "../outcome-json.ts";
import { type MapSpec, sameJobs, sentContents } from "./same-jobs.ts";

/** Small pages keep the leader's other requests from waiting. */
export const tasksAtOnce = 1_000;

/** How long an order to stop may take to reach its worker. */
const stopOrderMs = 5_000;

interface EarlierTask {
  readonly task: number;
  readonly input: InputIdentity;
  /** With the facts that a copy of it gets. */
  readonly success: OutcomeItem | undefined;
}

export async function handleEarlierTasks(
  context: ApiContext,
  { body: { spec: given, from }, bearer }: Call<"earlierTasks">,
): Promise<EarlierTasks> {
  const { archive } = context.master;
  const environment = given.environment && hashLayers(given.environment);
  const spec = { code: given.code, labels: given.labels, environment, by: bearer.name };
  const { value: job } = await earlierJobs(context, spec, from?.job).next();
  if (!job) return { tasks: [] };
  const first = job.number === from?.job ? from.task : 0;
  const page = await tasksFrom(archive, job, first);
  const unrecorded = page.filter(({ success }) => success && !success.facts?.named);
  const times = await timesOf(archive, job, unrecorded);
  const tasks: EarlierTasks["tasks"] = [];
  let chars = 0;
  for (const { task, input, success } of page) {
    const result = success && { named: success.facts?.named, ran: times.get(task) };
    const one = { ...input, success: result };
    tasks.push(one);
    chars += JSON.stringify(one).length;
    if (chars > 4 * limits.partBytesMax) break;
  }
  const task = first + tasks.length;
  const isLast = tasks.length === 0 || task >= job.tasks;
  const { id, number } = job;
  const { code } = job.spec;
  const variablesFile = code.kind === "command" ? savedVariablesPath(code.env) : undefined;
  return {
    job: { id, quietAt: quietAt(job), ...kindOf(job), sent: sentContents(job.spec), variablesFile },
    tasks,
    next: isLast ? { job: number - 1, task: 0 } : { job: number, task },
  };
}

/** A job that is stopped ends before the processes of its tasks do. */
function quietAt({ ended, reason, counts }: JobJson): number | null {
  const wasCut = reason !== null || counts.cancelled > 0;
  return ended === null
    ? null
    : Date.parse(ended) + (wasCut ? limits.killGraceMs + stopOrderMs : 0);
}

async function timesOf(archive: Archive, { number }: JobJson, tasks: readonly EarlierTask[]) {
  const numbers = tasks.map(({ task }) => task);
  const own = numbers.length > 0 ? await archive.ranTasks(number, numbers) : [];
  const runs = await withReusedRuns(archive, number, own);
  return new Map<number, [number, number]>(
    runs.map(({ task, wall, micros }) => [task, [wall - micros / 1_000, wall]]),
  );
}

export async function* earlierJobs(context: ApiContext, spec: MapSpec, upTo?: number) {
  for await (const job of sameJobs(context, spec, jobStates, upTo)) {
    // Skip an incomplete resume, because it was stopped before it could get its results or run anything.
    if (!job.incomplete || job.spec.resumes === undefined) yield job;
  }
}

export function kindOf({ retryOf, incomplete }: JobJson) {
  return { isRetry: retryOf !== null, isIncomplete: incomplete === true };
}

/** Returns nothing after the last task, or if the job has been deleted meanwhile. */
export async function tasksFrom(
  archive: Archive,
  job: JobJson,
  from: number,
): Promise<EarlierTask[]> {
  if (from >= job.tasks) return [];
  const count = Math.min(tasksAtOnce, job.tasks - from);
  const page = await archive.results(job.number, { from, count });
  const inputs = await inputsFrom(archive, job, from, page.next - from);
  const facts = await archive.facts(job.number, from, inputs.length);
  const lastFacts = new Map(facts.map((one) => [one.task, one]));
  const outcomes = new Map(page.items.map((item) => [item.task, item]));
  return inputs.map((input, i) => {
    const task = from + i;
    const outcome = outcomes.get(task);
    const { reusedFrom = { job: job.id, task }, named } = lastFacts.get(task) ?? {};
    const hasSucceeded = outcome && outcomeReason(outcome.code).state === "succeeded";
    const copied = { reusedFrom, ...(named && { named }) };
    return { task, input, success: hasSucceeded ? { ...outcome, facts: copied } : undefined };
  });
}

export async function inputsFrom(
  archive: Archive,
  { number, spec: { code } }: { readonly number: number; readonly spec: JobSpec },
  from: number,
  most: number,
): Promise<InputIdentity[]> {
  return inputsIn(code, await archive.inputs(number, from, most));
}

export function inputsIn(
  code: JobSpec["code"],
  { bytes, count: length }: { readonly bytes: Uint8Array; readonly count: number },
): InputIdentity[] {
  const offsets = splitLines(bytes, length);
  const identify = code.kind === "command" ? inputIdentifier(code) : (key: string) => ({ key });
  return Array.from({ length }, (_, i) => {
    const line = bytes.subarray(offsets[i], (offsets[i + 1] ?? 1) - 1);
    return identify(Buffer.from(line).toString(), isReferenceLine(line));
  });
}
