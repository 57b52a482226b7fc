// skein job change

import type { Command } from "commander";
import type { JobView } from "../../client/index.ts";
import { fromNow, shortId } from "../../protocol/text.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { clusterOptions, described, jsonOption, wholeNumber } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

interface ChangeOptions extends ClusterOptions {
  readonly at?: string;
  readonly delay?: string;
  readonly priority?: number;
}

export function defineChange(change: Command, cli: Cli): void {
  const about =
    "Change the time or priority of a named job that is not running.\n" +
    "It keeps its ids. A suspended job takes only a priority.";
  described(change, about, [
    "skein job change 4f2a --at now",
    'skein job change 4f2a --at "2027-03-01 09:00"',
    "skein job change 4f2a --delay 2h --priority 10",
  ]);
  change
    .argument("<job>", "job id, or a prefix of it", jobArgument)
    .option("--at <time>", 'start no sooner than this: "2027-03-01 09:00", or now')
    .option("--delay <time>", "start no sooner than this long from now")
    .option("--priority <n>", "-1000 to 1000, higher first", wholeNumber(-1_000, 1_000));
  clusterOptions(jsonOption(change)).action(async (id: string, options: ChangeOptions) => {
    const body = { at: await timeOf(options, cli.io.now()), priority: options.priority };
    if (body.at === undefined && body.priority === undefined) {
      throw usageError("There is nothing to change.", "Give --at, --delay or --priority.");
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
    throw usageError("--at and --delay both say when the job starts.", "Leave out one of them.");
  }
  if (delay !== undefined) {
    const { parseDuration } = await import("../../protocol/data/duration.ts");
    // A date cannot hold every duration, and the leader refuses far less than this.
    const ms = Math.min(parseDuration(delay, "--delay"), 10 ** 13);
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
  const rank = `has the priority ${job.priority}`;
  if (at === undefined) return rank;
  return priority === undefined ? due : `${due}, and ${rank}`;
}
