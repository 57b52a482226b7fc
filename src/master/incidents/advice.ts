// Says what to do about a finding. The advice depends on the cluster as it is now, because a report may be
// read long after: nobody should cordon a worker that has recovered, or start a master that runs.

import { listed } from "../../core/explain/explain.ts";
import type { ReportView } from "../../protocol/past/incident-routes.ts";
import { sentenceTime } from "../../protocol/past/local-times.ts";
import type { SpanFacts } from "../past/incident-facts.ts";
import type { Finding } from "./finding.ts";

export type Advice = ReportView["todo"][number];

/** What the advice needs to know of the present. */
export interface Now {
  /** The state of each worker that the cluster knows. */
  readonly workers: ReadonlyMap<string, string>;
  /** The masters that are known to run. */
  readonly masters: ReadonlySet<string>;
  /** Those that are known not to run. */
  readonly down: ReadonlySet<string>;
  readonly leader: string | null;
  readonly pausedQueues: ReadonlySet<string>;
  /** The jobs that the report names, by their short ids. One that is absent has ended. */
  readonly jobs: ReadonlyMap<string, "unfinished" | "retried">;
  /** For each task that fits no worker, the changes that `skein why` suggests. */
  readonly remedies: ReadonlyMap<string, readonly Advice[]>;
}

/** A worker with this many successes since its last failure has recovered. */
const calmMin = 5;

export function adviceFor(finding: Finding, now: Now, facts: SpanFacts | undefined): Advice[] {
  const { kind, about, until } = finding;
  switch (kind) {
    case "LeaderLost":
    case "LeaderSilent":
      return aboutLeader(finding, now);
    case "WorkerLost":
      return [...removal(about, now), say(lossText(finding))];
    case "WorkerFailing":
      return about.flatMap((id) => aboutFailing(id, finding, now, facts));
    case "TaskFailing":
      return aboutTask(finding, now, facts);
    case "MasterAway":
      return startAgain(about.filter((id) => now.down.has(id) || isForgotten(id, finding, now)));
    default: {
      const guess = guesses[kind];
      const lost = kind === "WorkersSilent" ? removal(about, now) : [];
      return [
        ...(guess ? [say(guess)] : []),
        ...lost,
        ...(until === null ? remedy(finding, now) : []),
      ];
    }
  }
}

function say(text: string, command: string | null = null): Advice {
  return { text, command };
}

const silenceGuess =
  "Probably the worker's machine swapped, slept or was too busy, or its network failed.";
const guesses: Readonly<Record<string, string>> = {
  WorkersSilent: "Probably the network or the power failed where these workers are.",
  WorkerSilent: silenceGuess,
  JournalSlow: "Probably the journal's disk was busy, or etcd or the network to it was slow.",
  EventLoopLag: "Probably the master's machine was too busy, or it swapped.",
};

function remedy({ kind, about, hint = null }: Finding, now: Now): Advice[] {
  const canHandOver = now.masters.size > 1 && about.length === 1 && about[0] === now.leader;
  const stepDown = canHandOver
    ? [say("Let another master lead meanwhile.", "skein master step-down")]
    : [];
  switch (kind) {
    case "DiskFull":
      return [
        say(
          `Free space on the disk of ${listed(about)}. Results are kept, and work goes on by itself.`,
        ),
      ];
    case "ArchiveTrouble":
      return [
        say(`Free or repair the disk of ${listed(about)}. The master tries again by itself.`),
        ...stepDown,
      ];
    case "EventLoopLag":
      return stepDown;
    case "JournalSlow":
      return [say("Look for what else writes to that disk.")];
    case "QueuePaused":
      return about
        .filter((queue) => now.pausedQueues.has(queue))
        .map((queue) =>
          say(
            "Resume the queue, if the reason for the pause has passed.",
            `skein queue resume ${queue}`,
          ),
        );
    case "NothingFits":
      return about.flatMap((task) => now.remedies.get(task) ?? []);
    case "NoGateway":
      return [say("Start a gateway.", "skein gateway")];
    case "ResultsWait":
      return [say("Free space on the disks of the masters. The results are then stored.")];
    case "ClockSkew":
      return [say("Run NTP on the machine of every master.")];
    case "NoWorker":
      return [...now.workers.values()].includes("active")
        ? []
        : [say("Give the tasks a worker.", hint ?? "skein worker")];
    case "ServiceShort":
      return about.map((service) => say("Ask why replicas are missing.", `skein why ${service}`));
    case "WorkerAiling":
      return about
        .slice(0, 3)
        .map((id) => say("Repair what the worker complains of.", `skein worker get ${id}`));
    case "WorkerSilent":
    case "WorkersSilent": {
      const isAnySilent = about.some((id) => now.workers.get(id) === "suspect");
      return isAnySilent ? [say("See which workers are still silent.", "skein worker list")] : [];
    }
    default:
      return [say("See whether it still goes on.", hint ?? "skein status")];
  }
}

function aboutLeader({ about, alsoDown = [], fate, back, since }: Finding, now: Now): Advice[] {
  const [old = ""] = about;
  if (fate === "silent") {
    return [say(`Probably the machine of ${old} swapped or was too busy, or its network failed.`)];
  }
  if (fate === "journal") {
    return [
      say(
        "Probably the journal did not answer: etcd had no majority or was out of reach, or the disk hung.",
      ),
    ];
  }
  const from = sentenceTime(since - 60_000)
    .replace("T", " ")
    .replace("Z", " UTC");
  const log = say(
    `Read the log of ${old} for the reason. With systemd, on its machine:`,
    `journalctl -u skein-master --since "${from}"`,
  );
  const isAway = back === null && !now.masters.has(old);
  const away = [...(isAway ? [old] : []), ...alsoDown.filter((id) => now.down.has(id))];
  const shared =
    fate === "all"
      ? [say("Probably the masters share a machine, a power supply or a script that ended them.")]
      : [];
  return [...startAgain(away), ...shared, log];
}

function isForgotten(id: string, { fate }: Finding, now: Now): boolean {
  return fate === "gone" && !now.masters.has(id);
}

function startAgain(ids: readonly string[]): Advice[] {
  if (ids.length === 0) return [];
  const text = `Start ${listed(ids)} again: one more failure could stop the cluster. To see who runs:`;
  return [say(text, "skein master list")];
}

function removal(ids: readonly string[], now: Now): Advice[] {
  const lost = ids.filter((id) => now.workers.get(id) === "lost");
  if (lost.length === 0) return [];
  const text = `Start ${listed(lost)} again. If ${lost.length === 1 ? "it is" : "they are"} gone for good:`;
  return [say(text, `skein worker remove ${lost.slice(0, 20).join(" ")}`)];
}

function lossText({ about, fate }: Finding): string {
  if (fate === "silent") return silenceGuess;
  if (fate !== "died") return "Probably the machine is off or hangs, or its network failed.";
  return `Read the log of ${listed(about)}. If it just stops, the process was killed, perhaps for lack of memory.`;
}

function aboutFailing(
  id: string,
  finding: Finding,
  now: Now,
  facts: SpanFacts | undefined,
): Advice[] {
  const state = now.workers.get(id);
  if (state === "draining" || state === "drained") {
    return [say(`${id} takes no work now. When it is repaired:`, `skein worker uncordon ${id}`)];
  }
  if (finding.until !== null || (state !== "active" && state !== "suspect")) return [];
  // A trouble stays open for a minute after its last failure.
  const failing =
    facts?.cut === null ? facts.ends.filter((one) => one.worker === id && one.failed > 0) : [];
  if (failing.length > 0 && failing.every(({ calm }) => calm >= calmMin)) {
    return [say(`${id} finishes its tasks again, so it needs no cordon now.`)];
  }
  const isCompared = !finding.text.startsWith("Task");
  const text = isCompared
    ? `Keep tasks away from ${id}.`
    : `Cordon ${id}. If the task then works, it was ${id}.`;
  return [say(text, `skein worker cordon ${id}`)];
}

/** The short id of the job with which a task began to fail. The trouble's hint names it. */
export function firstFailingJob({ kind, hint }: Finding): string | undefined {
  return kind === "TaskFailing" ? hint?.split(" ").at(-1) : undefined;
}

export function hasNewCode({ kind, text }: Finding): boolean {
  return kind === "TaskFailing" && text.includes("brought new code");
}

function aboutTask(finding: Finding, now: Now, facts: SpanFacts | undefined): Advice[] {
  const job = firstFailingJob(finding);
  if (!hasNewCode(finding)) {
    const text = "Probably the inputs have changed, or something that the task needs from outside.";
    const failed = facts?.blamed.jobs.find(({ task }) => finding.about.includes(task));
    const shown = failed?.id.slice(0, 8) ?? job;
    return [say(text, shown === undefined ? null : `skein why ${shown}`)];
  }
  const probably = "Probably the new code is at fault.";
  return job !== undefined && now.jobs.get(job) === "unfinished"
    ? [
        say(
          `${probably} Cancel the job, and submit it with the old code.`,
          `skein job cancel ${job}`,
        ),
      ]
    : [say(`${probably} Submit the work with the old code, unless that is done.`)];
}

/** Retries of the jobs that the incident made fail. A retry has the same code, so it cannot mend a bad deploy. */
export function retries(
  findings: readonly Finding[],
  now: Now,
  facts: SpanFacts | undefined,
): Advice[] {
  const broken = findings.filter(hasNewCode).flatMap(({ about }) => about);
  const isOver = findings.every(({ until }) => until !== null);
  return (facts?.blamed.jobs ?? [])
    .map(({ id, task }) => ({ id: id.slice(0, 8), task }))
    .filter(({ id, task }) => now.jobs.get(id) !== "retried" && !broken.includes(task))
    .slice(0, 3)
    .map(({ id }) => {
      const when =
        now.jobs.get(id) === "unfinished"
          ? "When the job has ended, retry"
          : isOver
            ? "Retry"
            : "Afterwards, retry";
      return say(`${when} the tasks that failed.`, `skein job retry ${id}`);
    });
}
