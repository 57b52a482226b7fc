// skein logs JOB[/TASK]|SERVICE: prints task output, keeping stdout and stderr apart.

import type { Command } from "commander";
import type { Client } from "../../client/index.ts";
import type { Cli } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { parseServiceName, versionNumber } from "../services/service-name.ts";
import { parseSince } from "../point-in-time/time-flag.ts";
import { usageError } from "../text/errors.ts";
import { attemptOf, followTask, isMissing, writeRecord } from "../task-output/follow-task.ts";
import {
  mayHavePrinted,
  printedNothing,
  startedAttempts,
  type TaskAddress,
} from "../task-output/follow-task.ts";
import { hasNoLog, lostItsWorker } from "../../display/summary-text.ts";
import { shortId } from "../../text/format.ts";
import { showJobLines } from "../task-output/job-lines.ts";
import { clusterOptions, described, wholeNumber } from "../invocation/options.ts";
import { taskArgument } from "../invocation/id-arguments.ts";

interface LogsOptions extends ClusterOptions {
  readonly follow?: boolean;
  readonly attempt?: number;
  readonly version?: number;
  readonly step?: string;
  readonly stdout?: boolean;
  readonly stderr?: boolean;
  readonly grep?: string;
  readonly tail?: number;
  readonly since?: string;
  readonly limit: number;
}

export function defineLogs(logs: Command, cli: Cli): void {
  described(logs, "Print a task's output: its stdout on stdout, its stderr on stderr.", [
    "skein logs 4f2a -f",
    "skein logs 4f2a/17 --attempt 1",
    "skein logs 4f2a --step charge",
    "skein logs 4f2a --grep error --since 10m",
    "skein logs 4f2a/17 --stderr --tail 20",
    "skein logs web -f               follow a service across deploys",
    "skein logs web --version 4",
  ]);
  clusterOptions(
    logs
      .argument("<job[/task]>", "a task, job or service; logs are merged by timestamp")
      .option("-f, --follow", "keep printing until the task or job finishes")
      .option("--attempt <n>", "show this attempt (default: the latest)", wholeNumber(1))
      .option(
        "--version <n>",
        "show this version of a service (default: all running versions)",
        versionNumber,
      )
      .option("--step <name>", "only what this step printed, in all attempts")
      .option("--stdout", "only the task's stdout")
      .option("--stderr", "only the task's stderr, printed on stdout")
      .option("--grep <text>", "only lines that contain this exact text (case-sensitive)")
      .option("--tail <n>", "only the last n lines", wholeNumber(0, 10_000))
      .option("--since <time>", "only lines newer than 90s, 10m, 2h, 1d, or a date and time")
      .option("--limit <n>", "maximum number of lines for an entire job", wholeNumber(1), 100_000),
  ).action(async (text: string, options: LogsOptions, command: Command) => {
    const since = options.since === undefined ? undefined : parseSince(options.since, cli.io.now());
    const client = await cli.client(options);
    const { signal } = cli.io;
    const { attempt, follow = false, grep, limit, tail, version } = options;
    const lines = { attempt, follow, grep, limit, tail, since, stream: streamOf(options) };
    const hasLimit = command.getOptionValueSource("limit") !== "default";
    const service = parseServiceName(text);
    if (service) {
      if (options.step !== undefined)
        throw usageError("A service has no steps.", "Omit --step, or specify a job.");
      const { showServiceLines } = await import("../services/service-logs.ts");
      // A service never ends, so following it stops only at a limit that the user gave explicitly.
      const isEndless = follow && !hasLimit;
      return showServiceLines(
        client,
        { ...service, version: version ?? service.version },
        isEndless ? { ...lines, limit: Number.POSITIVE_INFINITY } : lines,
        cli,
      );
    }
    const name = taskArgument(text);
    if (version !== undefined)
      throw usageError("A job has no versions.", "Omit --version, or specify a service.");
    if (hasLimit && (name.task ?? options.step) !== undefined) {
      const hint = "For the last lines of a task or a step, use --tail.";
      throw usageError("--limit applies only to an entire job or a service.", hint);
    }
    if (name.task !== undefined) {
      return showOne(client, { job: name.job, task: name.task }, { ...options, since }, cli);
    }
    const job = await client.job(name.job, { signal });
    if (job.tasks === 1 && !hasLimit) {
      return showOne(client, { job: job.id, task: 0 }, { ...options, since }, cli);
    }
    if (options.step !== undefined) {
      const hint = `Specify one, as in \`skein logs ${shortId(job.id)}/0 --step NAME\`.`;
      throw usageError(`--step needs one task, but the job has ${job.tasks}.`, hint);
    }
    await showJobLines(client, job.id, lines, cli);
  });
}

type LogSelection = Omit<LogsOptions, "since"> & { readonly since: number | undefined };

type Stream = "stdout" | "stderr" | "both";

function streamOf({ stdout, stderr }: Pick<LogsOptions, "stdout" | "stderr">): Stream {
  return stdout === stderr ? "both" : stdout ? "stdout" : "stderr";
}

/** Returns false if there was no output. */
async function show(
  client: Client,
  { job, task }: TaskAddress,
  options: LogSelection,
  cli: Cli,
): Promise<boolean> {
  const { signal } = cli.io;
  const { attempt, follow = false, grep, tail, since, step } = options;
  const stream = streamOf(options);
  if (step !== undefined && attempt === undefined)
    return showAttempts(client, { job, task }, options, cli);
  if (follow && attempt === undefined && stream === "both" && !isSearch(options)) {
    await followTask(client, { job, task }, cli, signal);
    return true;
  }
  let some = false;
  try {
    const wanted = { attempt, follow, stream, signal, grep, tail, since, step } as const;
    for await (const record of client.logs(job, task, wanted)) {
      if (record.missing && !some && (await printedNothing(client, { job, task }, attempt, signal)))
        continue;
      some = true;
      // A stream requested on its own is data and goes to stdout. Notices about missing output do not.
      const asData = stream !== "both" && !record.missing;
      await writeRecord(asData ? { ...record, stream: "stdout" } : record, cli);
    }
  } catch (error) {
    const one = isMissing(error) && (await attemptOf(client, { job, task }, attempt, signal));
    if (!one || !(hasNoLog(one) || lostItsWorker(one))) throw error;
  }
  return some;
}

/** A step may have run in any attempt, and in several. */
async function showAttempts(
  client: Client,
  address: TaskAddress,
  options: LogSelection,
  cli: Cli,
): Promise<boolean> {
  const { signal } = cli.io;
  const attempts = options.follow
    ? startedAttempts(client, address, cli, signal)
    : (await client.task(address.job, address.task, { signal })).attempts;
  let some = false;
  for await (const one of attempts) {
    if (!mayHavePrinted(one)) continue;
    if (await show(client, address, { ...options, attempt: one.attempt }, cli)) some = true;
  }
  return some;
}

function isSearch({ grep, tail, since, step }: LogSelection): boolean {
  return (grep ?? tail ?? since ?? step) !== undefined;
}

async function showOne(
  client: Client,
  address: TaskAddress,
  options: LogSelection,
  cli: Cli,
): Promise<void> {
  if (await show(client, address, options, cli)) return;
  const searches = isSearch(options);
  const name = `${shortId(address.job)}/${address.task}`;
  const say = (text: string) => cli.say(cli.err.dim(text));
  const one = await attemptOf(client, address, options.attempt, cli.io.signal);
  if (one && lostItsWorker(one)) {
    const found = searches ? "no stored line matches" : "no output is stored";
    return say(
      `${name}: ${found}. Attempt ${one.attempt} lost its worker, and may have printed more.`,
    );
  }
  say(searches ? `${name}: no line matches.` : `${name} printed nothing.`);
}
