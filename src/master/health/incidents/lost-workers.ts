// Finds the workers that were lost, apart from those whose loss was planned (X16).

import { isDrillWorker } from "../../../protocol/model/drills.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { TimelineRow } from "../../storage/archive/archive.ts";
import { absorb, named, type LeaderEnd, type Finding } from "./finding.ts";

/** `rows` are those about workers and masters, oldest first. `leaders` are the findings about leaders. */
export function lostWorkersIn(
  rows: readonly TimelineRow[],
  leaders: readonly Finding[],
): Finding[] {
  const failovers = new Set(leaders.map(({ recorded }) => recorded));
  const restarts = restartsIn(rows).filter((wall) => !failovers.has(wall));
  const ownRows = new Map<string, TimelineRow[]>();
  for (const row of rows) {
    if (!row.kind.startsWith("worker.") || row.worker === "" || isDrillWorker(row.worker)) continue;
    const own = ownRows.get(row.worker);
    if (own) own.push(row);
    else ownRows.set(row.worker, [row]);
  }
  return [...ownRows.values()].flatMap((own) =>
    own.flatMap((row, i) => {
      if (row.kind !== "worker.lost" || isPlanned(row, own[i - 1], restarts)) return [];
      return [lossOf(row, own[i - 1], own[i + 1])];
    }),
  );
}

/** The times at which a master led again after the whole cluster had been stopped. */
function restartsIn(rows: readonly TimelineRow[]): number[] {
  const terms = rows.filter(({ kind }) => kind === "master.elected" || kind === "master.resigned");
  return terms.flatMap((row, i) => {
    const before = terms[i - 1];
    if (row.kind !== "master.elected" || !before) return [];
    const hasStoodStill = row.wall - before.wall > pastLimits.alertAfterMs;
    const isRestart = before.master === row.master || (before.kind !== row.kind && hasStoodStill);
    return isRestart ? [row.wall] : [];
  });
}

function isPlanned(row: TimelineRow, before: TimelineRow | undefined, restarts: number[]): boolean {
  const { cause, tasks = 0 } = row.facts?.loss ?? {};
  // An application may exit without closing its worker.
  if (row.facts?.isHosted && tasks === 0) return true;
  // People drain or cordon a machine in order to switch it off.
  const wasOut = before?.kind === "worker.draining" || before?.kind === "worker.cordoned";
  if (wasOut && tasks === 0) return true;
  // A worker that was stopped while no master was running could not announce its shutdown.
  const restart = restarts.findLast((wall) => wall <= row.wall) ?? -Infinity;
  const hasJoinedSince = before?.kind === "worker.joined" && before.wall >= restart;
  if (row.wall - restart > pastLimits.incidentJoinMs || hasJoinedSince) return false;
  return cause === "restart" || cause === "absence" || (cause === "silence" && tasks === 0);
}

function lossOf(row: TimelineRow, before?: TimelineRow, after?: TimelineRow): Finding {
  const isBack = after?.kind === "worker.back" || after?.kind === "worker.joined";
  const since = before?.kind === "worker.suspect" ? before.wall : row.wall;
  // If a new process joins after a silence, nobody knows whether the old one exited or its machine went down.
  const silentFate = after?.kind === "worker.back" ? "silent" : "gone";
  const finding: Finding = {
    kind: "WorkerLost",
    about: [row.worker],
    text: "",
    since,
    until: row.wall,
    began: [since, since],
    rows: [row],
    recorded: row.wall,
    proof: [`${sentenceTime(row.wall)} ${row.text}.`],
    fate: row.facts?.loss?.cause === "silence" ? silentFate : "died",
    back: isBack ? after.wall : null,
    ...(row.facts?.isHosted && { isHosted: true }),
  };
  return { ...finding, text: lossText(finding, 1) };
}

/** Makes one finding of several losses: those of one worker, or of workers that were lost at once. */
export function mergeLosses(first: Finding, others: readonly Finding[]): Finding {
  const all = [first, ...others];
  const lastOf = new Map(all.map((one) => [one.about.join(), one.back ?? Infinity]));
  const back = Math.max(...lastOf.values());
  const isAlike = others.every(({ fate }) => fate === first.fate);
  const merged: Finding = {
    ...absorb(first, others),
    about: [...lastOf.keys()].toSorted(),
    fate: isAlike ? (first.fate ?? "gone") : "gone",
    back: back === Infinity ? null : back,
    ...(first.isHosted && { isHosted: others.every(({ isHosted }) => isHosted) }),
  };
  return { ...merged, text: lossText(merged, all.length) };
}

function lossText(
  { about, recorded, fate = "gone", back = null, isHosted }: Finding,
  losses: number,
): string {
  const isOne = about.length === 1;
  const times = losses > about.length ? ` ${losses} times, most recently` : "";
  const lost = `${named("Worker", about)} ${isOne ? "was" : "were"} lost${times}`;
  const [it, its] = isOne ? ["It", "its process"] : ["They", "their processes"];
  const whys: Partial<Record<LeaderEnd, string>> = {
    died: `${its} exited`,
    silent: `${it.toLowerCase()} stopped responding, but ${its} stayed alive`,
  };
  const why = whys[fate] ?? `${it.toLowerCase()} stopped responding`;
  const notBack = isOne ? "It has not come back" : "Not all of them are back";
  const end = back === null ? notBack : `${it} came back at ${sentenceTime(back)}`;
  const what = `${lost} at ${sentenceTime(recorded)}: ${why}.`;
  return isHosted && back === null ? what : `${what} ${end}.`;
}
