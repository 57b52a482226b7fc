// Groups findings into incidents (X15). First, each finding absorbs its echoes, which are other symptoms of the same
// event. Then the findings that began within a minute form an incident, with the likeliest root cause first.

import { subjectOf } from "../../../protocol/alerts.ts";
import { limits } from "../../../protocol/limits.ts";
import { formatPosition } from "../../../protocol/outcome-stream.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { isBefore } from "../../storage/archive/timeline/timeline-order.ts";
import { absorb, endOf, factsOf, type Finding } from "./finding.ts";
import { rankOf } from "./kinds.ts";
import { withEchoes } from "./leaders.ts";
import { mergeLosses } from "./lost-workers.ts";
import { mergeAlerts } from "./alert-findings.ts";

export interface Incident {
  readonly id: string;
  readonly since: number;
  readonly until: number | null;
  readonly findings: readonly Finding[];
}

/** The kinds of which each kind can be an echo, if it is about the same worker or master. */
const rootsOfEchoes = new Map([
  ["MasterAway", ["LeaderLost", "LeaderSilent"]],
  ["JournalSlow", ["LeaderSilent"]],
  ["EventLoopLag", ["LeaderSilent"]],
  ["WorkerSilent", ["WorkerLost", "WorkersSilent"]],
  ["WorkerLost", ["WorkersSilent"]],
]);
/** Masters notice one event at slightly different times. */
const simultaneousMs = 5_000;

/** Returns the incidents, oldest first. */
export function incidentsOf(findings: readonly Finding[]): Incident[] {
  const groups: Finding[][] = [];
  let closes = -Infinity;
  for (const finding of withoutEchoes(findings).toSorted((a, b) => a.began[0] - b.began[0])) {
    const [first, last] = finding.began;
    if (first > closes) groups.push([]);
    // Nothing is noticed while no master leads, so the minute begins again with the election.
    if (first > closes || isLeader(finding)) {
      closes = Math.max(closes, last + pastLimits.incidentJoinMs);
    }
    groups.at(-1)?.push(finding);
  }
  const taken = new Set<number>();
  return groups.map((group) => {
    const row = group.flatMap(({ rows }) => rows).reduce((a, b) => (isBefore(a, b) ? a : b));
    // One batch can record alerts that began at very different times.
    const id = taken.has(row.index) ? formatPosition(row) : String(row.index);
    taken.add(row.index);
    const since = Math.min(...group.map((one) => one.since));
    return { id, since, until: endOf(group), findings: rootFirst(merged(group)) };
  });
}

function isLeader({ kind }: Finding): boolean {
  return kind === "LeaderLost" || kind === "LeaderSilent";
}

function withoutEchoes(findings: readonly Finding[]): Finding[] {
  const left = new Set(findings);
  // One worker can have thousands of findings. The master's loop waits, so not all pairs may be compared.
  const candidates = new Map<string, Finding[]>();
  for (const finding of findings) {
    for (const rootKind of rootsOfEchoes.get(finding.kind) ?? []) {
      const key = `${rootKind} ${finding.about[0] ?? ""}`;
      const same = candidates.get(key);
      if (same) same.push(finding);
      else candidates.set(key, [finding]);
    }
  }
  return findings.toSorted(byRank).flatMap((root) => {
    if (!left.delete(root)) return [];
    const echoes = root.about.flatMap((subject) => {
      const near = candidates.get(`${root.kind} ${subject}`) ?? [];
      return near.filter((one) => isEcho(root, one) && left.delete(one));
    });
    if (isLeader(root)) return [withEchoes(root, echoes)];
    // A lost worker does not keep an incident open, and neither does its silence.
    const { until } = root;
    return [{ ...absorb(root, echoes), ...(root.kind === "WorkerLost" && { until }) }];
  });
}

/** Whether `other`, whose kind and subject match `root`, occurred at a time that makes it only another symptom of `root`. */
function isEcho(root: Finding, other: Finding): boolean {
  if (!isLeader(root)) {
    return (
      other.since <= (root.until ?? Infinity) + simultaneousMs &&
      root.since <= (other.until ?? Infinity) + simultaneousMs
    );
  }
  // A process that was frozen finds afterwards that all its operations were slow.
  const latest =
    other.kind === "MasterAway"
      ? (root.back ?? Infinity)
      : root.recorded + pastLimits.incidentJoinMs;
  return other.since >= root.since - simultaneousMs && other.since <= latest + simultaneousMs;
}

/** Findings of one kind are merged if they began at the same time, or are about the same worker or master. */
function merged(group: readonly Finding[]): Finding[] {
  const alike: [Finding, ...Finding[]][] = [];
  for (const finding of group) {
    const { kind, about, since } = finding;
    const canMerge = kind === "WorkerLost" || ["worker", "master"].includes(subjectOf(kind) ?? "");
    const isLike = (one: Finding) =>
      one.kind === kind &&
      (Math.abs(one.since - since) <= simultaneousMs || one.about[0] === about[0]);
    // The latest is the likeliest to match.
    const same = canMerge ? alike.find((ones) => ones.findLast(isLike)) : undefined;
    if (same) same.push(finding);
    else alike.push([finding]);
  }
  return alike.map(([first, ...others]) => {
    if (others.length === 0) return first;
    return (first.kind === "WorkerLost" ? mergeLosses : mergeAlerts)(first, others);
  });
}

function rootFirst(findings: readonly Finding[]): Finding[] {
  const sorted = findings.toSorted(byRank);
  const [first] = sorted;
  if (first?.kind !== "LeaderSilent") return sorted;
  const slow = sorted.find((one) => one.since < first.since && couldCostTerm(one, first));
  return slow ? [slow, ...sorted.filter((one) => one !== slow)] : sorted;
}

/** Delays of a tenth of a second do not explain why a leader was silent for longer than its lease. */
function couldCostTerm(finding: Finding, leader: Finding): boolean {
  const name = finding.kind === "JournalSlow" ? "JournalSlow" : "EventLoopLag";
  const { usualMs = 0 } = factsOf(finding, name);
  return finding.about.some((id) => leader.about.includes(id)) && usualMs >= limits.renewMs;
}

function byRank(a: Finding, b: Finding): number {
  return rankOf(a) - rankOf(b) || a.since - b.since;
}
