// skein job change|send|delete, and the steps that `skein job get` shows: what the jobs of an application need.

import type { Command } from "commander";
import { wholeSteps } from "../../client/from-leader.ts";
import type { JobView, Client } from "../../client/index.ts";
import { pathOf } from "../../client/paths.ts";
import { fromNow, runTime, shortId, plural, stepNotes } from "../../protocol/text.ts";
import { visibleText } from "../../protocol/visible-text.ts";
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
import { SkeinError } from "../../protocol/errors.ts";
import { lacksRoute } from "../../protocol/old-messages.ts";
import { durationOf } from "../../protocol/apps/step-durations.ts";
import type { StepsView, StepView, WaitView } from "../../protocol/apps/step-views.ts";
import { shellWord } from "../../protocol/command-line.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { table, type Column } from "../text/render.ts";
import type { Suggestion } from "../text/wrap.ts";
import type { DeletedView } from "../../protocol/apps/deleted-view.ts";
import type { BulkOptions } from "../invocation/bulk-jobs.ts";
import { bulkOptions } from "../invocation/lists.ts";
import { shownState, shownStepState } from "../../protocol/states/shown-states.ts";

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

/** "now" travels as the word, so that the leader's clock decides. */
async function timeOf({ at, delay }: ChangeOptions, now: number): Promise<string | undefined> {
  if (at !== undefined && delay !== undefined) {
    throw usageError("--at cannot be combined with --delay.", "Specify only one of them.");
  }
  if (delay !== undefined) {
    const { parseDelay } = await import("../../protocol/data/duration.ts");
    // A date cannot hold every duration, and the leader refuses far less than this.
    const ms = Math.min(parseDelay(delay, "--delay"), 10 ** 13);
    return ms === 0 ? "now" : new Date(now + ms).toISOString();
  }
  if (at === undefined || at === "now") return at;
  const { parseDatedTime } = await import("../past/moment-flag.ts");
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

const shownMax = 30;
const valueCharsMax = 60;

export function defineSend(send: Command, cli: Cli): void {
  const about =
    "Send an event to a job, which reads it with ctx.waitFor.\n" +
    "The exit code is 1 if the event arrives too late.";
  described(send, about, [
    "skein job send 4f2a approved",
    `skein job send 4f2a paid '{"cents": 1999}'`,
  ]);
  clusterOptions(
    jsonOption(send)
      .argument("<job>", "job id or a prefix of it, with /TASK if it has several tasks")
      .argument("<event>", "the name that the task waits for")
      .argument("[value]", "JSON or text (default: true)"),
  ).action(
    async (word: string, name: string, text: string | undefined, options: ClusterOptions) => {
      const [, prefix = word, task] = /^(.+)\/(\d+)$/.exec(word) ?? [];
      const id = jobArgument(prefix);
      const { exactJson, oneInput } = await import("../inputs/one-input.ts");
      const reading = { isCommand: false, say: (notice: string) => cli.say(notice) };
      const value = exactJson(text === undefined || oneInput(text, reading), "The value");
      const body = `{"value":${value.text}${task === undefined ? "" : `,"task":${Number(task)}`}}`;
      const client = await cli.client(options);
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
    },
  );
}

/** The steps of a job that has one function task. An older master knows none. */
export async function stepsOfJob(
  job: JobView,
  client: Client,
  cli: Cli,
): Promise<StepsView | undefined> {
  if (job.tasks !== 1 || job.kind !== "function") return undefined;
  const call = { signal: cli.io.signal };
  try {
    return await wholeSteps(call, (one) => client.steps(job.id, one), job.counts.assigned > 0);
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    // The job itself is known, and people ask most when the archive is in trouble.
    if (!lacksRoute(error) && error.code !== "not_found")
      cli.say(`Its steps cannot be read: ${error.message}`);
    return undefined;
  }
}

/** What a suspended task waits for. */
export function waitsText(waits: readonly WaitView[], now: number): string {
  const words = { event: "the event", sleep: "the sleep", child: "the child job" };
  const texts = waits.map(({ name, kind, until }) => {
    const end = until === null ? "" : ` until ${until} (${fromNow(until, now)})`;
    return `${words[kind]} ${JSON.stringify(name)}${end}`;
  });
  return texts.join(", ");
}

export function sendSteps({ id, tasks, suspended }: JobView): readonly Suggestion[] {
  const event = suspended?.waits.find(({ kind }) => kind === "event");
  const target = tasks > 1 ? `${shortId(id)}/${suspended?.task}` : shortId(id);
  return event ? [["send", `skein job send ${target} ${shellWord(event.name)}`]] : [];
}

/** The latest steps. The JSON of `skein job get` has all. */
export function stepsTable(steps: readonly StepView[], job: JobView, cli: Cli): string {
  const end = job.ended === null ? cli.now() : Date.parse(job.ended);
  const earlier = steps.length - shownMax;
  const shown = steps.slice(-shownMax);
  const measures: readonly Column<StepView>[] = [
    { title: "TOOK", cell: (step) => tookOf(step, end), align: "right" },
    { title: "TRIES", cell: ({ tries }) => String(tries?.length ?? ""), align: "right" },
    { title: "VERSION", cell: versionsOf, shrinks: true },
  ];
  const rows = table<StepView>(
    [
      { title: "STEP", cell: ({ name }) => name, shrinks: true },
      { title: "KIND", cell: ({ kind }) => kind },
      { title: "STATE", cell: (step) => stateOf(step, job) },
      ...measures.filter(({ cell }) => shown.some((step) => cell(step) !== "")),
      { title: "DETAIL", cell: detailOf, shrinks: true },
    ],
    shown,
    cli.out,
  );
  return earlier > 0
    ? `${rows}The first ${earlier} steps are omitted. Use --json to see all of them.\n`
    : rows;
}

function stateOf(step: StepView, job: JobView): string {
  const state = shownStepState(step, job);
  const notes = stepNotes(step);
  return notes.length > 0 ? `${state} (${notes.join(", ")})` : state;
}

function tookOf(step: StepView, end: number): string {
  const ms = durationOf(step, end);
  return ms === undefined ? "" : runTime(ms);
}

function versionsOf({ tries = [] }: StepView): string {
  return [...new Set(tries.flatMap(({ version }) => version ?? []))].join(", ");
}

function detailOf({ state, until, child, value, stored, unrecorded, error }: StepView): string {
  if (unrecorded !== undefined) return cut(`not recorded: ${unrecorded}`);
  if (error) return cut(`${error.name}: ${error.message}`);
  if (stored) return `${stored.size} bytes, stored`;
  if (value !== undefined) return cut(visibleText(JSON.stringify(value)));
  if (child !== undefined) return `job ${shortId(child)}`;
  return until !== undefined && state === "waiting" ? `until ${until}` : "";
}

function cut(text: string): string {
  const [line = ""] = text.split("\n", 1);
  return line.length > valueCharsMax ? `${line.slice(0, valueCharsMax - 1)}…` : line;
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
    // A mistyped id must be an error, and only a whole id is safe to send twice.
    const job = await client.job(ref, { signal, deletion: true });
    if (dryRun) {
      const what = `job ${shortId(job.id)} (${job.task}, ${shownState(job)})`;
      // Masters before 0.9.0 send no preview.
      const others = job.deletion
        ? othersText(job.deletion.jobs)
        : " with its children and retries";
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
