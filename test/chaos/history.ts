/**
 * The record of a round as plain data: client operations, task runs, injected faults and the journal. The
 * checker reads nothing else, so a history can be saved, replayed and forged. All times are milliseconds of
 * CLOCK_MONOTONIC, which all processes on a machine share.
 */
import { readFileSync, writeFileSync } from "node:fs";

/** A task's input, without its log file. Together with the job and task number, it determines the outcome. */
export interface Input {
  /** Unique within the round. */
  readonly n: number;
  readonly ms: number;
  /** Attempts up to this number throw. With `always`, the task fails for good. */
  readonly failing: number;
  /** The checksum of the input's body, computed by the client. */
  readonly sum?: string;
  /** The payload hash, if the input is too large to be inline in the journal. */
  readonly stored?: string;
  /** The length of the result's body, which is stored too. */
  readonly gives?: number;
}

export const always = 99;

export interface History {
  readonly seed: number;
  readonly nemesis: string;
  /** True if all work had time to finish. */
  readonly settled: boolean;
  readonly operations: readonly Operation[];
  readonly runs: readonly RunLine[];
  readonly harms: readonly Harm[];
  readonly batches: readonly BatchRecord[];
}

// ── clients ──────────────────────────────────────────────────────────────────────────────

export type Operation = Submitted | Cancel | Seen | Read;

interface Asked {
  /** Each client's operations are sequential. */
  readonly client: string;
  readonly at: number;
  /** Null if the round ended before the response. */
  readonly endedAt: number | null;
}

export interface Submitted extends Asked {
  readonly kind: "submit";
  /** The client's own key, or null if the SDK generated one. */
  readonly key: string | null;
  readonly inputs: readonly Input[];
  /**
   * `ok` means that the submit is durable. `failed` means that it was not and never will be applied. Anything
   * else is `unknown`.
   */
  readonly answer:
    | { readonly kind: "ok"; readonly job: string }
    | { readonly kind: "failed" | "unknown"; readonly why: string };
}

export interface Cancel extends Asked {
  readonly kind: "cancel";
  readonly job: string;
  /** Null for the whole job. */
  readonly task: number | null;
  /** `ok` means that the cancel is durable. It includes the number of ended tasks, and a single task's state. */
  readonly answer:
    | {
        readonly kind: "ok";
        readonly tasks: number;
        readonly ended: number;
        readonly state?: string;
      }
    | { readonly kind: "failed" | "unknown"; readonly why: string };
}

/** Outcomes as a client saw them, in the order it saw them. */
export interface Seen extends Asked {
  readonly kind: "seen";
  readonly how: "answer" | "results" | "stream";
  readonly job: string;
  readonly outcomes: readonly SeenOutcome[];
  /** Whether the client reached the end of the outcomes. */
  readonly complete: boolean;
  /** Why the client stopped early. */
  readonly why?: string;
}

export interface SeenOutcome {
  readonly task: number;
  readonly state: string;
  /** The result, the error message, or the checksum of a fetched stored result. */
  readonly value: string;
  /** Why a stored result could not be fetched. */
  readonly missing?: string;
  /** The position (index.n), if the outcome came from a stream. */
  readonly at?: readonly [index: number, n: number];
}

/** A job's counts as a client read them. */
export interface Read extends Asked {
  readonly kind: "read";
  readonly job: string;
  readonly tasks: number;
  readonly ended: number;
  /** The responding master's index, if it reported one. */
  readonly index?: number;
  readonly term?: number;
}

// ── workers ──────────────────────────────────────────────────────────────────────────────

/** A line that user code wrote, with one write, at the start or the end of an attempt. */
export interface RunLine {
  readonly what: "start" | "end";
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  readonly fence: number;
  readonly worker: string;
  /** The worker's pid, which identifies its incarnation. */
  readonly pid: number;
  readonly at: number;
  /** The checksum of the input's body (start) or the result's body (end). */
  readonly sum?: string;
}

// ── nemeses ──────────────────────────────────────────────────────────────────────────────

export interface Harm {
  readonly kind: "killed" | "ended" | "stopped" | "continued" | "cut" | "healed" | "moved" | "told";
  readonly who: "master" | "worker" | "engine" | "client";
  /** "w2", "m1", "etcd-1", "m1|etcd" */
  readonly name: string;
  readonly pid: number;
  readonly at: number;
  /** For a partition, the flows as "there/back" (see links.ts). */
  readonly flows?: string;
  /** The child processes that outlived a killed or terminated process for too long. */
  readonly survivors?: readonly string[];
  /** When a terminated process exited. */
  readonly goneAt?: number;
  /** The exit code or signal of a terminated process. */
  readonly exit?: number | string | null;
  /** For a step-down, the resigned term and the requested successor. */
  readonly term?: number;
  readonly to?: string | null;
}

// ── the journal ──────────────────────────────────────────────────────────────────────────

export interface BatchRecord {
  readonly journalId: string;
  readonly index: number;
  readonly term: number;
  readonly hash: string;
  readonly previousHash: string;
  readonly time: number;
  /** When the test read the batch, shortly after it was appended. */
  readonly seenAt?: number;
  readonly facts: readonly Fact[];
}

/** An entry, reduced to the checked fields. `n` is its position in the batch. */
export type Fact = { readonly n: number } & (
  | { readonly kind: "elected"; readonly term: number; readonly id: string; readonly life: string }
  | { readonly kind: "resigned"; readonly to: string | null }
  | { readonly kind: "job"; readonly job: number; readonly id: string; readonly key: string | null }
  | { readonly kind: "part"; readonly job: number; readonly inputs: readonly Input[] }
  | { readonly kind: "closed"; readonly job: number }
  | { readonly kind: "stopping"; readonly job: number }
  | ({ readonly kind: "assigned"; readonly attempt: number; readonly worker: number } & Range)
  | ({ readonly kind: "unassigned"; readonly worker: number } & Range)
  | ({ readonly kind: "swept"; readonly reason: string } & Range)
  | {
      readonly kind: "released";
      readonly job: number;
      readonly worker: number;
      readonly tasks: readonly number[];
    }
  | {
      readonly kind: "outcome";
      readonly job: number;
      readonly worker: number;
      readonly task: number;
      readonly attempt: number;
      readonly reason: string;
      readonly value: string;
    }
  | {
      readonly kind: "attemptFailed";
      readonly job: number;
      readonly worker: number;
      readonly task: number;
      readonly attempt: number;
      readonly reason: string;
    }
  | {
      readonly kind: "registered";
      readonly worker: number;
      readonly id: string;
      readonly life: string;
      readonly pid: number;
    }
  | { readonly kind: "lost"; readonly worker: number; readonly reason: string }
);

interface Range {
  readonly job: number;
  readonly first: number;
  readonly count: number;
}

// ── helpers ──────────────────────────────────────────────────────────────────────────────

/** CLOCK_MONOTONIC, the same in all processes of this machine, in milliseconds. */
export function now(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

/** The representation of a stored result in a history. */
export function storedValue(sum: string): string {
  return `stored ${sum}`;
}

/** Returns a task's expected result or error message. */
export function valueOf(job: string, task: number, { n, ms }: Pick<Input, "n" | "ms">): string {
  return `${job}/${task}:${n}:${(Math.imul(n ^ task, 0x9e3779b1) ^ ms) >>> 0}`;
}

/** Writes a header and then one line of JSON per record, which is easy to grep. */
export function saveHistory(file: string, history: History): void {
  const { seed, nemesis, settled, ...lists } = history;
  const lines = [JSON.stringify({ seed, nemesis, settled })];
  for (const [list, items] of Object.entries(lists)) {
    for (const item of items) lines.push(JSON.stringify([list, item]));
  }
  writeFileSync(file, `${lines.join("\n")}\n`);
}

export function loadHistory(file: string): History {
  const [head = "", ...lines] = readFileSync(file, "utf8").trimEnd().split("\n");
  const lists: Record<string, unknown[]> = { operations: [], runs: [], harms: [], batches: [] };
  for (const line of lines) {
    const [list, item] = JSON.parse(line) as [string, unknown];
    lists[list]?.push(item);
  }
  // Written by saveHistory.
  return { ...(JSON.parse(head) as History), ...lists };
}
