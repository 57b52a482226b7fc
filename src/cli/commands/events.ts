// skein events: prints the cluster's events, oldest first, and follows new ones with -f.

import type { Command } from "commander";
import type { Client, EventView } from "../../client/index.ts";
import { holds, parseFilter, type Term } from "../../protocol/filter.ts";
import { isTerm } from "../../protocol/filter-fields.ts";
import type { Cli } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { filterOption, printPage, sayPart, take } from "../invocation/lists.ts";
import { clusterOptions, described, jsonOption, wholeNumber } from "../invocation/options.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import type { Style } from "../text/style.ts";
import { visibleView } from "../text/visible-view.ts";
import { wrapped } from "../text/wrap.ts";

interface EventsOptions extends ClusterOptions {
  readonly follow?: boolean;
  readonly job?: string | undefined;
  readonly worker?: string;
  readonly filter?: string;
  readonly limit: number;
}

export function defineEvents(events: Command, cli: Cli): void {
  described(events, "Show the cluster's events, newest last.", [
    "skein events -f",
    "skein events --worker w3",
    "skein events --filter by:ana",
    "skein events --filter 'kind:worker.lost at>1d' --json",
  ]);
  const narrowed = jsonOption(events, "print one JSON document; with -f, one line per event")
    .option("-f, --follow", "keep printing new events until Ctrl-C")
    .option("--job <id>", "only events about this job", jobArgument)
    .option("--worker <id>", "only events about this worker");
  clusterOptions(
    filterOption(narrowed, "filter terms: kind:worker.lost queue:film by:ana at>2h").option(
      "--limit <n>",
      "maximum number of past events",
      wholeNumber(1),
      50,
    ),
  ).action(async (options: EventsOptions) => {
    const client = await cli.client(options);
    const filter = await filterOf(client, options, cli);
    // Parse the filter first, so that an invalid one is reported before any output.
    const terms = parseFilter("events", filter, cli.io.now());
    const query = { signal: cli.io.signal };
    const [newest] = options.follow ? (await client.eventList({ limit: 1 }, query)).items : [];
    const page = await take(options.limit, (part) =>
      client.eventList({ ...(filter && { filter }), ...part }, query),
    );
    if (options.json && !options.follow) return printPage(cli, page, "events", options.limit);
    for (const event of page.items.toReversed()) show(event, options, cli);
    if (options.follow) {
      const after = (page.items[0] ?? newest)?.id;
      return follow(client, { options, terms, after }, cli);
    }
    sayPart(cli, page, "events", options.limit);
    if (page.total === 0) cli.say("No events found.");
  });
}

async function filterOf(
  client: Client,
  { job, worker, filter }: EventsOptions,
  { io }: Cli,
): Promise<string | undefined> {
  const id = job && (await client.job(job, { signal: io.signal })).id;
  const terms = [id ? isTerm("job", id) : "", worker ? isTerm("worker", worker) : "", filter];
  return terms.filter(Boolean).join(" ") || undefined;
}

interface FollowOptions {
  readonly options: EventsOptions;
  readonly terms: readonly Term[];
  /** The id of the event after which to start. */
  readonly after: string | undefined;
}

async function follow(
  client: Client,
  { options, terms, after }: FollowOptions,
  cli: Cli,
): Promise<void> {
  const { io } = cli;
  const stop = new AbortController();
  const undo = io.onInterrupt(() => stop.abort());
  const signal = AbortSignal.any([stop.signal, io.signal]);
  try {
    for await (const { event, data } of client.events({ after, signal })) {
      if (event === "reset") cli.say(`Some events are missing here: ${data.why}`);
      if (event !== "timeline") continue;
      if (holds(terms, (field) => valueOf(data, field))) show(data, options, cli);
    }
  } catch (error) {
    if (!stop.signal.aborted) throw error;
  } finally {
    undo();
  }
}

function valueOf(event: EventView, field: string): string | number | null {
  if (field === "at") return Date.parse(event.at);
  const { kind, job = null, worker = null, queue = null, master = null, by = null } = event;
  return { kind, job, worker, queue, master, by }[field] ?? null;
}

function show(event: EventView, { json }: EventsOptions, cli: Cli): void {
  if (json) cli.jsonLine(event);
  else cli.print(linesOf(visibleView(event), cli.out));
}

/** "2026-11-20T12:00:00Z ✖ Worker w3 is lost." */
function linesOf({ at, level, text }: EventView, style: Style): string {
  const { warn, fail } = style.symbols;
  const mark = { info: " ", warn, bad: fail }[level];
  const head = `${at.replace(/\.\d+/, "")} `;
  const indent = " ".repeat(head.length + 2);
  const lines = wrapped(text, style.width - indent.length).join(`\n${indent}`);
  return `${style.dim(head)}${mark} ${lines}\n`;
}
