// A problem is one line of `skein status`. It names the troubles that it stands for, so the status and the
// journal have one source and cannot disagree.

import type { Facts } from "../../../protocol/model/cluster.ts";
import type { FactsOf, TroubleName } from "../../../protocol/past/troubles.ts";

export interface ProblemText {
  readonly level: "warn" | "bad";
  /** One or more whole sentences. */
  readonly text: string;
  /** A command that fixes the problem, if there is one. */
  readonly hint: string | null;
}

export interface Problem extends ProblemText {
  /** The dashboard page with the details. */
  readonly link: string | null;
  /** The filter for the jobs whose errors explain it. The text has no error, because the journal outlives a deleted job. */
  readonly failures?: string;
  /** The first batch of a loss that waits for its acknowledgement. */
  readonly loss?: number;
  /** The troubles that the watch journals for it, if any. */
  readonly troubles?: readonly Observation[];
  /** It is normal for a moment, so `skein status` shows it only once its trouble has lasted. */
  readonly isPatient?: true;
  /** It says nothing about the cluster itself, so it does not keep a drill from running. */
  readonly isOfOneTask?: true;
}

/** A trouble as one look finds it. */
export interface Observation extends ProblemText {
  readonly name: TroubleName;
  readonly about: string;
  readonly facts?: Facts;
  /** How long it must last to be journaled, if that is not `troubleAfterMs`. */
  readonly patienceMs?: number;
  /** How long ago its first and its last evidence came. A finder that gives this has applied its own patience. */
  readonly ages?: Ages;
  /** For a trouble that shrinks before it ends. The journal keeps the text of its greatest size. */
  readonly size?: number;
}

export interface Ages {
  readonly firstMs: number;
  readonly lastMs: number;
}

export function bad(text: string, hint: string | null = null, link: string | null = null): Problem {
  return { level: "bad", text, hint, link };
}

export function warn(
  text: string,
  hint: string | null = null,
  link: string | null = null,
): Problem {
  return { level: "warn", text, hint, link };
}

/** A trouble's name, with the facts that `FactsOf` demands of it. */
type Named =
  | { readonly name: Exclude<TroubleName, keyof FactsOf> }
  | {
      [Name in keyof FactsOf]: { readonly name: Name; readonly facts: FactsOf[Name] };
    }[keyof FactsOf];

/** Makes the problem stand for one trouble. The trouble has the problem's words, unless it brings its own. */
export function asTrouble(
  problem: Problem,
  trouble: Named & Pick<Observation, "about"> & Partial<Observation>,
): Problem {
  const { level, text, hint } = problem;
  return { ...problem, troubles: [{ level, text, hint, ...trouble }] };
}

export function patient(problem: Problem): Problem {
  return { ...problem, isPatient: true };
}

export function tasksWait(count: number): string {
  return count === 1 ? "1 task waits" : `${count} tasks wait`;
}

/** The dashboard page for these workers. */
export function placeOf([id = "", ...others]: readonly string[]): string {
  return others.length === 0 ? `/workers/${encodeURIComponent(id)}` : "/workers";
}
