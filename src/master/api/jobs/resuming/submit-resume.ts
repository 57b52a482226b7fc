// Decides the submit of a resumed map (K17). It returns the same job if that is unfinished, and otherwise creates one.
// Equal submits take turns, so the second finds the job of the first.

import { createHash } from "node:crypto";
import type { SubmitRequest } from "../../../../core/jobs/create.ts";
import { findKey } from "../../../../core/jobs/keys.ts";
import type { Submitted } from "../../../../core/jobs/submit.ts";
import { resumeLabel } from "../../../../protocol/compute/resume.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import { jobStates } from "../../../../protocol/model.ts";
import { readState, type Accepted } from "../../../deciding/loop/propose.ts";
import type { Archive } from "../../../storage/archive/archive.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext } from "../../http/handler.ts";
import { liveStates } from "../list.ts";
import { closeResumed } from "./reuse-results.ts";
import { sameJobs } from "./same-jobs.ts";

/** `inputsHash` lets the client of a skipped submit compare its inputs with those of the job. */
export type AcceptedJob = Accepted<Submitted> & { readonly inputsHash?: string };

/** A short job may succeed before a simultaneous submit arrives, which then needs no job of its own. */
const recentMs = 60_000;

export async function submitResume<Decision extends SubmitRequest>(
  context: ApiContext,
  decision: Decision,
  create: (decision: Decision) => Promise<AcceptedJob>,
): Promise<AcceptedJob> {
  const { master, idLocks, clock } = context;
  const { resumes: compared, ...fresh } = decision.spec;
  checkResumable(decision);
  const decide = async (): Promise<AcceptedJob> => {
    const { key } = decision;
    if (key && (await readState(master, (state) => findKey(state, key)))) return create(decision);
    // A job that ends between these reads is found by the second.
    const unfinished = await firstOf(sameJobs(context, fresh, liveStates));
    const job = unfinished ?? (await firstOf(sameJobs(context, fresh, jobStates)));
    if (!job) return create({ ...decision, spec: fresh });
    const isRecent = job.ended !== null && clock.wall() - Date.parse(job.ended) < recentMs;
    if (job.ended === null || (job.state === "succeeded" && isRecent && job.id !== compared)) {
      const skipped = { ok: true, job: job.number, isNew: false, skipped: true } as const;
      return job.open ? skipped : { ...skipped, inputsHash: await inputsHash(master.archive, job) };
    }
    const spec = { ...fresh, resumes: job.id, ifClientGone: "cancel" } as const;
    return create({ ...decision, spec, open: true });
  };
  const lock = `/resume ${fresh.by} ${fresh.labels[resumeLabel]}`;
  return idLocks.holding([lock], async () => {
    const accepted = await decide();
    // The next submit can attach only to a closed job. If it had to come back, the job might have failed by then.
    if (!decision.open && !accepted.skipped) await closeResumed(context, accepted.job);
    return accepted;
  });
}

function checkResumable({ spec, parent }: SubmitRequest): void {
  const isMap = spec.code.kind === "command" && !spec.gang && resumeLabel in spec.labels;
  if (isMap && !parent && spec.unique === undefined) return;
  const message = `\`resumes\` requires a command with the label ${resumeLabel} that is not a gang, a child or a unique job.`;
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
