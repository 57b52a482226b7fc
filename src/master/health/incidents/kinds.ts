// What a report says about each kind of finding: its sentence, what is unknown about it, and its advice. A new
// alert gets a row here, and the compiler asks for it.

import type { AlertName } from "../../../protocol/alerts.ts";
import { listed } from "../../../protocol/text.ts";
import type { SpanFacts } from "../../past/incident-facts.ts";
import { roomChoices, roomNow } from "../alerts/check-database.ts";
import {
  aboutAbsence,
  aboutFailing,
  aboutLeader,
  aboutSlowJournal,
  aboutSpace,
  aboutTask,
  lookAtMachine,
  lossText,
  removal,
  say,
  stepDown,
  stillSilent,
  type Advice,
  type Now,
} from "./advice.ts";
import { isOngoing, named, type Finding } from "./finding.ts";

interface Kind {
  /**
   * Replaces an alert's own text when it is over, or is about several subjects. It has no full stop. `was` is the
   * form of "to be" that fits the subject and the time.
   */
  readonly sentence?: (about: readonly string[], was: string) => string;
  /** Completes "Nothing in the history explains why …", for a kind whose own words give no reason. */
  readonly unexplained?: (who: string, finding: Finding) => string;
  /** It keeps tasks waiting. With any other kind, a queue is normal (X13). */
  readonly blocksTasks?: true;
  /** What to do even when it is over, such as the search for its cause. */
  readonly advice?: (finding: Finding, now: Now, counts: SpanFacts | undefined) => Advice[];
  /** What to do only while it continues. */
  readonly remedy?: (finding: Finding, now: Now) => Advice[];
}

/** A stall is told as a silent leader. */
type KindName =
  | Exclude<AlertName, "JournalStalled" | "MasterStalled">
  | "LeaderLost"
  | "LeaderSilent"
  | "WorkerLost";

const workers = (about: readonly string[]) => named("Worker", about);
const masters = (about: readonly string[]) => named("Master", about);

/** The order matters: a kind can cause those after it, but seldom those before it. */
const table: Readonly<Record<KindName, Kind>> = {
  BatchesLost: {
    remedy: ({ hint }) => [
      say(
        "Compare the jobs of that time span with your own records and external services, then acknowledge the loss.",
        hint,
      ),
    ],
  },
  FolderDeleted: {
    sentence: (about, was) => `${masters(about)} ${was} running with a deleted directory`,
    unexplained: (who) => `${who}'s directory was deleted`,
  },
  DiskFull: {
    sentence: (about, was) => `${masters(about)} ${was} low on disk space`,
    blocksTasks: true,
    remedy: (finding, now) => [
      say(`${aboutSpace(finding, now)} Results are retained, and work will resume automatically.`),
    ],
  },
  DatabaseFull: {
    sentence: (_, was) => `The database ${was} too full to accept submits`,
    blocksTasks: true,
    remedy: () => [say(`${roomNow} Results are retained, and work will resume automatically.`)],
  },
  DatabaseFilling: {
    sentence: (_, was) => `The database ${was} filling up`,
    remedy: () => [say(roomChoices, "skein queue list")],
  },
  MemoryFull: {
    sentence: (_, was) => `The cluster's state ${was} close to its memory limit`,
    remedy: () => [
      say(
        "Add workers, cancel jobs, or give the masters more memory. To see what uses it:",
        "skein status",
      ),
    ],
  },
  ArchiveTrouble: {
    sentence: (about, was) => `${masters(about)} ${was} unable to write to the archive`,
    blocksTasks: true,
    remedy: (finding, now) => [
      say(
        `Repair the disk on ${listed(finding.about)}, or free up space there. The master retries automatically.`,
      ),
      ...stepDown(finding, now),
    ],
  },
  StoreFailing: {
    sentence: (_, was) => `The store ${was} failing, and large values had to wait`,
    remedy: () => [
      say(
        "Fix the database or the bucket. Pending values will then be stored. To see the error:",
        "skein status",
      ),
    ],
  },
  BucketShared: {
    sentence: (_, was) => `The bucket ${was} shared with a copy of this cluster`,
    remedy: () => [
      say(
        "Stop the cluster that is running on the copy. Deletions resume after the bucket's grace period.",
      ),
    ],
  },
  ResultsWait: {
    sentence: (_, was) => `No master ${was} able to store the results of some tasks`,
    remedy: () => [say("Free up space on the masters' disks. The results will then be stored.")],
  },
  IdsForgotten: {
    sentence: (about, was) =>
      `${masters(about)} ${was} leading without the ids of some earlier jobs`,
    remedy: () => [
      say(
        "Start the masters that are down, so that the archive can be repaired, or restore a backup.",
        "skein master list",
      ),
    ],
  },
  RetentionCut: {
    sentence: (_, was) => `The archive ${was} too small to retain jobs for long enough`,
    remedy: () => [
      say(
        "Give the archive more space, or shorten the retention of busy queues.",
        "skein queue list",
      ),
    ],
  },
  CodeChanged: {
    sentence: (about, was) => `${masters(about)} ${was} running from deleted or changed code`,
    remedy: () => [
      say(
        "Install the master's version of Skein or a later one, and restart the master. An application restarts its local master automatically.",
      ),
    ],
  },
  SnapshotFailing: {
    sentence: (about, was) => `${masters(about)} ${was} unable to take snapshots`,
    remedy: () => [
      say("Fix the error in the master's log. The snapshot is retried automatically."),
    ],
  },
  ClusterCheckpointFailing: {
    sentence: (_, was) => `The leader ${was} unable to create a cluster checkpoint`,
    remedy: () => [say("Check the leader's disk and the store.", "skein status")],
  },
  JournalEngine: {
    sentence: (about, was) => `${masters(about)} ${was} reporting journal engine warnings`,
  },
  LeaderLost: {
    unexplained: (who, { fate }) =>
      fate === "all" ? "all masters were down" : `${who} ${fate === "died" ? "died" : "went down"}`,
    advice: aboutLeader,
  },
  LeaderSilent: {
    unexplained: (who, { fate }) =>
      fate === "journal" ? "no master could write to the journal" : `${who} stopped responding`,
    advice: aboutLeader,
  },
  WorkersSilent: {
    unexplained: () => "the workers stopped responding",
    blocksTasks: true,
    advice: ({ about }, now) => [
      say(
        "Check the network and power at these workers' location. One of the two probably failed.",
      ),
      ...removal(about, now),
    ],
    remedy: stillSilent,
  },
  WorkerLost: {
    unexplained: (who, { fate }) =>
      fate === "died" ? `${who} exited` : `${who} stopped responding`,
    advice: (finding, now) => [...removal(finding.about, now), say(lossText(finding))],
  },
  WorkerAiling: {
    sentence: (about, was) => `${workers(about)} ${was} unable to start tasks`,
    remedy: ({ about }) =>
      about.slice(0, 3).map((id) => {
        const text = `Log in to ${id}'s machine and fix what prevents it from starting tasks. To see the reason:`;
        return say(text, `skein worker get ${id}`);
      }),
  },
  WorkerSilent: {
    sentence: (about, was) => `${workers(about)} ${was} unresponsive`,
    unexplained: (who) => `${who} stopped responding`,
    advice: ({ about }) => [say(lookAtMachine(about))],
    remedy: stillSilent,
  },
  DataUnreadable: {
    sentence: (_, was) => `Some stored data ${was} unreadable`,
    remedy: () => [
      say(
        "Do not discard the disks of the unavailable workers. To see which ones to start:",
        "skein status",
      ),
    ],
  },
  WorkerFailing: {
    sentence: (about, was) =>
      `${workers(about)} ${was} failing tasks that succeed on other workers`,
    unexplained: (who) => `tasks failed on ${who}`,
    advice: (finding, now, counts) =>
      finding.about.flatMap((id) => aboutFailing(id, finding, now, counts)),
  },
  TaskFailing: {
    unexplained: (who) => `task ${who} failed`,
    advice: aboutTask,
  },
  ManyTasksFailing: {
    sentence: (_, was) => `The cluster ${was} running many failing tasks`,
    advice: () => [say("Look for a cause that the tasks share.", "skein job errors")],
  },
  QueuePaused: {
    blocksTasks: true,
    remedy: ({ about }, { pausedQueues }) => {
      const text = "Resume the queue if it no longer needs to be paused.";
      const paused = about.filter((queue) => pausedQueues.has(queue));
      return paused.map((queue) => say(text, `skein queue resume ${queue}`));
    },
  },
  MasterAway: {
    sentence: (about, was) => `${masters(about)} ${was} down`,
    unexplained: (who) => `${who} went down`,
    advice: aboutAbsence,
  },
  JournalSlow: {
    sentence: (about, was) => `${masters(about)} ${was} waiting for a slow journal`,
    unexplained: (who) => `${who}'s journal was slow`,
    advice: aboutSlowJournal,
  },
  EventLoopLag: {
    sentence: (about, was) => `${masters(about)} ${was} slow to respond`,
    unexplained: (who) => `${who} was slow to respond`,
    advice: ({ about }) => [
      say(
        `Check the load and memory on ${listed(about)}. The machine was probably overloaded or swapping.`,
      ),
    ],
    remedy: stepDown,
  },
  ClockSkew: {
    sentence: (about, was) => `${masters(about)} ${was} running with a skewed clock`,
    remedy: () => [say("Run NTP on every master's machine.")],
  },
  NoWorker: {
    sentence: (_, was) => `No worker ${was} available for the waiting tasks`,
    blocksTasks: true,
    remedy: ({ hint }, now) =>
      [...now.workers.values()].includes("active")
        ? []
        : [say("Add a worker for the tasks.", hint ?? "skein worker")],
  },
  NothingFits: {
    sentence: (about, was) => `Task ${listed(about)} ${was} waiting for a worker that can run it`,
    remedy: ({ about }, { remedies }) => about.flatMap((task) => remedies.get(task) ?? []),
  },
  TaskDown: {
    sentence: (about, was) => `Task ${listed(about)} ${was} down`,
    blocksTasks: true,
    remedy: ({ hint }) => [say("Find out why the task has no worker, or why it fails.", hint)],
  },
  JobsParked: {
    sentence: (about, was) => `Task ${listed(about)} ${was} left with parked jobs`,
    remedy: ({ hint }) => [
      say("Find out why the workflow was refused. Then deploy a fix, or roll back.", hint),
    ],
  },
  AbortIgnored: {
    sentence: (about, was) => `An attempt of ${listed(about)} ${was} ignoring its abort`,
    remedy: ({ hint }) => [say("Find out what the attempt is waiting for, or abandon it.", hint)],
  },
  WorkStalled: {
    sentence: (about, was) => `Work in queue ${listed(about)} ${was} stalled`,
    blocksTasks: true,
    remedy: ({ hint }) => [say("Unblock the work, starting with the oldest job in its way.", hint)],
  },
  ServiceShort: {
    sentence: (about, was) => `Service ${listed(about)} ${was} short of replicas`,
    remedy: ({ about }) =>
      about.map((service) => say("Find out why replicas are missing.", `skein why ${service}`)),
  },
  NoGateway: {
    sentence: (_, was) => `No gateway ${was} connected to the leader`,
    unexplained: () => "no gateway was connected",
    remedy: () => [say("Start a gateway.", "skein gateway")],
  },
  TokenEnding: {
    sentence: (about, was) =>
      `The last token for ${listed(about)} ${was} expired or about to expire`,
    remedy: ({ about, hint }) => [say(`Create a new token for ${listed(about)}.`, hint)],
  },
  ScheduleStopped: {
    sentence: (about, was) => `Schedule ${listed(about)} ${was} not running as scheduled`,
    remedy: ({ hint }) => [say("Fix the schedule so that it can run again.", hint)],
  },
  UndoFailing: {
    sentence: (about, was) => `An undo of task ${listed(about)} ${was} failing repeatedly`,
    remedy: ({ hint }) => [
      say("Remove the cause of the undo's error. Its retries continue.", hint),
    ],
  },
  UndoFailed: {
    sentence: (about, was) => `Task ${listed(about)} ${was} left with a failed undo`,
    remedy: ({ hint }) => [say("Find out why the undo failed, and whether to retry it.", hint)],
  },
  OutboxWaits: {
    sentence: (_, was) => `The outbox ${was} holding rows that did not become jobs`,
    remedy: () => [
      say("Deploy the missing task, or repair or delete the rejected rows.", "skein status"),
    ],
  },
  HookStopped: {
    sentence: (about, was) => `Hook ${listed(about)} ${was} unable to run`,
    remedy: ({ hint }) => [say("Fix the hook so that it can run again.", hint)],
  },
  TasksHeld: {
    sentence: (_, was) => `The cluster ${was} rejecting calls from running tasks`,
  },
};

const kinds = new Map(Object.entries(table).map(([name, kind], rank) => [name, { ...kind, rank }]));

/** A kind that only a newer version knows has an empty row. */
export function kindOf({ kind }: Finding): Kind {
  return kinds.get(kind) ?? {};
}

/** The likelier root has the lower rank. An unknown kind comes last. */
export function rankOf({ kind }: Finding): number {
  return kinds.get(kind)?.rank ?? kinds.size;
}

export function adviceFor(finding: Finding, now: Now, counts: SpanFacts | undefined): Advice[] {
  const { advice, remedy = advice ? undefined : lookAgain } = kindOf(finding);
  const remedies = isOngoing(finding) ? remedy?.(finding, now) : undefined;
  return [...(advice?.(finding, now, counts) ?? []), ...(remedies ?? [])];
}

function lookAgain({ hint }: Finding): Advice[] {
  return [say("Check whether the problem persists.", hint ?? "skein status")];
}
