// skein schedule set|list|get|pause|resume|run|remove

import { InvalidArgumentError, type Command } from "commander";
import { isTerm } from "../../../protocol/filter-fields.ts";
import { shellOperand, shellWord } from "../../../text/shell/command-line.ts";
import type { Client, ScheduleChangedView } from "../../../client/index.ts";
import { restoredReason } from "../../../display/schedule-text.ts";
import { exactTime } from "../../../protocol/units/time.ts";
import type { ClusterOptions } from "../../connection/connection.ts";
import type { Cli, ReadOptions } from "../../invocation/cli.ts";
import { printPage, sayPart, take } from "../../invocation/lists.ts";
import {
  clusterOptions,
  readOptions,
  described,
  dryRunOption,
  jsonOption,
} from "../../invocation/options.ts";
import { wholeNumber } from "../../invocation/options.ts";
import { nothingRestored, usageError } from "../../text/errors.ts";
import { plural, shortId } from "../../../text/format.ts";
import { stepsText } from "../../text/wrap.ts";
import { nextSentence, schedulePage, scheduleTable, stoppedText } from "./schedule-text.ts";
import { defineSet } from "./set.ts";

export function defineSchedule(schedule: Command, cli: Cli): void {
  described(schedule, "Run a command or a task on a schedule, like cron.", [
    "skein schedule set nightly --cron '30 2 * * *' -- /srv/nightly.sh",
    "skein schedule list",
    "skein schedule run nightly",
  ]);
  defineSet(schedule.command("set"), cli);
  defineList(schedule.command("list"), cli);
  defineGet(schedule.command("get"), cli);
  definePause(schedule.command("pause"), cli);
  defineResume(schedule.command("resume"), cli);
  defineRun(schedule.command("run"), cli);
  defineRemove(schedule.command("remove"), cli);
}

function defineList(list: Command, cli: Cli): void {
  described(list, "List schedules with their next and last runs.", []);
  list
    .argument("[prefix]", "only names with this prefix")
    .option("--limit <n>", "maximum number to show", wholeNumber(1), 50);
  readOptions(jsonOption(list)).action(
    async (prefix: string | undefined, options: ReadOptions & { readonly limit: number }) => {
      const client = await cli.reader(options);
      const page = await take(options.limit, (part) =>
        client.schedules({ prefix, ...part }, { signal: cli.io.signal }),
      );
      if (options.json) return printPage(cli, page, "schedules", options.limit);
      if (page.total === 0 && prefix) return cli.say(`No schedule name begins with ${prefix}.`);
      if (page.total === 0) {
        const example = "skein schedule set NAME --every 1h -- COMMAND";
        return cli.sayNext("No schedules yet.", ["create one", example]);
      }
      cli.print(scheduleTable(page.items, cli));
      for (const schedule of page.items) {
        for (const text of [stoppedText(schedule), schedule.warning]) {
          if (text !== undefined) cli.say(`${cli.err.symbols.warn} ${schedule.name}: ${text}`);
        }
      }
      sayPart(cli, page, "schedules", options.limit);
    },
  );
}

function defineGet(get: Command, cli: Cli): void {
  described(get, "Show a schedule with its settings and its next three runs.", [
    "skein schedule get nightly",
  ]);
  readOptions(jsonOption(get.argument("<schedule>"))).action(
    async (name: string, options: ReadOptions) => {
      const schedule = await (await cli.reader(options)).schedule(name, { signal: cli.io.signal });
      if (options.json) return cli.json(schedule);
      cli.print(schedulePage(schedule, cli));
      const filter = shellWord(isTerm("label.schedule", name));
      cli.raw(cli.steps([["all runs", `skein job list --filter ${filter}`]], cli.err));
    },
  );
}

function definePause(pause: Command, cli: Cli): void {
  described(pause, "Pause a schedule. Jobs that it has already started keep running.", [
    'skein schedule pause nightly --reason "database migration"',
  ]);
  pause.argument("<schedule>").option("--reason <text>", "shown in the list of schedules");
  clusterOptions(jsonOption(pause)).action(
    async (name: string, options: ClusterOptions & { readonly reason?: string }) => {
      const client = await cli.client(options);
      const body = { paused: true, reason: options.reason };
      const schedule = await client.pauseSchedule(name, body, { signal: cli.io.signal });
      if (options.json) return cli.json(schedule);
      const text = `${cli.err.symbols.ok} ${name} is paused.`;
      cli.sayNext(text, ["resume", `skein schedule resume ${shellOperand(name)}`]);
    },
  );
}

function defineResume(resume: Command, cli: Cli): void {
  described(resume, "Resume a schedule. Runs that were due during the pause are skipped.", [
    "skein schedule resume nightly",
  ]);
  resume
    .argument("[schedule]")
    .option("--restored", "resume what a restore by 0.11.0 or earlier paused");
  clusterOptions(jsonOption(resume)).action(
    async (name: string | undefined, options: ClusterOptions & { readonly restored?: boolean }) => {
      if ((name === undefined) !== Boolean(options.restored)) {
        throw usageError("Specify either a schedule or --restored.", "skein schedule resume NAME");
      }
      const client = await cli.client(options);
      if (name === undefined) {
        const items = await resumeRestored(client, cli.io.signal);
        if (items.length === 0) throw nothingRestored("schedule");
        if (options.json) return cli.json({ items });
        return cli.say(`${cli.err.symbols.ok} Resumed ${plural(items.length, "schedule")}.`);
      }
      const schedule = await client.pauseSchedule(
        name,
        { paused: false },
        { signal: cli.io.signal },
      );
      if (options.json) return cli.json(schedule);
      const what = schedule.changed ? "was resumed" : "was not paused";
      cli.say(`${cli.err.symbols.ok} ${name} ${what}. ${nextSentence(schedule, cli)}`);
    },
  );
}

async function resumeRestored(client: Client, signal: AbortSignal): Promise<ScheduleChangedView[]> {
  const { items } = await take(Infinity, (part) => client.schedules(part, { signal }));
  const resumed: ScheduleChangedView[] = [];
  for (const { name, pausedReason } of items) {
    if (pausedReason !== restoredReason) continue;
    resumed.push(await client.pauseSchedule(name, { paused: false }, { signal }));
  }
  return resumed;
}

function defineRun(run: Command, cli: Cli): void {
  const about = `Trigger a run now, even if the schedule is paused, and print the job id.

A run with --scheduled neither waits for other runs nor replaces them.`;
  described(run, about, [
    "skein schedule run nightly",
    "skein schedule run nightly --scheduled 2027-03-01T02:30+01:00",
  ]);
  run
    .argument("<schedule>")
    .option(
      "--scheduled <time>",
      "the scheduled time to assign to the run (default: now)",
      isoTime,
    );
  clusterOptions(jsonOption(run)).action(
    async (name: string, options: ClusterOptions & { readonly scheduled?: string }) => {
      const client = await cli.client(options);
      const { scheduled } = options;
      const { id, skipped } = await client.runSchedule(
        name,
        { scheduled },
        { signal: cli.io.signal },
      );
      if (options.json) return cli.json({ job: id, ...(skipped && { skipped }) });
      if (skipped) cli.say(`No run was started, because job ${shortId(id)} has not finished.`);
      cli.print(`${id}\n`);
      cli.raw(stepsText([["output", `skein logs ${shortId(id)} -f`]], cli.err));
    },
  );
}

/** A time without an offset could mean this machine's zone or the schedule's, so it is refused. */
function isoTime(text: string): string {
  const wall = exactTime(text);
  if (wall !== undefined) return new Date(wall).toISOString();
  throw new InvalidArgumentError("It must be a time with an offset, such as 2027-03-01T01:30Z.");
}

function defineRemove(remove: Command, cli: Cli): void {
  described(remove, "Remove a schedule. Its jobs keep running.", ["skein schedule remove nightly"]);
  clusterOptions(jsonOption(dryRunOption(remove.argument("<schedule>")))).action(
    async (name: string, options: ClusterOptions & { readonly dryRun?: boolean }) => {
      const client = await cli.client(options);
      const { signal } = cli.io;
      if (options.dryRun) {
        const schedule = await client.schedule(name, { signal });
        return options.json
          ? cli.json({ dryRun: true, schedule })
          : cli.say(`Would remove ${name}.`);
      }
      const removed = await client.removeSchedule(name, { signal });
      if (options.json) return cli.json(removed);
      cli.say(`${cli.err.symbols.ok} ${name} was removed. A run that is waiting will still start.`);
    },
  );
}
