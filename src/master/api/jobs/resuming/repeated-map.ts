// Refuses a `skein map` that would run an input again while an earlier job of the same map still runs (K17).
//
// Only the inputs that come with the submit are compared. Refusing a later part would leave the map half done.

import type { SubmitRequest } from "../../../../core/jobs/create.ts";
import { findKey } from "../../../../core/jobs/keys.ts";
import { labelsOf } from "../../../../core/jobs/kinds.ts";
import type { State } from "../../../../core/state.ts";
import { resumeLabel } from "../../../../protocol/compute/resume.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import { limits } from "../../../../protocol/limits.ts";
import { jobStates, type JobSpec } from "../../../../protocol/model.ts";
import { shortId } from "../../../../text/format.ts";
import { readState } from "../../../deciding/loop/propose.ts";
import type { Archive } from "../../../storage/archive/archive.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext } from "../../http/handler.ts";
import { liveStates } from "../filter-terms.ts";
import { inputsFrom, inputsIn, tasksAtOnce } from "./earlier-tasks.ts";
import { hasSameContents, sameJobs } from "./same-jobs.ts";

/** A child, and a job with a key or a unique name, have their own rules for a repeat. */
export function mayRepeatMap({ spec, parent, key }: SubmitRequest): boolean {
  return resumeLabel in spec.labels && !parent && spec.unique === undefined && key?.kind !== "user";
}

/** Submits that hold this lock are decided one at a time, so the second finds the job of the first. */
export function mapLock({ by, labels }: JobSpec): string {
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
    let own: ReadonlySet<string> | undefined;
    for await (const job of sameJobs(context, spec, liveStates)) {
      if (!hasSameCode(job.spec, spec) || spec.after.some((one) => one.job === job.id)) continue;
      own ??= new Set(parts.flatMap((part) => inputsIn(spec.code, part)).map((one) => one.key));
      if (await hasAnyInput(master.archive, job, own)) throw stillRunning(job);
    }
    await checkNoneStopping(context, spec);
    return create();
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

function hasSameCode(one: JobSpec, other: JobSpec): boolean {
  const bundleOf = ({ code }: JobSpec) => code.kind === "function" && code.bundle;
  return bundleOf(one) === bundleOf(other) && hasSameContents(one, other);
}

async function hasAnyInput(archive: Archive, job: JobJson, wanted: ReadonlySet<string>) {
  for (let from = 0; from < Math.min(job.tasks, limits.resumeTasksMax);) {
    const inputs = await inputsFrom(archive, job, from, tasksAtOnce);
    if (inputs.length === 0) break;
    if (inputs.some(({ key }) => wanted.has(key))) return true;
    from += inputs.length;
  }
  return false;
}

function stillRunning({ id, spec }: JobJson): SkeinError {
  const job = shortId(id);
  const attach =
    spec.code.kind === "command"
      ? "begin the command with `skein map --resume`"
      : `run \`skein output ${job} -f\``;
  const message = `Job ${job} is still running the same map, so inputs would run twice. Nothing was submitted.`;
  const hint = `To attach to it, ${attach}. To start over, first run \`skein job cancel ${job}\`.`;
  return new SkeinError("conflict", message, { hint, job: id });
}
