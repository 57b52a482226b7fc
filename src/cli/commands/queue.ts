// skein queue list|get|set|pause|resume

import type { Command } from "commander";
import type { QueueView } from "../../client/index.ts";
import { parseRate, rateText } from "../../protocol/units/rate.ts";
import type { Rate } from "../../protocol/model.ts";
import type { Cli, ReadOptions } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { usageError } from "../text/errors.ts";
import { count, thousandths } from "../../text/format.ts";
import { filterOption, filterQuery, printPage, sayPart, take } from "../invocation/lists.ts";
import type { FilterOptions } from "../invocation/lists.ts";
import {
  clusterOptions,
  readOptions,
  described,
  dryRunOption,
  jsonOption,
  oneOf,
  someOf,
  wholeNumber,
} from "../invocation/options.ts";
import { queuePage } from "../text/queue-page.ts";
import { table, type Column } from "../text/render.ts";
import type { Suggestion } from "../text/wrap.ts";
import { parseDuration } from "../../protocol/units/duration.ts";
import { limits } from "../../protocol/limits.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import { stallAfterText } from "../../display/stall-after-text.ts";
import { countsText, notReadyPhases, shownTasks } from "../../display/shown-states.ts";

export function defineQueue(queue: Command, cli: Cli): void {
  described(queue, "Inspect and manage queues.", [
    "skein queue list",
    "skein queue get mail",
    "skein queue set film --weight 2 --running-max 8",
    'skein queue pause film --reason "disk is full"',
  ]);
  defineList(queue.command("list"), cli);
  defineGet(queue.command("get"), cli);
  defineSet(queue.command("set"), cli);
  definePause(queue.command("pause"), cli);
  defineResume(queue.command("resume"), cli);
}

interface ListOptions extends ReadOptions, FilterOptions {
  readonly limit: number;
}

function defineList(list: Command, cli: Cli): void {
  described(list, "List queues with their unfinished tasks by state.", []);
  readOptions(
    filterOption(jsonOption(list))
      .option("--state <state>", "paused, open", someOf("paused", "open"))
      .option("--limit <n>", "maximum number to show", wholeNumber(1), 50),
  ).action(async (options: ListOptions) => {
    const client = await cli.reader(options);
    const query = filterQuery(options);
    const page = await take(options.limit, (part) =>
      client.queues({ ...query, ...part }, { signal: cli.io.signal }),
    );
    if (options.json) return printPage(cli, page, "queues", options.limit);
    if (page.total === 0) {
      const none = "No queues yet: a queue is created by its first job.";
      return cli.say(query.filter ? "No queue matches." : none);
    }
    cli.print(queueTable(page.items, cli));
    sayPart(cli, page, "queues", options.limit);
  });
}

function queueTable(queues: readonly QueueView[], cli: Cli): string {
  const style = cli.out;
  const limit = (n: number) => (n === 0 ? "none" : count(n));
  const paused = ({ paused: is, pausedReason }: QueueView) =>
    is ? style.yellow(`paused${pausedReason === null ? "" : `: ${pausedReason}`}`) : "open";
  const rates = { title: "RATE", cell: ({ rate }: QueueView) => (rate ? rateText(rate) : "none") };
  return table<QueueView>(
    [
      { title: "QUEUE", cell: (queue) => queue.name, shrinks: true },
      { title: "STATE", cell: paused, shrinks: true },
      { title: "JOBS", cell: (queue) => count(queue.jobs), align: "right" },
      ...taskColumns(queues),
      { title: "WEIGHT", cell: (queue) => thousandths(queue.weight), align: "right" },
      { title: "MAX RUN", cell: (queue) => limit(queue.runningMax), align: "right" },
      { title: "MAX WAIT", cell: (queue) => limit(queue.queuedMax), align: "right" },
      ...(queues.some(({ rate }) => rate) ? [rates] : []),
    ],
    queues,
    style,
  );
}

/** The ready and the running tasks, and a column for each other state that any queue has. */
function taskColumns(queues: readonly QueueView[]): Column<QueueView>[] {
  const tasksOf = (queue: QueueView) => new Map(shownTasks(queue));
  const others = ["assigned", "sleeping", ...notReadyPhases];
  const used = others.filter((word) => queues.some((queue) => tasksOf(queue).has(word)));
  return ["ready", "running", ...used].map((word) => ({
    title: word.toUpperCase(),
    cell: (queue) => count(tasksOf(queue).get(word) ?? 0),
    align: "right",
  }));
}

interface GetOptions extends ReadOptions {
  readonly span: "15m" | "24h";
}

function defineGet(get: Command, cli: Cli): void {
  described(get, "Show a queue with its rates, failures and backlog.", [
    "skein queue get mail",
    "skein queue get mail --span 24h",
  ]);
  readOptions(
    jsonOption(get)
      .argument("<queue>")
      .option("--span <time>", "time range of the charts: 15m, 24h", oneOf("15m", "24h"), "15m"),
  ).action(async (name: string, options: GetOptions) => {
    const client = await cli.reader(options);
    const { signal } = cli.io;
    const queue = await client.queue(name, { signal });
    const ask = () => client.queueActivity({ queues: name, span: options.span }, { signal });
    // The activity comes from the archive, which has no historical states.
    const activity = options.at === undefined ? (await ask()).items[0] : undefined;
    if (options.json) return cli.json({ ...queue, activity });
    const jobs: Suggestion = ["jobs", `skein job list --queue ${name}`];
    const errors: Suggestion = ["errors", `skein job errors --queue ${name}`];
    const steps = cli.steps(activity?.stillFailed ? [jobs, errors] : [jobs]);
    cli.print(`${queuePage(queue, activity, cli.out, cli.now())}\n${steps}`);
  });
}

interface SetOptions extends ClusterOptions {
  readonly weight?: string;
  readonly runningMax?: number;
  readonly queuedMax?: number;
  readonly rate?: string;
  readonly keep?: string;
  readonly keepFailed?: string;
  readonly stallAfter?: string;
  readonly dryRun?: boolean;
}

function defineSet(set: Command, cli: Cli): void {
  described(set, "Change a queue's share, limits and retention.", [
    "skein queue set film --weight 2",
    "skein queue set night --running-max 4 --queued-max 0",
    "skein queue set api --rate 100/1m",
    "skein queue set mail --keep 1d --keep-failed 14d",
    "skein queue set payments --stall-after 2m",
  ]);
  clusterOptions(
    jsonOption(
      dryRunOption(
        set
          .argument("<queue>")
          .option("--weight <n>", "share relative to other queues (initially 1)")
          .option("--running-max <n>", "maximum running tasks; 0 means no limit", wholeNumber(0))
          .option(
            "--queued-max <n>",
            "maximum waiting tasks; further submissions get HTTP 429",
            wholeNumber(0),
          )
          .option("--rate <n/time>", "rate limit for starts, evenly spaced: 100/1m, or none")
          .option("--keep <time>", "retention of finished jobs: 1h to 30d, or default")
          .option("--keep-failed <time>", "retention of failed jobs; default follows --keep")
          .option("--stall-after <time>", "when a stall is critical: 1m to 30d, or default (10m)"),
      ),
    ),
  ).action(async (name: string, options: SetOptions) => {
    const { runningMax, queuedMax } = options;
    const rate = options.rate === undefined ? undefined : rateOf(options.rate);
    const keepMs = keepOf(options.keep, "--keep");
    const keepFailedMs = keepOf(options.keepFailed, "--keep-failed");
    const stallAfterMs = stallAfterOf(options.stallAfter);
    const body = {
      ...(options.weight === undefined ? {} : { weight: weightOf(options.weight) }),
      ...(runningMax === undefined ? {} : { runningMax }),
      ...(queuedMax === undefined ? {} : { queuedMax }),
      ...(rate === undefined ? {} : { rate }),
      ...(keepMs === undefined ? {} : { keepMs }),
      ...(keepFailedMs === undefined ? {} : { keepFailedMs }),
      ...(stallAfterMs === undefined ? {} : { stallAfterMs }),
    };
    if (Object.keys(body).length === 0) {
      throw usageError(
        "Nothing to set.",
        "Specify --weight, --running-max, --queued-max, --rate, --keep, --keep-failed or --stall-after.",
      );
    }
    const said = [
      options.weight === undefined ? [] : `weight ${options.weight}`,
      runningMax === undefined ? [] : `at most ${runningMax || "any number"} running`,
      queuedMax === undefined ? [] : `at most ${queuedMax || "any number"} waiting`,
      rate === undefined ? [] : rate === null ? "no rate limit" : `rate ${rateText(rate)}`,
      keepMs === undefined
        ? []
        : `keeps jobs ${keepMs ? `for ${options.keep}` : "as long as the archive does"}`,
      keepFailedMs === undefined
        ? []
        : `keeps failed jobs ${keepFailedMs ? `for ${options.keepFailed}` : "as long as other jobs"}`,
      stallAfterMs === undefined ? [] : stallAfterText(stallAfterMs),
    ].flat();
    await change(name, body, said.join(", "), options, cli);
  });
}

function keepOf(text: string | undefined, flag: string): number | null | undefined {
  if (text === undefined) return undefined;
  if (text === "default") return null;
  const ms = parseDuration(text, flag);
  if (ms >= limits.keepMsMin && ms <= limits.archiveMs) return ms;
  const advice = "Specify a duration from 1h to 30d. `skein job delete` removes jobs immediately.";
  throw usageError(`${flag}: ${text} is not a valid retention period.`, advice);
}

function stallAfterOf(text: string | undefined): number | null | undefined {
  if (text === undefined) return undefined;
  if (text === "default") return null;
  const ms = parseDuration(text, "--stall-after");
  if (ms >= pastLimits.stallMs && ms <= pastLimits.stallAfterMaxMs) return ms;
  throw usageError(
    `--stall-after: ${text} is out of range.`,
    "Specify a duration from 1m to 30d, or default.",
  );
}

function rateOf(text: string): Rate | null {
  return text === "none" ? null : parseRate(text, "--rate");
}

export function weightOf(text: string, flag = "--weight"): number {
  const weight = Number(text) * 1_000;
  if (text.trim() !== "" && Number.isFinite(weight) && weight >= 1) return Math.round(weight);
  throw usageError(
    `${flag}: "${text}" is not a valid weight.`,
    "Use a number above 0, such as 1, 2 or 0.5.",
  );
}

interface PauseOptions extends ClusterOptions {
  readonly reason?: string;
  readonly dryRun?: boolean;
}

function definePause(pause: Command, cli: Cli): void {
  described(pause, "Pause a queue. Running tasks continue.", [
    'skein queue pause film --reason "disk is full"',
  ]);
  clusterOptions(
    jsonOption(
      dryRunOption(pause.argument("<queue>").option("--reason <text>", "shown by `skein why`")),
    ),
  ).action((name: string, options: PauseOptions) => {
    const reason = options.reason === undefined ? {} : { pausedReason: options.reason };
    return change(name, { paused: true, ...reason }, "paused", options, cli, [
      ["resume", `skein queue resume ${name}`],
    ]);
  });
}

function defineResume(resume: Command, cli: Cli): void {
  described(resume, "Resume a paused queue.", ["skein queue resume film"]);
  clusterOptions(jsonOption(dryRunOption(resume.argument("<queue>")))).action(
    (name: string, options: PauseOptions) =>
      change(name, { paused: false }, "resumed", options, cli, [["see", "skein queue list"]]),
  );
}

async function change(
  name: string,
  body: Parameters<Awaited<ReturnType<Cli["client"]>>["setQueue"]>[1],
  what: string,
  options: SetOptions | PauseOptions,
  cli: Cli,
  steps: readonly Suggestion[] = [["see", "skein queue list"]],
): Promise<void> {
  const client = await cli.client(options);
  const { signal } = cli.io;
  if (options.dryRun) {
    const { items } = await take(Infinity, (part) => client.queues(part, { signal }));
    const queue = items.find((one) => one.name === name);
    if (options.json) return cli.json({ dryRun: true, change: body, queue: queue ?? null });
    const known = queue ? `tasks: ${countsText(shownTasks(queue)) || "none"}` : "no such queue yet";
    return cli.say(`Would change queue ${name}: ${what} (${known}).`);
  }
  const queue = await client.setQueue(name, body, { signal });
  if (options.json) cli.json(queue);
  else cli.sayNext(`${cli.err.symbols.ok} Queue ${name}: ${what}.`, ...steps);
  if (queue.warning !== undefined) cli.say(cli.err.yellow(queue.warning));
}
