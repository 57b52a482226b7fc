// Submits a map with the options -j and --resume. A command's job is always submitted so that it can be resumed.

import { hash, randomUUID } from "node:crypto";
import { InvalidArgumentError, Option, type Command } from "commander";
import { mapKey } from "../../protocol/model/map-key.ts";
import { changesLabel, resumeLabel } from "../../protocol/compute/resume.ts";
import { limits } from "../../protocol/limits.ts";
import { ownTask } from "../../sdk/submit/command-calls.ts";
import type { Cli } from "../invocation/cli.ts";
import { wholeNumber } from "../invocation/options.ts";
import { jobsHint } from "../invocation/parallel-flags.ts";
import { usageError } from "../text/errors.ts";
import type { JobOptions } from "./job-options.ts";
import type { MapSubmit, MapWork, SubmitSettings } from "./map-work.ts";

export interface SubmitFlags extends JobOptions {
  readonly jobs?: number;
  readonly resume?: boolean;
  readonly allowChanges?: boolean;
  readonly joblog?: string | undefined;
}

/** Several heartbeats fit into the grace period, so that a resume does not consider the submitter of an open job dead. */
const heartbeatMs = limits.resumeSilenceMs / 5;

export function submitFlags(map: Command): Command {
  return map
    .addOption(
      new Option("-j, --jobs <n>", "run at most n of the job's tasks concurrently")
        .argParser(parseJobs)
        .conflicts(["concurrency", "holdKey"]),
    )
    .addOption(
      new Option(
        "--resume",
        "attach to the same job, or skip the inputs that have already succeeded",
      ).conflicts(["key", "unique"]),
    )
    .option("--allow-changes", "with --resume, keep the results from before a change");
}

function parseJobs(text: string): number {
  const hint = jobsHint(text);
  if (hint !== undefined) throw new InvalidArgumentError(hint);
  return wholeNumber(1, 1e6)(text);
}

export async function mapSubmit(cli: Cli, work: MapWork, flags: SubmitFlags): Promise<MapSubmit> {
  if (flags.allowChanges && !flags.resume)
    throw usageError("--allow-changes requires --resume.", "Add --resume, or omit this option.");
  const label = labelOf(work, flags);
  const allowing = flags.allowChanges && { [changesLabel]: "allowed" };
  const submit: MapSubmit = flags.resume
    ? await (await import("./resume-map.ts")).resumingSubmit(cli, work, flags)
    : (settings) => work.skein.map(work.task, work.sending.items, settings);
  return async (given) => {
    const settings = { ...given, ...limitOf(work, given, flags) };
    if (label === undefined) return submit(settings);
    let timer: NodeJS.Timeout | undefined;
    const sent = new AbortController();
    try {
      return await submit({
        ...settings,
        labels: { ...settings.labels, ...allowing, [resumeLabel]: label },
        onJob: (job) => {
          // The requests that send the inputs report any lasting error.
          const heartbeat = () => void job.view({ signal: sent.signal }).catch(() => {});
          timer = setInterval(heartbeat, heartbeatMs);
          settings.onJob?.(job);
        },
      });
    } finally {
      clearInterval(timer);
      sent.abort();
    }
  };
}

/** Returns undefined for a job that a later map must not find. */
export function labelOf(
  { skein, task }: Pick<MapWork, "skein" | "task">,
  flags: SubmitFlags,
): string | undefined {
  const without = (why: string, hint: string) => {
    if (flags.resume) throw usageError(`--resume ${why}.`, hint);
    return undefined;
  };
  if (!task.command && flags.resume)
    return without("is only for commands", "Use --cache to reuse a TypeScript task's results.");
  // A child and a job with a key must match their earlier submits, which may come from another directory or release.
  if (skein.client.hasPass)
    return without("cannot be used inside a task", "Omit it. A retried task resumes its children.");
  if (flags.key !== undefined) return undefined;
  if (Object.keys(flags.label ?? {}).length + (flags.allowChanges ? 2 : 1) > limits.labelsMax)
    return without("needs one of the job's labels", "Remove a label.");
  return digest([process.cwd(), task.command?.argv[0] ?? task.name]);
}

/**
 * Implements -j as a concurrency key that is unique to the job. A job has only one key, so if --rate or the task already
 * defines a key, -j uses that key.
 */
function limitOf({ skein, task }: MapWork, { concurrency }: SubmitSettings, flags: SubmitFlags) {
  const { jobs: limit, key } = flags;
  if (limit === undefined) return {};
  // A submit that is repeated, with --key or by a task's next attempt, must be identical to the first.
  const submit = key ?? (skein.client.hasPass ? ownTask() : randomUUID());
  const own = digest([submit, task.name, task.command?.argv]);
  const ofMap = task.policy.concurrency ? {} : { key: mapKey(own) };
  return { concurrency: { ...ofMap, ...concurrency, limit } };
}

function digest(parts: readonly unknown[]): string {
  return hash("sha256", JSON.stringify(parts)).slice(0, 32);
}
