// Writes the report on an incident or a span. The first line says what the history shows, a conclusion begins
// with "Probably", and what cannot be known is said to be unknown (X18).

import { isoTime } from "../../../lib/clock.ts";
import type { IncidentView, ReportView } from "../../../protocol/point-in-time/incident-routes.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { count, plural } from "../../../text/format.ts";
import type { TimelineRow } from "../../storage/archive/archive.ts";
import type { SpanFacts, Suspects } from "../../point-in-time/incident-facts.ts";
import { retries, type Advice, type Now } from "./advice.ts";
import { changesOf, type Change } from "./changes.ts";
import { isOngoing, stopOf, type Finding } from "./finding.ts";
import type { Incident } from "./group.ts";
import { comparisons, harmOf, jobsNamed } from "./harm.ts";
import { adviceFor } from "./kinds.ts";
import { withText } from "./alert-findings.ts";
import { unknownsOf } from "./unknowns.ts";

export interface ReportSources {
  readonly since: number;
  readonly until: number;
  readonly findings: readonly Finding[];
  /** The rows of changes, from ten minutes before the span to its end. */
  readonly rows: readonly TimelineRow[];
  /** The counts, or the sentence that says why there are none. */
  readonly facts: SpanFacts | string;
  readonly now: Now;
}

const findingsMax = 50;
const proofsEach = 3;
const changesMax = 10;
/** A worker has recovered after this many successes and this much time since its last failure. */
const calmMin = 5;
const calmMs = 10_000;

export function incidentView({ id, since, until, findings }: Incident): IncidentView {
  const views = findings.slice(0, findingsMax).map(findingView);
  return {
    id,
    since: isoTime(since),
    until: until === null ? null : isoTime(until),
    ...stoppedView(until, stopOf(findings)),
    text: views[0]?.text ?? "",
    findings: views,
  };
}

export function suspectsOf(findings: readonly Finding[]): Suspects {
  const of = (...kinds: string[]) => [
    ...new Set(findings.filter(({ kind }) => kinds.includes(kind)).flatMap(({ about }) => about)),
  ];
  return { workers: of("WorkerFailing"), tasks: of("TaskFailing"), queues: of("QueuePaused") };
}

export function reportOf(sources: ReportSources): ReportView {
  const { since, until, now } = sources;
  const facts = typeof sources.facts === "string" ? undefined : sources.facts;
  const findings = sources.findings
    .slice(0, findingsMax)
    .map((one) => withRecovery(one, facts, now));
  const suspects = suspectsOf(findings);
  const changes = changesOf(sources.rows, facts, suspects.tasks);
  const began = Math.max(since, findings[0]?.since ?? since);
  const before = changes.filter(({ wall }) => wall < began);
  const todo = [
    ...findings.flatMap((one) => adviceFor(one, now, facts)),
    ...retries(findings, now, facts),
  ];
  const isBlamed = facts && facts.blamed.errors.length > 0;
  return {
    since: isoTime(since),
    until: isoTime(until),
    text: findings[0]?.text ?? quietText(sources, facts),
    findings: findings.map(findingView),
    todo: withoutRepeats(todo),
    harm: harmOf(findings, facts),
    jobs: facts ? jobsIn(facts) : [],
    proof: proofOf(findings, comparisons(suspects, facts?.ends ?? [])),
    errors: [...((isBlamed ? facts.blamed : facts?.others)?.errors ?? [])],
    before: shown(before, findings),
    during: shown(
      changes.filter(({ wall }) => wall >= began),
      findings,
    ),
    unknown: [...missing(sources), ...unknownsOf(findings, facts, now)],
  };
}

/** The jobs that the harm names. */
function jobsIn({ blamed, others, lostJobs }: SpanFacts): NonNullable<ReportView["jobs"]> {
  const all = [blamed.jobs, others.jobs, lostJobs.first].flatMap((one) => one.slice(0, jobsNamed));
  return [...new Map(all.map(({ id, wall }) => [id, { id, created: isoTime(wall) }])).values()];
}

/** The counts show a worker's recovery sooner than its alert does, if they reach up to the present. */
function withRecovery(finding: Finding, facts: SpanFacts | undefined, { wall }: Now): Finding {
  if (finding.kind !== "WorkerFailing" || !isOngoing(finding) || !facts) return finding;
  const failing = facts.ends.filter(
    ({ worker, failed }) => failed > 0 && finding.about.includes(worker),
  );
  const stopped = Math.max(finding.since, ...failing.map(({ failedAt }) => failedAt));
  const isCalm = failing.length > 0 && failing.every(({ calm }) => calm >= calmMin);
  const isRecovered = isCalm && facts.until - stopped >= calmMs && wall - facts.until < calmMs;
  return isRecovered ? withText({ ...finding, stopped }) : finding;
}

function stoppedView(until: number | null, stopped: number | undefined): { stopped?: string } {
  return until === null && stopped !== undefined ? { stopped: isoTime(stopped) } : {};
}

function findingView({
  kind,
  about,
  text,
  since,
  until,
  stopped,
}: Finding): ReportView["findings"][number] {
  return {
    kind,
    about: [...about],
    text,
    since: isoTime(since),
    until: until === null ? null : isoTime(until),
    ...stoppedView(until, stopped),
  };
}

function quietText({ since, until }: ReportSources, facts: SpanFacts | undefined): string {
  const quiet = `No incident was recorded from ${sentenceTime(since)} to ${sentenceTime(until)}.`;
  if (!facts) return quiet;
  const { submitted, succeeded, blamed, others, waitingMax } = facts;
  const failed = blamed.tasks + others.tasks;
  const waited =
    waitingMax === 0 ? "" : ` Up to ${plural(waitingMax, "task")} waited at the same time.`;
  if (submitted + succeeded + failed === 0)
    return `${quiet} No job was submitted, and no task finished.${waited}`;
  const activity = `${plural(submitted, "job")} submitted, ${plural(succeeded, "task")} succeeded`;
  return `${quiet} ${activity}, and ${failed === 0 ? "none" : count(failed)} failed.${waited}`;
}

/** The counts of the whole span replace the numbers that an alert had when it was recorded. */
function proofOf(findings: readonly Finding[], counts: readonly string[]): string[] {
  const isCounted = ({ kind }: Finding) => counts.length > 0 && kind.endsWith("Failing");
  const own = findings
    .filter((one) => !isCounted(one))
    .flatMap(({ proof, text, alertText }) =>
      proof.slice(alertText && text.startsWith(alertText) ? 1 : 0, proofsEach),
    );
  return [...counts, ...own];
}

function withoutRepeats(todo: readonly Advice[]): Advice[] {
  return [...new Map(todo.map((one) => [one.command ?? one.text, one])).values()];
}

/** Of many changes, those about what went wrong are kept first, and then the latest. */
function shown(changes: readonly Change[], findings: readonly Finding[]): ReportView["before"] {
  const subjects = new Set(findings.flatMap(({ about }) => about));
  const isNear = ({ about }: Change) => Number(about.some((name) => subjects.has(name)));
  const kept = new Set(changes.toSorted((a, b) => isNear(a) - isNear(b)).slice(-changesMax));
  const lines = changes.filter((one) => kept.has(one));
  const left = changes.filter((one) => !kept.has(one));
  const more = left.slice(0, 1).map(({ wall }) => ({
    wall,
    text: `${plural(left.length, "more change")}; see \`skein events\`.`,
  }));
  return [...more, ...lines]
    .toSorted((a, b) => a.wall - b.wall)
    .map(({ wall, text }) => ({ at: isoTime(wall), text }));
}

function missing({ since, facts, findings }: ReportSources): string[] {
  const more = findings.length - findingsMax;
  const sentences =
    more > 0 ? [`${plural(more, "more finding")} omitted. Specify a shorter time range.`] : [];
  if (typeof facts === "string") {
    return [...sentences, `Impact, errors, code changes and versions were not analyzed. ${facts}`];
  }
  if (facts.since > since) {
    sentences.push(
      `The history begins at ${sentenceTime(facts.since)}, so nothing before that is counted.`,
    );
  }
  if (facts.cut) {
    const why =
      facts.cut === "gap" ? "the history has a gap at that point" : "counting took too long";
    sentences.push(
      `Nothing after ${sentenceTime(facts.until)} is counted, because ${why}. Retry with a later start time.`,
    );
  }
  return sentences;
}
