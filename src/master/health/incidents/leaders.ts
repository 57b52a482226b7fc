// Finds the leaders that ended without resigning (X15), and determines what happened to them. A process gets a new
// incarnation at each start. So a leader that returns with a new incarnation has died, and a leader that returns with the
// same one was only frozen or partitioned. A leader that stalled but kept its term counts as silent too.

import { isStall } from "../../../protocol/alerts.ts";
import { limits } from "../../../protocol/limits.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { took } from "../../../text/format.ts";
import type { TimelineRow } from "../../storage/archive/archive.ts";
import type { Arrival } from "./arrivals.ts";
import { absorb, stopOf, type LeaderEnd, type Finding } from "./finding.ts";

/** An election that followed another one, with no resignation between the two. */
export interface Takeover {
  /** The election of the leader that ended, and that of its successor. */
  readonly old: TimelineRow;
  readonly next: TimelineRow;
  /** The successor's last arrival before, and the old leader's first arrival after. */
  readonly nextBefore: TimelineRow | undefined;
  readonly oldAfter: TimelineRow | undefined;
  /** The cluster stopped waiting for the old leader before it arrived again. */
  readonly wasForgotten: boolean;
  /** When the leader before the old one resigned, if it did. */
  readonly handedOver: number | undefined;
  /** The other masters that the cluster knew. */
  readonly standbys: readonly string[];
}

export interface LeaderEvidence {
  readonly arrivals: ReadonlyMap<number, Arrival>;
  /** The incarnation that won the election in each batch. The state keeps this longer than the history. */
  readonly elected: ReadonlyMap<number, string>;
  /** The masters that are known to run now, with their incarnations. */
  readonly running: ReadonlyMap<string, string>;
  /** The masters that are known to be down. A standby does not know the status of most other masters. */
  readonly down: ReadonlySet<string>;
  /** The `MasterAway` alerts, oldest first. */
  readonly absences: readonly Finding[];
  /** The `WorkersSilent` alerts. A master that has replaced an isolated leader records one immediately. */
  readonly silences: readonly Finding[];
  /** When the newest batch was created. The absence of later rows proves nothing, because the journal may be stalled. */
  readonly now: number;
}

/** A live standby takes over much sooner than this, unless it cannot write either. */
const journalSilenceMs = 8_000;
/** Masters that are stopped together have all exited within this time. */
const stoppingMs = 3_000;
/** By these times the leader has surely recorded a master that stayed away: as an alert, and as having left. */
const missedMs = 2 * pastLimits.alertGraceMs;
const forgottenMs = limits.masterForgottenMs + 60_000;

/** `rows` are those about masters, oldest first. */
export function takeoversIn(rows: readonly TimelineRow[]): Takeover[] {
  const takeovers: Takeover[] = [];
  const arrived = new Map<string, TimelineRow>();
  let old: TimelineRow | undefined;
  let handedOver: number | undefined;
  for (const [i, row] of rows.entries()) {
    if (row.kind === "master.elected" && old) {
      const { master } = old;
      const after = rowsUntilBack(rows, i, master);
      takeovers.push({
        old,
        next: row,
        nextBefore: arrived.get(row.master),
        oldAfter: after.find(isArrival),
        wasForgotten: after[0]?.kind === "master.left",
        handedOver,
        standbys: [...arrived.keys()].filter((id) => id !== master),
      });
      handedOver = undefined;
    }
    if (row.kind === "master.elected") old = row;
    if (row.kind === "master.resigned") [old, handedOver] = [undefined, row.wall];
    if (row.kind === "master.left") arrived.delete(row.master);
    if (isArrival(row)) arrived.set(row.master, row);
  }
  return takeovers;
}

/** The rows about a master from a position on, up to its next arrival. */
function rowsUntilBack(rows: readonly TimelineRow[], from: number, master: string): TimelineRow[] {
  const own: TimelineRow[] = [];
  for (let i = from; i < rows.length; i++) {
    const row = rows[i];
    if (row?.master !== master) continue;
    own.push(row);
    if (isArrival(row)) break;
  }
  return own;
}

function isArrival({ kind }: TimelineRow): boolean {
  return kind === "master.elected" || kind === "master.joined";
}

/** The batches that `leaderFinding` wants to know more about. */
export function batchesOf({ old, next, nextBefore, oldAfter }: Takeover): number[] {
  return [old, next, nextBefore, oldAfter].flatMap((row) => (row ? [row.index] : []));
}

/** Returns undefined if the leader may just as well have been stopped. */
export function leaderFinding(takeover: Takeover, evidence: LeaderEvidence): Finding | undefined {
  const { old, next, standbys } = takeover;
  const arrival = evidence.arrivals.get(next.index);
  const isAlone = standbys.length === 0 && old.master === next.master;
  const last = Math.min(arrival?.wallBefore ?? next.wall, next.wall);
  const gap = typeof arrival?.wallBefore === "number" ? next.wall - last : null;
  const { fate, back } = fateOf(takeover, evidence, gap);
  if (isAlone && fate === "died" && arrival?.followsOld) return undefined;
  if (wasStoppedLast(takeover, evidence, fate, last)) return undefined;
  const facts = { old: old.master, next: next.master, last, elected: next.wall, gap, back };
  return {
    kind: fate === "silent" || fate === "journal" ? "LeaderSilent" : "LeaderLost",
    about: [old.master],
    wasReplaced: old.master !== next.master,
    ...(fate === "all" && { alsoDown: standbys }),
    text: isAlone && fate === "died" ? aloneText(facts) : textOf(fate, facts),
    since: last,
    until: next.wall,
    // A master without standbys writes nothing while it is idle, so its last batch says little.
    began: [isAlone ? next.wall : last, next.wall],
    rows: [next],
    recorded: next.wall,
    proof: [proofOf(fate, facts)],
    ...(standbys.length === 0 && { noStandby: "before" }),
    fate,
    back,
  };
}

/** Whether the last master of a cluster that was stopped would have left the same rows (X16). */
function wasStoppedLast(
  takeover: Takeover,
  evidence: LeaderEvidence,
  fate: LeaderEnd,
  last: number,
): boolean {
  const { old, next, nextBefore, handedOver = -Infinity } = takeover;
  // A successor that is stopping too may win its election after it has decided that it need not resign.
  if (fate === "all" && last - handedOver < stoppingMs) return true;
  // Before 0.6.0, a leader resigned only if a standby was left.
  const hadStoodBy = incarnationOf(nextBefore, evidence) === incarnationOf(next, evidence);
  return evidence.arrivals.get(old.index)?.isOld === true && !hadStoodBy;
}

/** A stall has the same impact as a silent leader, whether or not an election follows. Other findings are unchanged. */
export function stallAsSilence(finding: Finding): Finding {
  const { kind, about, since, until, recorded } = finding;
  if (!isStall(kind)) return finding;
  const end = until ?? recorded;
  const isJournal = kind === "JournalStalled";
  const what = isJournal ? "could not write to the journal" : "stalled";
  const text = `Leader ${about.join()} ${what} for ${took(end - since)} from ${sentenceTime(since)}, so no work was accepted or started.`;
  const fate = isJournal ? "journal" : "silent";
  return { ...finding, kind: "LeaderSilent", text, began: [since, end], fate, back: end };
}

function fateOf(
  takeover: Takeover,
  evidence: LeaderEvidence,
  gap: number | null,
): { fate: LeaderEnd; back: number | null } {
  const { old, next, nextBefore, oldAfter, standbys } = takeover;
  const isNew = (before?: TimelineRow, after?: TimelineRow) => {
    const [was, is] = [incarnationOf(before, evidence), incarnationOf(after, evidence)];
    return was === undefined || is === undefined ? undefined : was !== is;
  };
  const isLong = gap !== null && gap > journalSilenceMs;
  const nextIsNew = isNew(nextBefore, next) === true;
  const silent = { fate: isLong && !nextIsNew ? "journal" : "silent", back: next.wall } as const;
  const hasRestarted = oldAfter && isNew(old, oldAfter) !== false;
  if (oldAfter && !hasRestarted) return { ...silent, back: oldAfter.wall };
  if (old.master !== next.master && returnedAlive(takeover, evidence)) return silent;
  const back = oldAfter?.wall ?? null;
  // A live standby would have taken over, so it must have been down too.
  const areAllDown = nextIsNew && standbys.length > 0 && (gap ?? 0) >= limits.standAfterMs;
  if (areAllDown) return { fate: "all", back };
  // A standby takes over this soon only if it has found the leader's port closed, or the leader isolated.
  const wasIsolated = evidence.silences.some(
    ({ recorded }) => recorded >= next.wall && recorded - next.wall < limits.leaseMs,
  );
  const hasExited = gap !== null && gap < limits.leaseMs && !wasIsolated;
  const isRunningAgain = evidence.running.has(old.master);
  return { fate: hasRestarted || hasExited || isRunningAgain ? "died" : "gone", back };
}

function incarnationOf(row: TimelineRow | undefined, { arrivals, elected }: LeaderEvidence) {
  if (!row) return undefined;
  const won = row.kind === "master.elected" ? elected.get(row.index) : undefined;
  return won ?? arrivals.get(row.index)?.incarnations[row.master];
}

/**
 * Whether the old leader's process came back without a restart. That writes no row, so it is inferred from missing rows,
 * or from the process still running now.
 */
function returnedAlive(takeover: Takeover, evidence: LeaderEvidence): boolean {
  const { old, next, oldAfter, wasForgotten } = takeover;
  const running = evidence.running.get(old.master);
  if (running !== undefined && !oldAfter) return running === incarnationOf(old, evidence);
  const restarted = oldAfter?.wall ?? evidence.now;
  const absence = evidence.absences.find(
    ({ about, until }) => about.includes(old.master) && (until ?? Infinity) > next.wall,
  );
  if (absence && absence.since < restarted) {
    // Either it was present and left again later, or it had returned before it was restarted.
    if (absence.since > next.wall + journalSilenceMs) return true;
    return !wasForgotten && (absence.until ?? Infinity) < restarted - journalSilenceMs;
  }
  // A busy leader may be late to record an absence.
  const isStillDown =
    !oldAfter && evidence.down.has(old.master) && restarted - next.wall < 3 * missedMs;
  if (wasForgotten || isStillDown) return false;
  const recordsAlerts = evidence.arrivals.get(next.index)?.followsOld === false;
  return restarted - next.wall > (recordsAlerts ? missedMs : forgottenMs);
}

// ── text ─────────────────────────────────────────────────────────────────────────────────

interface Facts {
  readonly old: string;
  readonly next: string;
  /** The old leader's last batch, or the election if that is not known. */
  readonly last: number;
  readonly elected: number;
  readonly gap: number | null;
  readonly back: number | null;
}

/**
 * Merges a leader's echoes into its finding. An absence was recorded before the leader's fate was known, so it is
 * reworded.
 */
export function withEchoes(leader: Finding, echoes: readonly Finding[]): Finding {
  const absences = echoes.filter(({ kind }) => kind === "MasterAway");
  const [old = ""] = leader.about;
  const end = absences.length > 0 ? stopOf(absences) : undefined;
  const retold = (one: Finding) => {
    if (one.kind !== "MasterAway") return one;
    const until = stopOf([one]);
    const to = until === undefined ? "" : ` to ${sentenceTime(until)}`;
    return { ...one, proof: [`${old} was unreachable from ${sentenceTime(one.since)}${to}.`] };
  };
  // Only a return shows that a process stayed alive. One that was elected again has said so already.
  const isBack = leader.fate === "silent" && leader.wasReplaced;
  const back = ` ${old} came back${end === undefined ? "" : ` at ${sentenceTime(end)}`}.`;
  return {
    ...absorb(leader, echoes.map(retold)),
    text: leader.text + (isBack ? back : ""),
    ...(absences.some(({ noStandby }) => noStandby) && { noStandby: "meanwhile" }),
  };
}

function aloneText({ old, last, elected, gap }: Facts): string {
  if (gap === null) {
    return `Master ${old} restarted at ${sentenceTime(elected)}. It had crashed, unless its version was older than 0.6.0.`;
  }
  const between = `its last batch at ${sentenceTime(last)} and its restart at ${sentenceTime(elected)}`;
  return `Master ${old} died between ${between}. There was no standby.`;
}

function textOf(fate: LeaderEnd, { old, next, last, gap, back }: Facts): string {
  const at = sentenceTime(last);
  const after = gap === null ? "" : ` after ${took(gap)}`;
  const leads = old === next ? "It was re-elected" : `${next} took over`;
  const returned = back === null ? "has not come back" : `came back at ${sentenceTime(back)}`;
  switch (fate) {
    case "died":
      return `Leader ${old} died at ${at}. ${leads}${after}.${old === next ? "" : ` ${old} ${returned}.`}`;
    case "gone":
      return `Leader ${old} has been down since ${at}: it died or became unreachable. ${leads}${after}.`;
    case "silent":
      return `Leader ${old} stopped responding at ${at}, but its process stayed alive. ${leads}${after}.`;
    case "all":
      return `All masters were down from ${at}, when ${old} was the leader. ${next} restarted and became the leader${after}.`;
    case "journal":
      return `No master wrote to the journal for ${took(gap ?? 0)} from ${at}, although leader ${old} stayed alive. ${leads}.`;
    default:
      return fate satisfies never;
  }
}

function proofOf(fate: LeaderEnd, { old, next, elected, back }: Facts): string {
  const at = sentenceTime(elected);
  const election =
    old === next
      ? `${old} neither handed over nor shut down cleanly. It began a new term at ${at}.`
      : `${old} neither handed over nor shut down cleanly. ${next} was elected at ${at}.`;
  if (fate === "silent" || fate === "journal") return `${election} ${old} was not restarted.`;
  if (back !== null) return `${election} ${old} came back as a new process.`;
  return fate === "died"
    ? `${election} Only a closed port triggers an election this quickly.`
    : election;
}
