// skein data put|get|list|rm.

import { type Command, Option } from "commander";
import type { Client } from "../../client/index.ts";
import type { FreedView } from "../../protocol/data/data-views.ts";
import { parseTaskName } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { keepingMs } from "../../sdk/data/names.ts";
import { fromLeader, type ClusterOptions } from "../connection/connection.ts";
import { getData, type GetOptions } from "../data/get.ts";
import { namePage, namesTable } from "../data/list.ts";
import { putData, type PutOptions } from "../data/put.ts";
import { forEach } from "../invocation/bulk.ts";
import type { Cli } from "../invocation/cli.ts";
import { printPage, sayPart, take } from "../invocation/lists.ts";
import { clusterOptions, described, dryRunOption, excludeOption } from "../invocation/options.ts";
import { jsonOption, showOptions, wholeNumber } from "../invocation/options.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { usageError } from "../text/errors.ts";
import { count, plural, shortId, sizeText } from "../../text/format.ts";
import { hasEnded } from "../text/job-text.ts";

export function defineData(data: Command, cli: Cli): void {
  described(showOptions(data), "Store named files in the cluster, and download them.", [
    "skein data put genome.fa",
    "skein data get genome.fa",
    "skein data list",
    "skein data rm genome.fa",
  ]);
  definePut(data.command("put"), cli);
  defineGet(data.command("get"), cli);
  defineList(data.command("list"), cli);
  defineRemove(data.command("rm"), cli);
}

const aboutPut = `Store a file, a directory or a command's output under a name.

An existing value with that name is replaced. A command runs on this machine, and its stdout is stored only if it exits with 0. A pipe does not show that its writer has failed, so it replaces a value only with --replace.`;

function definePut(put: Command, cli: Cli): void {
  described(put, aboutPut, [
    "skein data put genome.fa",
    "skein data put photos --name holiday --for 90d",
    "skein data put --name shop.sql -- pg_dump shop",
  ]);
  put
    .usage("[options] <path>\n       skein data put [options] --name <name> -- <command...>")
    .argument("<path...>", "a file or directory; - for stdin; or a command after --")
    .option("--name <name>", "name to store it under (default: its file name)")
    .option("--replace", "let a pipe replace an existing value")
    .option("--for <time>", "retention period (default: until it is removed)", (text) =>
      keepingMs(text, "--for"),
    );
  clusterOptions(jsonOption(excludeOption(put))).action((words: string[], options: PutOptions) =>
    putData(words, options, cli),
  );
}

const aboutGet = `Download a named value or a task's result, including its files.

A file or directory is saved as PATH. If a value contains files, they are saved in the directory PATH, and the value is printed as JSON with their paths. Any other value is saved as JSON, or printed if there is no PATH.

For a job with several tasks, or with -f, the files of all succeeded tasks are saved in the directory PATH. Existing files are not downloaded again. 'PATH/{#}' creates one directory per task.

--kept saves the files that commands wrote besides their outputs, and all files of attempts that did not succeed, in PATH/task-N/attempt-N.`;

function defineGet(get: Command, cli: Cli): void {
  described(get, aboutGet, [
    "skein data get genome.fa",
    "skein data get shop.sql - | psql shop",
    "skein data get 4f2a/17 out",
    "skein data get 4f2a frames -f",
  ]);
  get
    .argument("<name|job/task>", "a name from `skein data list`, a job, or a task")
    .argument("[path]", "where to save it; - for stdout (default: NAME, JOB, or JOB-TASK)")
    .option("-f, --follow", "save files as tasks finish, until the job has finished")
    .addOption(
      new Option(
        "--kept",
        "save the files that are not outputs (default PATH: JOB-kept)",
      ).conflicts("follow"),
    );
  clusterOptions(jsonOption(get)).action(
    (what: string, path: string | undefined, options: GetOptions) =>
      getData([what, path], options, cli),
  );
}

interface ListOptions extends ClusterOptions {
  readonly limit: number;
}

function defineList(list: Command, cli: Cli): void {
  described(list, "List named values, or show one value's copies and the jobs that use it.", [
    "skein data list",
    "skein data list genome.fa",
  ]);
  list.argument("[name]").option("--limit <n>", "maximum number to show", wholeNumber(1), 1_000);
  clusterOptions(jsonOption(list)).action(
    async (name: string | undefined, options: ListOptions) => {
      if (name !== undefined && list.getOptionValueSource("limit") === "cli")
        throw usageError("--limit cannot be combined with a name.", "Specify only one of them.");
      const client = await cli.client(options);
      if (name !== undefined) {
        const view = await fromLeader(cli, (call) => client.nameInfo(name, call));
        return options.json ? cli.json(view) : void cli.print(namePage(view, cli));
      }
      const { limit } = options;
      const page = await take(limit, (query) =>
        fromLeader(cli, (call) => client.names(query, call)),
      );
      if (options.json) return printPage(cli, page, "names", limit);
      if (page.total === 0)
        return cli.sayNext("No named values yet.", ["store a file", "skein data put PATH"]);
      cli.print(namesTable(page.items, cli));
      sayPart(cli, page, "names", limit);
    },
  );
}

interface RemoveOptions extends ClusterOptions {
  readonly dryRun?: boolean;
}

function defineRemove(remove: Command, cli: Cli): void {
  const about =
    "Remove a name, or free the stored inputs and results of a finished job.\n" +
    "A file is retained while another name or job uses it. The job itself is not deleted.";
  described(remove, about, ["skein data rm genome.fa", "skein data rm 4f2a 77aa"]);
  remove.argument("<name|job...>", "names from `skein data list`, or job ids");
  clusterOptions(jsonOption(dryRunOption(remove))).action(
    async (words: readonly string[], options: RemoveOptions) => {
      const client = await cli.client(options);
      const { dryRun = false } = options;
      const items = await forEach(words, cli, async (word) => {
        const change = parseTaskName(word) ? freeJob : removeName;
        const { item, text } = await change(client, word, dryRun, cli.io.signal);
        if (!options.json) cli.say(dryRun ? text : `${cli.err.symbols.ok} ${text}`);
        return item;
      });
      if (options.json) cli.json({ dryRun, items });
      else if (items.some((item) => "job" in item)) cli.say(whatStays);
    },
  );
}

const days = (ms: number) => plural(ms / 86_400_000, "day");
const whatStays =
  `This does not delete a job. Its command, labels, errors, and inputs and results of up to ${limits.inlineBytesMax / 1_024} KiB ` +
  `can be read for ${days(limits.archiveMs)} after it finishes, and its logs for ${days(limits.logsMs)}. Backups also retain them.`;

async function removeName(client: Client, name: string, dryRun: boolean, signal: AbortSignal) {
  if (dryRun) {
    const { size } = await client.nameInfo(name, { signal });
    return { item: { name }, text: `Would remove ${name} (${sizeText(size)}).` };
  }
  await client.removeName(name, { signal });
  return { item: { name }, text: `${name} was removed.` };
}

async function freeJob(client: Client, word: string, dryRun: boolean, signal: AbortSignal) {
  const id = jobArgument(word);
  if (dryRun) {
    const job = await client.job(id, { signal });
    const text = hasEnded(job)
      ? `Would free the stored inputs and results of job ${shortId(job.id)}.`
      : `Would free nothing: job ${shortId(job.id)} has not finished.`;
    return { item: { job: job.id }, text };
  }
  const item = await client.freeResults(id, { signal });
  return { item, text: freedText(item) };
}

function freedText({ job, payloads, bytes: size, shared }: FreedView): string {
  const id = shortId(job);
  if (payloads + shared === 0)
    return `Nothing was freed: job ${id} has no large inputs or results, and no files.`;
  const freed = `The stored inputs and results of job ${id}${size > 0 ? ` (${sizeText(size)})` : ""} were freed`;
  if (shared === 0) return `${freed}.`;
  if (payloads === 0)
    return `No space was freed: all of job ${id}'s data is used by named values or other jobs.`;
  return `${freed}, except ${count(shared)} still used by a named value or another job.`;
}
