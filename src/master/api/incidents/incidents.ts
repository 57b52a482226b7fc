// GET /v1/incidents and /v1/report. The findings come from this master's timeline, and the counts from its
// point-in-time process. Neither waits for the journal, because people ask most urgently when it does not answer.

import { SkeinError } from "../../../protocol/errors.ts";
import { parseWhen } from "../../../protocol/point-in-time/as-of.ts";
import type { ReportView } from "../../../protocol/point-in-time/incident-routes.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { changeRows } from "../../health/incidents/changes.ts";
import type { Finding } from "../../health/incidents/finding.ts";
import type { Incident } from "../../health/incidents/group.ts";
import { listIncidents, type IncidentList } from "../../health/incidents/incident-list.ts";
import { incidentView, reportOf, suspectsOf } from "../../health/incidents/report.ts";
import type { StoppedAt } from "../../health/incidents/alert-findings.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { untilClosed } from "../http/open-requests.ts";
import { arrivalsOf, jobsToCheck, mastersNow, nowOf } from "./present.ts";

interface Span {
  readonly since: number;
  readonly until: number;
}

const hourMs = 3_600_000;
const weekMs = 7 * 24 * hourMs;

export async function handleIncidents(
  context: ApiContext,
  { query }: Call<"incidents">,
): Promise<RouteResponse<"incidents">> {
  const span = await spanOf(context, query, weekMs);
  const { incidents, wholeSince } = await incidentsAt(context);
  const found = incidents.filter((one) => overlaps(one, span)).toReversed();
  const items = found.slice(0, pastLimits.incidentsListed);
  const from = Math.max(wholeSince, found[items.length]?.since ?? 0);
  const partial = `Incidents before ${sentenceTime(from)} may be missing or incomplete, because there is too much history to scan.`;
  return { items: items.map(incidentView), ...(from > span.since && { partial }) };
}

export async function handleReport(
  context: ApiContext,
  { query, reply }: Call<"report">,
): Promise<ReportView> {
  if (query.incident !== undefined && (query.since ?? query.until) !== undefined) {
    throw new SkeinError("bad_request", "An incident already defines its time range.", {
      hint: "Specify either an incident, or since and until.",
    });
  }
  const left = untilClosed(reply);
  const span = await spanOf(context, query, hourMs);
  const { incidents } = await incidentsAt(context);
  if (query.incident === undefined) {
    const found = incidents.filter((one) => overlaps(one, span));
    // Incidents that began before the requested period are not new in it.
    const ordered = found.toSorted(
      (a, b) => Number(a.since < span.since) - Number(b.since < span.since),
    );
    return report(
      context,
      span,
      ordered.flatMap(({ findings }) => findings),
      left,
    );
  }
  const { since, until, findings } = findIncident(incidents, query.incident);
  const end = Math.min(until ?? Infinity, span.until);
  return report(context, { since: Math.min(since, end), until: end }, findings, left);
}

async function report(
  context: ApiContext,
  span: Span,
  findings: readonly Finding[],
  left: AbortSignal,
) {
  const { master, clock } = context;
  const question = { ...span, suspects: suspectsOf(findings) };
  const [rows, facts] = await Promise.all([
    changeRows(master.archive, span.since - pastLimits.incidentBeforeMs, span.until + 1),
    master.pointInTime.ask("span", question, left).catch((error: unknown) => {
      // The timeline still says what happened.
      if (error instanceof SkeinError) return error.message;
      throw error;
    }),
  ]);
  const counts = typeof facts === "string" ? undefined : facts;
  const now = master.loop.peek((state) => nowOf(master, state, findings, counts));
  const jobs = new Map([...(await jobsToCheck(context, counts)), ...now.jobs]);
  return reportOf({ ...span, findings, rows, facts, now: { ...now, jobs, wall: clock.wall() } });
}

function incidentsAt({ master }: ApiContext): Promise<IncidentList> {
  const present = master.loop.peek((state) => ({
    elected: new Map(state.elections.map(({ index, incarnation }) => [index, incarnation])),
    ...mastersNow(master, state),
    now: state.wall,
  }));
  const arrivals = (indexes: readonly number[]) => arrivalsOf(master, indexes);
  const stoppedAt: StoppedAt = (alert) => master.health.monitor.stoppedAt(alert);
  return listIncidents({ ...present, archive: master.archive, arrivals, stoppedAt });
}

/** The id of any event that belongs to the incident finds it, too. */
function findIncident(incidents: readonly Incident[], id: string): Incident {
  const index = Number(/^(\d+)(?:\.\d+)?$/.exec(id)?.[1]);
  const has = ({ rows }: Finding) => rows.some((row) => row.index === index);
  const found =
    incidents.find((one) => one.id === id) ?? incidents.find((one) => one.findings.some(has));
  if (found) return found;
  throw new SkeinError("not_found", `There is no incident ${JSON.stringify(id)}.`, {
    hint: "`skein incident list` lists them, and `skein incident --since 2h` reports on any time range.",
  });
}

function overlaps({ since, until }: Incident, span: Span): boolean {
  return since <= span.until && (until ?? Infinity) >= span.since;
}

async function spanOf(
  context: ApiContext,
  query: { readonly since?: string | undefined; readonly until?: string | undefined },
  defaultMs: number,
): Promise<Span> {
  const now = context.clock.wall();
  const until = Math.min(now, (await wallOf(context, query.until)) ?? now);
  const since = (await wallOf(context, query.since)) ?? until - defaultMs;
  if (since <= until) return { since, until };
  const what = since > now ? "begins in the future" : "ends before it begins";
  throw new SkeinError("bad_request", `The time range ${what}.`, {
    hint: "Specify an earlier start time.",
  });
}

async function wallOf(
  { master }: ApiContext,
  text: string | undefined,
): Promise<number | undefined> {
  const when = text === undefined ? undefined : parseWhen(text);
  if (when === undefined || "wall" in when) return when?.wall;
  const [row] = (await master.archive.timelineAfter({ index: when.index, n: 0 }, 1)).rows;
  if (row?.index === when.index) return row.wall;
  return Date.parse((await master.pointInTime.ask("moment", when)).asOf.recorded);
}
