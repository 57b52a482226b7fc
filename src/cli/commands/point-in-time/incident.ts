// skein incident [list|get]: lists the incidents, or prints the report on one of them or on a span.

import type { Command } from "commander";
import { byTime } from "../../../display/by-time.ts";
import type { IncidentView, ReportView } from "../../../client/index.ts";
import { withLocalTimes } from "../../../text/local-times.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { ClusterOptions } from "../../connection/connection.ts";
import type { Cli } from "../../invocation/cli.ts";
import { clusterOptions, described, jsonOption } from "../../invocation/options.ts";
import { parsePointInTime } from "../../point-in-time/time-flag.ts";
import { usageError } from "../../text/errors.ts";
import { between, plural } from "../../../text/format.ts";
import { fieldList, table, type PageField } from "../../text/render.ts";
import { linesOf, wrapped } from "../../text/wrap.ts";

interface IncidentOptions extends ClusterOptions {
  readonly since?: string;
  readonly until?: string;
}

type Finding = ReportView["findings"][number];

/** The width of the column of field names in a report. */
const namesWidth = "Evidence  ".length;

export function defineIncident(incident: Command, cli: Cli): void {
  described(incident, "List the last week's incidents, or report on one incident or time range.", [
    "skein incident list",
    "skein incident get 4711",
    "skein incident --since 2h",
    'skein incident --since "yesterday 22:00" --until 06:00',
  ]);
  defineList(incident.command("list"), cli);
  defineGet(incident.command("get"), cli);
  // `checkSpan` gives better advice than Commander. Subcommands that are added later would inherit the setting.
  clusterOptions(spanOptions(jsonOption(incident.allowExcessArguments()))).action(
    (options: IncidentOptions) => {
      checkSpan(incident.args, options);
      return showReport(undefined, options, cli);
    },
  );
}

function checkSpan([word]: readonly string[], { since, until }: IncidentOptions): void {
  if (word === undefined && (since ?? until) !== undefined) return;
  throw usageError(
    word === undefined ? "A subcommand or a time range is required." : "Unknown subcommand.",
    "Use `skein incident list`, `skein incident get ID` or `skein incident --since 2h`.",
  );
}

function defineList(list: Command, cli: Cli): void {
  described(list, "List the incidents of the last week, or of a time range.", [
    "skein incident list",
    "skein incident list --since 30d",
  ]);
  clusterOptions(spanOptions(jsonOption(list))).action((options: IncidentOptions) =>
    showList(options, cli),
  );
}

function defineGet(get: Command, cli: Cli): void {
  described(get, "Report on an incident.", ["skein incident get 4711"]);
  clusterOptions(jsonOption(get).argument("<id>", "an incident from the list")).action(
    (id: string, options: IncidentOptions) => showReport(id, options, cli),
  );
}

function spanOptions(command: Command): Command {
  return command
    .option("--since <time>", "start of the time range: 14:03, 2h (ago) or an event id")
    .option("--until <time>", "end of the time range (default: now)");
}

function spanOf({ since, until }: IncidentOptions, { io }: Cli) {
  return {
    ...(since !== undefined && { since: parsePointInTime(since, "--since", io.now()) }),
    ...(until !== undefined && { until: parsePointInTime(until, "--until", io.now()) }),
  };
}

async function showReport(id: string | undefined, options: IncidentOptions, cli: Cli) {
  const subject = id === undefined ? spanOf(options, cli) : { incident: id };
  const report = await (await cli.client(options)).report(subject, { signal: cli.io.signal });
  if (options.json) cli.json(report);
  else cli.print(reportPage(report, cli));
}

async function showList(options: IncidentOptions, cli: Cli): Promise<void> {
  const span = spanOf(options, cli);
  const list = await (await cli.client(options)).incidents(span, { signal: cli.io.signal });
  if (options.json) return cli.json(list);
  const [newest] = list.items;
  if (newest) cli.print(listPage(list.items, cli));
  if (list.partial !== undefined) cli.say(local(list.partial, cli.io.now()));
  const when = Object.keys(span).length > 0 ? "in that time range" : "in the last week";
  cli.say(newest ? `Full report: skein incident get ${newest.id}` : `No incidents ${when}.`);
}

function local(sentence: string, today: number): string {
  return withLocalTimes(sentence, today);
}

/** Each finding has a row with its own times, because one may be over while another is ongoing. */
function listPage(incidents: readonly IncidentView[], { out, io }: Cli): string {
  const now = io.now();
  const rows = incidents.flatMap(({ id, findings }) => {
    const shown = byTime(findings.slice(0, pastLimits.findingsListed)).map((finding, i) => ({
      id: i === 0 ? id : "",
      began: local(finding.since, now).replace(/:\d\d$/, ""),
      lasted: lastedText(finding, now),
      what: local(finding.text, Date.parse(finding.since)),
    }));
    const more = findings.length - shown.length;
    const rest = { id: "", began: "", lasted: "", what: `The report has ${more} more.` };
    return more > 0 ? [...shown, rest] : shown;
  });
  return table<(typeof rows)[number]>(
    [
      { title: "ID", cell: ({ id }) => id },
      { title: "BEGAN", cell: ({ began }) => began },
      { title: "LASTED", cell: ({ lasted }) => lasted },
      { title: "WHAT", cell: ({ what }) => what, prose: true },
    ],
    rows,
    out,
  );
}

function lastedText({ since, until, stopped }: Finding, now: number): string {
  const end = until ?? stopped;
  if (end === undefined) return "ongoing";
  return end === since ? "-" : between(since, end, now);
}

function reportPage(report: ReportView, { out: style, io }: Cli): string {
  const said = (text: string) => local(text, Date.parse(report.since));
  const lines = (texts: readonly string[]) => texts.map(said).join("\n");
  const changes = (list: ReportView["before"] = []) =>
    lines(list.map(({ at, text }) => `${at} ${text}`));
  const todo = report.todo.flatMap(({ text, command }) => [
    ...wrapped(said(text), style.width - namesWidth),
    ...(command === null ? [] : [`  ${style.bold(command)}`]),
  ]);
  const errors = report.errors.map((one) => `${plural(one.count, "time")}: "${one.message}"`);
  const [first, ...others] = report.findings;
  const when = (finding: Finding) => whenText(finding, said, io.now());
  const fields: PageField[] = [
    ["When", first && when(first)],
    ...byTime(others).map((one): PageField => ["Also", `${said(one.text)}\n${when(one)}`]),
    ["Action", todo.join("\n"), "verbatim"],
    ["Impact", lines(report.harm)],
    ["Evidence", lines(report.proof)],
    ["Errors", errors.join("\n")],
    ["Before", changes(report.before)],
    ["During", changes(report.during)],
    ["Unknown", lines(report.unknown)],
    ["Date", dateText(new Date(report.since))],
  ];
  return `${style.bold(linesOf(said(report.text), style).trimEnd())}\n${fieldList(fields, style)}`;
}

function whenText(
  { since, until, stopped }: Finding,
  said: (text: string) => string,
  now: number,
): string {
  const end = until ?? stopped;
  if (end === undefined)
    return `Since ${said(since)}. Still ongoing after ${between(since, null, now)}.`;
  const [from, to] = [said(since), said(end)];
  const span = from === to ? `At ${from}.` : `From ${from} to ${to}.`;
  return until === null
    ? `${span} It has stopped, and will be closed after one minute without a recurrence.`
    : span;
}

/** A report gets shared, so it states the date and the time zone of its times. */
function dateText(date: Date): string {
  const day = date.toLocaleDateString("en-GB", { dateStyle: "long" });
  const zone = date.toTimeString().replace(/^.* GMT([+-]\d\d)(\d\d).*$/, "UTC$1:$2");
  return `${day}. Times are in ${zone.replace("+00:00", "")}.`;
}
