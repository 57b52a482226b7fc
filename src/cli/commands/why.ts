// skein why JOB[/TASK]|SERVICE: prints the cluster's explanation of the state of a task or a service.

import type { Command } from "commander";
import { wholeWhy } from "../../client/from-leader.ts";
import type { AnyView, WhyView } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { shownLine } from "../../display/shown-command.ts";
import type { Cli, Reader, ReadOptions } from "../invocation/cli.ts";
import { parseServiceName } from "../services/service-name.ts";
import { failureAdvice } from "../submit/unsent-files.ts";
import { usageError } from "../text/errors.ts";
import { count, duration, listed, shortId } from "../../text/format.ts";
import { readOptions, described, jsonOption } from "../invocation/options.ts";
import { taskArgument } from "../invocation/id-arguments.ts";
import { mostRelevantTask } from "../invocation/pick-task.ts";
import { truncate, state, table, fieldList } from "../text/render.ts";
import {
  closedBySilenceText,
  fromStartStep,
  incompleteText,
  jobCountsText,
  retryStep,
} from "../text/job-text.ts";
import { parkedFields } from "../text/parked-fields.ts";
import { adviceText, linesOf, type Suggestion } from "../text/wrap.ts";
import { shownState } from "../../display/shown-states.ts";
import { latestAttempts } from "../../display/latest-attempts.ts";

const workersShown = 6;
const tasksShown = 10;

interface WhyOptions extends ReadOptions {
  readonly waited?: boolean;
}

export function defineWhy(why: Command, cli: Cli): void {
  described(why, "Explain why a task or a service is waiting, is running or has failed.", [
    "skein why 4f2a",
    "skein why 4f2a/17",
    "skein why 4f2a/17 --waited",
    "skein why web          a service",
    "skein why web@3        one of its versions",
  ]);
  readOptions(
    jsonOption(why)
      .argument("<job[/task]>", "a task, a job (explains its most relevant task), or a service")
      .option("--waited", "show what the task waited for before it started"),
  ).action(async (text: string, options: WhyOptions) => {
    const client = await cli.reader(options);
    const { signal } = cli.io;
    const service = parseServiceName(text);
    if (service) {
      if (options.waited) throw usageError("--waited requires a task.", "For example: 4f2a/17.");
      const { showServiceWhy } = await import("../services/service-why.ts");
      return showServiceWhy(client, service, options, cli).catch(async (error: unknown) => {
        if (!(error instanceof SkeinError) || error.code !== "unknown_service") throw error;
        const instead =
          (await scheduleInstead(client, text, error, signal)) ??
          (await taskInstead(client, text, error, signal));
        throw instead ?? error;
      });
    }
    const name = taskArgument(text);
    let number = name.task;
    let head = "";
    if (number === undefined) {
      const job = await client.job(name.job, { signal });
      if (job.closedBySilence) cli.say(`${cli.err.symbols.warn} ${closedBySilenceText(job)}`);
      if (job.incomplete) cli.say(incompleteText(job, cli.err));
      const relevant = await mostRelevantTask(client, job, { signal });
      if (!relevant) {
        if (options.json) return cli.json({ job: job.id, state: job.state, reasons: [] });
        return void cli.print(noTasksText(job));
      }
      number = relevant.task.task;
      if (job.tasks > 1) {
        const { task, like } = relevant;
        const word = shownState(task);
        const [is, are] =
          word === "succeeded" || word === "failed" ? ["has", "have"] : ["is", "are"];
        const all = jobCountsText(job, cli.out);
        head =
          `Job ${shortId(job.id)}, ${state(shownState(job), cli.out)}: ${all}.\n` +
          (like === 1
            ? `The task that ${is} ${word}:\n`
            : `The first of ${count(like)} that ${are} ${word}:\n`);
      }
    }
    const said = await wholeWhy({ signal, at: options.at }, ({ at: _bound, ...call }) =>
      client.why(name.job, number, { ...call, waited: options.waited }),
    );
    if (options.json) return cli.json(said);
    if (said.waited) return void cli.print(head + waitedPage(said, said.waited, cli));
    // The advice is optional, so a failure to read the task is ignored.
    const hasFailed = said.state === "failed" || said.reasons.some(({ rule }) => rule === "asks");
    const failed = hasFailed
      ? await client.task(name.job, number, { signal }).catch(() => undefined)
      : undefined;
    cli.print(head + whyPage(said, failed ? failureAdvice(failed, cli) : "", cli));
  });
}

function noTasksText(job: AnyView<"job">): string {
  const head = `Job ${shortId(job.id)} is ${shownState(job)} and has no tasks`;
  if (job.incomplete) return `${head}.\n`;
  const why =
    job.state === "open" ? "its client is still sending inputs" : "it was submitted without inputs";
  return `${head}: ${why}.\n`;
}

/** People also ask why a schedule does not run. An answer about services would mislead them. */
async function scheduleInstead(
  client: Reader,
  name: string,
  error: SkeinError,
  signal: AbortSignal,
): Promise<SkeinError | undefined> {
  const schedule = await client.schedule(name, { signal }).catch(() => undefined);
  if (!schedule) return undefined;
  const last = schedule.last
    ? ` \`skein why ${shortId(schedule.last.job)}\` explains its last run.`
    : "";
  return new SkeinError(error.code, `${name} is a schedule, not a job or a service.`, {
    hint: `\`skein schedule get ${name}\` shows when it runs, and why a run was skipped.${last}`,
  });
}

/** An app's developer may type a task name or a caller's id, and would be confused by an error about services. */
async function taskInstead(
  client: Reader,
  name: string,
  error: SkeinError,
  signal: AbortSignal,
): Promise<SkeinError | undefined> {
  const apps = await client.apps({ signal }).catch(() => undefined);
  const tasks = apps?.items.flatMap((app) => app.tasks.map((task) => task.name)) ?? [];
  if (tasks.length === 0) return undefined;
  if (tasks.includes(name)) {
    return new SkeinError(error.code, `${name} is an app's task, not a job or a service.`, {
      hint: `\`skein job list --filter task:${name}\` lists its jobs, and \`skein app list\` counts its workers.`,
    });
  }
  const message = `${error.message} Available app tasks: ${listed(tasks, tasksShown)}.`;
  return new SkeinError(error.code, message, {
    hint: `If this is a caller's id, \`skein job list --filter callerId:${name}\` finds the job id that commands expect.`,
  });
}

function whyPage(why: AnyView<"why">, advice: string, cli: Cli): string {
  const style = cli.out;
  const [job = "", task = ""] = why.task.split("/");
  const name = style.bold(`${shortId(job)}/${task}`);
  const verdict = linesOf(`task ${name}, ${state(shownState(why), style)}: ${why.verdict}`, style);
  const command =
    why.command === undefined
      ? ""
      : `${truncate(shownLine(why.command, { isFilled: true }), style.width, style)}\n`;
  const input = why.inputLabel === undefined ? "" : `input: ${why.inputLabel}\n`;
  // Omit the reasons if they only repeat the verdict.
  const alone = why.reasons.every(({ text }) => why.verdict.includes(text));
  const steps: readonly Suggestion[] = [
    ["logs", `skein logs ${shortId(job)}/${task}`],
    ...retrySteps(job, why),
  ];
  const next = why.state === "failed" ? cli.steps(steps) : "";
  return [
    verdict + input + command,
    fieldList(parkedFields(why.parked, { shown: Number(task), now: cli.now() }), style),
    alone ? "" : reasons(why, cli),
    attempts(why, cli),
    ahead(why, cli),
    advice,
    next,
  ]
    .filter((part) => part !== "")
    .join("\n");
}

function retrySteps(job: string, why: AnyView<"why">): readonly Suggestion[] {
  const retry = "retry" in why ? why.retry : undefined;
  if (retry === "none") return [];
  if (retry === "fromStart") return [fromStartStep(job)];
  return [retryStep(job, "retryFrom" in why ? why.retryFrom : undefined)];
}

function waitedPage(why: AnyView<"why">, waited: NonNullable<WhyView["waited"]>, cli: Cli): string {
  const [job = "", task = ""] = why.task.split("/");
  const name = `Task ${cli.out.bold(`${shortId(job)}/${task}`)}`;
  const parts = waited.reasons.map(({ ms, text }) => `about ${duration(ms)} ${text}`);
  const [only, ...others] = waited.reasons;
  if (waited.ms === 0) return `${name} did not wait.\n`;
  const what =
    only === undefined ? "" : others.length === 0 ? ` ${only.text}` : `: ${parts.join(", then ")}`;
  const verb = ["waiting", "ready", "backoff"].includes(why.state) ? "has waited" : "waited";
  return linesOf(`${name} ${verb} ${duration(waited.ms)}${what}.`, cli.out);
}

function reasons(why: AnyView<"why">, cli: Cli): string {
  return table<WhyView["reasons"][number]>(
    [
      { title: "RULE", cell: (reason) => reason.rule },
      { title: "WORKERS", cell: (reason) => workers(reason.workers), shrinks: true },
      { title: "BECAUSE", cell: (reason) => reason.text, prose: true },
    ],
    why.reasons,
    cli.out,
  );
}

function attempts(why: AnyView<"why">, cli: Cli): string {
  if (!why.attempts?.length) return "";
  const { shown, note } = latestAttempts(why.attempts);
  const rows = table<WhyView["attempts"][number]>(
    [
      { title: "ATTEMPT", cell: ({ attempt }) => String(attempt), align: "right" },
      { title: "WORKER", cell: ({ worker }) => worker },
      { title: "WHAT HAPPENED", cell: ({ text }) => text, prose: true },
    ],
    shown,
    cli.out,
  );
  return note === undefined ? rows : `${note}\n${rows}`;
}

/** Describes the work ahead of the task, its expected start, and the changes that would let it run. */
function ahead({ line, forecast, change }: AnyView<"why">, cli: Cli): string {
  const said = [line?.text, forecast?.text].filter((text) => text !== undefined);
  const changes = change.map((one) => adviceText(one, cli.out));
  return [...said.map((text) => linesOf(text, cli.out)), ...changes].join("");
}

function workers(ids: readonly string[]): string {
  if (ids.length <= workersShown) return ids.join(",");
  return `${ids.slice(0, workersShown).join(",")} and ${ids.length - workersShown} more`;
}
