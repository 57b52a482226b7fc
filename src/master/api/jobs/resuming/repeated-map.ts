// Refuses a `skein map` that would run an input again while an earlier job of the same map still runs (K17).
//
// Each part is compared before it is accepted. If a later one is refused, its client cancels the job.

import type { PartInput, SubmitRequest } from "../../../../core/jobs/create.ts";
import { findKey } from "../../../../core/jobs/keys.ts";
import { labelsOf } from "../../../../core/jobs/kinds.ts";
import type { State } from "../../../../core/state.ts";
import { resumeLabel } from "../../../../protocol/compute/resume.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import { jobStates, type JobSpec } from "../../../../protocol/model.ts";
import { shortId } from "../../../../text/format.ts";
import { readState } from "../../../deciding/loop/propose.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext } from "../../http/handler.ts";
import { liveStates } from "../filter-terms.ts";
import { inputsIn } from "./earlier-tasks.ts";
import { hasAnyInput } from "./running-inputs.ts";
import { hasSameContents, sameJobs, type MapSpec } from "./same-jobs.ts";

/** A child, and a job with a key or a unique name, have their own rules for a repeat. */
export function mayRepeatMap({ spec, parent, key }: SubmitRequest): boolean {
  return resumeLabel in spec.labels && !parent && spec.unique === undefined && key?.kind !== "user";
}

/** Submits that hold this lock are decided one at a time, so the second finds the job of the first. */
export function mapLock({ by, labels }: MapSpec): string {
  return `/resume ${by} ${labels[resumeLabel]}`;
}

export function unlessRepeated<Answer>(
  context: ApiContext,
  { spec, key, parts }: SubmitRequest,
  create: () => Promise<Answer>,
): Promise<Answer> {
  const { master, idLocks } = context;
  return idLocks.holding([mapLock(spec)], async () => {
    if (key && (await readState(master, (state) => findKey(state, key)))) return create();
    const other = await jobWithAnyInput(context, spec, parts);
    if (other) throw stillRunning(other, "Nothing was submitted.");
    await checkNoneStopping(context, spec);
    return create();
  });
}

export function unlessPartRepeated<Answer>(
  context: ApiContext,
  number: number,
  part: PartInput,
  add: () => Promise<Answer>,
): Promise<Answer> {
  const job = context.master.loop.peek(({ jobs }) => jobs.get(number));
  if (job?.ended !== "") return add();
  const { id } = job;
  const spec = { ...job.spec, labels: labelsOf(job) };
  if (!(resumeLabel in spec.labels) || spec.childOf || spec.unique !== undefined) return add();
  // A later job that was exempt from the check must not stop this one either.
  const isExempt = (other: JobJson) =>
    other.number === number ||
    (other.number > number && (other.spec.unique !== undefined || isAfter(other.spec, id)));
  return context.idLocks.holding([mapLock(spec)], async () => {
    const other = await jobWithAnyInput(context, spec, [part], isExempt);
    if (other) throw stillRunning(other, "The remaining inputs were refused.");
    return add();
  });
}

/** A cancelled job ends before its attempts do, and those may still be writing the files of their inputs. */
export async function checkNoneStopping(context: ApiContext, spec: JobSpec): Promise<void> {
  for (const number of await readState(context.master, (state) => stoppingJobs(state, spec))) {
    for await (const job of sameJobs(context, spec, jobStates, number)) {
      if (job.number !== number) break;
      const message = `The tasks of job ${shortId(job.id)}, which runs the same map, are still being stopped.`;
      throw new SkeinError("conflict", message, { hint: "Try again shortly.", job: job.id });
    }
  }
}

function stoppingJobs({ workers, jobs }: State, { labels }: JobSpec): number[] {
  const active = new Set(workers.values().flatMap((worker) => worker.active.keys()));
  return [...active].filter((number) => {
    const job = jobs.peek(number);
    return job && job.ended !== "" && labelsOf(job)[resumeLabel] === labels[resumeLabel];
  });
}

function hasSameCode(one: MapSpec, other: MapSpec): boolean {
  const bundleOf = ({ code }: MapSpec) => code.kind === "function" && code.bundle;
  return bundleOf(one) === bundleOf(other) && hasSameContents(one, other);
}

async function jobWithAnyInput(
  context: ApiContext,
  spec: MapSpec & Pick<JobSpec, "after">,
  parts: readonly PartInput[],
  isExempt?: (other: JobJson) => boolean,
): Promise<JobJson | undefined> {
  let keys: readonly string[] | undefined;
  for await (const job of sameJobs(context, spec, liveStates)) {
    if (isExempt?.(job) || !hasSameCode(job.spec, spec) || isAfter(spec, job.id)) continue;
    keys ??= parts.flatMap((part) => inputsIn(spec.code, part)).map(({ key }) => key);
    if (await hasAnyInput(context, job, keys)) return job;
  }
  return undefined;
}

function isAfter({ after }: Pick<JobSpec, "after">, id: string): boolean {
  return after.some(({ job }) => job === id);
}

function stillRunning({ id, spec }: JobJson, outcome: string): SkeinError {
  const job = shortId(id);
  const attach =
    spec.code.kind === "command"
      ? "begin the command with `skein map --resume`"
      : `run \`skein output ${job} -f\``;
  const message = `Job ${job} is still running the same map, so inputs would run twice. ${outcome}`;
  const hint = `To attach to it, ${attach}. To start over, first run \`skein job cancel ${job}\`.`;
  return new SkeinError("conflict", message, { hint, job: id });
}
