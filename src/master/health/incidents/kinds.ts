// What a report says about each kind of finding: its sentence, what is unknown about it, and its advice. A new
// trouble gets a row here, and the compiler asks for it.

import type { TroubleName } from "../../../protocol/past/troubles.ts";
import { listed } from "../../../protocol/text.ts";
import type { SpanFacts } from "../../past/incident-facts.ts";
import { roomChoices, roomNow } from "../troubles/of-database.ts";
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
import { goesOn, named, type Finding } from "./finding.ts";

interface Kind {
  /**
   * Replaces a trouble's own text when it is over, or is about several subjects. It has no full stop. `was` is the
   * form of "to be" that fits the subject and the time.
   */
  readonly sentence?: (about: readonly string[], was: string) => string;
  /** Completes "Nothing in the history explains why …", for a kind whose own words give no reason. */
  readonly unexplained?: (who: string, finding: Finding) => string;
  /** It keeps tasks waiting. With any other kind, a queue is normal (X13). */
  readonly blocksTasks?: true;
  /** What to do even when it is over, such as the search for its cause. */
  readonly advice?: (finding: Finding, now: Now, counts: SpanFacts | undefined) => Advice[];
  /** What to do only while it goes on. */
  readonly remedy?: (finding: Finding, now: Now) => Advice[];
}

/** A stall is told as a silent leader. */
type KindName =
  | Exclude<TroubleName, "JournalStalled" | "MasterStalled">
  | "LeaderLost"
  | "LeaderSilent"
  | "WorkerLost";

const workers = (about: readonly string[]) => named("Worker", about);
const masters = (about: readonly string[]) => named("Master", about);

/** The order matters: a kind can cause those after it, but seldom those before it. */
const table: Readonly<Record<KindName, Kind>> = {
  FolderDeleted: {
    sentence: (about, was) => `${masters(about)} ${was} running with a deleted folder`,
    unexplained: (who) => `the folder of ${who} was deleted`,
  },
  DiskFull: {
    sentence: (about, was) => `${masters(about)} ${was} short of disk space`,
    blocksTasks: true,
    remedy: (finding, now) => [
      say(`${aboutSpace(finding, now)} Results are kept, and work then resumes by itself.`),
    ],
  },
  DatabaseFull: {
    sentence: (_, was) => `The database ${was} too full for submits`,
    blocksTasks: true,
    remedy: () => [say(`${roomNow} Results are kept, and work then resumes by itself.`)],
  },
  DatabaseFilling: {
    sentence: (_, was) => `The database ${was} filling up`,
    remedy: () => [say(roomChoices, "skein queue list")],
  },
  ArchiveTrouble: {
    sentence: (about, was) => `${masters(about)} ${was} unable to write to the archive`,
    blocksTasks: true,
    remedy: (finding, now) => [
      say(`Free or repair the disk of ${listed(finding.about)}. The master tries again by itself.`),
      ...stepDown(finding, now),
    ],
  },
  StoreFailing: {
    sentence: (_, was) => `The store ${was} failing, and large values had to wait`,
    remedy: () => [
      say(
        "Mend the database or the bucket. What waits is then stored. To see the error:",
        "skein status",
      ),
    ],
  },
  BucketShared: {
    sentence: (_, was) => `The bucket ${was} shared with a copy of this cluster`,
    remedy: () => [
      say("Stop the cluster that runs on the copy. Deletions resume after the bucket's grace."),
    ],
  },
  ResultsWait: {
    sentence: (_, was) => `No master ${was} able to store the results of some tasks`,
    remedy: () => [say("Free space on the disks of the masters. The results are then stored.")],
  },
  IdsForgotten: {
    sentence: (about, was) =>
      `${masters(about)} ${was} leading without the ids of some earlier jobs`,
    remedy: () => [
      say(
        "Let a master with a whole archive lead, or restore the archive from a backup.",
        "skein master step-down",
      ),
    ],
  },
  RetentionCut: {
    sentence: (_, was) => `The archive ${was} too small to keep jobs for a day`,
    remedy: () => [
      say(
        "Start the masters with a larger `--archive`, or let busy queues keep their jobs for a shorter time.",
        "skein queue list",
      ),
    ],
  },
  ClusterCheckpointFailing: {
    sentence: (_, was) => `The leader ${was} unable to make a cluster checkpoint`,
    remedy: () => [say("Check the leader's disk and the store.", "skein status")],
  },
  JournalEngine: {
    sentence: (about, was) => `${masters(about)} ${was} warned by the journal's engine`,
  },
  LeaderLost: {
    unexplained: (who, { fate }) =>
      fate === "all" ? "all masters were down" : `${who} ${fate === "died" ? "died" : "went away"}`,
    advice: aboutLeader,
  },
  LeaderSilent: {
    unexplained: (who, { fate }) =>
      fate === "journal" ? "no master could write" : `${who} fell silent`,
    advice: aboutLeader,
  },
  WorkersSilent: {
    unexplained: () => "the workers fell silent",
    blocksTasks: true,
    advice: ({ about }, now) => [
      say(
        "Check the network and the power where these workers are. Probably one of the two failed.",
      ),
      ...removal(about, now),
    ],
    remedy: stillSilent,
  },
  WorkerLost: {
    unexplained: (who, { fate }) => (fate === "died" ? `${who} ended` : `${who} fell silent`),
    advice: (finding, now) => [...removal(finding.about, now), say(lossText(finding))],
  },
  WorkerAiling: {
    sentence: (about, was) => `${workers(about)} ${was} unable to start anything`,
    remedy: ({ about }) =>
      about.slice(0, 3).map((id) => {
        const text = `Log in to the machine of ${id}, and mend what keeps it from starting tasks. To see its reason:`;
        return say(text, `skein worker get ${id}`);
      }),
  },
  WorkerSilent: {
    sentence: (about, was) => `${workers(about)} ${was} silent`,
    unexplained: (who) => `${who} fell silent`,
    advice: ({ about }) => [say(lookAtMachine(about))],
    remedy: stillSilent,
  },
  DataUnreadable: {
    sentence: (_, was) => `Some stored data ${was} unreadable`,
    remedy: () => [
      say("Keep the disks of the workers that are away. To see which to start:", "skein status"),
    ],
  },
  WorkerFailing: {
    sentence: (about, was) => `${workers(about)} ${was} failing tasks that other workers finish`,
    unexplained: (who) => `tasks failed on ${who}`,
    advice: (finding, now, counts) =>
      finding.about.flatMap((id) => aboutFailing(id, finding, now, counts)),
  },
  TaskFailing: {
    unexplained: (who) => `task ${who} failed`,
    advice: aboutTask,
  },
  QueuePaused: {
    blocksTasks: true,
    remedy: ({ about }, { pausedQueues }) => {
      const text = "Resume the queue, if the reason for the pause has passed.";
      const paused = about.filter((queue) => pausedQueues.has(queue));
      return paused.map((queue) => say(text, `skein queue resume ${queue}`));
    },
  },
  MasterAway: {
    sentence: (about, was) => `${masters(about)} ${was} away`,
    unexplained: (who) => `${who} went away`,
    advice: aboutAbsence,
  },
  JournalSlow: {
    sentence: (about, was) => `${masters(about)} ${was} waiting for a slow journal`,
    unexplained: (who) => `the journal of ${who} was slow`,
    advice: aboutSlowJournal,
  },
  EventLoopLag: {
    sentence: (about, was) => `${masters(about)} ${was} slow to respond`,
    unexplained: (who) => `${who} responded late`,
    advice: ({ about }) => [
      say(
        `Check the load and the memory of the machine of ${listed(about)}. Probably it was too busy, or it swapped.`,
      ),
    ],
    remedy: stepDown,
  },
  ClockSkew: {
    sentence: (about, was) => `${masters(about)} ${was} running with a wrong clock`,
    remedy: () => [say("Run NTP on the machine of every master.")],
  },
  NoWorker: {
    sentence: (_, was) => `No worker ${was} there for the tasks that waited`,
    blocksTasks: true,
    remedy: ({ hint }, now) =>
      [...now.workers.values()].includes("active")
        ? []
        : [say("Give the tasks a worker.", hint ?? "skein worker")],
  },
  NothingFits: {
    sentence: (about, was) => `Task ${listed(about)} ${was} waiting for a worker that fits it`,
    remedy: ({ about }, { remedies }) => about.flatMap((task) => remedies.get(task) ?? []),
  },
  ServiceShort: {
    sentence: (about, was) => `Service ${listed(about)} ${was} short of replicas`,
    remedy: ({ about }) =>
      about.map((service) => say("Ask why replicas are missing.", `skein why ${service}`)),
  },
  NoGateway: {
    sentence: (_, was) => `No gateway ${was} in touch with the leader`,
    unexplained: () => "no gateway was in touch",
    remedy: () => [say("Start a gateway.", "skein gateway")],
  },
  TokenEnding: {
    sentence: (about, was) => `The last token of ${listed(about)} ${was} near or past its end`,
    remedy: ({ about, hint }) => [say(`Make a new token for ${listed(about)}.`, hint)],
  },
  ScheduleStopped: {
    sentence: (about, was) => `Schedule ${listed(about)} ${was} unable to make its runs`,
    remedy: ({ hint }) => [say("Let the schedule make its runs again.", hint)],
  },
  OutboxWaits: {
    sentence: (_, was) => `The outbox ${was} holding rows that did not become jobs`,
    remedy: () => [
      say("Deploy the missing task, or repair or delete the refused rows.", "skein status"),
    ],
  },
  HookStopped: {
    sentence: (about, was) => `Hook ${listed(about)} ${was} unable to do its work`,
    remedy: ({ hint }) => [say("Let the hook work again.", hint)],
  },
  TasksHeld: {
    sentence: (_, was) => `The cluster ${was} refusing the calls of running tasks`,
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
  const remedies = goesOn(finding) ? remedy?.(finding, now) : undefined;
  return [...(advice?.(finding, now, counts) ?? []), ...(remedies ?? [])];
}

function lookAgain({ hint }: Finding): Advice[] {
  return [say("Check whether the problem continues.", hint ?? "skein status")];
}
