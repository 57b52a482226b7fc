// Makes a command's repeated `detached` submit return its earlier job (F3). The submit carries a key, which the leader
// adds to the task's receipts in the commit that creates the job.

import type { Client, JobSpecInput, JobView } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { outsideSteps, stepWith } from "../../protocol/model/steps.ts";
import type { Receipt } from "../multiplexing/registry.ts";
import { findReceipt, withCallKey } from "./command-calls.ts";

export interface DetachedSubmit {
  readonly spec: JobSpecInput;
  readonly lines: string | Uint8Array;
  /** More inputs follow, which are not known yet. */
  readonly isOpen: boolean;
  readonly signal: AbortSignal | undefined;
}

/** The job of an earlier attempt. It counts as skipped, so that nothing is sent to it and no signal cancels it. */
export type EarlierJob = Receipt & { readonly skipped: true };

export function submitOnce<Job>(
  client: Client,
  submit: DetachedSubmit,
  send: (step: string) => Promise<Job>,
): Promise<Job | EarlierJob> {
  const { isOpen, signal } = submit;
  return withCallKey(identityOf(submit), "--key", async (key) => {
    const sendNew = () => send(stepWith(outsideSteps, "receipt", key));
    const id = await findReceipt(client, key, signal);
    if (id === undefined) return sendNew();
    const view = await viewOf(client, id, signal);
    if (view?.state === "cancelled" && !view.incomplete) return sendNew();
    if (isOpen) throw unknownInputs(id);
    const { state = "waiting", tasks = 0 } = view ?? {};
    return { id, state, tasks, isNew: false, skipped: true };
  });
}

/** As for a child, the options that only schedule, limit or retry the job may vary between attempts. */
function identityOf({ spec, lines, isOpen }: DetachedSubmit): string {
  const { task, code, gang, cache, labels, tenant, namespace, queue, unique, after } = spec;
  // The directory from which a layer was sent differs between attempts.
  const environment = spec.environment?.layers.map(({ files, prepare }) => [files, prepare]);
  const { required, preferred } = spec.needs ?? {};
  const what = [task, code, environment, gang, cache, labels, tenant, namespace, unique];
  const whereAndWhen = [queue, required, preferred, after];
  return `${JSON.stringify([what, whereAndWhen, isOpen])}\n${Buffer.from(lines).toString()}`;
}

/** Resolves to undefined if the job is no longer retained. */
function viewOf(client: Client, id: string, signal?: AbortSignal): Promise<JobView | undefined> {
  return client.job(id, { signal }).catch((error: unknown) => {
    if (error instanceof SkeinError && error.code === "not_found") return undefined;
    throw error;
  });
}

/** A new job could repeat work, and the earlier one could lack some. */
function unknownInputs(job: string): SkeinError {
  const message = `This command has already submitted this detached map, as ${job}. Its inputs are too many to compare.`;
  const hint =
    "Submit it with --key, so that the cluster compares the inputs, or without --detach. To submit everything again, retry this job with --from-start.";
  return new SkeinError("conflict", message, { hint });
}
