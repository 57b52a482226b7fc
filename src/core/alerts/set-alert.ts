// Records the beginning and the end of an alert (X11). The leader's watch decides which conditions are alerts.

import { limits } from "../../protocol/limits.ts";
import type { Effect } from "../effect.ts";
import { refuse, type Answer } from "../refusal.ts";
import type { State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { applyLoss, forkAt } from "./lost-commits.ts";
import { lostCommitsAlert, alertKey, type RecordedAlert, type AlertSet } from "./alert.ts";
import { noteAlertForHooks } from "../hooks/occurrences.ts";

/** Losses have their own bound, one per election, so they cannot keep other alerts from being recorded. */
export function hasRoomForAlert({ alerts }: State): boolean {
  return (
    [...alerts.values()].filter(({ name }) => name !== lostCommitsAlert).length < limits.alertsMax
  );
}

export interface SetAlertRequest {
  readonly kind: "setAlert";
  readonly alert: RecordedAlert;
  /** Null begins the alert, and a wall-clock time ends it. */
  readonly until: number | null;
}

/** A request may come twice: only a closed alert can begin, and only an open one can end. */
export function setAlert(turn: Turn, { alert, until }: SetAlertRequest): Answer {
  const { state } = turn;
  const open = state.alerts.get(alertKey(alert));
  if ((open === undefined) !== (until === null)) return { ok: true };
  if (alert.name === lostCommitsAlert) {
    if (forkAt(state, alert.about)?.loss?.isAcknowledged) return { ok: true };
  } else if (!open && !hasRoomForAlert(state)) {
    return refuse("overloaded", `${limits.alertsMax} alerts are already open.`);
  }
  const { name, about, level, text, hint, facts } = alert;
  const since = open?.since ?? alert.since;
  // The clock may have been set back, or the alert may have begun under a leader with another clock.
  const times = { since, until: until === null ? null : Math.max(since, until) };
  const entry = { kind: "troubleSet", v: 1, name, about, level, text, hint, ...times } as const;
  emit(turn, facts ? { ...entry, v: 2, facts } : entry);
  return { ok: true };
}

export function applyAlertSet(state: State, entry: AlertSet, effects: Effect[]): void {
  const { name, about, level, text, hint, facts, since, until } = entry;
  const alert = { name, about, level, text, hint, ...(facts && { facts }), since };
  if (until === null) state.alerts.set(alertKey(alert), alert);
  else state.alerts.delete(alertKey(alert));
  if (name === lostCommitsAlert) applyLoss(state, alert, effects);
  if (state.hooks.size > 0) noteAlertForHooks(state, entry);
  const what = until === null ? "trouble.began" : "trouble.ended";
  effects.push({ kind: "note", note: { about: what, alert, until } });
}
