// skein output JOB: prints what `skein map` prints while it is attached to the job.

import type { Command } from "commander";
import type { Client, JobView } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { shownState } from "../../display/shown-states.ts";
import { count, plural, shortId } from "../../text/format.ts";
import { readOutcomes } from "../../sdk/results/outcomes.ts";
import { lineageOf, wholeOutcomes } from "../../sdk/results/whole.ts";
import { Skein } from "../../sdk/skein.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { clusterOptions, described, outputFlags } from "../invocation/options.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { JobOutput, outputStep, type OutputFlags } from "../submit/job-output.ts";
import type { TaskAddress } from "../task-output/follow-task.ts";
import { watchAttention } from "../task-output/attention.ts";
import { closedBySilenceText, hasEnded, incompleteText } from "../text/job-text.ts";

interface OutputOptions extends ClusterOptions, OutputFlags {
  readonly follow?: boolean;
  readonly results?: boolean;
}

const about = `Print what \`skein map\` prints for a job, with the same exit code.

That is each command's entire output, or each TypeScript task's result as a line of JSON, in input order. Without -f, it stops at the first unfinished task and exits with 6. For a retry, it includes the tasks that succeeded in the earlier jobs.`;

export function defineOutput(output: Command, cli: Cli): void {
  described(output, about, [
    "skein output 4f2a -f > sweep.txt",
    "skein output 4f2a --tag | grep error",
    "skein output 4f2a --joblog tasks.tsv > /dev/null",
  ]);
  output
    .argument("<job>", "job id, or a prefix of it", jobArgument)
    .option("-f, --follow", "keep printing until the job has finished")
    .option("--results", "for a command that a module defines: print lines of JSON, as map does");
  clusterOptions(outputFlags(output)).action(async (id: string, options: OutputOptions) => {
    const skein = new Skein(await cli.client(options), async () => {});
    await printJob(skein, await skein.client.job(id, { signal: cli.io.signal }), options, cli);
  });
}

async function printJob(skein: Skein, job: JobView, options: OutputOptions, cli: Cli) {
  const { client } = skein;
  const isCommand = job.kind === "command";
  const shows = isCommand && !options.results ? "output" : "results";
  const shown = { ...options, shows, isCommand } as const;
  const lineage = await retriedJobs(client, job, cli);
  const original =
    lineage[0] === job.id ? undefined : await client.job(lineage[0], { signal: cli.io.signal });
  const size = original?.tasks ?? (job.open ? undefined : job.tasks);
  const output = new JobOutput(cli, skein, { ...shown, size, isChild: job.childOf !== undefined });
  const follow = options.follow === true || hasEnded(job);
  const over = new AbortController();
  const signal = AbortSignal.any([cli.io.signal, over.signal]);
  const attention = watchAttention(client, job.id, cli);
  try {
    const outcomes = latestOutcomes(client, lineage, { follow, signal }, cli);
    await output.follow(skein.job(job.id), signal, outcomes);
  } finally {
    over.abort();
    await attention[Symbol.asyncDispose]();
  }
  const now = hasEnded(job) ? job : await client.job(job.id, { signal: cli.io.signal });
  const { firstPending: printed } = output.watch;
  const { tasks } = original ?? now;
  output.mentionFiles(job.id);
  if (now.ended === null || printed < tasks) {
    cli.exitCode = exitCodes.timeout;
    const text = `This is the output of the first ${count(printed)} of ${plural(tasks, "task")}, because job ${shortId(job.id)} was still ${shownState(job)}.`;
    cli.sayNext(text, outputStep(job.id, shown));
  } else {
    if (now.closedBySilence) cli.say(`${cli.err.symbols.warn} ${closedBySilenceText(now)}`);
    if (now.incomplete) {
      cli.exitCode = exitCodes.failed;
      cli.say(incompleteText(now, cli.err));
    }
    output.conclude(job.id, Date.parse(now.ended) - Date.parse(now.created));
    await output.nameFailingWorkers(cli.io.signal);
  }
  if (output.failedTask) await sayUnsent(client, output.failedTask, cli);
  await output.mentionKept(job.id);
}

/** The original job and its retries, up to this one. A child that runs again has all its tasks itself. */
async function retriedJobs(client: Client, job: JobView, cli: Cli): ReturnType<typeof lineageOf> {
  if (job.retryOf === null || job.childOf) return [job.id];
  try {
    return await lineageOf(client, job.id, { signal: cli.io.signal });
  } catch (error) {
    if (!(error instanceof SkeinError) || error.code !== "not_found") throw error;
    cli.exitCode = exitCodes.failed;
    cli.say(`${cli.err.symbols.fail} ${error.message} Only the retried tasks are printed.`);
    return [job.id];
  }
}

async function* latestOutcomes(
  client: Client,
  lineage: readonly string[],
  reading: { readonly follow: boolean; readonly signal: AbortSignal },
  cli: Cli,
) {
  const outcomesOf = (job: string) =>
    readOutcomes(client, job, reading, (task, error) =>
      sayGone(`${shortId(job)}/${task}`, error, cli),
    );
  for await (const outcome of wholeOutcomes(lineage, outcomesOf)) {
    // An earlier failure is not final while its retry is unfinished.
    const isFinal = outcome.state === "succeeded" || outcome.ranAs?.job === lineage.at(-1);
    if (isFinal || reading.follow) yield outcome;
  }
}

/** Reports a task whose output is gone. Rethrows an error that would affect the other tasks too. */
function sayGone(task: string, error: unknown, cli: Cli): void {
  if (!(error instanceof SkeinError) || error.code !== "not_found") throw error;
  cli.exitCode = exitCodes.failed;
  cli.say(`${cli.err.symbols.fail} Task ${task}: ${error.message}`);
}

async function sayUnsent(client: Client, { job, task }: TaskAddress, cli: Cli): Promise<void> {
  // The output is complete, so a failure of this extra read is not an error.
  const view = await client.task(job, task, { signal: cli.io.signal }).catch(() => undefined);
  if (view) cli.raw((await import("../submit/unsent-files.ts")).missingFilesAdvice(view, cli));
}
