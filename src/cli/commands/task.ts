// skein task list|get|cancel|retry|mark|abandon

import type { Command } from "commander";
import type { AnyItem, AnyView, TaskDetailView } from "../../client/index.ts";
import { devicesText } from "../../protocol/compute/devices.ts";
import { shownLine } from "../../display/shown-command.ts";
import { placeholderText } from "../../values/command-input.ts";
import { isFullTail } from "../../protocol/data/command-result.ts";
import { latestAttempts } from "../../display/latest-attempts.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { Cli, ReadOptions } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { between, duration, shortId } from "../../text/format.ts";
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
import { jobArgument } from "../invocation/id-arguments.ts";
import { plainParsed } from "../../values/decode.ts";
import { oneTask } from "../invocation/pick-task.ts";
import { failureAdvice } from "../submit/unsent-files.ts";
import { truncate, fieldList, state, table } from "../text/render.ts";
import { describeTaskError, failureOf, fieldsText } from "../text/task-error.ts";
import { heldTaskSteps, hasEnded } from "../text/job-text.ts";
import type { Suggestion } from "../text/wrap.ts";
import { usageError } from "../text/errors.ts";
import { cpuText, peakText } from "../../display/use-text.ts";
import { parkedFields, releaseStep } from "../text/parked-fields.ts";
import { shownAttemptState, shownState } from "../../display/shown-states.ts";
import { taskStateWords } from "../../protocol/filter-fields.ts";
import { applicationStack } from "../../display/stack-text.ts";

const valueCharsMax = 2_000;

export function defineTaskCommand(task: Command, cli: Cli): void {
  described(task, "Inspect, cancel and retry tasks. A job has one task per input.", [
    "skein task list 4f2a --state failed",
    "skein task get 4f2a/17",
  ]);
  defineList(task.command("list"), cli);
  defineGet(task.command("get"), cli);
  defineCancel(task.command("cancel"), cli);
  defineRetry(task.command("retry"), cli);
  defineMark(task.command("mark"), cli);
  defineAbandon(task.command("abandon"), cli);
}

interface ListOptions extends ReadOptions, FilterOptions {
  readonly limit: number;
}

function defineList(list: Command, cli: Cli): void {
  described(list, "List a job's tasks.", [
    "skein task list 4f2a --state failed --limit 1000",
    "skein task list 4f2a --filter reason:out_of_memory",
  ]);
  readOptions(
    filterOption(
      jsonOption(list)
        .argument("<job>", "job id, or a prefix of it", jobArgument)
        .option("--state <state>", taskStateWords.join(", "), someOf(...taskStateWords))
        .option("--worker <id>", "tasks that are assigned to this worker or finished on it"),
    ).option("--limit <n>", "maximum number to show", wholeNumber(1), 50),
  ).action(async (id: string, options: ListOptions) => {
    const client = await cli.reader(options);
    const query = filterQuery(options);
    const page = await take(options.limit, (part) =>
      client.tasks(id, { ...query, ...part }, { signal: cli.io.signal }),
    );
    if (options.json) return printPage(cli, page, "tasks", options.limit);
    if (page.total === 0)
      return cli.say(query.filter ? "No task matches." : "The job has no tasks.");
    cli.print(taskTable(page.items, cli));
    sayPart(cli, page, "tasks", options.limit);
  });
}

function taskTable(tasks: readonly AnyItem<"tasks">[], cli: Cli): string {
  const style = cli.out;
  const progress = ({ progress: at }: AnyItem<"tasks">) =>
    at ? `${Math.round(at.percent)} % ${at.message ?? ""}`.trimEnd() : "";
  const input = {
    title: "INPUT",
    cell: (task: AnyItem<"tasks">) => task.inputLabel ?? "",
    shrinks: "middle" as const,
  };
  return table<AnyItem<"tasks">>(
    [
      { title: "TASK", cell: (task) => `${shortId(task.job)}/${task.task}` },
      { title: "STATE", cell: (task) => state(shownState(task), style) },
      ...(tasks.some((task) => task.inputLabel !== undefined) ? [input] : []),
      { title: "ATTEMPT", cell: (task) => String(task.attempt || ""), align: "right" },
      { title: "WORKER", cell: (task) => task.worker ?? "", shrinks: true },
      {
        title: "TOOK",
        cell: ({ runMs = null }) => (runMs === null ? "" : duration(runMs)),
        align: "right",
      },
      {
        title: "REASON",
        cell: ({ reason, message }) => message?.split("\n", 1)[0] ?? reason ?? "",
        shrinks: true,
      },
      { title: "PROGRESS", cell: progress, shrinks: true },
    ],
    tasks,
    style,
  );
}

function defineGet(get: Command, cli: Cli): void {
  described(get, "Show a task and its attempts.", ["skein task get 4f2a/17"]);
  readOptions(jsonOption(oneTaskArgument(get))).action(
    async (text: string, options: ReadOptions) => {
      const { client, job, task, signal } = await namedTask(await cli.reader(options), text, cli);
      const view = withPlainValues(await client.task(job, task, { signal }));
      if (options.json) return cli.json(view);
      cli.print(taskPage(view, cli));
    },
  );
}

function oneTaskArgument(command: Command): Command {
  return command.argument("<job/task>", "such as 4f2a/17, or just the id of a job with one task");
}

/** Finds the task that the argument names, and returns it with all that a call about it needs. */
async function namedTask<C extends Parameters<typeof oneTask>[0]>(
  client: C,
  text: string,
  cli: Cli,
) {
  const { signal } = cli.io;
  return { client, signal, ...(await oneTask(client, text, { signal })) };
}

function withPlainValues<View extends AnyView<"task">>(view: View): View {
  return { ...view, input: plainParsed(view.input), result: plainParsed(view.result) };
}

interface CancelOptions extends ClusterOptions {
  readonly reason?: string;
  readonly dryRun?: boolean;
}

function defineCancel(cancel: Command, cli: Cli): void {
  described(cancel, "Cancel one task. The rest of its job continues.", [
    "skein task cancel 4f2a/17",
  ]);
  clusterOptions(
    jsonOption(
      dryRunOption(oneTaskArgument(cancel).option("--reason <text>", "shown as the task's error")),
    ),
  ).action(async (text: string, options: CancelOptions) => {
    const { client, job, task, signal } = await namedTask(await cli.client(options), text, cli);
    const { dryRun = false, reason } = options;
    const before = withPlainValues(await client.task(job, task, { signal }));
    const idle = dryRun || hasEnded(before);
    const body = reason === undefined ? {} : { reason };
    const view = idle ? before : await client.cancelTask(job, task, body, { signal });
    if (options.json) return cli.json({ dryRun, ...view });
    const name = `${shortId(before.job)}/${task}`;
    if (hasEnded(before)) cli.say(`Task ${name} has already finished: ${before.state}.`);
    else if (dryRun) cli.say(`Would cancel task ${name}, which is ${shownState(before)}.`);
    else cli.say(`${cli.err.symbols.ok} Task ${name} cancelled.`);
  });
}

function defineRetry(retry: Command, cli: Cli): void {
  const about =
    "Retry a held task within its existing job.\n" +
    "A task is held if its last attempt has failed and its job has --on-failure hold.";
  described(retry, about, ["skein task retry 4f2a/17"]);
  oneTaskArgument(retry).option(
    "--force",
    "also continue branches that a handled error has left behind",
  );
  clusterOptions(jsonOption(retry)).action(
    async (text: string, options: ClusterOptions & { readonly force?: true }) => {
      const { client, job, task, signal } = await namedTask(await cli.client(options), text, cli);
      const view = await client.retryTask(job, task, { signal, force: options.force });
      if (options.json) return cli.json(view);
      const name = `${shortId(view.job)}/${task}`;
      const said = `${cli.err.symbols.ok} Task ${name} will be retried.`;
      cli.sayNext(said, ["watch", `skein watch ${shortId(view.job)}`]);
    },
  );
}

interface MarkOptions extends ClusterOptions {
  readonly result?: string;
  readonly reason?: string;
}

function defineMark(mark: Command, cli: Cli): void {
  const about =
    "Mark an unfinished task as succeeded or failed.\n" +
    "Its attempt is cancelled, and its dependents proceed as if it had that outcome.";
  described(mark, about, [
    `skein task mark 4f2a succeeded --result '{"paid": true}'`,
    "skein task mark 4f2a/17 failed --reason 'the account is closed'",
  ]);
  oneTaskArgument(mark)
    .argument("<outcome>", "succeeded or failed", oneOf("succeeded", "failed"))
    .option("--result <json>", "the result, if marked as succeeded (default: null)")
    .option("--reason <text>", "the error message, if marked as failed");
  clusterOptions(jsonOption(mark)).action(
    async (text: string, outcome: string, options: MarkOptions) => {
      const body = await markOf(outcome, options, cli);
      const { client, job, task, signal } = await namedTask(await cli.client(options), text, cli);
      const view = await client.markTask(job, task, body, { signal });
      if (options.json) return cli.json(view);
      cli.say(`${cli.err.symbols.ok} Task ${shortId(view.job)}/${task} has ${view.state}.`);
      for (const warning of view.warnings ?? []) cli.say(`${cli.err.symbols.warn} ${warning}`);
    },
  );
}

async function markOf(outcome: string, { result, reason }: MarkOptions, cli: Cli) {
  if ((outcome === "failed" ? result : reason) !== undefined) {
    const message = "--result applies only to succeeded, and --reason only to failed.";
    throw usageError(message, "Omit the option, or choose the other outcome.");
  }
  if (outcome === "failed") return { state: "failed", reason } as const;
  const { parses, readJson } = await import("../inputs/json-values.ts");
  const { checkPlain } = await import("../../options/checker/plain-json.ts");
  const json = result ?? "null";
  if (!parses(json)) {
    throw usageError(
      "--result is not valid JSON.",
      `A string needs its own quotes: --result '"done"'`,
    );
  }
  const say = (notice: string) => cli.say(notice);
  const value = readJson(json, () => "--result", { isCommand: false, say });
  checkPlain(value, "--result");
  return { state: "succeeded", result: value } as const;
}

function defineAbandon(abandon: Command, cli: Cli): void {
  const about =
    "Stop waiting for an attempt that has ignored its abort on a hosted worker.\n" +
    "Its code keeps running, while its retry, its undo and the next job with its key may start.";
  described(abandon, about, ["skein task abandon 4f2a"]);
  clusterOptions(jsonOption(oneTaskArgument(abandon))).action(
    async (text: string, options: ClusterOptions) => {
      const { client, job, task, signal } = await namedTask(await cli.client(options), text, cli);
      const view = await client.abandonTask(job, task, { signal });
      if (options.json) return cli.json(view);
      const name = `${shortId(view.job)}/${task}`;
      if (view.abandoned === null) return cli.say(`Task ${name} has no running attempt.`);
      const said = `${cli.err.symbols.ok} Attempt ${view.abandoned} of task ${name} abandoned. Its code may run until its process exits.`;
      cli.sayNext(said, ["why", `skein why ${name}`]);
    },
  );
}

function taskPage(task: AnyView<"task">, cli: Cli): string {
  const style = cli.out;
  const name = `${shortId(task.job)}/${task.task}`;
  const { attempts = [] } = task;
  const failure = failureOf(task);
  const { error } = failure;
  const at = task.progress ?? null;
  const { origin, reusedFrom } = task;
  const reason = task.reason === null ? "" : ` (${task.reason})`;
  const typed = task.command && placeholderText(JSON.stringify(task.input ?? null));
  const head = fieldList(
    [
      ["task", name],
      ["state", state(shownState(task), style) + reason],
      ...parkedFields(task.parked, { shown: task.task, now: cli.now() }),
      ["command", task.command && shownLine(task.command, { isFilled: true }), "verbatim"],
      ["worker", task.worker ?? undefined],
      ["reused", origin && `from ${shortId(origin.job)}/${origin.task}, computed ${origin.at}`],
      ["ran as", reusedFrom && `${shortId(reusedFrom.job)}/${reusedFrom.task}`],
      ["progress", at === null ? undefined : `${Math.round(at.percent)} % ${at.message ?? ""}`],
      ["input", typed ?? value(task.input, cli), "verbatim"],
      ["result", value(task.result, cli), "verbatim"],
      ["warning", task.unusable && `Its result could not be stored: ${task.unusable}`],
      ["error", error && style.red(describeTaskError(error, failure.reason))],
      ["fields", fieldsText(error)],
      ...stackFields(error?.stack ?? ""),
      [
        isFullTail(error?.tail ?? "") ? "end of output" : "output",
        error?.tail?.trimEnd(),
        "verbatim",
      ],
    ],
    style,
  );
  const { shown, note } = latestAttempts(attempts);
  const omitted = note === undefined ? "" : `${note} Use --json to see all of them.\n`;
  const tried = attempts.length === 0 ? "" : `\n${omitted}${attemptTable(shown, cli)}`;
  const follow = hasEnded(task) || task.asks || task.parked ? "" : " -f";
  const steps: readonly Suggestion[] = [
    ["why", `skein why ${name}`],
    ["logs", `skein logs ${name}${follow}`],
    ...(task.asks ? heldTaskSteps(task) : []),
    ...(task.parked ? [releaseStep(task.job)] : []),
  ];
  const advice = failureAdvice(task, cli);
  return `${head}${tried}\n${advice && `${advice}\n`}${cli.steps(steps)}`;
}

function attemptTable(attempts: TaskDetailView["attempts"], cli: Cli): string {
  const style = cli.out;
  const now = cli.now();
  const versions = {
    title: "VERSION",
    cell: (one: (typeof attempts)[number]) => one.version ?? "",
  };
  const used = Object.entries({ CPU: cpuText, MEMORY: peakText }).map(([title, text]) => ({
    title,
    cell: (one: (typeof attempts)[number]) => text(one.use),
  }));
  const devices = {
    title: "DEVICES",
    cell: (one: (typeof attempts)[number]) => devicesText(one.devices),
    shrinks: true,
  };
  return table<TaskDetailView["attempts"][number]>(
    [
      { title: "ATTEMPT", cell: (one) => String(one.attempt), align: "right" },
      { title: "STATE", cell: (one) => state(shownAttemptState(one), style) },
      { title: "WORKER", cell: (one) => one.worker, shrinks: true },
      ...(attempts.some(({ version }) => version) ? [versions] : []),
      { title: "REASON", cell: (one) => one.reason ?? "", shrinks: true },
      {
        title: "TOOK",
        cell: (one) =>
          one.runMs === null ? between(one.started, one.ended, now) : duration(one.runMs),
        align: "right",
      },
      ...(attempts.some(({ use }) => use) ? used : []),
      ...(attempts.some((one) => one.devices) ? [devices] : []),
      { title: "COUNTED", cell: (one) => (one.charged ? "yes" : "no") },
    ],
    attempts,
    style,
  );
}

function value(json: unknown, cli: Cli): string | undefined {
  if (json === undefined) return undefined;
  return truncate(visibleText(JSON.stringify(json)), valueCharsMax, cli.out);
}

function stackFields(stack: string) {
  const own = applicationStack(stack);
  // The field `error` has the first line.
  const frames = (text: string) => text.replace(/^.*\n(?=\s+at )/, "").replace(/^\s+(?=at )/gm, "");
  return [
    ["stack", frames(own ?? stack), "verbatim"],
    ["full stack", own && frames(stack), "verbatim"],
  ] as const;
}
