// Describes the counts of a time span: the impact of the incident, and the numbers that support a finding.

import { definitionOf } from "../../../protocol/alerts.ts";
import { count, listed, plural, shortId, took } from "../../../text/format.ts";
import type { AttemptCounts, Failures, NamedJob } from "../../point-in-time/incident-facts.ts";
import type { SpanFacts, Suspects } from "../../point-in-time/incident-facts.ts";
import { isOngoing, type Finding } from "./finding.ts";

/** A shorter span says nothing about the pace. */
const paceSpanMs = 10_000;
export const jobsNamed = 10;

export function harmOf(findings: readonly Finding[], facts: SpanFacts | undefined): string[] {
  const harm = [...findings.flatMap(withoutLeader), ...new Set(findings.flatMap(withoutStandby))];
  if (!facts) return harm;
  const { lost, lostJobs, blamed, others, waitingMax } = facts;
  const attemptsLost = lost.reduce((sum, [, attempts]) => sum + attempts, 0);
  if (attemptsLost > 0) {
    const were = attemptsLost === 1 ? "was" : "were";
    const where = listed(lost.map(([worker]) => worker));
    const [whose, which] = jobsText(lostJobs.first, lostJobs.total);
    const attempts = `${plural(attemptsLost, "attempt")} of ${whose}`;
    harm.push(`${attempts} ${were} lost on ${where} and had to restart${which}.`);
  }
  const hasBlamed = blamed.attempts + blamed.tasks > 0;
  if (hasBlamed) harm.push(failuresText(blamed));
  if (waitingMax > 0 && findings.some((one) => definitionOf(one.kind)?.blocksTasks)) {
    harm.push(`Up to ${plural(waitingMax, "task")} waited.`);
  }
  if (findings.some(({ kind }) => !kind.startsWith("Leader"))) harm.push(...slowdown(facts));
  if (others.attempts + others.tasks > 0) {
    const apart = hasBlamed ? "Apart from that, " : "During the same period, ";
    harm.push(
      findings.length > 0 || hasBlamed ? apart + failuresText(others) : failuresText(others),
    );
  } else if (!hasBlamed && findings.length > 0 && facts.cut === null) harm.push("No task failed.");
  return harm;
}

function withoutLeader({ kind, since, recorded, rows, began }: Finding): string[] {
  if (!kind.startsWith("Leader") || rows.length === 0) return [];
  const gap = Math.min(recorded, began[1]) - since;
  if (gap <= 0) return [];
  const most = began[0] === began[1] ? "up to " : "";
  return [`No work was accepted or started for ${most}${took(gap)}.`];
}

function withoutStandby(finding: Finding): string[] {
  if (finding.noStandby !== "meanwhile") return [];
  const away = listed(finding.about);
  return isOngoing(finding)
    ? [`There has been no standby since ${away} went down.`]
    : [
        `There was no standby while ${away} was down. One more failure would have stopped the cluster.`,
      ];
}

function failuresText({ attempts, tasks, jobs, jobCount }: Failures): string {
  const failed = attempts === 0 ? "" : `${plural(attempts, "attempt")} failed. `;
  if (tasks === 0) return `${failed}No task failed permanently.`;
  const [whose, which] = jobsText(jobs, jobCount);
  return `${failed}${plural(tasks, "task")} of ${whose} failed permanently${which}.`;
}

/** The words for the middle of a sentence, and for its end. */
function jobsText(jobs: readonly NamedJob[], total: number): [whose: string, which: string] {
  const shown = jobs.slice(0, jobsNamed);
  const names = [...new Set(shown.map(({ task }) => task))]
    .map((task) => {
      const ids = shown.filter((job) => job.task === task).map(({ id }) => shortId(id));
      return `${ids.join(", ")} (${task})`;
    })
    .join("; ");
  if (total === 1) return [`job ${names}`, ""];
  return [plural(total, "job"), `${total > shown.length ? ", including" : ":"} ${names}`];
}

/** A cluster that has finished its work is not slow, so only the time with a backlog counts. */
function slowdown({ backlog: { ms, succeeded }, paceBefore }: SpanFacts): string[] {
  if (paceBefore === null || ms < paceSpanMs) return [];
  const pace = succeeded / (ms / 1_000);
  if (pace > paceBefore / 2) return [];
  const [now, before] = [pace, paceBefore].map((one) => plural(Math.round(one * 60), "task"));
  return [
    `While work was backed up for ${took(ms)}, throughput was ${now} per minute, compared with ${before} per minute before.`,
  ];
}

/** Compares each suspect with the rest of the cluster. */
export function comparisons(
  { workers, tasks }: Suspects,
  ends: readonly AttemptCounts[],
): string[] {
  const ofWorkers = workers.flatMap((worker) => {
    const own = ends.filter((one) => one.worker === worker);
    const failing = new Set(own.filter(({ failed }) => failed > 0).map(({ task }) => task));
    if (failing.size === 0) return [];
    const rest = ends.filter((one) => !workers.includes(one.worker) && failing.has(one.task));
    const compared =
      rest.length === 0
        ? "No other worker ran these tasks"
        : `Other workers failed ${share(rest)} of the same tasks`;
    return [`${worker} failed ${share(own)}. ${compared}.`];
  });
  const ofTasks = tasks.flatMap((task) => {
    const own = ends.filter((one) => one.task === task);
    const where = own.filter(({ failed }) => failed > 0).map(({ worker }) => worker);
    if (where.length === 0) return [];
    const rest = ends.filter((one) => !tasks.includes(one.task) && where.includes(one.worker));
    const compared = rest.length === 0 ? "" : ` Other tasks failed ${share(rest)} there.`;
    return [`Task ${task} failed ${share(own)}, on ${listed(where.toSorted())}.${compared}`];
  });
  return [...ofWorkers, ...ofTasks];
}

function share(ends: readonly AttemptCounts[]): string {
  const failed = ends.reduce((sum, one) => sum + one.failed, 0);
  const ended = ends.reduce((sum, one) => sum + one.ended, 0);
  return `${count(failed)} of ${plural(ended, "attempt")}`;
}
