// skein output JOB: prints what `skein map` prints while it is attached to the job.

import type { Command } from "commander";
import type { JobView } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { shownState } from "../../protocol/states/shown-states.ts";
import { count, plural, shortId } from "../../protocol/text.ts";
import { readOutcomes } from "../../sdk/results/outcomes.ts";
import { Skein } from "../../sdk/skein.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { clusterOptions, described, outputFlags } from "../invocation/options.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { JobOutput, outputStep, type OutputFlags } from "../submit/job-output.ts";
import { noticeAsking } from "../task-output/say-asking.ts";
import { hasEnded, incompleteText } from "../text/job-text.ts";

interface OutputOptions extends ClusterOptions, OutputFlags {
  readonly follow?: boolean;
  readonly results?: boolean;
}

const about = `Print what \`skein map\` prints for a job, with the same exit code.

That is each command's entire output, or each TypeScript task's result as a line of JSON, in input order. Without -f, it stops at the first unfinished task and exits with 6.`;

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
  const size = job.open ? undefined : job.tasks;
  const output = new JobOutput(cli, skein, { ...shown, size, isChild: job.childOf !== undefined });
  if (job.retryOf !== null && !job.childOf) {
    const earlier = shortId(job.retryOf);
    const text = `Job ${shortId(job.id)} is a retry, so it has only the tasks that did not succeed in job ${earlier}.`;
    cli.sayNext(text, ["the others", `skein output ${earlier}`]);
  }
  const follow = options.follow === true || hasEnded(job);
  const over = new AbortController();
  const signal = AbortSignal.any([cli.io.signal, over.signal]);
  const noticing = noticeAsking(client, job.id, cli, signal);
  try {
    const outcomes = readOutcomes(client, job.id, { follow, signal }, (task, error) =>
      sayGone(`${shortId(job.id)}/${task}`, error, cli),
    );
    await output.follow(skein.job(job.id), signal, outcomes);
  } finally {
    over.abort();
    await noticing;
  }
  const now = hasEnded(job) ? job : await client.job(job.id, { signal: cli.io.signal });
  const { firstPending: printed } = output.watch;
  output.mentionFiles(job.id);
  if (now.ended === null || printed < now.tasks) {
    cli.exitCode = exitCodes.timeout;
    const text = `This is the output of the first ${count(printed)} of ${plural(now.tasks, "task")}, because job ${shortId(job.id)} was still ${shownState(job)}.`;
    cli.sayNext(text, outputStep(job.id, shown));
  } else {
    if (now.incomplete) {
      cli.exitCode = exitCodes.failed;
      cli.say(incompleteText(now, cli.err));
    }
    output.conclude(job.id, Date.parse(now.ended) - Date.parse(now.created));
  }
  output.repeatWarning();
}

/** Rethrows an error that the other tasks would meet too. */
function sayGone(task: string, error: unknown, cli: Cli): void {
  if (!(error instanceof SkeinError) || error.code !== "not_found") throw error;
  cli.exitCode = exitCodes.failed;
  cli.say(`${cli.err.symbols.fail} Task ${task}: ${error.message}`);
}
