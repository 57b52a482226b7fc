// The rules of the fold that depend on the feature level. The same entry can change the state differently at two
// levels, because all masters that share a journal must reach the same state (L11). A stored journal is folded by the
// rules of the level at which it was written, or its digests would not match.
//
// Each predicate says whether a rule is in force. They serve stored data, so none may be removed and no level may
// change. Decisions need none of them, because no leader decides below `lowestLevelCap`. A new rule of the fold gets a
// predicate here, with the newest level.

import type { State } from "../state.ts";

type Rule = (state: Pick<State, "featureLevel">) => boolean;

function from(level: number): Rule {
  return ({ featureLevel }) => featureLevel >= level;
}

// ── level 7 ──────────────────────────────────────────────────────────────────────────────

/** The digest covers concurrency keys by their sums, and the kinds. Before, it listed every key. */
export const digestsKeySums = from(7);

/** Entries say which workers hold data. Before, every worker might. */
export const recordsHolders = from(7);

/** Delays and long backoffs also end by the wall clock. Before, only cluster time counted. */
export const hasWallWaits = from(7);

/** A worker's limit of slots decides which attempts are active. Before, it was only stored. */
export const limitsSlots = from(7);

// ── level 8 ──────────────────────────────────────────────────────────────────────────────

/** Delayed and suspended jobs may be packed, because snapshots can store their rows. */
export const countsPackedRows = from(8);

/** The end of a wait resets the task's count of failures. */
export const resetsFailuresAfterWait = from(8);

/** A task that ends keeps its steps while its attempt still runs. Before, they were dropped immediately. */
export const keepsStepsWhileRunning = from(8);

// ── level 9 ──────────────────────────────────────────────────────────────────────────────

/** A version of an app records when a worker last served it. */
export const notesServedTime = from(9);

/** A named job with steps is pinned to the version of its app that ran it, or a later one. */
export const pinsToVersions = from(9);

/** A new version of an app gets a rank. */
export const ranksVersions = from(9);

/** The undos of a dropped version are remembered. */
export const remembersRemovedUndos = from(9);

/** A job keeps an undo that a deploy removed during its life. */
export const keepsRemovedUndo = from(9);

/** An accepted event is an effect that needs an undo, even before the first attempt. */
export const countsEventsAsEffects = from(9);

/** The alerts of a hook's own undos fire no hooks. */
export const mutesUndoAlertsOfHooks = from(9);

/** An attempt that is cancelled because an older one succeeded is passed to the archive. */
export const archivesSupersededAttempts = from(9);

/** A job that is stopped while it is open is marked as incomplete. */
export const marksIncompleteJobs = from(9);

/** A job that wakes stops waiting for its predecessors. */
export const forgetsPredecessorsOnWake = from(9);

/** A job's first attempt marks its predecessors as overtaken. */
export const overtakesPredecessors = from(9);

/** Jobs of separate apps are not each other's predecessors, even if they have the same unique name. */
export const separatesPredecessorsByApp = from(9);

/** A task remembers the workers on which it has failed. */
export const remembersFailedWorkers = from(9);

/** A task whose code a worker could not load moves to another worker. */
export const movesLoadErrors = from(9);

/** A schedule counts the times that have come due since its last progress. */
export const countsDueTimes = from(9);

/** The end of a schedule's run counts as its progress. */
export const notesRunEnds = from(9);

/** A schedule counts how often it was planned back to an earlier time. */
export const countsRewinds = from(9);

// ── level 10 ─────────────────────────────────────────────────────────────────────────────

/** An undo records since when its attempts have been failing. */
export const tracksFailingUndos = from(10);

// ── level 11 ─────────────────────────────────────────────────────────────────────────────

/** A task with children counts its checkpoints. */
export const countsCheckpoints = from(11);

/** A task's first child begins the intervals between its checkpoints. */
export const beginsIntervalsAtFirstChild = from(11);

/** The alert `TaskDown` of a hook's own task fires no hooks. */
export const mutesTaskDownOfHooks = from(11);

/** A schedule's run that has timed out is not progress. */
export const countsRunTimeouts = from(11);

/** The state records a commit loss, which holds back earlier jobs. Before, it was only an alert. */
export const holdsBackAfterLoss = from(11);

// ── level 12 ─────────────────────────────────────────────────────────────────────────────

/** The state no longer lists the tasks that use `once`. */
export const forgetsOnceTasks = from(12);

/** A job can be the predecessor of one whose unique name has another scope. */
export const joinsUniqueScopes = from(12);

/** The strictest limit and rate among the tasks of a concurrency key hold. Before, its newest job set them. */
export const keepsStrictestLimit = from(12);

/** A tenant with few ready tasks takes its turns from the slowest class of its queue. Before, its own class decided. */
export const favorsSmallTenants = from(12);

/** A hook that runs a task keeps all its pending occurrences. Before, it dropped those past 100,000. */
export const keepsAllOccurrences = from(12);
