// `skein map --resume` (K17). The leader finds the earlier jobs and reuses their results. If one of them is concurrent,
// it returns that job instead, and this file attaches to it, waits for it or cancels it.

import { createHash } from "node:crypto";
import type { Client, JobSpecInput, JobView, SubmittedView } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { resumeLabel } from "../../protocol/compute/resume.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { isTerm, labelPrefix } from "../../protocol/filter-fields.ts";
import type { Resume } from "../../protocol/job-spec.ts";
import { limits } from "../../protocol/limits.ts";
import { splitLines } from "../../protocol/lines.ts";
import { count, plural, shortId } from "../../text/format.ts";
import { fileMaker } from "../../sdk/results/outcomes.ts";
import { Skein } from "../../sdk/skein.ts";
import { PartBuilder } from "../../sdk/submit/inputs.ts";
import type { Cli } from "../invocation/cli.ts";
import { watchAttention } from "../task-output/attention.ts";
import { usageError } from "../text/errors.ts";
import { checkResume } from "./check-resume.ts";
import type { MapSubmit, MapWork, SubmitSettings } from "./map-work.ts";

const pollMs = 500;

/** Reads all inputs first, because the submit may have to be repeated. */
export async function resumingSubmit(
  cli: Cli,
  given: MapWork,
  {
    allowChanges,
    joblog,
  }: { readonly allowChanges?: boolean; readonly joblog?: string | undefined },
): Promise<MapSubmit> {
  const startedAt = performance.now();
  const items: unknown[] = [];
  for await (const item of given.inputs.items) {
    if (items.push(item) <= limits.resumeTasksMax) continue;
    const message = `--resume accepts at most ${count(limits.resumeTasksMax)} inputs.`;
    throw usageError(message, "Resume them in several parts.");
  }
  const work = { ...given, inputs: { ...given.inputs, items, size: items.length } };
  const { skein } = work;
  return async (settings) => {
    const { signal, onJob } = settings;
    let hash: string | undefined;
    const resume = () => ({
      elapsedMs: Math.floor(performance.now() - startedAt),
      inputsHash: hash,
    });
    let isChecked = false;
    const check = async (spec: JobSpecInput) => {
      if (allowChanges ?? isChecked) return;
      const lines = () => inputLines(work, signal);
      await checkResume(cli, { client: skein.client, spec, lines, joblog, signal });
      isChecked = true;
    };
    for (;;) {
      const job = await submitOnce(cli, work, settings, resume, check);
      if (!job.skipped) {
        cli.say(skippedText(job));
        return skein.job(job.id);
      }
      if (job.hasSameInputs) {
        if (job.state !== "succeeded") cli.say(attachedText(job));
        cli.say(skippedText(job));
        const same = skein.job(job.id);
        onJob?.(same);
        return same;
      }
      // The job that it waits for adds results.
      isChecked = hash === undefined;
      if (hash === undefined) hash = await inputsHash(work, signal);
      else if (job.hasSameInputs === undefined) await awaitInputs(cli, skein.client, job, settings);
      else if (job.ended === null) await awaitEnd(cli, skein, job, signal);
    }
  };
}

/** The SDK has no option for this. The view of a new job is from just before its first task could start. */
async function submitOnce(
  cli: Cli,
  work: MapWork,
  settings: SubmitSettings,
  resume: () => Resume,
  check: (spec: JobSpecInput) => Promise<void>,
): Promise<SubmittedView> {
  const { client } = work.skein;
  let job: SubmittedView | undefined;
  const resuming: Client = {
    ...client,
    submit: async (body, options) => {
      if (!("head" in body)) throw new TypeError("a map sends its inputs as lines");
      await check(body.head.spec);
      const head = { ...body.head, resume: resume() };
      return (job = await client.submit({ ...body, head }, options));
    },
    close: async (...args) => (job = await client.close(...args)),
  };
  const { items } = await work.send(work.inputs);
  // Until it is closed, it cancels the job if the signal is aborted.
  await using skein = new Skein(resuming, async () => {});
  await skein.map(work.task, items, {
    ...settings,
    onJob: ({ id }) => {
      if (!job?.skipped) settings.onJob?.(work.skein.job(id));
    },
  });
  if (!job) throw new TypeError("the map was not submitted");
  return job.skipped ? job : await awaitCopy(cli, client, job, settings.signal);
}

/** The leader long-polls each close request until the copy is done, or for a few seconds. */
async function awaitCopy(cli: Cli, client: Client, submitted: JobView, signal: AbortSignal) {
  let job = submitted;
  if (job.open) cli.say(`Copying the earlier results into job ${shortId(job.id)}.`);
  while (job.open) job = await client.close(job.id, {}, { signal });
  return job;
}

/** Waits until the job is closed. If its submitter is gone, it cancels the job once nothing is left to run. */
async function awaitInputs(
  cli: Cli,
  client: Client,
  { id }: JobView,
  { labels, signal }: SubmitSettings,
): Promise<void> {
  // A request that names the job would count as a sign of life from its submitter.
  const sameLabel = isTerm(labelPrefix + resumeLabel, labels?.[resumeLabel] ?? "");
  // `state:open` would miss an open job whose tasks are running.
  const filter = `${sameLabel} state:unfinished`;
  for (let polls = 0; ; polls++) {
    await delay(pollMs, signal);
    const { items } = await client.jobs({ filter }, { signal });
    const job = items.find((one) => one.id === id);
    if (!job?.open) return;
    const isAbandoned = (job.silentMs ?? 0) >= limits.resumeSilenceMs;
    if (isAbandoned && job.counts.ready + job.counts.assigned === 0) {
      const reason = "its client stopped before it had sent all inputs";
      await client.cancelJob(id, { reason }, { signal });
      return cli.say(`Job ${shortId(id)} was cancelled, because ${reason}.`);
    }
    if (polls === 0) sayWaiting(cli, job, "has not received all its inputs");
  }
}

async function* inputParts({ skein, task, inputs, send }: MapWork, signal: AbortSignal) {
  const builder = new PartBuilder(task, fileMaker(skein.client));
  for await (const item of (await send(inputs)).items) {
    signal.throwIfAborted();
    await builder.add(item);
    while (builder.full) yield builder.take();
  }
  yield builder.take();
}

async function inputsHash(work: MapWork, signal: AbortSignal): Promise<string> {
  const hash = createHash("sha256");
  for await (const { body } of inputParts(work, signal)) hash.update(body);
  return hash.digest("hex");
}

async function* inputLines(work: MapWork, signal: AbortSignal): AsyncGenerator<Buffer> {
  for await (const { body, tasks } of inputParts(work, signal)) {
    const bytes = Buffer.from(body);
    const offsets = splitLines(bytes, tasks);
    for (let i = 0; i < tasks; i++) yield bytes.subarray(offsets[i], (offsets[i + 1] ?? 1) - 1);
  }
}

async function awaitEnd(cli: Cli, skein: Skein, job: JobView, signal: AbortSignal): Promise<void> {
  sayWaiting(cli, job, job.reason === null ? "has other inputs" : "is being stopped");
  await using _attention = watchAttention(skein.client, job.id, cli);
  try {
    await skein.job(job.id).wait({ signal });
  } catch (error) {
    // A job that was deleted meanwhile has ended too.
    if (!(error instanceof SkeinError && error.code === "not_found")) throw error;
  }
}

function sayWaiting(cli: Cli, { id }: JobView, why: string): void {
  const job = shortId(id);
  cli.sayNext(
    `Waiting for job ${job}, which runs the same command but ${why}.`,
    ["state", `skein job get ${job}`],
    ["cancel", `skein job cancel ${job}`],
  );
}

function attachedText({ id, ended }: JobView): string {
  const state = ended === null ? "is still running. It keeps its own options" : "has just failed";
  return `Attached to job ${shortId(id)}, which has the same inputs and ${state}.`;
}

function skippedText({ counts: { succeeded }, tasks }: JobView): string {
  const why =
    succeeded > 0
      ? "that had already succeeded"
      : "because none has succeeded with the same directory, command, input text, owner, files and environment, which includes your conda or Python environment with --here";
  return `Skipped ${count(succeeded)} of ${plural(tasks, "input")} ${why}.`;
}
