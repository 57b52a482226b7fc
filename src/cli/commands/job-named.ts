// skein job change|send|delete: the commands for the jobs of an application.

import type { Command } from "commander";
import type { JobView, Client } from "../../client/index.ts";
import { fromNow, shortId, plural } from "../../text/format.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import {
  clusterOptions,
  described,
  jsonOption,
  wholeNumber,
  dryRunOption,
} from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";
import { exitCodes } from "../process/exit-codes.ts";
import type { DeletedView } from "../../protocol/apps/deleted-view.ts";
import type { BulkOptions } from "../invocation/bulk-jobs.ts";
import { bulkOptions } from "../invocation/lists.ts";
import { shownState } from "../../display/shown-states.ts";

interface ChangeOptions extends ClusterOptions {
  readonly at?: string;
  readonly delay?: string;
  readonly priority?: number;
}

export function defineChange(change: Command, cli: Cli): void {
  const about =
    "Change the start time or priority of a named job that is not running.\n" +
    "It keeps its ids. For a suspended job, only the priority can be changed.";
  described(change, about, [
    "skein job change 4f2a --at now",
    'skein job change 4f2a --at "2027-03-01 09:00"',
    "skein job change 4f2a --delay 2h --priority 10",
  ]);
  change
    .argument("<job>", "job id, or a prefix of it", jobArgument)
    .option("--at <time>", 'earliest start time: "2027-03-01 09:00", or now')
    .option("--delay <time>", "start after this delay, counted from now")
    .option("--priority <n>", "-1000 to 1000, higher first", wholeNumber(-1_000, 1_000));
  clusterOptions(jsonOption(change)).action(async (id: string, options: ChangeOptions) => {
    const body = { at: await timeOf(options, cli.io.now()), priority: options.priority };
    if (body.at === undefined && body.priority === undefined) {
      throw usageError("There is nothing to change.", "Specify --at, --delay or --priority.");
    }
    const client = await cli.client(options);
    const job = await client.changeJob(id, body, { signal: cli.io.signal });
    if (options.json) return cli.json(job);
    const text = `${cli.err.symbols.ok} Job ${shortId(job.id)} ${changedText(job, body, cli)}.`;
    cli.sayNext(text, ["see", `skein job get ${shortId(job.id)}`]);
  });
}

/** "now" is sent literally, so that the leader's clock determines the time. */
async function timeOf({ at, delay }: ChangeOptions, now: number): Promise<string | undefined> {
  if (at !== undefined && delay !== undefined) {
    throw usageError("--at cannot be combined with --delay.", "Specify only one of them.");
  }
  if (delay !== undefined) {
    const { parseDelay } = await import("../../protocol/units/duration.ts");
    // Clamp the delay so that it fits in a Date. The leader refuses much shorter delays anyway.
    const ms = Math.min(parseDelay(delay, "--delay"), 10 ** 13);
    return ms === 0 ? "now" : new Date(now + ms).toISOString();
  }
  if (at === undefined || at === "now") return at;
  const { parseDatedTime } = await import("../point-in-time/time-flag.ts");
  return parseDatedTime(at, "--at", now).toISOString();
}

function changedText(
  job: JobView,
  { at, priority }: { readonly at: string | undefined; readonly priority: number | undefined },
  cli: Cli,
): string {
  const now = cli.now();
  const isLater = at !== undefined && Date.parse(at) > now;
  const due = isLater ? `is due at ${at} (${fromNow(at, now)})` : "is due now";
  const rank = `has priority ${job.priority}`;
  if (at === undefined) return rank;
  return priority === undefined ? due : `${due}, and ${rank}`;
}

interface SendFlags extends ClusterOptions {
  readonly keepFirst?: boolean;
}

export function defineSend(send: Command, cli: Cli): void {
  const about =
    "Send an event to a job, which reads it with ctx.waitFor.\n" +
    "The exit code is 1 if the event arrives too late. Repeating it with another value is a conflict.";
  described(send, about, [
    "skein job send 4f2a approved",
    `skein job send 4f2a paid '{"cents": 1999}'`,
  ]);
  clusterOptions(
    jsonOption(send)
      .argument("<job>", "job id or a prefix of it, with /TASK if it has several tasks")
      .argument("<event>", "the name that the task waits for")
      .argument("[value]", "JSON or text (default: true)")
      .option("--keep-first", "succeed even if the job has this event with another value"),
  ).action(async (word: string, name: string, text: string | undefined, options: SendFlags) => {
    const [, prefix = word, task] = /^(.+)\/(\d+)$/.exec(word) ?? [];
    const id = jobArgument(prefix);
    const { exactJson, oneInput } = await import("../inputs/one-input.ts");
    const reading = { isCommand: false, say: (notice: string) => cli.say(notice) };
    const value = exactJson(text === undefined || oneInput(text, reading), "The value");
    const target = task === undefined ? "" : `,"task":${Number(task)}`;
    const body = `{"value":${value.text}${target}${options.keepFirst ? ',"keepFirst":true' : ""}}`;
    const client = await cli.client(options);
    const { pathOf } = await import("../../client/paths.ts");
    // `sendEvent` would round a 64-bit integer. The route's response is trusted, as it is there.
    const { outcome } = (await client.request(
      { method: "POST", path: pathOf("sendEvent", { job: id, name }), body },
      { signal: cli.io.signal },
    )) as Awaited<ReturnType<Client["sendEvent"]>>;
    if (outcome === "late") cli.exitCode = exitCodes.failed;
    if (options.json) return cli.json({ outcome });
    const { ok, warn } = cli.err.symbols;
    const [job, event] = [shortId(id), JSON.stringify(name)];
    const said = {
      accepted: `${ok} Job ${job} received the event ${event}.`,
      duplicate: `${warn} Job ${job} already received the event ${event}; the first value is kept.`,
      late: `${warn} The event ${event} arrived too late: the wait has timed out, or job ${job} has finished.`,
    };
    cli.sayNext(said[outcome], ["see", `skein job get ${job}`]);
  });
}

export function defineDelete(remove: Command, cli: Cli): void {
  const about =
    "Cancel a job, and delete it with its children and retries. No undo is run, and existing undo jobs are deleted too.\n" +
    "A filter spares a job whose retry it does not match or whose undo has not succeeded yet, and an ended job whose children have not finished.\n" +
    "Its inputs, results, steps and errors are permanently deleted. They remain in backups, and in the history for 9 days.";
  described(remove, about, [
    "skein job delete 4f2a",
    "skein job delete --filter label.customer=7 --dry-run",
    "skein job delete --filter label.customer=7 --expect 12",
  ]);
  const withIds = remove.argument("[job...]", 'ids, or "-" for ids on stdin');
  clusterOptions(jsonOption(dryRunOption(bulkOptions(withIds)))).action(
    (words: readonly string[], options: ClusterOptions & BulkOptions) => run(words, options, cli),
  );
}

async function run(words: readonly string[], options: ClusterOptions & BulkOptions, cli: Cli) {
  const { changeMatching, checkSelection } = await import("../invocation/bulk-jobs.ts");
  checkSelection(words, options);
  const client = await cli.client(options);
  const { signal } = cli.io;
  const { filter, dryRun = false, json } = options;
  if (filter !== undefined) {
    const ask: Parameters<typeof changeMatching>[2]["ask"] = (asked) =>
      client.deleteJobs(asked, { signal });
    return changeMatching(filter, options, { verb: "delete", done: "deleted", ask }, cli);
  }
  const { forEach, idsFrom } = await import("../invocation/bulk.ts");
  const refs = (await idsFrom(words, cli)).map(jobArgument);
  const items = await forEach(refs, cli, async (ref) => {
    // Resolve the id first: a mistyped id must be an error, and the request is only safe to repeat with a full id.
    const job = await client.job(ref, { signal, deletion: true });
    if (dryRun) {
      const what = `job ${shortId(job.id)} (${job.task}, ${shownState(job)})`;
      const others = othersText(job.deletion?.jobs ?? 1);
      if (!json) cli.say(`Would delete ${what}${others}.${takenAlongText(job)}`);
      return job;
    }
    const deleted = await client.deleteJob(job.id, { signal });
    if (!json) cli.say(`${cli.err.symbols.ok} ${deletedText(deleted, job)}`);
    return deleted;
  });
  if (json) cli.json({ dryRun, items });
}

function deletedText({ id, jobs, pending }: DeletedView, job: JobView): string {
  const later = pending > 0 ? " Its data is removed as soon as its attempts have stopped." : "";
  return `Job ${shortId(id)} was deleted${othersText(jobs)}.${takenAlongText(job)}${later}`;
}

function othersText(jobs: number): string {
  return jobs > 1 ? `, with ${plural(jobs - 1, "related job")}` : "";
}

function takenAlongText({ deletion }: JobView): string {
  const { runs = [], callerId } = deletion ?? {};
  const names = runs.map(
    ({ id, relation, state }) => `the ${relation} ${shortId(id)} (${state ?? "unfinished"})`,
  );
  const included = names.length > 0 ? ` That includes ${names.join(", ")}.` : "";
  if (callerId === undefined) return included;
  return `${included} The deletion releases the id ${visibleText(JSON.stringify(callerId))}, so an enqueue with it runs the task again.`;
}
