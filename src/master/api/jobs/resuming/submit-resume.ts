// Decides the submit of a resumed map (K17). It returns a job to share or to wait for, and otherwise creates one.
// Equal submits are decided one at a time, so the second finds the job of the first.

import { createHash } from "node:crypto";
import type { SubmitRequest } from "../../../../core/jobs/create.ts";
import { findKey } from "../../../../core/jobs/keys.ts";
import type { Submitted } from "../../../../core/jobs/submit.ts";
import { resumeLabel } from "../../../../protocol/compute/resume.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import type { Resume } from "../../../../protocol/job-spec.ts";
import { jobStates, type JobSpec } from "../../../../protocol/model.ts";
import { readState, type Accepted } from "../../../deciding/loop/propose.ts";
import type { Archive } from "../../../storage/archive/archive.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext } from "../../http/handler.ts";
import { liveStates } from "../filter-terms.ts";
import { checkNoneStopping, mapLock } from "./repeated-map.ts";
import { closeResumed } from "./reuse-results.ts";
import { hasSameContents, newlyExcluded, sameJobs } from "./same-jobs.ts";

export type AcceptedJob = Accepted<Submitted> & { readonly hasSameInputs?: boolean };

/** A short job may succeed before a simultaneous command has even started, which then needs no job of its own. */
const recentMs = 60_000;

export async function submitResume<Decision extends SubmitRequest>(
  context: ApiContext,
  decision: Decision,
  resume: Resume,
  create: (decision: Decision) => Promise<AcceptedJob>,
): Promise<AcceptedJob> {
  const { master, idLocks, clock } = context;
  const { spec, key } = decision;
  checkResumable(decision);
  const now = clock.wall();
  const isConcurrent = ({ ended, state }: JobJson) =>
    ended === null ||
    now - Date.parse(ended) < Math.max(resume.elapsedMs, state === "succeeded" ? recentMs : 0);
  const decide = async (): Promise<AcceptedJob> => {
    if (key && (await readState(master, (state) => findKey(state, key)))) return create(decision);
    const jobs = new Map<number, JobJson>();
    for await (const job of sameJobs(context, spec, liveStates)) jobs.set(job.number, job);
    // A job that ends between these reads is found by the second.
    const newest = await firstOf(sameJobs(context, spec, jobStates));
    if (newest) jobs.set(newest.number, newest);
    const concurrent = [...jobs.values()].filter(isConcurrent);
    // Even a first job waits for all its inputs. If a failure stopped it sooner, no other resume could recognize it.
    const resumed = { ...spec, resumes: newest?.id ?? "", ifClientGone: "cancel" } as const;
    const skipped = await skipFor(master.archive, concurrent, spec, resume);
    if (skipped) return skipped;
    await checkNoneStopping(context, spec);
    return create({ ...decision, spec: resumed, open: true });
  };
  const accepted = await idLocks.holding([mapLock(spec)], decide);
  if (!decision.open && !accepted.skipped) await closeResumed(context, accepted.job);
  return accepted;
}

/** Prefers a job with the same inputs, then one that may still get them, and then any that is unfinished. */
async function skipFor(
  archive: Archive,
  jobs: readonly JobJson[],
  spec: JobSpec,
  { inputsHash: wanted }: Resume,
): Promise<AcceptedJob | undefined> {
  const skip = ({ number }: JobJson) =>
    ({ ok: true, job: number, isNew: false, skipped: true }) as const;
  // Hashing needs a second pass over the inputs and their files, so the client first asks without a hash whether one is
  // needed.
  if (wanted === undefined) return jobs[0] && skip(jobs[0]);
  for (const job of jobs) {
    const mayShare =
      !job.open && !job.incomplete && (job.reason === null || job.state === "failed");
    const hasSameFiles =
      hasSameContents(job.spec, spec) && newlyExcluded(spec, job.spec).length === 0;
    if (mayShare && hasSameFiles && (await inputsHash(archive, job)) === wanted)
      return { ...skip(job), hasSameInputs: true };
  }
  const open = jobs.find((job) => job.open);
  if (open) return skip(open);
  const other = jobs.find((job) => job.ended === null);
  return other && { ...skip(other), hasSameInputs: false };
}

function checkResumable({ spec, parent }: SubmitRequest): void {
  const isMap = spec.code.kind === "command" && !spec.gang && resumeLabel in spec.labels;
  if (isMap && !parent && spec.unique === undefined) return;
  const message = `\`resume\` requires a command with the label ${resumeLabel} that is not a gang, a child or a unique job.`;
  throw new SkeinError("invalid", message, { hint: "Use `skein map --resume`." });
}

async function firstOf<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item;
  return undefined;
}

async function inputsHash(archive: Archive, { number, tasks }: JobJson): Promise<string> {
  const hash = createHash("sha256");
  for (let first = 0; first < tasks;) {
    const { bytes, count } = await archive.inputs(number, first, tasks - first);
    if (count === 0) break;
    hash.update(bytes);
    first += count;
  }
  return hash.digest("hex");
}
