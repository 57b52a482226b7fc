// Makes a command's repeated `detached` submit return its earlier job (F3).
//
// With a task token, the submit carries a key, which the leader adds to the task's receipts in the commit that creates the
// job. Without one, the cluster does not know the task, so the submit has an idempotency key instead. That is weaker: it
// expires after a day, and a manual retry is another job and so derives another key.

import { hash } from "node:crypto";
import type { Client, JobSpecInput } from "../../client/index.ts";
import { retainedJob } from "../../client/retained-job.ts";
import { resumeLabel } from "../../protocol/compute/resume.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { outsideSteps, stepWith } from "../../protocol/model/steps.ts";
import type { Receipt } from "../multiplexing/registry.ts";
import { findReceipt, ownTask, withCallKey } from "./command-calls.ts";

export interface DetachedSubmit {
  readonly spec: JobSpecInput;
  readonly lines: string | Uint8Array;
  /** More inputs follow, which are not known yet. */
  readonly isOpen: boolean;
  readonly signal: AbortSignal | undefined;
}

/** The job of an earlier attempt. It counts as skipped, so that nothing is sent to it and no signal cancels it. */
export type EarlierJob = Receipt & { readonly skipped: true };

/** What identifies a submit to the leader. */
export interface SubmitIdentity {
  readonly step?: string | undefined;
  readonly key?: string | undefined;
}

type Send<Job> = (identity: SubmitIdentity) => Promise<Job>;

export function submitOnce<Job extends Receipt>(
  client: Client,
  submit: DetachedSubmit,
  send: Send<Job>,
): Promise<Job | EarlierJob> {
  const once = client.hasPass ? onceByReceipt : onceByKey;
  return withCallKey(identityOf(submit), "--key", (call) => once(client, submit, call, send));
}

/** As for a child, the options that only schedule, limit or retry the job may vary between attempts. */
function identityOf({ spec, lines, isOpen }: DetachedSubmit): string {
  const { task, code, gang, cache, tenant, namespace, queue, unique, after } = spec;
  // The directory from which a map or a layer was sent differs between attempts.
  const { [resumeLabel]: _directory, ...labels } = spec.labels ?? {};
  const environment = spec.environment?.layers.map(({ files, prepare }) => [files, prepare]);
  const { required, preferred } = spec.needs ?? {};
  const what = [task, code, environment, gang, cache, labels, tenant, namespace, unique];
  const whereAndWhen = [queue, required, preferred, after];
  return `${JSON.stringify([what, whereAndWhen, isOpen])}\n${Buffer.from(lines).toString()}`;
}

async function onceByReceipt<Job>(
  client: Client,
  submit: DetachedSubmit,
  call: string,
  send: Send<Job>,
): Promise<Job | EarlierJob> {
  const id = await findReceipt(client, call, submit.signal);
  const earlier = id === undefined ? undefined : await reuse(client, submit, id);
  return earlier ?? send({ step: stepWith(outsideSteps, "receipt", call) });
}

async function onceByKey<Job extends Receipt>(
  client: Client,
  submit: DetachedSubmit,
  call: string,
  send: Send<Job>,
): Promise<Job | EarlierJob> {
  // A cancelled job keeps its key, so its replacement needs the next one.
  for (let replaced = 0; ; replaced++) {
    const key = hash("sha256", `${ownTask()}/${call}+${replaced}`);
    const job = await send({ key }).catch(idOfKeysJob);
    if (typeof job !== "string" && (job.isNew !== false || job.skipped)) return job;
    const earlier = await reuse(client, submit, typeof job === "string" ? job : job.id);
    if (earlier) return earlier;
  }
}

/** The key covers the job's identity, so the leader has found a difference only in options that may vary. */
function idOfKeysJob(error: unknown): string {
  const id = error instanceof SkeinError && error.code === "key_reused" && error.details.job;
  if (!id) throw error;
  return id;
}

/** Resolves to undefined if the earlier job was cancelled, and so is to be replaced. */
async function reuse(
  client: Client,
  { isOpen, signal }: DetachedSubmit,
  id: string,
): Promise<EarlierJob | undefined> {
  const view = await retainedJob(client, id, signal);
  if (view?.state === "cancelled" && !view.incomplete) return undefined;
  if (isOpen) throw unknownInputs(id);
  const { state = "waiting", tasks = 0 } = view ?? {};
  return { id, state, tasks, isNew: false, skipped: true };
}

/** A new job could repeat work, and the earlier one could lack some. */
function unknownInputs(job: string): SkeinError {
  const message = `This command has already submitted this detached map, as ${job}. Its inputs are too many to compare.`;
  const hint =
    "Submit it with --key, so that the cluster compares the inputs, or without --detach. To submit everything again, retry this job with --from-start.";
  return new SkeinError("conflict", message, { hint });
}
