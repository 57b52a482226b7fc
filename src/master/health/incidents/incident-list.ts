// Computes the incidents from the timeline. They are stored nowhere, so every master finds the same (X17).

import type { EventKind } from "../../../protocol/event.ts";
import type { Term } from "../../../protocol/filter.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { ArchiveReads } from "../../storage/archive/archive.ts";
import { isBefore } from "../../storage/archive/timeline/timeline-order.ts";
import type { Arrival } from "./arrivals.ts";
import { incidentsOf, type Incident } from "./group.ts";
import {
  batchesOf,
  leaderFinding,
  stallAsSilence,
  takeoversIn,
  type LeaderEvidence,
} from "./leaders.ts";
import { lostWorkersIn } from "./lost-workers.ts";
import { alertsIn, type StoppedAt } from "./alert-findings.ts";

export interface ListSources extends Pick<LeaderEvidence, "elected" | "running" | "down" | "now"> {
  readonly archive: Pick<ArchiveReads, "timeline">;
  readonly stoppedAt: StoppedAt;
  readonly arrivals: (indexes: readonly number[]) => Promise<ReadonlyMap<number, Arrival>>;
}

export interface IncidentList {
  /** Oldest first. */
  readonly incidents: readonly Incident[];
  /** Incidents before this time may be missing, because there are too many rows. */
  readonly wholeSince: number;
}

/** Each group is read by itself, so that a flood in one does not push out the others. */
const groups: readonly (readonly EventKind[])[] = [
  ["trouble.began", "trouble.ended"],
  ["master.elected", "master.resigned", "master.joined", "master.left"],
  ["worker.lost"],
];
const workerKinds = [
  "worker.joined",
  "worker.suspect",
  "worker.back",
  "worker.cordoned",
  "worker.uncordoned",
  "worker.draining",
] as const;
/** The history is asked about this many of the newest takeovers. */
const takeoversRead = 100;

export async function listIncidents(sources: ListSources): Promise<IncidentList> {
  const limit = pastLimits.incidentRowsMax;
  const read = (kinds: readonly EventKind[]) =>
    sources.archive.timeline({ limit, terms: [kindIs(kinds)] });
  const pages = await Promise.all(groups.map(read));
  const isAnyAboutWorkers = pages.some(({ rows }) => rows.some(({ master }) => master === ""));
  if (isAnyAboutWorkers) pages.push(await read(workerKinds));
  const cuts = pages.flatMap(({ rows, total }) => (total > limit ? rows.slice(-1) : []));
  const rows = pages.flatMap((page) => page.rows).toSorted((a, b) => (isBefore(a, b) ? -1 : 1));
  const ofMasters = rows.filter(({ kind, master }) => kind.startsWith("master.") && master !== "");

  const alerts = alertsIn(rows, sources.stoppedAt);
  const takeovers = takeoversIn(ofMasters);
  const arrivals = await sources.arrivals(takeovers.slice(-takeoversRead).flatMap(batchesOf));
  const absences = alerts.filter(({ kind }) => kind === "MasterAway");
  const silences = alerts.filter(({ kind }) => kind === "WorkersSilent");
  const evidence = { ...sources, arrivals, absences, silences };
  const leaders = takeovers.flatMap((takeover) => leaderFinding(takeover, evidence) ?? []);
  const findings = [...leaders, ...lostWorkersIn(rows, leaders), ...alerts.map(stallAsSilence)];
  return {
    incidents: incidentsOf(findings),
    wholeSince: Math.max(0, ...cuts.map(({ wall }) => wall)),
  };
}

export function kindIs(kinds: readonly EventKind[]): Term {
  return { kind: "is", field: "kind", not: false, values: kinds };
}
