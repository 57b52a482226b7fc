// Builds a finding from the two timeline rows of each alert, its beginning and its end. The alert's own text is in the
// present tense, with the numbers at that time. So it serves as evidence, and an alert that has ended gets a sentence in
// the past tense.

import type { FactsOf } from "../../../protocol/model/alerts.ts";
import { definitionOf } from "../../../protocol/alerts.ts";
import { isDrillWorker } from "../../../protocol/model/drills.ts";
import { rewordOldAlert } from "../../old-messages.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { took } from "../../../text/format.ts";
import type { TimelineRow } from "../../storage/archive/archive.ts";
import { failingTaskText, uncomparedWorkerText, pausedQueueText } from "../alerts/sentences.ts";
import { absorb, factsOf, isUncomparable, named, type Finding } from "./finding.ts";
import { fillIn } from "./kinds.ts";

/** The health checks run periodically, so their times differ a little from those of other rows. */
const noticedMs = 5_000;

/** When an open alert was last seen, if it has stopped. */
export type StoppedAt = (alert: { name: string; about: string }) => number | undefined;

/** `rows` are those about alerts, workers and masters, oldest first. */
export function alertsIn(rows: readonly TimelineRow[], stoppedAt: StoppedAt): Finding[] {
  const findings = new Map<string, Finding>();
  for (const row of rows) {
    const { trouble: alert } = row;
    if (!alert || isDrillWorker(alert.about)) continue;
    const key = `${alert.name} ${alert.about} ${alert.since}`;
    const begun = findings.get(key);
    const since = Date.parse(alert.since);
    const silences = alert.name === "WorkersSilent" && !begun ? silentAt(rows, since) : [];
    const first = Math.min(since, ...silences.map(({ wall }) => wall));
    const noted = alert.until === null ? `At ${sentenceTime(row.wall)}` : "During the incident,";
    const recorded = {
      kind: alert.name,
      alertText: alert.text,
      hint: alert.hint,
      facts: alert.facts,
    };
    const finding: Finding = {
      about: alert.about === "" ? silences.map(({ worker }) => worker).toSorted() : [alert.about],
      since: first,
      began: [first, since],
      rows: [row],
      recorded: row.wall,
      ...begun,
      ...recorded,
      text: "",
      until: alert.until === null ? null : Date.parse(alert.until),
      stopped: alert.until === null ? stoppedAt(alert) : undefined,
      proof: [`${noted} the master reported: ${alert.text}`],
      ...(factsOf(recorded, "MasterAway").leavesNoStandby && { noStandby: "meanwhile" }),
    };
    findings.set(key, finding);
  }
  const left = rows.filter(({ kind }) => kind === "master.left");
  return [...findings.values()].map((finding) => {
    // The alert also ends when the cluster forgets the master.
    const isForgotten = finding.kind === "MasterAway" && left.some((row) => endsAt(finding, row));
    return withText(isForgotten ? { ...finding, fate: "gone" } : finding);
  });
}

function endsAt({ about, until }: Finding, { master, wall }: TimelineRow): boolean {
  return about.includes(master) && until !== null && Math.abs(until - wall) < noticedMs;
}

/** The rows of the workers that had gone silent shortly before `wall`, and had not returned. */
function silentAt(rows: readonly TimelineRow[], wall: number): TimelineRow[] {
  const silent = new Map<string, TimelineRow>();
  for (const row of rows) {
    if (Math.abs(row.wall - wall) > pastLimits.incidentJoinMs || row.worker === "") continue;
    if (row.kind === "worker.suspect" && row.wall <= wall + noticedMs) silent.set(row.worker, row);
    if (row.kind === "worker.back" && row.wall < wall) silent.delete(row.worker);
  }
  return [...silent.values()].filter(({ worker }) => !isDrillWorker(worker));
}

/** Makes one finding of alerts with one name, such as the full disk that three masters share. */
export function mergeAlerts(first: Finding, others: readonly Finding[]): Finding {
  const about = [...new Set([first, ...others].flatMap((one) => one.about))].toSorted();
  return withText({ ...absorb(first, others), about });
}

export function withText(finding: Finding): Finding {
  return { ...finding, text: sentenceOf(finding) };
}

function sentenceOf(finding: Finding): string {
  const { kind, about, alertText = "", since, fate } = finding;
  const until = finding.until ?? finding.stopped ?? null;
  if (fate === "gone")
    return `${named("Master", about)} was down for so long that the cluster stopped waiting for it.`;
  const isMany = about.length > 1;
  const lasted = until === null ? "" : ` for ${took(until - since)}`;
  // These say more than the sentence of a kind could: where the workers are, which job it was, and who paused.
  if (kind === "WorkersSilent" || kind === "TaskFailing" || isUncomparable(finding)) {
    return lasted ? `${retold(finding, true)} This continued${lasted}.` : retold(finding, false);
  }
  if (kind === "QueuePaused" && lasted) return `${retold(finding, true)} Tasks waited${lasted}.`;
  const hasSpecificText = until === null && !isMany && kind !== "WorkerFailing";
  const summary = definitionOf(kind)?.summary;
  if (!summary || hasSpecificText) return alertText;
  const [present, past] = isMany ? ["are", "were"] : ["is", "was"];
  const { reason } = factsOf(finding, "WorkerAiling");
  const reported = reason === undefined || isMany ? "" : `. It reported: ${reason}`;
  return `${fillIn(summary, finding, until === null ? present : past)}${lasted}${reported}.`;
}

/** An alert's own sentence, without the counts from the time when it was raised. */
function retold(finding: Finding, isOver: boolean): string {
  const { kind, alertText = "" } = finding;
  const [who = ""] = finding.about;
  if (kind === "WorkersSilent") return alertText;
  if (hasFacts(finding, "TaskFailing")) return failingTaskText(who, finding.facts, isOver);
  if (hasFacts(finding, "WorkerFailing")) return uncomparedWorkerText(who, finding.facts, isOver);
  if (hasFacts(finding, "QueuePaused")) return pausedQueueText(who, finding.facts, isOver);
  return rewordOldAlert(alertText, isOver);
}

function hasFacts<Name extends keyof FactsOf>(
  finding: Finding,
  name: Name,
): finding is Finding & { readonly facts: FactsOf[Name] } {
  return finding.kind === name && finding.facts !== undefined;
}
