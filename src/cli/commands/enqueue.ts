// skein enqueue TASK [INPUT]: enqueues one job of an app by its task's name, as a producer does.

import type { Command } from "commander";
import { namedJobsOf } from "../../client/named/over-client.ts";
import type { Enqueued, NamedJobOptions } from "../../client/named/types.ts";
import { toPlain } from "../../values/decode.ts";
import { encodeValue } from "../../values/encode.ts";
import { fitsStack } from "../../text/exact-json.ts";
import { parseDuration } from "../../protocol/units/sizes.ts";
import { isInCommand } from "../../sdk/submit/parent.ts";
import { shortId } from "../../text/format.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { exactJson, functionInput } from "../inputs/one-input.ts";
import type { Cli } from "../invocation/cli.ts";
import { clusterOptions, described, encodingFlag, jsonOption } from "../invocation/options.ts";
import { parseDatedTime } from "../point-in-time/time-flag.ts";
import { enqueueOnce } from "../submit/enqueue-once.ts";
import {
  cacheOptions,
  jobOptions,
  toSubmitOptions,
  type JobOptions,
} from "../submit/job-options.ts";
import { watchAttention } from "../task-output/attention.ts";
import { usageError } from "../text/errors.ts";
import { checkCache } from "../../protocol/compute/cache.ts";

interface EnqueueFlags extends ClusterOptions, JobOptions {
  readonly id?: string;
  readonly reuseId?: boolean;
  readonly keepFirst?: boolean;
  readonly at?: string;
  readonly encoding?: string;
  readonly wait?: boolean;
  readonly waitTimeout?: number;
}

/** A person would rather wait for an election than repeat the command. */
const callTimeout = "30s";

const about = `Enqueue a job by task name, and print the job id.

The task comes from createWorker or from --app. The input is plain JSON.
Anything else is sent as a string, and "-" reads the input from stdin.
With --id, the command is idempotent: an equal repeat returns the existing job.
Another input, tenant or time is a conflict, and so is a cancelled job.`;

export function defineEnqueue(enqueue: Command, cli: Cli): void {
  described(enqueue, about, [
    `skein enqueue order '{"id": 7}' --id 7`,
    `skein enqueue remind '{"user": 3}' --at "2027-03-01 09:00"`,
    "skein enqueue square 12 --wait",
    "skein enqueue import - --delay 5m --attempts 3 < rows.json",
  ]);
  enqueue
    .argument("<task>", "the name of a task that an app exports")
    .argument("[input]", "the task's input")
    .option("--id <id>", "your own id for the job; an equal repeat is not enqueued")
    .option("--reuse-id", "with --id: enqueue again if the job with that id has finished")
    .option("--keep-first", "with --id: return that job even if it differs or was cancelled")
    .option("--at <time>", 'earliest start time: "2027-03-01 09:00"')
    .option(...encodingFlag)
    .option("-w, --wait", "wait for the job, and print its result as JSON")
    .option("--wait-timeout <time>", "like --wait, but give up after this time", (text) =>
      parseDuration(text, "--wait-timeout"),
    );
  jobOptions(jsonOption(enqueue));
  for (const option of cacheOptions()) enqueue.addOption(option.hideHelp());
  enqueue.options.find(({ long }) => long === "--key")?.hideHelp();
  clusterOptions(enqueue).action((task: string, text: string | undefined, flags: EnqueueFlags) =>
    enqueueOne(task, text, flags, cli),
  );
}

async function enqueueOne(task: string, text: string | undefined, flags: EnqueueFlags, cli: Cli) {
  const settings = settingsOf(flags, cli);
  const value = await functionInput(text ?? "null", cli, flags.encoding);
  const input = exactJson(value, `The input of ${task}`);
  const client = await cli.client(flags);
  const call = { callTimeout, signal: cli.io.signal };
  // If no cluster is reachable, this fails with the usual advice, and the user knows that no job was created.
  await client.version({ signal: call.signal });
  const jobs = namedJobsOf(client, undefined, cli.io.env["TRACEPARENT"]);
  const send = (identifying?: NamedJobOptions) =>
    jobs.enqueue(task, input, { ...settings, ...identifying, ...call });
  const job = isInCommand()
    ? await enqueueOnce({ ...settings, task, input }, await cli.taskClient(), call.signal, send)
    : await send();
  if (!job.created) cli.say(existsText(task, job, flags));
  const { wait, waitTimeout: timeout } = flags;
  if (!wait && timeout === undefined) {
    if (flags.json) return cli.json({ task, ...job });
    cli.print(`${job.jobId}\n`);
    if (cli.io.stderr.isTTY)
      cli.raw(cli.steps([["state", `skein job get ${shortId(job.jobId)}`]], cli.err));
    return;
  }
  if (cli.io.stderr.isTTY)
    cli.say(`Waiting for job ${shortId(job.jobId)}. Ctrl-C leaves it running.`);
  await using _attention = watchAttention(client, job.jobId, cli);
  const result = await jobs.job(task, job.id).result({ ...call, timeout });
  const json = toPlain(encodeValue(result));
  if (flags.json)
    cli.json({
      task,
      ...job,
      state: "succeeded",
      result: fitsStack(json) ? JSON.parse(json) : json,
    });
  else cli.print(`${visibleText(json)}\n`);
}

function settingsOf(flags: EnqueueFlags, cli: Cli): NamedJobOptions {
  checkCache({ cache: flags.cache, code: { kind: "app" } });
  const { key, ...settings } = toSubmitOptions(flags);
  if (key !== undefined) throw usageError("Named jobs do not support --key.", "Use --id instead.");
  if (flags.at !== undefined && flags.delay !== undefined) {
    throw usageError("--at cannot be combined with --delay.", "Specify only one of them.");
  }
  if (flags.overlap === "skip" && (flags.wait || flags.waitTimeout !== undefined)) {
    throw usageError("--overlap skip may leave no job to wait for.", "Specify only one of them.");
  }
  const { id, reuseId, keepFirst, at } = flags;
  if (reuseId && id === undefined) throw usageError("--reuse-id requires --id.", "Specify the id.");
  if (keepFirst && id === undefined)
    throw usageError("--keep-first requires --id.", "Specify the id.");
  // "now" is sent literally, so that the leader's clock determines the time.
  const isDated = at !== undefined && at !== "now";
  return {
    ...settings,
    id,
    reuseId,
    keepFirst,
    at: isDated ? parseDatedTime(at, "--at", cli.io.now()) : at,
  };
}

function existsText(
  task: string,
  { jobId, skipped, state }: Enqueued,
  { id }: EnqueueFlags,
): string {
  const same = id === undefined ? "was enqueued by an earlier try" : "already has this id";
  const has = skipped ? "has the same unique name" : `(${task}) ${same}`;
  return `Job ${shortId(jobId)} ${has}, so no new job was created. Its state is ${state}.`;
}
