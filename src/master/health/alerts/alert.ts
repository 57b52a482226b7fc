// A problem is one line of `skein status`. It names the alerts that it stands for, so the status and the
// journal have one source and cannot disagree.

import type { Facts } from "../../../protocol/model/cluster.ts";
import type { FactsOf, AlertName } from "../../../protocol/alerts.ts";

export interface AlertText {
  readonly level: "warn" | "bad";
  /** One or more whole sentences. */
  readonly text: string;
  /** A command that fixes the problem, if there is one. */
  readonly hint: string | null;
}

export interface Alert extends AlertText {
  /** The dashboard page with the details. */
  readonly link: string | null;
  /** The filter for the jobs whose errors explain it. The text has no error, because the journal outlives a deleted job. */
  readonly failures?: string;
  /** The first batch of a loss that waits for its acknowledgement. */
  readonly loss?: number;
  /** The alerts that the watch journals for it, if any. */
  readonly alerts?: readonly NamedAlert[];
  /** It is normal for a moment, so `skein status` shows it only once its alert has lasted. */
  readonly isPatient?: true;
  /** It says nothing about the cluster itself, so it does not keep a drill from running. */
  readonly isOfOneTask?: true;
}

/** An alert as one look finds it. */
export interface NamedAlert extends AlertText {
  readonly name: AlertName;
  readonly about: string;
  readonly facts?: Facts;
  /** How long it must last to be journaled, if that is not `alertAfterMs`. */
  readonly patienceMs?: number;
  /** How long ago its first and its last evidence came. A finder that gives this has applied its own patience. */
  readonly ages?: Ages;
  /** For an alert that shrinks before it ends. The journal keeps the text of its greatest size. */
  readonly size?: number;
}

export interface Ages {
  readonly firstMs: number;
  readonly lastMs: number;
}

export function bad(text: string, hint: string | null = null, link: string | null = null): Alert {
  return { level: "bad", text, hint, link };
}

export function warn(text: string, hint: string | null = null, link: string | null = null): Alert {
  return { level: "warn", text, hint, link };
}

/** An alert's name, with the facts that `FactsOf` demands of it. */
type Named =
  | { readonly name: Exclude<AlertName, keyof FactsOf> }
  | {
      [Name in keyof FactsOf]: { readonly name: Name; readonly facts: FactsOf[Name] };
    }[keyof FactsOf];

/** Makes the problem stand for one alert. The alert has the problem's words, unless it brings its own. */
export function asAlert(
  problem: Alert,
  alert: Named & Pick<NamedAlert, "about"> & Partial<NamedAlert>,
): Alert {
  const { level, text, hint } = problem;
  return { ...problem, alerts: [{ level, text, hint, ...alert }] };
}

export function patient(problem: Alert): Alert {
  return { ...problem, isPatient: true };
}

export function tasksWait(count: number): string {
  return count === 1 ? "1 task waits" : `${count} tasks wait`;
}

/** The dashboard page for these workers. */
export function placeOf([id = "", ...others]: readonly string[]): string {
  return others.length === 0 ? `/workers/${encodeURIComponent(id)}` : "/workers";
}
