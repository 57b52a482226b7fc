// Makes a finding of the two rows of each trouble. The trouble's own words speak of the present and have the
// numbers of their moment. So they serve as proof, and a trouble that has stopped gets a sentence in the past.

import { listed } from "../../../core/explain/explain.ts";
import { isDrillWorker } from "../../../protocol/model.ts";
import { pastLimits } from "../../../protocol/past/past-limits.ts";
import { sentenceTime } from "../../../protocol/past/local-times.ts";
import type { TroubleName } from "../../../protocol/past/troubles.ts";
import { took } from "../../../protocol/past/took.ts";
import type { TimelineRow } from "../../storage/archive/archive.ts";
import { absorb, named, type Finding } from "./finding.ts";

/** The leader looks for troubles once a second, so their times differ a little from those of other rows. */
const noticedMs = 5_000;

/** When an open trouble was last seen, if it has stopped. */
export type StoppedAt = (trouble: { name: string; about: string }) => number | undefined;

/** `rows` are those about troubles, workers and masters, oldest first. */
export function troublesIn(rows: readonly TimelineRow[], stoppedAt: StoppedAt): Finding[] {
  const findings = new Map<string, Finding>();
  for (const row of rows) {
    const { trouble } = row;
    if (!trouble || isDrillWorker(trouble.about)) continue;
    const key = `${trouble.name} ${trouble.about} ${trouble.since}`;
    const begun = findings.get(key);
    const since = Date.parse(trouble.since);
    const silences = trouble.name === "WorkersSilent" && !begun ? silentAt(rows, since) : [];
    const first = Math.min(since, ...silences.map(({ wall }) => wall));
    const noted = trouble.until === null ? `At ${sentenceTime(row.wall)}` : "While it went on,";
    const finding: Finding = {
      kind: trouble.name,
      about:
        trouble.about === "" ? silences.map(({ worker }) => worker).toSorted() : [trouble.about],
      since: first,
      began: [first, since],
      rows: [row],
      recorded: row.wall,
      ...begun,
      text: "",
      said: trouble.text,
      until: trouble.until === null ? null : Date.parse(trouble.until),
      stopped: trouble.until === null ? stoppedAt(trouble) : undefined,
      hint: trouble.hint,
      proof: [`${noted} the master noted: ${trouble.text}`],
      ...(trouble.text.endsWith("No other master stands by.") && { noStandby: "meanwhile" }),
    };
    findings.set(key, finding);
  }
  const left = rows.filter(({ kind }) => kind === "master.left");
  return [...findings.values()].map((finding) => {
    // The trouble also ends when the cluster forgets the master.
    const isForgotten = finding.kind === "MasterAway" && left.some((row) => endsAt(finding, row));
    return inWords(isForgotten ? { ...finding, fate: "gone" } : finding);
  });
}

function endsAt({ about, until }: Finding, { master, wall }: TimelineRow): boolean {
  return about.includes(master) && until !== null && Math.abs(until - wall) < noticedMs;
}

/** The rows of the workers that had fallen silent shortly before a time, and were not back. */
function silentAt(rows: readonly TimelineRow[], wall: number): TimelineRow[] {
  const silent = new Map<string, TimelineRow>();
  for (const row of rows) {
    if (Math.abs(row.wall - wall) > pastLimits.incidentJoinMs || row.worker === "") continue;
    if (row.kind === "worker.suspect" && row.wall <= wall + noticedMs) silent.set(row.worker, row);
    if (row.kind === "worker.back" && row.wall < wall) silent.delete(row.worker);
  }
  return [...silent.values()].filter(({ worker }) => !isDrillWorker(worker));
}

/** Makes one finding of troubles with one name, such as the full disk that three masters share. */
export function mergeTroubles(first: Finding, others: readonly Finding[]): Finding {
  const about = [...new Set([first, ...others].flatMap((one) => one.about))].toSorted();
  return inWords({ ...absorb(first, others), about });
}

export function inWords(finding: Finding): Finding {
  return { ...finding, text: sentenceOf(finding) };
}

type Sentence = (about: readonly string[], was: string) => string;

const ofWorkers = (about: readonly string[]) => named("Worker", about);
const ofMasters = (about: readonly string[]) => named("Master", about);

/** `was` is the form of "to be" that fits the subject and the time. */
const sentences: Readonly<Partial<Record<TroubleName, Sentence>>> = {
  NoWorker: (_, was) => `No worker ${was} there for the tasks that waited`,
  WorkerSilent: (about, was) => `${ofWorkers(about)} ${was} silent`,
  WorkerAiling: (about, was) => `${ofWorkers(about)} ${was} unable to start anything`,
  WorkerFailing: (about, was) =>
    `${ofWorkers(about)} ${was} failing tasks that other workers finish`,
  NothingFits: (about, was) => `Task ${listed(about)} ${was} waiting for a worker that fits it`,
  ArchiveTrouble: (about, was) => `${ofMasters(about)} ${was} unable to write to the archive`,
  DiskFull: (about, was) => `${ofMasters(about)} ${was} short of disk space`,
  FolderDeleted: (about, was) => `${ofMasters(about)} ${was} running with a deleted folder`,
  ResultsWait: (_, was) => `No master ${was} able to store the results of some tasks`,
  DataUnreadable: (_, was) => `Some stored data ${was} unreadable`,
  NoGateway: (_, was) => `No gateway ${was} in touch with the leader`,
  JournalEngine: (about, was) => `${ofMasters(about)} ${was} warned by the journal's engine`,
  JournalSlow: (about, was) => `${ofMasters(about)} ${was} waiting for a slow journal`,
  EventLoopLag: (about, was) => `${ofMasters(about)} ${was} slow to respond`,
  MasterAway: (about, was) => `${ofMasters(about)} ${was} away`,
  ClockSkew: (about, was) => `${ofMasters(about)} ${was} running with a wrong clock`,
  ServiceShort: (about, was) => `Service ${listed(about)} ${was} short of replicas`,
  ScheduleStopped: (about, was) => `Schedule ${listed(about)} ${was} unable to make its runs`,
  TokenEnding: (about, was) => `The last token of ${listed(about)} ${was} near or past its end`,
  TasksHeld: (_, was) => `The cluster ${was} refusing the calls of running tasks`,
};

function sentenceOf(finding: Finding): string {
  const { kind, about, said: text = "", since, fate } = finding;
  const until = finding.until ?? finding.stopped ?? null;
  if (fate === "gone")
    return `${ofMasters(about)} stayed away for so long that the cluster stopped waiting.`;
  const isMany = about.length > 1;
  const lasted = until === null ? "" : ` for ${took(until - since)}`;
  // These say what no sentence here could: where the workers are, which job it was, and who paused.
  const isLonely = kind === "WorkerFailing" && !isMany && text.startsWith("Task");
  if (kind === "WorkersSilent" || kind === "TaskFailing" || isLonely) {
    const told = text.replace(/ [\d,]+ of [\d,]+ attempts failed\.$/, "");
    return lasted ? `${inThePast(told)} This went on${lasted}.` : told;
  }
  if (kind === "QueuePaused" && lasted) {
    return `${inThePast(text.replace(/ [\d,]+ tasks? waits?\.$/, ""))} Tasks waited${lasted}.`;
  }
  const hasOwnWords = until === null && !isMany && kind !== "WorkerFailing";
  const sentence = Object.entries(sentences).find(([name]) => name === kind)?.[1];
  if (!sentence || hasOwnWords) return text;
  const [present, past] = isMany ? ["are", "were"] : ["is", "was"];
  return `${sentence(about, until === null ? present : past)}${lasted}${isMany ? "" : complaintIn(text)}.`;
}

function inThePast(said: string): string {
  return said
    .replace(/^(Task \S+) has failed/, "$1 failed")
    .replace("its code has not changed", "its code had not changed")
    .replace("has finished one since", "finished one meanwhile")
    .replace(/^(Queue \S+) is paused/, "$1 was paused");
}

/** An ailing worker's reason, without what it tells people to do. */
function complaintIn(said: string): string {
  const why = / can start nothing now: (.*?)(?:;|\.$)/s.exec(said)?.[1];
  return why === undefined ? "" : `. It reported: ${why}`;
}
