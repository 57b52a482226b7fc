// skein results JOB: prints one line of JSON per result, in task order.

import type { Command } from "commander";
import { hasPartialStdout, outputTailBytes } from "../../protocol/data/command-result.ts";
import { toPlain } from "../../values/decode.ts";
import { visibleText } from "../../text/visible-text.ts";
import { lineageOf } from "../../sdk/results/whole.ts";
import type { Cli } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { plural, shortId, sizeText } from "../../text/format.ts";
import { clusterOptions, described, wholeNumber } from "../invocation/options.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import {
  closedBySilenceText,
  failedSteps,
  hasEnded,
  incompleteText,
  lostTasks,
} from "../text/job-text.ts";
import { wholeLines } from "../task-output/whole-lines.ts";
import { watchAttention } from "../task-output/attention.ts";
import { shownState } from "../../display/shown-states.ts";

interface ResultsOptions extends ClusterOptions {
  readonly follow?: boolean;
  readonly from: number;
  readonly whole?: boolean;
}

export function defineResults(results: Command, cli: Cli): void {
  const text =
    "Print a job's results in task order, one line of JSON each.\n" +
    "A task without a result prints null, so line n always belongs to task n.\n" +
    "A command's result has only the last 4 KiB of its stdout. `skein output` prints all of it.";
  described(results, text, [
    "skein results 4f2a | jq .",
    "skein results 4f2a -f > results.ndjson",
    "skein results 77aa --whole             77aa is a retry",
  ]);
  clusterOptions(
    results
      .argument("<job>", "job id, or a prefix of it", jobArgument)
      .option("-f, --follow", "wait for each result in order, until the job has finished")
      .option("--from <n>", "start at this task number", wholeNumber(0), 0)
      .option("--whole", "for a retry, merge in the results of the earlier jobs"),
  ).action(async (id: string, options: ResultsOptions) => {
    const client = await cli.client(options);
    const { signal } = cli.io;
    const { follow = false, from, whole = false } = options;
    const { id: full, kind } = await client.job(id, { signal });
    await using _attention = follow ? watchAttention(client, full, cli) : undefined;
    const lines = whole
      ? wholeLines(await lineageOf(client, full, { signal }), (job) =>
          client.results(job, { signal, follow }),
        )
      : client.results(full, { signal, from, follow });
    let skip = whole ? from : 0;
    let gone = 0;
    let partial = 0;
    let unusable: string | undefined;
    for await (const line of lines) {
      if (skip-- > 0) continue;
      const note = noteIn(line);
      if (note?.unusable !== undefined) unusable ??= note.unusable;
      else if (note?.gone) gone++;
      else if (kind === "command" && !note && hasPartialStdout(JSON.parse(line))) partial++;
      if (!cli.print(`${jsonOf(line)}\n`)) await cli.io.stdout.drained();
    }
    const job = await client.job(full, { signal });
    const short = shortId(job.id);
    if (partial > 0) sayPartial(short, partial, cli);
    if (unusable !== undefined) {
      cli.exitCode = exitCodes.failed;
      const text = `${cli.err.symbols.fail} A task of job ${short} succeeded, but its result could not be stored: ${visibleText(unusable)}`;
      cli.sayNext(text, ["its log", `skein logs ${short}`]);
    }
    if (gone > 0) {
      cli.exitCode = exitCodes.failed;
      const text = `${cli.err.symbols.fail} Job ${short} has ${plural(gone, "result")} whose data was freed or lost.`;
      cli.sayNext(text, ["what happened", `skein events --job ${short}`]);
    }
    if (job.closedBySilence) cli.say(`${cli.err.symbols.warn} ${closedBySilenceText(job)}`);
    if (job.incomplete) {
      cli.exitCode = exitCodes.failed;
      cli.say(incompleteText(job, cli.err));
    }
    if (!hasEnded(job)) {
      const left = job.tasks - job.counts.succeeded - lostTasks(job);
      const more = job.open ? ", and not all inputs have been sent" : "";
      const text = `Job ${short} is ${shownState(job)}: ${plural(left, "result")} pending${more}.`;
      cli.sayNext(text, ["all of them", `skein results ${short} -f${whole ? " --whole" : ""}`]);
    } else if (lostTasks(job) > 0) {
      cli.exitCode = exitCodes.failed;
      const lost = plural(lostTasks(job), "task");
      const text = `${cli.err.symbols.fail} ${lost} of job ${short} did not succeed.`;
      cli.sayNext(text, ...failedSteps(job));
    }
  });
}

function sayPartial(job: string, results: number, cli: Cli): void {
  const text = `${cli.err.symbols.warn} The stdout of ${plural(results, "result")} is incomplete: a result keeps only the last ${sizeText(outputTailBytes)}, as UTF-8 text.`;
  cli.sayNext(text, ["all output", `skein output ${job}`]);
}

/** With `gone`, the task succeeded, but its result is no longer there. With `unusable` too, it was never stored. */
function noteIn(line: string): { readonly gone?: true; readonly unusable?: string } | undefined {
  return line.startsWith("@") ? JSON.parse(line.slice(1)) : undefined;
}

/** A line that begins with "@" stands for a task without a result, or names stored bytes. */
function jsonOf(line: string): string {
  if (!line.startsWith("@")) return toPlain(line);
  const { stored } = JSON.parse(line.slice(1)) as { readonly stored?: unknown };
  return stored === undefined ? "null" : JSON.stringify({ stored });
}
