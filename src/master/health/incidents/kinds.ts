// The parts of a report that the table of alerts cannot hold: advice that depends on the cluster's present condition,
// and what the history leaves unexplained.

import {
  alertTable,
  definitionOf,
  isAlertName,
  runbookOf,
  subjectOf,
  type AlertName,
} from "../../../protocol/alerts.ts";
import { listed } from "../../../text/format.ts";
import type { SpanFacts } from "../../point-in-time/incident-facts.ts";
import {
  aboutAbsence,
  aboutFailing,
  aboutLeader,
  aboutSlowJournal,
  aboutSpace,
  aboutTask,
  checkMachineText,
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
  /** Completes "Nothing in the history explains why …", for a kind whose own text gives no reason. */
  readonly unexplained?: (who: string, finding: Finding) => string;
  /** What to do even when it is over, such as the search for its cause. */
  readonly advice?: (finding: Finding, now: Now, counts: SpanFacts | undefined) => Advice[];
  /** What to do only while it continues. */
  readonly remedy?: (finding: Finding, now: Now) => Advice[];
}

type KindName = AlertName | "LeaderLost" | "LeaderSilent" | "WorkerLost";

const table: Readonly<Partial<Record<KindName, Kind>>> = {
  FolderDeleted: {
    unexplained: (who) => `${who}'s directory was deleted`,
  },
  DiskFull: {
    remedy: (finding, now) => [
      say(`${aboutSpace(finding, now)} Results are retained, and work will resume automatically.`),
    ],
  },
  ArchiveTrouble: {
    remedy: (finding, now) => [
      say(
        `Repair the disk on ${listed(finding.about)}, or free up space there. The master retries automatically.`,
      ),
      ...stepDown(finding, now),
    ],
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
    remedy: ({ about }) =>
      about.slice(0, 3).map((id) => {
        const text = `Log in to ${id}'s machine and fix what prevents it from starting tasks. To see the reason:`;
        return say(text, `skein worker get ${id}`);
      }),
  },
  WorkerSilent: {
    unexplained: (who) => `${who} stopped responding`,
    advice: ({ about }) => [say(checkMachineText(about))],
    remedy: stillSilent,
  },
  WorkerFailing: {
    unexplained: (who) => `tasks failed on ${who}`,
    advice: (finding, now, counts) =>
      finding.about.flatMap((id) => aboutFailing(id, finding, now, counts)),
  },
  TaskFailing: {
    unexplained: (who) => `task ${who} failed`,
    advice: aboutTask,
  },
  ManyTasksFailing: {
    advice: () => [say("Look for a cause that the tasks share.", "skein job errors")],
  },
  QueuePaused: {
    remedy: ({ about }, { pausedQueues }) => {
      const text = "Resume the queue if it no longer needs to be paused.";
      const paused = about.filter((queue) => pausedQueues.has(queue));
      return paused.map((queue) => say(text, `skein queue resume ${queue}`));
    },
  },
  MasterAway: {
    unexplained: (who) => `${who} went down`,
    advice: aboutAbsence,
  },
  JournalSlow: {
    unexplained: (who) => `${who}'s journal was slow`,
    advice: aboutSlowJournal,
  },
  EventLoopLag: {
    unexplained: (who) => `${who} was slow to respond`,
    advice: ({ about }) => [
      say(
        `Check the load and memory on ${listed(about)}. The machine was probably overloaded or swapping.`,
      ),
    ],
    remedy: stepDown,
  },
  NoWorker: {
    remedy: ({ hint }, now) =>
      [...now.workers.values()].includes("active")
        ? []
        : [say("Add a worker for the tasks.", hint ?? "skein worker")],
  },
  NothingFits: {
    remedy: ({ about }, { remedies }) => about.flatMap((task) => remedies.get(task) ?? []),
  },
  ServiceShort: {
    remedy: ({ about }) =>
      about.map((service) => say("Find out why replicas are missing.", `skein why ${service}`)),
  },
  NoGateway: {
    unexplained: () => "no gateway was connected",
  },
};

const kinds = new Map(Object.entries(table));

/**
 * A lost or silent leader takes the rank of `MasterStalled`, which is reported as a silent leader. A lost worker ranks
 * right after silent workers.
 */
const ranked = Object.keys(alertTable).flatMap((name) => {
  if (name === "MasterStalled") return ["LeaderLost", "LeaderSilent"];
  return name === "WorkersSilent" ? [name, "WorkerLost"] : [name];
});

export function kindOf({ kind }: Finding): Kind {
  return kinds.get(kind) ?? {};
}

/** The likelier root cause has the lower rank. A kind that only a newer version knows comes last. */
export function rankOf({ kind }: Finding): number {
  return ranked.includes(kind) ? ranked.indexOf(kind) : ranked.length;
}

/** Fills in a summary or the advice from the table of alerts. */
export function fillIn(template: string, { kind, about }: Finding, was = ""): string {
  const subject = subjectOf(kind);
  const noun = subject === "master" ? "Master" : subject === "worker" ? "Worker" : undefined;
  return template
    .replace("{was}", was)
    .replace("{who}", () => (noun ? named(noun, about) : listed(about)));
}

export function adviceFor(finding: Finding, now: Now, counts: SpanFacts | undefined): Advice[] {
  const { advice, remedy = advice ? undefined : standardRemedy } = kindOf(finding);
  const remedies = isOngoing(finding) ? remedy?.(finding, now) : undefined;
  return [...(advice?.(finding, now, counts) ?? []), ...(remedies ?? [])];
}

function standardRemedy(finding: Finding): Advice[] {
  const { kind, hint } = finding;
  const { advice, command = hint } = definitionOf(kind) ?? {};
  if (advice) return [say(fillIn(advice, finding), command)];
  const runbook = isAlertName(kind) ? ` If it does, follow ${runbookOf(kind)}.` : "";
  return [say(`Check whether the alert persists.${runbook}`, hint ?? "skein status")];
}
