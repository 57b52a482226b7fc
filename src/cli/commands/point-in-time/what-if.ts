// skein what-if: replays a past load with other workers or queues, and shows the result beside reality.

import type { Command } from "commander";
import type { WhatIfInput, WhatIfView } from "../../../client/index.ts";
import { withLocalTimes } from "../../../text/local-times.ts";
import type { ClusterOptions } from "../../connection/connection.ts";
import type { Cli } from "../../invocation/cli.ts";
import { clusterOptions, collected, described, jsonOption } from "../../invocation/options.ts";
import { localError } from "../../point-in-time/look-back.ts";
import { parsePointInTime } from "../../point-in-time/time-flag.ts";
import { exitCodes } from "../../process/exit-codes.ts";
import { usageError } from "../../text/errors.ts";
import { count, duration, plural } from "../../../text/format.ts";
import { table } from "../../text/render.ts";
import { linesOf } from "../../text/wrap.ts";
import { weightOf } from "../queue.ts";

interface WhatIfOptions extends ClusterOptions {
  readonly since?: string;
  readonly until?: string;
  readonly workers?: string;
  readonly queue?: readonly string[];
}

export function defineWhatIf(whatIf: Command, cli: Cli): void {
  described(whatIf, "Simulate a past workload with different workers or queue settings.", [
    "skein what-if --since 8h --workers +4",
    'skein what-if --since "yesterday 18:00" --until 06:00 --workers -2',
    "skein what-if --queue film:weight=3,running-max=8",
  ]);
  clusterOptions(
    jsonOption(whatIf)
      .option(
        "--since <time>",
        "start of the time range: 14:03, 2h (ago) or an event id (default: one day)",
      )
      .option("--until <time>", "end of the time range (default: now)")
      .option("--workers <+n|-n>", "add copies of the busiest worker, or remove the least busy")
      .option(
        "--queue <name:settings>",
        "override a queue's weight or running-max; may be repeated",
        collected,
      ),
  ).action(async (options: WhatIfOptions) => {
    const { since, until, workers, queue } = options;
    const now = cli.io.now();
    const body: WhatIfInput = {
      ...(since !== undefined && { since: parsePointInTime(since, "--since", now) }),
      ...(until !== undefined && { until: parsePointInTime(until, "--until", now) }),
      ...(workers !== undefined && { workers: workersOf(workers) }),
      ...(queue && { queues: queuesOf(queue) }),
    };
    const client = await cli.client(options);
    cli.progress("Replaying …");
    const view = await client.whatIf(body, { signal: cli.io.signal }).catch((error: unknown) => {
      throw localError(error);
    });
    cli.progress("");
    if (view.refused !== null) cli.exitCode = exitCodes.failed;
    if (options.json) return cli.json(view);
    cli.print(page(view, queue !== undefined, cli));
    if (!body.workers && !queue)
      cli.sayNext("No change was specified.", ["try", "skein what-if --workers +1"]);
  });
}

/** A bare number could also mean the total. */
function workersOf(text: string): number {
  if (/^[+-][1-9]\d{0,2}$/.test(text)) return Number(text);
  const hint = "Use +4 for four more, or -2 for two fewer. The maximum is 999.";
  throw usageError(
    `--workers: ${JSON.stringify(text)} is not a valid change in worker count.`,
    hint,
  );
}

function queuesOf(texts: readonly string[]): NonNullable<WhatIfInput["queues"]> {
  const queues = new Map<string, { weight?: number; runningMax?: number }>();
  for (const text of texts) {
    const [, name = "", settings = ""] = /^(.+):([^:]+)$/.exec(text) ?? [];
    const own = queues.get(name) ?? {};
    for (const setting of settings.split(",")) {
      const [, key, value = ""] = /^(weight|running-max)=(.*)$/.exec(setting) ?? [];
      if (key === "weight") own.weight = weightOf(value, "--queue");
      else if (key && /^\d{1,9}$/.test(value)) own.runningMax = Number(value);
      else {
        const hint = "Use film:weight=3, film:running-max=8, or film:weight=3,running-max=8.";
        throw usageError(`--queue: ${JSON.stringify(text)} is not a valid queue setting.`, hint);
      }
    }
    queues.set(name, own);
  }
  return Object.fromEntries(queues);
}

type Run = WhatIfView["really"];
type Part = Pick<Run, "ended" | "waitMedianMs">;

/** The width of the columns before that of the change. */
const columnsWidth = "last task finished  11:21:00  11:24:00  ".length;

function page(view: WhatIfView, showsQueues: boolean, cli: Cli): string {
  const { really, changed, refused } = view;
  const prose = (text: string) => linesOf(text, cli.out);
  const span = withLocalTimes(`from ${view.since} to ${view.until}`, cli.io.now());
  const isLong = changed !== null && columnsWidth + changed.text.length > cli.out.width;
  const titles = [
    "",
    "actual",
    "replayed",
    ...(changed ? [isLong ? "changed" : changed.text] : []),
  ];
  const columns = titles.map((title, i) => ({
    title: title,
    cell: (row: readonly string[]) => row[i] ?? "",
  }));
  return [
    refused === null ? "" : `${prose(`${refused} The change is not shown.`)}\n`,
    prose(`${plural(really.tasks, "task")} ran ${span}.`),
    isLong ? prose(`The last column is the replay ${changed.text}.`) : "",
    `\n${table(columns, rowsOf(view, showsQueues), cli.out)}\n`,
    ...view.assumed.map(prose),
  ].join("");
}

function rowsOf(view: WhatIfView, showsQueues: boolean): string[][] {
  const { really, replayed, changed } = view;
  const runs = [really, replayed, ...(changed ? [changed] : [])];
  const timeRows = (labels: readonly [string, string], parts: readonly (Part | undefined)[]) => {
    const ends = parts.map((part) =>
      part ? withLocalTimes(part.ended, Date.parse(really.ended)) : "none",
    );
    const [, before, after] = parts;
    if (before && after) ends[2] += `  ${gainOf(before, after)}`;
    const waits = parts.map((part) => (part ? duration(part.waitMedianMs) : "none"));
    return [
      [labels[0], ...ends],
      [labels[1], ...waits],
    ];
  };
  const names =
    showsQueues && really.queues.length > 1 ? really.queues.map(({ name }) => name) : [];
  const allRan = runs.every(({ tasks }) => tasks === really.tasks);
  return [
    ...(allRan ? [] : [["tasks that ran", ...runs.map(({ tasks }) => count(tasks))]]),
    ...timeRows(["last task finished", "median wait"], runs),
    ["cpus in use", ...runs.map(({ cpuShare }) => `${Math.round(100 * cpuShare)} %`)],
    ...names.flatMap((name) =>
      timeRows(
        [`queue ${name} finished`, "  median wait"],
        runs.map(({ queues }) => queues.find((one) => one.name === name)),
      ),
    ),
  ];
}

/** The gain is the difference between the two replays, so that the replay's own error is not part of it (X23). */
function gainOf(replayed: Part, changed: Part): string {
  const ms = Date.parse(replayed.ended) - Date.parse(changed.ended);
  return ms === 0 ? "no change" : `${duration(Math.abs(ms))} ${ms > 0 ? "sooner" : "later"}`;
}
