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
  readonly leader: string | null;
  readonly pausedQueues: ReadonlySet<string>;
  /** The jobs that the report names. One that is absent has ended. */
  readonly jobs: ReadonlyMap<string, "unfinished" | "retried">;
  /** For each task that fits no worker, the changes that `skein why` suggests. */
  readonly remedies: ReadonlyMap<string, readonly Advice[]>;
}

export function adviceFor(finding: Finding, now: Now, facts: SpanFacts | undefined): Advice[] {
  const { kind, about, until } = finding;
  if (kind === "LeaderLost" || kind === "LeaderSilent") return aboutLeader(finding, now);
  if (kind === "WorkerLost") return aboutLoss(finding, now);
  const guess = guesses[kind];
  const probably = guess === undefined ? [] : [say(guess)];
  if (until !== null)
    return [
      ...probably,
      ...(kind === "WorkerFailing" ? about.flatMap((id) => cordoned(id, now)) : []),
    ];
  switch (kind) {
    case "WorkerFailing":
      return about.flatMap((id) => [
        ...cordon(id, now, "It then gets no more tasks."),
        ...cordoned(id, now),
      ]);
    case "TaskFailing":
      return about.flatMap((task) => aboutTask(task, now, facts));
    case "QueuePaused":
      return about
        .filter((queue) => now.pausedQueues.has(queue))
        .map((queue) =>
          say("Resume the queue, if its reason has passed.", `skein queue resume ${queue}`),
        );
    case "NothingFits":
      return about.flatMap((task) => now.remedies.get(task) ?? []);
    case "MasterAway":
      return startAgain(about.filter((id) => !now.masters.has(id)));
    default:
      return [...probably, ...remedy(finding, now)];
  }
}

function say(text: string, command: string | null = null): Advice {
  return { text, command };
}

const guesses: Readonly<Record<string, string>> = {
  WorkersSilent: "Probably the network or the power failed where these workers are.",
  WorkerSilent: "Probably its machine swapped, slept or was too busy, or its network failed.",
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
    case "WorkersSilent":
      return [say("See which workers are back.", "skein worker list")];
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
    `The log of ${old} may tell why it ended. With systemd, type this on its machine.`,
    `journalctl -u skein-master --since "${from}"`,
  );
  const away = [...(back === null ? about : []), ...alsoDown].filter((id) => !now.masters.has(id));
  const shared =
    fate === "all"
      ? [say("Probably the masters share a machine, a power supply or a script that ended them.")]
      : [];
  return [...startAgain(away), ...shared, log];
}

function startAgain(ids: readonly string[]): Advice[] {
  if (ids.length === 0) return [];
  const text = `Start ${listed(ids)} again: one more failure could stop the cluster. This shows who runs.`;
  return [say(text, "skein master list")];
}

function aboutLoss({ about, fate }: Finding, now: Now): Advice[] {
  const still = about.filter((id) => now.workers.get(id) === "lost");
  const why =
    fate === "died"
      ? `The log of ${listed(about)} may tell why it ended. If it does not, look for a lack of memory in that of the kernel.`
      : fate === "silent"
        ? (guesses["WorkerSilent"] ?? "")
        : "Probably the machine is off or hangs, or its network failed.";
  if (still.length === 0) return [say(why)];
  const text = `Start ${listed(still)} again, or remove what is gone for good.`;
  return [say(text, `skein worker remove ${still.slice(0, 20).join(" ")}`), say(why)];
}

function cordon(id: string, { workers }: Now, then: string): Advice[] {
  const takesWork = workers.get(id) === "active" || workers.get(id) === "suspect";
  return takesWork ? [say(`Cordon ${id}. ${then}`, `skein worker cordon ${id}`)] : [];
}

function cordoned(id: string, { workers }: Now): Advice[] {
  if (workers.get(id) !== "draining" && workers.get(id) !== "drained") return [];
  return [
    say(
      `${id} takes no work now. Let it work again when it is repaired.`,
      `skein worker uncordon ${id}`,
    ),
  ];
}

function aboutTask(task: string, now: Now, facts: SpanFacts | undefined): Advice[] {
  const where = facts?.ends.filter((one) => one.task === task && one.failed > 0) ?? [];
  const code = facts?.newCode.findLast(
    (one) => one.task === task && one.wall <= (facts.firstBlamed ?? 0),
  );
  if (code) {
    const job = code.job.slice(0, 8);
    const probably = `Probably the new code of job ${job} is at fault.`;
    return now.jobs.get(code.job) === "unfinished"
      ? [
          say(
            `${probably} Cancel the job, and submit it with the old code.`,
            `skein job cancel ${job}`,
          ),
        ]
      : [say(`${probably} Submit it with the old code.`)];
  }
  const [only] = where;
  const hasOthers = [...now.workers].some(
    ([id, state]) => id !== only?.worker && state === "active",
  );
  if (only && where.length === 1 && hasOthers) {
    return cordon(only.worker, now, `If ${task} then works, it was ${only.worker}.`);
  }
  const job = facts?.blamed.jobs.find((one) => one.task === task)?.id.slice(0, 8);
  const text = `No new code of ${task} was seen. Look at its inputs, and at what it needs from outside.`;
  return [say(text, job === undefined ? null : `skein why ${job}`)];
}

/** Retries of the jobs that the incident made fail. A retry would run broken code again, so those are left out. */
export function retries(facts: SpanFacts | undefined, now: Now, isOver: boolean): Advice[] {
  const isBroken = (task: string) =>
    facts?.newCode.some(
      (one) => one.task === task && !one.isCommand && one.wall <= (facts.firstBlamed ?? 0),
    ) && facts.ends.every((one) => one.task !== task || one.failed > 0);
  return (facts?.blamed.jobs ?? [])
    .filter(({ id, task }) => now.jobs.get(id) !== "retried" && !isBroken(task))
    .slice(0, 3)
    .map(({ id }) => {
      const when =
        now.jobs.get(id) === "unfinished"
          ? "When the job has ended, run"
          : isOver
            ? "Run"
            : "Afterwards, run";
      return say(`${when} the tasks again that failed.`, `skein job retry ${id.slice(0, 8)}`);
    });
}
