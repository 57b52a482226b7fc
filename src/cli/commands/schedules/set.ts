// skein schedule set NAME --cron … | --every …, followed by a command, a task module or --task NAME.

import { Command } from "commander";
import { shellOperand } from "../../../text/shell/command-line.ts";
import { limits } from "../../../protocol/limits.ts";
import { timingText } from "../../../display/schedule-text.ts";
import type { Task } from "../../../sdk/task.ts";
import type { ScheduleTiming } from "../../../client/named/schedules.ts";
import type { ClusterOptions } from "../../connection/connection.ts";
import { oneInput } from "../../inputs/one-input.ts";
import type { Cli } from "../../invocation/cli.ts";
import {
  clusterOptions,
  described,
  jsonOption,
  oneOf,
  wholeNumber,
} from "../../invocation/options.ts";
import { parseDatedTime } from "../../point-in-time/time-flag.ts";
import {
  commandFiles,
  commandFlags,
  commandTask,
  withFiles,
} from "../../submit/command-options.ts";
import { checkEnvironment } from "../../submit/environment-options.ts";
import { checkAmountNames } from "../../submit/amount-names.ts";
import type { CommandFlags } from "../../submit/command-options.ts";
import { jobOptions, toSubmitOptions, type JobOptions } from "../../submit/job-options.ts";
import { checkNotShellLine } from "../../submit/one-argument.ts";
import { commandOf } from "../../submit/one-command.ts";
import { usageError } from "../../text/errors.ts";
import { nextSentence } from "./schedule-text.ts";

interface SetOptions
  extends
    ClusterOptions,
    CommandFlags,
    Omit<JobOptions, "overlap">,
    Pick<ScheduleTiming, "missed" | "overlap"> {
  readonly cron?: string;
  readonly timezone?: string;
  readonly every?: string;
  readonly start?: string;
  readonly end?: string;
  readonly runs?: number;
  readonly bash?: string;
  readonly task?: string;
  readonly input?: string;
  readonly gang?: number;
}

const usage = `<schedule> [options] FILE[#export]
       skein schedule set <schedule> [options] (-- COMMAND... | --bash LINE)`;

const about = `Create a schedule, or replace all settings of the one with this name.

It runs a command (like \`skein run\`), a TypeScript task, or an app's task
(--task). A command can read its scheduled time from $SKEIN_SCHEDULED.
A paused schedule stays paused.`;

/** These options apply only to a single submit, or have another meaning for a schedule. */
const notOfSchedules = ["--key", "--after", "--after-end", "--overlap"];

export function defineSet(set: Command, cli: Cli): void {
  described(set, about, [
    "skein schedule set nightly --cron '30 2 * * *' -- /srv/nightly.sh",
    "skein schedule set mail --cron '0 9 * * MON' --timezone Asia/Tokyo -- send",
    "skein schedule set refresh --every 1h -- skein call web /refresh",
    `skein schedule set poll --every 15m ./feeds.ts#poll --input '{"max": 20}'`,
    "skein schedule set digest --every 1d --task sendDigest",
  ]);
  set
    .usage(usage)
    .argument("<schedule>", "the schedule's name")
    .argument("[work...]", "a module that defines a task, or a command after --")
    .option("--cron <text>", "cron expression: minute, hour, day, month and weekday")
    .option("--timezone <name>", "time zone for --cron, such as Europe/Berlin (default: UTC)")
    .option("--every <time>", "fixed interval, starting now: 30s, 15m, 1d")
    .option("--start <time>", 'earliest run time: "2027-03-01 09:00"')
    .option("--end <time>", "latest run time")
    .option("--runs <n>", "stop after n runs", wholeNumber(1))
    .option(
      "--missed <what>",
      "which missed runs to start after an outage: last (default) or none",
      oneOf("last", "none"),
    )
    .option(
      "--overlap <what>",
      "if the previous run is unfinished: follow (default) or replace it, skip this one, or allow both",
      oneOf("follow", "replace", "skip", "allow"),
    )
    .option("--bash <line>", "run this line with bash, instead of a command after --")
    .option("--task <name>", "an app's task; each run uses the current code")
    .option("--input <json>", "input for each run")
    .option("--gang <n>", "run n copies concurrently, as a gang", wholeNumber(2, limits.gangMax));
  jsonOption(commandFlags(set, cli));
  for (const option of jobOptions(new Command()).options) {
    if (!notOfSchedules.includes(option.long ?? "")) set.addOption(option);
  }
  clusterOptions(set).action(
    async (name: string, words: readonly string[], options: SetOptions) => {
      const timing = { ...timingOf(options), ...boundsOf(options, cli) };
      const { overlap: _, gang: gangSize, ...ofJob } = options;
      const wanted = { ...toSubmitOptions(ofJob), gangSize, signal: cli.io.signal };
      const task = await taskOf(words, options, cli);
      const module = typeof task === "string" ? undefined : task;
      const warning = checkNotShellLine(module?.command?.argv ?? [], (line) => `--bash ${line}`);
      if (warning) cli.say(`${cli.err.symbols.warn} ${warning}`);
      const reading = {
        isCommand: module?.kind === "command",
        say: (text: string) => cli.say(text),
      };
      const input = options.input === undefined ? undefined : oneInput(options.input, reading);
      const { Skein } = await import("../../../sdk/skein.ts");
      await checkEnvironment(options, cli, module?.policy.environment);
      const skein = new Skein(await cli.client(options), async () => {});
      await checkAmountNames(options, skein.client);
      const flags = { ...options, cache: Boolean(options.cache ?? module?.policy.cache) };
      const files = await commandFiles(cli, skein.client, flags, { shared: false });
      const sent = module ? withFiles(module, files) : task;
      const schedule = await skein.schedule(name, timing, sent, input, wanted);
      if (schedule.warning !== undefined) cli.say(`${cli.err.symbols.warn} ${schedule.warning}`);
      if (options.json) return cli.json(schedule);
      if (timing.cron !== undefined && timing.cron !== schedule.cron) {
        cli.say(`The cron expression is stored as: ${timingText(schedule)}`);
      }
      const what = schedule.changed ? "is set" : "is unchanged";
      const text = `${cli.err.symbols.ok} ${name} ${what}. ${nextSentence(schedule, cli)}`;
      const [label, verb] = schedule.paused ? ["resume", "resume"] : ["try it", "run"];
      cli.sayNext(text, [label, `skein schedule ${verb} ${shellOperand(name)}`]);
    },
  );
}

function timingOf({ cron, timezone, every, missed, overlap }: SetOptions): ScheduleTiming {
  if (cron !== undefined && every === undefined) return { cron, timezone, missed, overlap };
  if (cron !== undefined || every === undefined) {
    throw usageError("Specify either --cron or --every.", "--cron '30 2 * * *', or --every 15m");
  }
  if (timezone === undefined) return { every, missed, overlap };
  throw usageError("--timezone requires --cron.", "For a time of day: --cron '30 2 * * *'");
}

function boundsOf({ start, end, runs }: SetOptions, cli: Cli) {
  const time = (text: string | undefined, flag: string) =>
    text === undefined ? undefined : parseDatedTime(text, flag, cli.io.now());
  return { start: time(start, "--start"), end: time(end, "--end"), runs };
}

async function taskOf(
  words: readonly string[],
  options: SetOptions,
  cli: Cli,
): Promise<Task<unknown, unknown> | string> {
  const [first, ...rest] = words;
  if (options.task !== undefined) {
    if (first !== undefined) {
      throw usageError(
        "Specify either --task, a task module or a command.",
        "Specify only one of them.",
      );
    }
    checkNoCommandFlags(options, "--task");
    return options.task;
  }
  const command = (argv: readonly string[]) => commandTask(commandOf(argv, options, cli), options);
  if (options.bash !== undefined) return command(words);
  const behind = cli.flags.behindDashes?.length ?? 0;
  if (first !== undefined && behind === words.length) return command(words);
  // A name that begins with a dash has used the first `--`.
  if (first === "--" && rest.length > 0) return command(rest);
  if (first === undefined || rest.length > 0) {
    const hint = "Put a cron expression in quotes: --cron '30 2 * * *' -- /srv/nightly.sh";
    throw usageError("Specify one task module, a command after --, or --bash LINE.", hint);
  }
  if (!/\.[cm]?[jt]sx?(#|$)/.test(first)) {
    throw usageError(`${first} is not a task module.`, `To run it as a command: -- ${first}`);
  }
  checkNoCommandFlags(options, "a task module");
  return (await import("../../submit/load-task.ts")).loadTask(first);
}

function checkNoCommandFlags(options: SetOptions, what: string): void {
  const flag = (["bash", "in", "dir", "exclude", "cwd", "env", "name"] as const).find(
    (one) => one in options,
  );
  if (flag === undefined) return;
  const hint = "Pass what the task needs with --input.";
  throw usageError(`--${flag} applies to a command, not to ${what}.`, hint);
}
