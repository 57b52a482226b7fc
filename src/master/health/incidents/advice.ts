// The advice that is too long for the table in kinds.ts. Advice depends on the cluster as it is now, because a
// report may be read long after: nobody should cordon a worker that has recovered, or start a master that runs.
// Each piece of advice has an action. A guess only says why that action is worth it.

import type { ReportView } from "../../../protocol/point-in-time/incident-routes.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { listed, plural, shortId, sizeText } from "../../../text/format.ts";
import type { SpanFacts } from "../../point-in-time/incident-facts.ts";
import { factsOf, isOngoing, hasNewCode, isUncomparable, type Finding } from "./finding.ts";

export type Advice = ReportView["todo"][number];

/** What the advice needs to know of the present. */
export interface Now {
  readonly wall: number;
  /** The master that answers. Only a leader sees all masters, and the alerts that have just stopped. */
  readonly own: string;
  readonly journal: { readonly engine: string; readonly bytes: number };
  /** The free space on the disk of the master that answers. */
  readonly freeBytes: number | undefined;
  /** The state of each worker that the cluster knows. */
  readonly workers: ReadonlyMap<string, string>;
  /** The masters that are known to run. */
  readonly masters: ReadonlySet<string>;
  /** The masters that are known to be down. */
  readonly down: ReadonlySet<string>;
  readonly leader: string | null;
  readonly pausedQueues: ReadonlySet<string>;
  /** The jobs that the report names, by their short ids. One that is absent has ended, and a plain retry suits it. */
  readonly jobs: ReadonlyMap<string, "unfinished" | "retried" | "needsCheck">;
  /** For each task that fits no worker, the changes that `skein why` suggests. */
  readonly remedies: ReadonlyMap<string, readonly Advice[]>;
}

/** The engines whose journal is not on a master's disk. */
const servers: Readonly<Record<string, { readonly name: string; readonly outage: string }>> = {
  etcd: { name: "etcd", outage: "lost quorum" },
  postgres: { name: "PostgreSQL", outage: "restarted, failed over, had a full disk" },
};

export function say(text: string, command: string | null = null): Advice {
  return { text, command };
}

export function checkMachineText(ids: readonly string[]): string {
  return `Check the system log on ${listed(ids)} for swapping, sleep, overload or a network failure. One of these probably caused the outage.`;
}

export function aboutSlowJournal({ about }: Finding, { journal }: Now): Advice[] {
  const who = listed(about);
  const server = servers[journal.engine];
  const text = server
    ? `The journal is stored in ${server.name}. Check its disks and its network connection to ${who}. One of them was probably slow.`
    : `Check what else writes to the journal's disk on ${who}. That disk was probably busy.`;
  return [say(text)];
}

/** Work stops when the reserve is gone, or when the journal takes too much of the room that it could have. */
export function aboutSpace(finding: Finding, { own, journal, freeBytes }: Now): string {
  const { about } = finding;
  if (journal.engine === "etcd" && factsOf(finding, "DiskFull").isJournal) {
    return `Raise etcd's quota with --quota-backend-bytes until the journal uses less than ${pastLimits.diskFullShare * 100} % of it.`;
  }
  const forJournal = servers[journal.engine]
    ? 0
    : journal.bytes * (1 / pastLimits.diskFullShare - 1);
  const needed = Math.max(limits.diskReserveBytes, forJournal);
  const isShort = freeBytes !== undefined && freeBytes < needed && about.includes(own);
  const more = isShort ? `, which is ${sizeText(needed - freeBytes)} more than ${own} has now` : "";
  return `Free up space on the data directory's disk on ${listed(about)}. Skein needs ${sizeText(needed)} free${more}.`;
}

export function stepDown({ about }: Finding, { masters, leader }: Now): Advice[] {
  const canHandOver = masters.size > 1 && about.length === 1 && about[0] === leader;
  return canHandOver
    ? [say("Hand over to another master in the meantime.", "skein master step-down")]
    : [];
}

export function stillSilent({ about }: Finding, { workers }: Now): Advice[] {
  const isAnySilent = about.some((id) => workers.get(id) === "suspect");
  return isAnySilent ? [say("See which workers are still unresponsive.", "skein worker list")] : [];
}

export function aboutLeader(finding: Finding, now: Now): Advice[] {
  const { about, alsoDown = [], fate, back, since, noStandby } = finding;
  const [old = ""] = about;
  if (fate === "silent") {
    return [
      ...startAgain(
        about.filter((id) => now.down.has(id)),
        now,
      ),
      say(checkMachineText(about)),
    ];
  }
  if (fate === "journal") {
    const server = servers[now.journal.engine];
    const text = server
      ? `The journal is stored in ${server.name}, so check its logs. It probably ${server.outage}, or was unreachable.`
      : `Check the system log on ${old} for errors on the journal's disk. That disk probably hung.`;
    return [say(text)];
  }
  const from = sentenceTime(since - 60_000)
    .replace("T", " ")
    .replace("Z", " UTC");
  const log = say(
    `Check ${old}'s log for the cause. \`skein up\` prints it. With systemd, run this on its machine:`,
    `journalctl -u skein-master --since "${from}"`,
  );
  const isAway = back === null && !now.masters.has(old);
  const away = [...(isAway ? [old] : []), ...alsoDown.filter((id) => now.down.has(id))];
  const shared =
    fate === "all"
      ? [
          say(
            "Look for a machine, a power supply or a script that the masters share. It probably took them all down.",
          ),
        ]
      : [];
  const isStillAlone = noStandby === "before" && now.masters.size + now.down.size === 1;
  const standby = isStillAlone
    ? [say("Start a second master as a standby. It takes over when the leader dies.")]
    : [];
  return [...startAgain(away, now), ...shared, log, ...standby];
}

export function aboutAbsence({ about, fate }: Finding, now: Now): Advice[] {
  const isForgotten = (id: string) => fate === "gone" && !now.masters.has(id);
  const away = about.filter((id) => now.down.has(id) || isForgotten(id));
  return startAgain(away, now);
}

function startAgain(ids: readonly string[], { own, leader, masters }: Now): Advice[] {
  if (ids.length === 0) return [];
  const risk =
    own === leader && masters.size === 1
      ? `There is currently no standby, so the cluster will stop if ${own} fails. `
      : "";
  // A replacement may have another id, so it cannot be recognized.
  const unless = `unless you have replaced ${ids.length === 1 ? "it" : "them"}`;
  const text = `${risk}Restart ${listed(ids)}, ${unless}. To list the running masters:`;
  return [say(text, "skein master list")];
}

export function removal(ids: readonly string[], now: Now): Advice[] {
  const lost = ids.filter((id) => now.workers.get(id) === "lost");
  if (lost.length === 0) return [];
  const text = `Restart ${listed(lost)}. If ${lost.length === 1 ? "it is" : "they are"} permanently gone:`;
  return [say(text, `skein worker remove ${lost.slice(0, 20).join(" ")}`)];
}

export function lossText({ about, fate }: Finding): string {
  const who = listed(about);
  if (fate === "silent") return checkMachineText(about);
  if (fate !== "died")
    return `Check whether the machine running ${who} is reachable. It is probably powered off, hung or disconnected.`;
  return `Check ${who}'s log. If the log ends without an error, the process was killed, possibly because it ran out of memory.`;
}

export function aboutFailing(
  id: string,
  finding: Finding,
  now: Now,
  facts: SpanFacts | undefined,
): Advice[] {
  const state = now.workers.get(id);
  if (state === undefined || state === "gone") return [];
  // The errors of several suspects are counted together.
  const isOnly = facts?.ends.every(({ worker, failed }) => worker === id || failed === 0);
  const error = isOnly ? facts?.blamed.errors[0]?.message : undefined;
  const what =
    error === undefined ? "its errors" : `its most common error, ${JSON.stringify(error)}`;
  const investigate = say(`Check ${id}'s machine for the cause of ${what}.`);
  if (state === "draining" || state === "drained") {
    return [
      investigate,
      say(`${id} is not accepting work. Once it is fixed:`, `skein worker uncordon ${id}`),
    ];
  }
  if (state === "lost") return [investigate];
  if (!isOngoing(finding))
    return [
      say(`${investigate.text} The failures have stopped, so ${id} does not need to be cordoned.`),
    ];
  const text = isUncomparable(finding)
    ? `Cordon ${id}. If the task then succeeds, ${id} was the cause.`
    : `Stop assigning tasks to ${id}.`;
  return [say(text, `skein worker cordon ${id}`), investigate];
}

/** The short id of the job with which a task began to fail. */
export function firstFailingJob(finding: Finding): string | undefined {
  return factsOf(finding, "TaskFailing").job?.slice(0, 8);
}

export function aboutTask(finding: Finding, now: Now, facts: SpanFacts | undefined): Advice[] {
  const job = firstFailingJob(finding);
  const { deploy, isNamed } = factsOf(finding, "TaskFailing");
  if (deploy !== undefined) {
    const text = `The likely cause is ${deploy}. Deploy a fix, or roll back to the last working version.`;
    return [say(text, "skein app list")];
  }
  if (!hasNewCode(finding)) {
    // A named task may never have worked, so nothing needs to have changed.
    const text = isNamed
      ? "Check the task's errors. The cause may be in its code, its inputs or an external dependency."
      : "Check the task's inputs and external dependencies. One of them has probably changed.";
    const failed = facts?.blamed.jobs.find(({ task }) => finding.about.includes(task));
    const shown = failed?.id.slice(0, 8) ?? job;
    return [say(text, shown === undefined ? null : `skein why ${shown}`)];
  }
  const probably = "The new code is the likely cause.";
  const submit = "resubmit the failed work with the old code or a fix.";
  return job !== undefined && now.jobs.get(job) === "unfinished"
    ? [say(`${probably} Cancel the job, and ${submit}`, `skein job cancel ${job}`)]
    : [say(`${probably} A retry would run the same code, so ${submit}`)];
}

/** Retries of the jobs that the incident made fail. A retry has the same code, so it cannot fix a bad deploy. */
export function retries(
  findings: readonly Finding[],
  now: Now,
  facts: SpanFacts | undefined,
): Advice[] {
  const broken = findings.filter(hasNewCode).flatMap(({ about }) => about);
  const { jobs = [], jobCount = 0 } = facts?.blamed ?? {};
  const ids = jobs.filter(({ task }) => !broken.includes(task)).map(({ id }) => shortId(id));
  const ended = ids.filter((id) => !now.jobs.has(id));
  const unfinished = ids.filter((id) => now.jobs.get(id) === "unfinished");
  const stillFails = findings.some(
    (one) => isOngoing(one) && one.kind.endsWith("Failing") && !hasNewCode(one),
  );
  const retry = (start: string, some: readonly string[]) =>
    some.length === 0
      ? []
      : [
          say(
            `${start} the failed tasks of ${plural(some.length, "job")}.`,
            `skein job retry ${some.join(" ")}`,
          ),
        ];
  const left = ids.length > 0 ? jobCount - jobs.length : 0;
  const rest = `Find the ${plural(left, "other job")} with failed tasks among these:`;
  const runs = unfinished.length === 1 ? "it has" : "they have";
  return [
    ...retry(stillFails ? "When the failures have stopped, retry" : "Retry", ended),
    ...retry(`When ${runs} finished, retry`, unfinished),
    ...ids
      .filter((id) => now.jobs.get(id) === "needsCheck")
      .map((id) => say(`Find out whether and how to retry job ${id}.`, `skein why ${id}`)),
    ...(left > 0 ? [say(rest, "skein job list --filter state:failed")] : []),
  ];
}
