// The one file that parses Skein's own sentences. Versions up to 0.6.0 stored some facts only as
// English, and this file recovers them. All other code reads fields, so any other message may be reworded freely.
//
// The patterns match what those versions stored. Never adapt one to a new wording.

import type { FactsOf } from "../protocol/model/alerts.ts";
import type { EventFacts } from "../protocol/event.ts";
import type { Facts } from "../protocol/model/cluster.ts";
import type { LossCause } from "../protocol/model/workers.ts";

// ── stored alerts ──────────────────────────────────────────────────────────────────────

type Readers = {
  readonly [Name in keyof FactsOf]?: (text: string, hint: string | null) => Partial<FactsOf[Name]>;
};

const readers: Readers = {
  WorkerAiling(text) {
    const fault = / can start nothing now: (.*?(?:;|(?=\.$)))/s.exec(text)?.[1];
    return fault === undefined ? {} : { reason: withoutAdvice(fault) };
  },
  WorkerFailing: (text) => ({ isCompared: !text.startsWith("Task") }),
  TaskFailing(text, hint) {
    const job = hint?.split(" ").at(-1);
    return { hasNewCode: text.includes("brought new code"), ...(job !== undefined && { job }) };
  },
  ArchiveTrouble: (text) => ({ refusesSubmits: text.includes("cannot be written") }),
  DiskFull: (text) => ({
    isJournal: text.startsWith("The journal"),
    refusesSubmits: /so no task starts|so submits are refused/.test(text),
  }),
  JournalSlow: delayIn,
  EventLoopLag: delayIn,
  MasterAway: (text) => ({
    wasStopped: text.includes(" was stopped"),
    leavesNoStandby: text.endsWith("No other master stands by."),
  }),
};

/** Returns those facts of an alert that incidents draw conclusions from. */
export function oldAlertFacts(name: keyof FactsOf, text: string, hint: string | null): Facts {
  return readers[name]?.(text, hint) ?? {};
}

function delayIn(text: string): { usualMs?: number } {
  const ms = /([\d,]+) ms/.exec(text)?.[1];
  return ms === undefined ? {} : { usualMs: numberOf(ms) };
}

/** Returns an alert's text without its momentary counts, and in the past tense if the alert is over. */
export function rewordOldAlert(text: string, isOver: boolean): string {
  const told = text.replace(/ [\d,]+ (?:of [\d,]+ attempts failed|tasks? waits?)\.$/, "");
  if (!isOver) return told;
  return told
    .replace(/^(Task \S+) has failed/, "$1 failed")
    .replace("its code has not changed", "its code had not changed")
    .replace("has finished one since", "finished one meanwhile")
    .replace(/^(Queue \S+) is paused/, "$1 was paused");
}

// ── stored rows of the timeline ──────────────────────────────────────────────────────────

export function oldRowFacts(kind: string, text: string): EventFacts | undefined {
  if (kind === "queue.changed") return { isOnlyCreated: text.endsWith(" was created") };
  if (kind === "service.changed") {
    const service = /^Service ([a-z0-9-]+)/.exec(text)?.[1];
    return service === undefined ? undefined : { service };
  }
  if (kind !== "worker.lost") return undefined;
  const [, reason, tasks = "0"] = / is lost: (.*?)(?:; it held ([\d,]+) .*)?$/s.exec(text) ?? [];
  if (reason === undefined) return undefined;
  return { loss: { cause: oldLossCause(reason), tasks: numberOf(tasks) } };
}

/** Version 1 of the entry `workerLost` has only a reason. */
export function oldLossCause(reason: string): LossCause {
  if (reason.includes("started anew")) return "restart";
  if (reason.includes("no open session")) return "absence";
  return reason.includes("silent") ? "silence" : "exit";
}

function numberOf(digits: string): number {
  return Number(digits.replaceAll(",", ""));
}

// ── workers and masters of other versions ────────────────────────────────────────────────

/** An unhealthy worker sends one text, which masters of all versions show. Its advice follows a semicolon. */
export function withoutAdvice(fault: string): string {
  return fault.split(";", 1)[0] ?? "";
}
