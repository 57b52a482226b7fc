// Checks what only a master's own process can see: its files, its journal and its latency. Each
// alert names the master, because a standby sends these to the leader.

import type { Journal } from "../../../journal/journal.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { archiveLevel } from "../../../protocol/health.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, sizeText } from "../../../text/format.ts";
import type { OwnCode } from "../../installation.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import { archiveShare, shortageText, type Shortage } from "../../storage/disk/usage-watch.ts";
import type { SlowPeriod } from "../metrics/latency-watch.ts";
import type { Space } from "./disk-space.ts";
import { raise } from "./raise.ts";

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
  readonly slowAppends: SlowPeriod | undefined;
  readonly lag: SlowPeriod | undefined;
}

const link = "/masters";

export function checkOwnMaster(facts: SelfFacts): Alert[] {
  return [
    ...checkFolder(facts),
    ...checkCode(facts),
    ...checkDisk(facts),
    ...checkSnapshots(facts),
    ...checkArchive(facts),
    ...checkCommits(facts),
    ...checkEngine(facts),
    ...checkSpeed(facts),
  ];
}

function checkFolder({ id, folderFailure }: SelfFacts): Alert[] {
  if (folderFailure === undefined) return [];
  const recordAs = [{ text: `Master ${id} has lost its directory. ${folderFailure}` }];
  return [raise("FolderDeleted", folderFailure, { about: id, link, recordAs })];
}

function checkCode({ id, code }: SelfFacts): Alert[] {
  if (!code?.hasChanged()) return [];
  const text = `The code of master ${id} in ${code.root} was deleted or changed, so snapshots and backups may fail.`;
  const untilReplaced =
    "It keeps serving until an application replaces it with a complete installation of Skein that can read its data.";
  // For a master that no application launched, this is a normal stage of an upgrade in place.
  if (!code.isLaunched)
    return [
      raise("CodeChanged", `${text} Restart it from a complete installation.`, { about: id, link }),
    ];
  const hint = "skein master --ensure";
  return [
    raise("CodeChanged", `${text} ${untilReplaced}`, { about: id, level: "bad", hint, link }),
  ];
}

function checkSnapshots({ id, snapshotFailure }: SelfFacts): Alert[] {
  if (snapshotFailure === undefined) return [];
  const text = `The snapshots of ${id} are failing, so the journal grows and a restart takes longer: ${snapshotFailure}.`;
  return [raise("SnapshotFailing", text, { about: id, link })];
}

function checkDisk({ id, leads, share, space, archive, shortage }: SelfFacts): Alert[] {
  if (shortage && share <= limits.refuseSubmitsAt) return [shortageAlert(id, shortage)];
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
  const refusesSubmits = share >= limits.refuseSubmitsAt;
  if (isArchive && !hasNoReserve && !refusesSubmits) return [];
  const shown = `${refusesSubmits ? refuses + sizes : text} Free up space.`;
  const level = refusesSubmits || hasNoReserve ? "bad" : "warn";
  // The archive has its own alert. All masters share the journal, so only the leader records that.
  const isRecorded = isArchive ? hasNoReserve : leads || share <= pastLimits.diskFullShare;
  const facts = { isJournal: !isDisk, refusesSubmits };
  const recordAs = isRecorded ? [{ text }] : [];
  return [raise("DiskFull", shown, { about: id, level, link, facts, size: share, recordAs })];
}

function shortageAlert(id: string, shortage: Shortage): Alert {
  const text = `The disk of ${id} is too full for more jobs: ${shortageText(shortage)}.`;
  return raise("DiskFull", `${text} Submits are rejected. Free up space.`, {
    about: id,
    level: "bad",
    link,
    facts: { isJournal: false, refusesSubmits: true },
    size: limits.refuseSubmitsAt,
    recordAs: [{ text }],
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

function checkArchive({ id, archive, index }: SelfFacts): Alert[] {
  const facts = { refusesSubmits: archive.failure !== undefined };
  if (archive.failure) {
    const { fault: kind, reason, message } = archive.failure;
    const why = `cannot be written: ${kind === "full" ? reason.why : message}.`;
    const recordAs = [{ text: `The archive of ${id} ${why}` }];
    return [raise("ArchiveTrouble", `The archive ${why}`, { about: id, facts, recordAs })];
  }
  const behind = index - archive.watermark;
  const isQueued = archiveShare(archive) > pastLimits.diskFullShare;
  if (archiveLevel(behind) === "ok" && !isQueued) return [];
  const queued = `${sizeText(archive.queuedBytes)} is waiting to be written`;
  const text = `The archive of ${id} is ${count(behind)} batches behind, and ${queued}.`;
  const pending = { pendingMs: pastLimits.alertGraceMs, isHiddenWhilePending: true } as const;
  return [
    raise("ArchiveTrouble", text, {
      about: id,
      level: "warn",
      link,
      facts,
      size: behind,
      ...pending,
    }),
  ];
}

function checkCommits({ id, unknownCommits }: SelfFacts): Alert[] {
  if (unknownCommits === undefined) return [];
  const what = `The commits of ${id} repeatedly have an unknown outcome, and verifying each one delays all work.`;
  const todo = "Check the connection to the journal, including any proxy or instrumentation.";
  const text = `${what} ${todo} The last error was: ${unknownCommits.replace(/\.$/, "")}.`;
  return [raise("JournalEngine", text, { about: id, level: "bad", link })];
}

/**
 * All masters share the engine, so only the leader reports its warnings. Each master reports those about its own
 * credentials.
 */
function checkEngine({ id, leads, warnings }: SelfFacts): Alert[] {
  return warnings.map(({ text, todo, kind }) => {
    const level = leads && kind === "refused" ? "bad" : "warn";
    const isRecorded = leads || kind === "refused" || kind === "credentials";
    const recordAs = isRecorded
      ? [{ text: `The journal of ${id} needs attention. ${text} ${todo}` }]
      : [];
    return raise("JournalEngine", `${text} ${todo}`, { about: id, level, link, recordAs });
  });
}

/** A process whose event loop lags also measures its appends as slow, so the journal is then not blamed. */
function checkSpeed({ id, now, lag, slowAppends }: SelfFacts): Alert[] {
  const period = lag ?? slowAppends;
  if (!period) return [];
  const { count: times, totalMs, longestMs, firstAt, lastAt } = period;
  const longest = `up to ${count(Math.round(longestMs))} ms`;
  const usualMs = Math.round(times === 0 ? longestMs : totalMs / times);
  const usual = times === 0 ? "" : `about ${count(usualMs)} ms, and `;
  const text = lag
    ? `Master ${id} is slow to respond: its event loop lags by ${usual}${longest}.`
    : `The journal of ${id} is slow: appends take ${usual}${longest}.`;
  const ages = { firstMs: now - firstAt, lastMs: now - lastAt };
  const name = lag ? "EventLoopLag" : "JournalSlow";
  return [raise(name, text, { about: id, link, facts: { usualMs }, ages })];
}
