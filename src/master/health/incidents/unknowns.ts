// Says what the history cannot show about the findings (X18). Each sentence names the finding that it means.

import { listed } from "../../../text/format.ts";
import type { SpanFacts } from "../../point-in-time/incident-facts.ts";
import type { Now } from "./advice.ts";
import { factsOf, isOngoing, hasNewCode, type Finding } from "./finding.ts";
import { kindOf } from "./kinds.ts";

const unexplainedMax = 5;

export function unknownsOf(
  findings: readonly Finding[],
  facts: SpanFacts | undefined,
  now: Now,
): string[] {
  if (findings.length === 0) {
    const hasFailures = facts && facts.others.attempts + facts.blamed.tasks > 0;
    return hasFailures
      ? ["Nothing in the history explains the failures, apart from their errors."]
      : [];
  }
  const hasErrors = facts !== undefined && facts.blamed.errors.length > 0;
  const unexplained = findings.flatMap((finding, i) => {
    const what = kindOf(finding).unexplained?.(listed(finding.about), finding);
    if (what === undefined || isExplained(finding, findings.slice(0, i))) return [];
    return hasErrors && finding.kind.endsWith("Failing")
      ? [`Only the errors can explain why ${what}.`]
      : [`Nothing in the history explains why ${what}.`];
  });
  const isLate = now.own !== now.leader && findings.some(isOngoing);
  return [
    ...[...new Set(unexplained)].slice(0, unexplainedMax),
    ...unrecorded(findings),
    ...(isLate
      ? [
          `${now.own} is not the leader, so it takes a minute longer to learn that an alert has ended.`,
        ]
      : []),
  ];
}

/**
 * `earlier` are the likelier root causes. A slow journal or loop precedes a leader's finding only if it was slow enough
 * to cause an election.
 */
function isExplained(finding: Finding, earlier: readonly Finding[]): boolean {
  const { kind, about } = finding;
  if (kind === "MasterAway") return factsOf(finding, kind).wasStopped === true;
  if (factsOf(finding, "TaskFailing").deploy !== undefined) return true;
  if (kind !== "LeaderSilent") return hasNewCode(finding);
  return earlier.some(
    (one) =>
      ["JournalSlow", "EventLoopLag"].includes(one.kind) &&
      one.about.some((id) => about.includes(id)),
  );
}

function unrecorded(findings: readonly Finding[]): string[] {
  const refuses = (one: Finding) =>
    one.kind === "DatabaseFull" ||
    (factsOf(one, "DiskFull").refusesSubmits ?? factsOf(one, "ArchiveTrouble").refusesSubmits);
  const isLeaderless = findings.some(({ kind }) => kind.startsWith("Leader"));
  const whether = "Only your applications' logs can show whether any were sent.";
  return [
    ...(findings.some(refuses)
      ? [`The master rejected all submits during that time, and did not count them. ${whether}`]
      : []),
    ...(isLeaderless
      ? [`While there was no leader, submits were delayed or failed. ${whether}`]
      : []),
    ...(findings.some(({ kind }) => kind === "ServiceShort")
      ? ["Failed service calls are not recorded."]
      : []),
  ];
}
