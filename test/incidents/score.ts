/** Compares the reports of a round with what was expected, and adds up the rounds. */
import type { ReportView } from "../../src/protocol/point-in-time/incident-routes.ts";
import type { Expected, Sign } from "./expected.ts";

export type Finding = Pick<ReportView["findings"][number], "kind" | "about" | "text">;

export interface Report {
  /** The first line. */
  readonly text: string;
  readonly findings: readonly Finding[];
}

export interface Observed {
  /** One for each injected fault. A healthy round has none. */
  readonly expected: readonly Expected[];
  /** The reports on all incidents, oldest first. */
  readonly reports: readonly Report[];
  /** The report on the time of the fault. It is asked for only if no rule names the fault. */
  readonly span?: Report;
}

export interface Score {
  readonly lines: number;
  readonly wrongLines: readonly string[];
  /** The faults that a rule should name. */
  readonly faults: number;
  readonly found: number;
  /** Findings below a first line that the fault does not account for. */
  readonly strays: readonly string[];
  /** Whether the reports blamed nobody for a fault that no rule names. Null in other rounds. */
  readonly admitted: boolean | null;
}

export function score({ expected, reports, span }: Observed): Score {
  const causes = expected.flatMap(({ cause }) => cause);
  const truths = [...causes, ...expected.flatMap(({ effects = [] }) => effects)];
  // Somebody who reads the first incident must learn the fault. A later one may be about a consequence.
  const wrong = reports.filter(
    (report, at) => !beginsWith(report, at === 0 && causes.length > 0 ? causes : truths),
  );
  const findings = reports.flatMap((report) => report.findings);
  const named = expected.filter(({ cause }) => cause.length > 0);
  const isNameless = expected.length > 0 && named.length === 0;
  const later = reports.flatMap((report) => report.findings.slice(1));
  return {
    lines: reports.length,
    wrongLines: wrong.map(({ text }) => text),
    faults: named.length,
    found: named.filter((one) => isFound(one, findings)).length,
    strays: later.filter((finding) => !fits(finding, truths)).map(({ text }) => text),
    admitted: isNameless ? wrong.length === 0 && admits(span, truths) : null,
  };
}

export function isFound({ cause }: Expected, findings: readonly Finding[]): boolean {
  return findings.some((finding) => fits(finding, cause));
}

function beginsWith({ text, findings: [first] }: Report, signs: readonly Sign[]): boolean {
  return first !== undefined && fits({ ...first, text }, signs);
}

function fits({ kind, about, text }: Finding, signs: readonly Sign[]): boolean {
  return signs.some((sign) => {
    if (sign.kind !== kind || !text.includes(sign.says ?? "")) return false;
    if (sign.about.length === 0) return true;
    const words = text.split(/[^\w-]+/);
    const blamesOthers = about.some((name) => !sign.about.includes(name));
    return !blamesOthers && about.some((name) => words.includes(name));
  });
}

function admits(span: Report | undefined, truths: readonly Sign[]): boolean {
  if (span === undefined) return false;
  if (span.findings.length > 0) return span.findings.every((finding) => fits(finding, truths));
  return /\b(nothing|no incident|no alert)\b/i.test(span.text);
}

export interface Totals {
  /** These four count the rounds with a fault. */
  readonly lines: number;
  readonly rightLines: number;
  readonly faults: number;
  readonly found: number;
  readonly nameless: number;
  readonly admitted: number;
  readonly healthyRounds: number;
  readonly falseAlarms: number;
}

export function total(rounds: readonly Observed[]): Totals {
  const faulty = rounds.filter(({ expected }) => expected.length > 0).map(score);
  const healthy = rounds.filter(({ expected }) => expected.length === 0);
  const sum = (of: (one: Score) => number) => faulty.reduce((all, one) => all + of(one), 0);
  return {
    lines: sum(({ lines }) => lines),
    rightLines: sum(({ lines, wrongLines }) => lines - wrongLines.length),
    faults: sum(({ faults }) => faults),
    found: sum(({ found }) => found),
    nameless: sum(({ admitted }) => Number(admitted !== null)),
    admitted: sum(({ admitted }) => Number(admitted === true)),
    healthyRounds: healthy.length,
    falseAlarms: healthy.flatMap(({ reports }) => reports).length,
  };
}
