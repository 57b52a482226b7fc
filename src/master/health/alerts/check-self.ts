// Finds the problems that only a master's own process can see: those of its files, its journal and its speed. Each
// alert names the master, because a standby sends these to the leader.

import type { Journal } from "../../../journal/journal.ts";
import { archiveLevel } from "../../../protocol/health.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, sizeText } from "../../../protocol/text.ts";
import type { OwnCode } from "../../installation.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import { archiveShare, shortageText, type Shortage } from "../../storage/disk/usage-watch.ts";
import type { SlowSpell } from "../metrics/latency-watch.ts";
import type { Space } from "./disk-space.ts";
import { asAlert, bad, patient, warn, type Alert } from "./alert.ts";

export interface SelfFacts {
  readonly id: string;
  readonly leads: boolean;
  readonly now: number;
  /** The index of the state. */
  readonly index: number;
  readonly folderFailure: string | undefined;
  readonly code?: OwnCode | undefined;
  readonly snapshotFailure?: string | undefined;
  readonly archive: Pick<Archive, "failure" | "watermark" | "queuedBytes">;
  readonly warnings: NonNullable<Journal["warnings"]>;
  /** The last error, while commits keep having unknown outcomes. */
  readonly unknownCommits?: string | undefined;
  /** How full the journal, its disk or the archive's queue is, from 0 to 1. */
  readonly share: number;
  readonly shortage?: Shortage | undefined;
  readonly space: Space | undefined;
  readonly slowAppends: SlowSpell | undefined;
  readonly lag: SlowSpell | undefined;
}

const link = "/masters";

export function ofSelf(facts: SelfFacts): Alert[] {
  const { id, folderFailure } = facts;
  const deleted = folderFailure === undefined ? [] : [bad(folderFailure, null, link)];
  return [
    ...deleted.map((problem) => {
      const text = `Master ${id} has lost its directory. ${problem.text}`;
      return asAlert(problem, { name: "FolderDeleted", about: id, text });
    }),
    ...ofCode(facts),
    ...ofDisk(facts),
    ...ofSnapshots(facts),
    ...ofArchive(facts),
    ...ofCommits(facts),
    ...ofEngine(facts),
    ...ofSpeed(facts),
  ];
}

function ofCode({ id, code }: SelfFacts): Alert[] {
  if (!code?.hasChanged()) return [];
  const text = `The code of master ${id} in ${code.root} was deleted or changed, so snapshots and backups may fail.`;
  const untilReplaced =
    "It keeps serving until an application replaces it with a complete installation of Skein that can read its data.";
  // For any other master, this is a normal stage of an upgrade in place.
  const problem = code.isLaunched
    ? bad(`${text} ${untilReplaced}`, "skein master --ensure", link)
    : warn(`${text} Restart it from a complete installation.`, null, link);
  return [asAlert(problem, { name: "CodeChanged", about: id })];
}

function ofSnapshots({ id, snapshotFailure }: SelfFacts): Alert[] {
  if (snapshotFailure === undefined) return [];
  const text = `The snapshots of ${id} are failing, so the journal grows and a restart takes longer: ${snapshotFailure}.`;
  return [asAlert(bad(text, null, link), { name: "SnapshotFailing", about: id })];
}

function ofDisk({ id, leads, share, space, archive, shortage }: SelfFacts): Alert[] {
  if (shortage && share <= limits.refuseSubmitsAt) return [ofShortage(id, shortage)];
  const hasNoReserve = space !== undefined && space.freeBytes < limits.diskReserveBytes;
  if (share <= pastLimits.diskFullShare && !hasNoReserve) return [];
  const diskShare = space ? space.usedBytes / (space.usedBytes + space.freeBytes) : 0;
  const isArchive = archiveShare(archive) >= share;
  // Otherwise the engine's quota is what runs out.
  const isDisk = hasNoReserve || (!isArchive && diskShare >= share);
  const what = isDisk ? `The disk of ${id}` : `The journal of ${id}`;
  const full = `${what} is ${percent(isDisk ? diskShare : share)} % full${consequence(share)}.`;
  const sizes = isDisk ? sizesText(space) : "";
  const text = `${full}${sizes}`;
  const stopped = share >= limits.stopDispatchAt ? ", and no tasks start" : "";
  // On PostgreSQL, a mention of the journal would send the operator to the wrong disk.
  const refuses = `${isDisk ? what : "The journal or its disk"} is ${percent(share)} % full: submits are rejected${stopped}.`;
  const problem =
    share >= limits.refuseSubmitsAt
      ? bad(`${refuses}${sizes} Free up space.`, null, link)
      : (hasNoReserve ? bad : warn)(`${text} Free up space.`, null, link);
  if (isArchive && !hasNoReserve) return share >= limits.refuseSubmitsAt ? [problem] : [];
  // All masters share the journal, so the leader speaks for them.
  const isShared = !isArchive && share > pastLimits.diskFullShare;
  if (isShared && !leads) return [problem];
  const facts = { isJournal: !isDisk, refusesSubmits: share >= limits.refuseSubmitsAt };
  return [asAlert(problem, { name: "DiskFull", about: id, facts, text, size: share })];
}

function ofShortage(id: string, shortage: Shortage): Alert {
  const text = `The disk of ${id} is too full for more jobs: ${shortageText(shortage)}.`;
  const problem = bad(`${text} Submits are rejected. Free up space.`, null, link);
  const facts = { isJournal: false, refusesSubmits: true };
  return asAlert(problem, {
    name: "DiskFull",
    about: id,
    facts,
    text,
    size: limits.refuseSubmitsAt,
  });
}

function consequence(share: number): string {
  if (share >= limits.stopDispatchAt) return ", so no task starts";
  return share >= limits.refuseSubmitsAt ? ", so submits are refused" : "";
}

function percent(share: number): number {
  return Math.min(100, Math.floor(share * 100));
}

function sizesText(space: Space | undefined): string {
  if (space?.ownBytes === undefined) return "";
  const others = Math.max(0, space.usedBytes - space.ownBytes);
  return ` Skein uses ${sizeText(space.ownBytes)}, and other files use ${sizeText(others)}.`;
}

function ofArchive({ id, archive, index }: SelfFacts): Alert[] {
  const facts = { refusesSubmits: archive.failure !== undefined };
  const alert = { name: "ArchiveTrouble", about: id, facts } as const;
  if (archive.failure) {
    const { fault: kind, reason, message } = archive.failure;
    const why = `cannot be written: ${kind === "full" ? reason.why : message}.`;
    const text = `The archive of ${id} ${why}`;
    return [asAlert(bad(`The archive ${why}`), { ...alert, text })];
  }
  const behind = index - archive.watermark;
  const isQueued = archiveShare(archive) > pastLimits.diskFullShare;
  if (archiveLevel(behind) === "ok" && !isQueued) return [];
  const queued = `${sizeText(archive.queuedBytes)} is waiting to be written`;
  const text = `The archive of ${id} is ${count(behind)} batches behind, and ${queued}.`;
  const patienceMs = pastLimits.alertGraceMs;
  return [asAlert(patient(warn(text, null, link)), { ...alert, patienceMs, size: behind })];
}

function ofCommits({ id, unknownCommits }: SelfFacts): Alert[] {
  if (unknownCommits === undefined) return [];
  const what = `The commits of ${id} repeatedly have an unknown outcome, and verifying each one delays all work.`;
  const todo = "Check the connection to the journal, including any proxy or instrumentation.";
  const text = `${what} ${todo} The last error was: ${unknownCommits.replace(/\.$/, "")}.`;
  return [asAlert(bad(text, null, link), { name: "JournalEngine", about: id })];
}

/** All masters share the engine, so the leader speaks for them, except about their own credentials. */
function ofEngine({ id, leads, warnings }: SelfFacts): Alert[] {
  return warnings.map(({ text, todo, kind }) => {
    const problem = (leads && kind === "refused" ? bad : warn)(`${text} ${todo}`, null, link);
    const said = `The journal of ${id} needs attention. ${problem.text}`;
    const isAlert = leads || kind === "refused" || kind === "credentials";
    return isAlert ? asAlert(problem, { name: "JournalEngine", about: id, text: said }) : problem;
  });
}

/** A process that lags sees its appends end late, so the journal is then not blamed. */
function ofSpeed({ id, now, lag, slowAppends }: SelfFacts): Alert[] {
  const spell = lag ?? slowAppends;
  if (!spell) return [];
  const { count: times, totalMs, longestMs, firstAt, lastAt } = spell;
  const longest = `up to ${count(Math.round(longestMs))} ms`;
  const usualMs = Math.round(times === 0 ? longestMs : totalMs / times);
  const usual = times === 0 ? "" : `about ${count(usualMs)} ms, and `;
  const text = lag
    ? `Master ${id} is slow to respond: its event loop lags by ${usual}${longest}.`
    : `The journal of ${id} is slow: appends take ${usual}${longest}.`;
  const ages = { firstMs: now - firstAt, lastMs: now - lastAt };
  const name = lag ? "EventLoopLag" : "JournalSlow";
  return [asAlert(warn(text, null, link), { name, about: id, facts: { usualMs }, ages })];
}
