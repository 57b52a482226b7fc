// skein job get|cancel|retry|report. job-list.ts has the commands that read many jobs.

import { writeFile } from "node:fs/promises";
import { resolve } from "node:path";
import type { Command } from "commander";
import { fromLeader } from "../../client/from-leader.ts";
import type { Client, JobUseView, JobView } from "../../client/index.ts";
import { commandLine } from "../../protocol/command-line.ts";
import { environmentText } from "../../protocol/compute/environment.ts";
import type { BulkOptions } from "../invocation/bulk-jobs.ts";
import type { Cli, ReadOptions, Reader } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { exitCodes } from "../process/exit-codes.ts";
import {
  cacheText,
  ago,
  between,
  count,
  duration,
  fromNow,
  labelText,
  plural,
  shortId,
  sizeText,
} from "../../protocol/text.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { bulkOptions } from "../invocation/lists.ts";
import {
  cannotWaitInPast,
  clusterOptions,
  readOptions,
  described,
  dryRunOption,
  jsonOption,
} from "../invocation/options.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { fieldList, homePath, state, type PageField } from "../text/render.ts";
import {
  askingSteps,
  heldText,
  doneTasks,
  failedSteps,
  hasEnded,
  jobCountsText,
  lostTasks,
} from "../text/job-text.ts";
import type { Step } from "../text/wrap.ts";
import { defineErrors, defineList } from "./job-list.ts";
import { usageError } from "../text/errors.ts";
import { defineChange, defineDelete, defineSend } from "./job-named.ts";
import { sendSteps, stepsOfJob, stepsTable, waitsText } from "./job-named.ts";
import { adviceText, useLines } from "../../protocol/compute/use-text.ts";
import { lacksRoute } from "../../protocol/old-messages.ts";

const waitMsMax = 25_000;

export function defineJob(job: Command, cli: Cli): void {
  described(job, "Inspect and manage jobs.", [
    "skein job list --state failed",
    "skein job get 4f2a --wait",
    "skein job retry 4f2a",
  ]);
  defineList(job.command("list"), cli);
  defineErrors(job.command("errors"), cli);
  defineGet(job.command("get"), cli);
  defineCancel(job.command("cancel"), cli);
  defineRetry(job.command("retry"), cli);
  defineChange(job.command("change"), cli);
  defineSend(job.command("send"), cli);
  defineDelete(job.command("delete"), cli);
  defineReport(job.command("report"), cli);
}

interface GetOptions extends ReadOptions {
  readonly wait?: string | true;
}

function defineGet(get: Command, cli: Cli): void {
  described(get, "Show a job.", ["skein job get 4f2a", "skein job get 4f2a --wait 10m --json"]);
  readOptions(
    jsonOption(get)
      .argument("<job>", "job id, or a prefix of it", jobArgument)
      .option(
        "--wait [time]",
        "wait for the job to end; exit with 6 after a time such as 90s or 10m",
      ),
  ).action(async (id: string, options: GetOptions) => {
    const { wait, at } = options;
    if (wait !== undefined && at !== undefined) throw cannotWaitInPast();
    const present = at === undefined ? await cli.client(options) : undefined;
    const reader = present ?? (await cli.reader(options));
    const job =
      present && wait !== undefined
        ? await waitForJob(present, id, wait, cli)
        : await reader.job(id, { signal: cli.io.signal });
    const done = present ? await stepsOfJob(job, present, cli) : [];
    const use = present && (await useOfJob(job, present, cli));
    if (options.json) cli.json({ ...job, ...(done.length > 0 && { steps: done }), use });
    else {
      const table = done.length > 0 ? `${stepsTable(done, cli)}\n` : "";
      const failure = await failureFields(job, reader, cli);
      cli.print(jobPage(job, { failure, use: use ? useFields(use) : [] }, table, cli));
    }
    if (wait === undefined) return;
    if (!hasEnded(job)) {
      cli.exitCode = exitCodes.timeout;
      cli.say(`Timed out: job ${shortId(job.id)} is still ${job.state}.`);
    } else if (job.state !== "succeeded") cli.exitCode = exitCodes.failed;
  });
}

async function waitForJob(
  client: Client,
  id: string,
  wait: string | true,
  cli: Cli,
): Promise<JobView> {
  const { signal } = cli.io;
  const { parseDuration } = await import("../../protocol/data/duration.ts");
  const end = performance.now() + (wait === true ? Infinity : parseDuration(wait, "--wait"));
  let job = await client.job(id, { signal });
  const { askingIn, askingNotice } = await import("../task-output/say-asking.ts");
  const notice = askingNotice(cli);
  while (!hasEnded(job)) {
    const leftMs = Math.ceil(end - performance.now());
    if (leftMs <= 0) break;
    notice(await askingIn(client, job, signal));
    cli.progress(`waiting: job ${shortId(job.id)} is ${job.state}, ${doneTasks(job)}/${job.tasks}`);
    job = await client.job(job.id, { signal, waitMs: Math.min(waitMsMax, leftMs) });
  }
  cli.progress("");
  return job;
}

async function useOfJob(job: JobView, client: Client, cli: Cli): Promise<JobUseView | undefined> {
  if (job.started === null) return undefined;
  try {
    return await fromLeader(
      { signal: cli.io.signal },
      (call) => client.jobUse(job.id, call),
      ({ slot }) => slot !== null,
    );
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    // An older master measures nothing. The job is worth showing even if the archive is in trouble.
    if (!lacksRoute(error) && error.code !== "not_found")
      cli.say(`Its use of CPU and memory cannot be read: ${error.message}`);
    return undefined;
  }
}

function useFields(use: JobUseView): PageField[] {
  return [
    ...useLines(use),
    ["advice", use.advice && adviceText(use.advice).join("\n"), "verbatim"],
  ];
}

/** A job of one task has that task's error. For a larger job, `skein why` groups the errors. */
async function failureFields(job: JobView, reader: Reader, cli: Cli): Promise<PageField[]> {
  if (job.state !== "failed" || job.tasks !== 1) return [];
  const { describeTaskError, failureOf, fieldsText } = await import("../text/task-error.ts");
  try {
    const { error, reason } = failureOf(await reader.task(job.id, 0, { signal: cli.io.signal }));
    return [
      ["error", error && cli.out.red(describeTaskError(error, reason))],
      ["fields", fieldsText(error)],
    ];
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    // The archive may have lost the task, and the job is still worth showing.
    return [["error", `cannot be read: ${error.message}`]];
  }
}

function jobPage(
  job: JobView,
  { failure, use }: Record<"failure" | "use", readonly PageField[]>,
  stepsText: string,
  cli: Cli,
): string {
  const style = cli.out;
  const now = cli.now();
  const lost = job.attemptsLost > 0 ? `, ${count(job.attemptsLost)} lost with their worker` : "";
  const after = job.after
    .map(({ job: id, mode, on }) => `${shortId(id)} (${on ? `${mode}, however it ends` : mode})`)
    .join(", ");
  const { asks, childOf, children, memoryRaisedMiB: raised } = job;
  const page = fieldList(
    [
      ["job", job.id],
      ["caller's id", job.callerId === job.id ? undefined : job.callerId],
      ["state", `${state(job.state, style)}${job.reason === null ? "" : `: ${job.reason}`}`],
      ...failure,
      [
        "progress",
        job.progress && `${Math.round(job.progress.percent)} % ${job.progress.message ?? ""}`,
      ],
      ["task", `${job.task} (${job.kind})`],
      ["command", job.argv && commandLine(job.argv), "verbatim"],
      ["env", job.env?.join(", ")],
      ["folder", job.cwd, "verbatim"],
      ["queue", job.priority === 0 ? job.queue : `${job.queue}, priority ${job.priority}`],
      ["tasks", `${count(job.tasks)}: ${jobCountsText(job, style)}`],
      ["waits for", job.suspended && waitsText(job.suspended.waits, now)],
      ["held", asks && `${heldText(asks.tasks)}, until ${asks.until}`],
      ["attempts", `${count(job.attempts)} assigned${lost}`],
      ["raised to", raised === undefined ? undefined : `${sizeText(raised * 2 ** 20)} of memory`],
      ["per slot", job.perSlot === undefined ? undefined : `up to ${count(job.perSlot)} attempts`],
      ["environment", job.environment && environmentText(job.environment)],
      ["cache", job.cache && cacheText(job.cache)],
      ["run time", `${duration(job.runMs)} across all attempts`],
      ...use,
      ["created", `${job.created} (${ago(job.created, now)})`],
      ["delay", job.delayMs === undefined ? undefined : duration(job.delayMs)],
      ["due", job.due && `${job.due} (${fromNow(job.due, now)})`],
      ["started", job.started === null ? undefined : `${job.started} (${ago(job.started, now)})`],
      ["ended", job.ended === null ? undefined : `${job.ended} (${ago(job.ended, now)})`],
      ["took", between(job.started, job.ended, now)],
      ["labels", labelText(job.labels)],
      ["after", after],
      ["app", job.app],
      ["unique", job.unique],
      ["tenant", job.tenant],
      ["schedule", job.schedule],
      ["parent", job.parent ?? undefined],
      ["child of", childOf && `${shortId(childOf.job)}/${childOf.task}`],
      ["children", children === undefined ? undefined : count(children)],
      ["retry of", job.retryOf === null ? undefined : shortId(job.retryOf)],
      ["retried by", job.retriedBy && shortId(job.retriedBy)],
      ["archived", job.retired ? "yes" : undefined],
    ],
    style,
  );
  return `${page}\n${stepsText}${cli.steps([...sendSteps(job), ...steps(job), ...childSteps(job)])}`;
}

function steps(job: JobView): readonly Step[] {
  const id = shortId(job.id);
  if (job.retriedBy) return [["its retry", `skein job get ${shortId(job.retriedBy)}`]];
  if (job.state === "succeeded") {
    const whole: Step = ["all results", `skein results ${id} --whole`];
    return [["results", `skein results ${id}`], ...(job.retryOf === null ? [] : [whole])];
  }
  const why: Step = ["why", `skein why ${id}`];
  if (hasEnded(job)) return [why, ...failedSteps(job)];
  return [why, ...(job.asks ? askingSteps(job) : []), ["cancel", `skein job cancel ${id}`]];
}

function childSteps({ id, children }: JobView): readonly Step[] {
  return children ? [["children", `skein job list --filter parent:${shortId(id)}`]] : [];
}

interface CancelOptions extends ClusterOptions, BulkOptions {
  readonly reason?: string;
}

function defineCancel(cancel: Command, cli: Cli): void {
  described(cancel, "Cancel a job's unfinished tasks.", [
    "skein job cancel 4f2a",
    "skein job cancel - < ids.txt",
    "skein job cancel --filter 'label.team=film state:waiting' --dry-run",
  ]);
  clusterOptions(
    jsonOption(
      dryRunOption(
        bulkOptions(
          cancel
            .argument("[job...]", 'ids, or "-" for ids on stdin')
            .option("--reason <text>", "shown with the job and in the events"),
        ),
      ),
    ),
  ).action(async (words: readonly string[], options: CancelOptions) => {
    const { changeMatching, checkSelection } = await import("../invocation/bulk-jobs.ts");
    checkSelection(words, options);
    const client = await cli.client(options);
    const { signal } = cli.io;
    if (options.filter !== undefined) {
      const { reason } = options;
      const ask: Parameters<typeof changeMatching>[2]["ask"] = (asked) =>
        client.cancelJobs({ ...asked, ...(reason !== undefined && { reason }) }, { signal });
      const change = { verb: "cancel", done: "cancelled", ask };
      return changeMatching(options.filter, options, change, cli);
    }
    const { forEach, idsFrom } = await import("../invocation/bulk.ts");
    const ids = (await idsFrom(words, cli)).map(jobArgument);
    const body = options.reason === undefined ? {} : { reason: options.reason };
    const jobs = await forEach(ids, cli, async (id) => {
      const before = await client.job(id, { signal });
      const idle = options.dryRun || hasEnded(before);
      const job = idle ? before : await client.cancelJob(before.id, body, { signal });
      if (!options.json) sayCancelled(before, options.dryRun ?? false, cli);
      return job;
    });
    if (options.json) cli.json({ dryRun: options.dryRun ?? false, items: jobs });
  });
}

function sayCancelled(before: JobView, dryRun: boolean, cli: Cli): void {
  const id = shortId(before.id);
  const { ok } = cli.err.symbols;
  if (hasEnded(before)) {
    return cli.say(`Job ${id} has already ended: ${before.state}. Nothing to cancel.`);
  }
  const left = plural(before.tasks - doneTasks(before), "task");
  if (dryRun) {
    return cli.say(`Would cancel ${left} of job ${id} (${before.counts.assigned} running).`);
  }
  cli.sayNext(`${ok} Job ${id}: ${left} cancelled.`, ["see", `skein job get ${id}`]);
}

interface RetryOptions extends ClusterOptions, BulkOptions {
  readonly fromStart?: true;
  readonly again?: true;
}

function defineRetry(retry: Command, cli: Cli): void {
  const about =
    "Retry the tasks that did not succeed, as a new job.\n" +
    "If the job has not ended, its held tasks get another attempt in the same job.\n" +
    "A named job is retried only once. Its retry takes over its caller's id and its finished steps.";
  described(retry, about, [
    "skein job retry 4f2a",
    "skein job retry - < ids.txt",
    "skein job retry --filter 'state:failed created>2h' --expect 12",
  ]);
  clusterOptions(
    jsonOption(
      dryRunOption(
        bulkOptions(
          retry
            .argument("[job...]", 'ids, or "-" for ids on stdin')
            .option("--failed", "retry only unsuccessful tasks (always the case)")
            .option("--from-start", "for a named job: repeat its finished steps too")
            .option("--again", "for a named job: run it from its start even if it succeeded"),
        ),
      ),
    ),
  ).action(async (words: readonly string[], options: RetryOptions) => {
    const { changeMatching, checkSelection } = await import("../invocation/bulk-jobs.ts");
    checkSelection(words, options);
    const { fromStart, again } = options;
    if (again && options.filter !== undefined) {
      throw usageError(
        "--again takes ids, and no --filter.",
        "Pipe them in: `skein job retry - --again`.",
      );
    }
    const client = await cli.client(options);
    const { signal } = cli.io;
    if (options.filter !== undefined) {
      const ask: Parameters<typeof changeMatching>[2]["ask"] = (asked) =>
        client.retryJobs({ ...asked, fromStart }, { signal });
      const change = { verb: "retry", done: "retried", ask };
      return changeMatching(options.filter, options, change, cli);
    }
    const { forEach, idsFrom } = await import("../invocation/bulk.ts");
    const ids = (await idsFrom(words, cli)).map(jobArgument);
    const jobs = await forEach(ids, cli, async (id) => {
      const old = await client.job(id, { signal });
      const tasks = plural(old.asks?.tasks ?? (again ? old.tasks : lostTasks(old)), "task");
      if (old.retriedBy !== undefined && !options.json) {
        const first = shortId(old.retriedBy);
        const text = `Job ${shortId(old.id)} has a retry already: job ${first}.`;
        cli.sayNext(text, ["see", `skein job get ${first}`]);
        return old;
      }
      if (options.dryRun) {
        if (!options.json) cli.say(`Would retry ${tasks} of job ${shortId(old.id)}.`);
        return old;
      }
      const job = await client.retryJob(old.id, { signal, fromStart, again });
      if (job.state === "cancelled" && job.after.length > 0) {
        if (!options.json) sayStillBlocked(old, job, cli);
        return job;
      }
      const { ok } = cli.err.symbols;
      const whose = job.id === old.id ? "that asked" : `of ${shortId(old.id)}`;
      const text = `${ok} Job ${shortId(job.id)} retries ${tasks} ${whose}.`;
      if (!options.json) cli.sayNext(text, ...retriedSteps(old, job));
      return job;
    });
    if (options.json) cli.json({ dryRun: options.dryRun ?? false, items: jobs });
  });
}

/** A retry depends on the same jobs as the original, even if those have been retried since. */
function sayStillBlocked(old: JobView, { id, reason }: JobView, cli: Cli): void {
  cli.sayNext(
    `${cli.err.symbols.warn} Job ${shortId(id)}, the retry of ${shortId(old.id)}, is cancelled: ${reason}. ` +
      "Retry that job, and submit this one again with --after and the new id.",
    ["which", `skein job get ${shortId(id)}`],
  );
}

/** If an earlier job has results too, suggests the command that combines them with the retry's. */
function retriedSteps(old: JobView, { id }: JobView): readonly Step[] {
  const watch: Step = ["watch", `skein watch ${shortId(id)}`];
  if (id === old.id || old.callerId !== undefined) return [watch];
  const whole: Step = ["all results", `skein results ${shortId(id)} -f --whole`];
  return old.counts.succeeded > 0 || old.retryOf !== null ? [watch, whole] : [watch];
}

function defineReport(report: Command, cli: Cli): void {
  described(report, "Write a job report as a self-contained HTML file.", [
    "skein job report 4f2a night.html",
    "skein job report 4f2a - | ssh host 'cat > night.html'",
  ]);
  clusterOptions(
    jsonOption(report)
      .argument("<job>", "job id, or a prefix of it", jobArgument)
      .argument("<file>", 'the file to write, or "-" for stdout'),
  ).action(async (id: string, path: string, options: ClusterOptions) => {
    // The page makes text safe in its own way.
    const client = await cli.client({ ...options, json: true });
    const { gather } = await import("../report/facts.ts");
    const { reportPage } = await import("../report/page.ts");
    const facts = await gather(client, id, () => cli.io.now(), cli.io.signal);
    const page = reportPage(facts);
    if (path === "-") {
      if (!cli.print(page)) await cli.io.stdout.drained();
      return;
    }
    const file = resolve(path);
    await writeFile(path, page);
    const size = Buffer.byteLength(page);
    if (options.json) return cli.json({ file, bytes: size, job: facts.job.id });
    const place = homePath(file, cli.io.env["HOME"]);
    const what = `${plural(facts.job.tasks, "task")}, ${sizeText(size)}`;
    cli.say(`${cli.err.symbols.ok} ${place}: ${what}. Open it in a browser.`);
  });
}
