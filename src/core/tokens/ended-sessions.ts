// The browser sessions that were logged out (D10). A session is a signed claim that no master stores, so the state
// lists only those that have ended early, and only until they would have expired.

import { limits } from "../../protocol/limits.ts";
import { checkLevel } from "../masters/feature-level.ts";
import { levelOf } from "../masters/level-table.ts";
import type { Answer } from "../refusal.ts";
import type { State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { isSessionEnded, type SessionClaim, type SessionEnded } from "./session-table.ts";

export interface EndSessionRequest extends SessionClaim {
  readonly kind: "endSession";
}

export function endSession(turn: Turn, { id, untilWall }: EndSessionRequest): Answer {
  const { state } = turn;
  const tooOld = checkLevel(state, levelOf("sessionEnded"), "the end of a session");
  if (tooOld) return tooOld;
  if (!isSessionEnded(state.endedSessions, { id, untilWall }))
    emit(turn, { kind: "sessionEnded", v: 1, id, untilWall, throughWall: forgottenThrough(turn) });
  return { ok: true };
}

/** A full table never refuses a logout. It ends the oldest sessions instead, whose users can log in again. */
function forgottenThrough({ state, believedWall }: Turn): number {
  const { byId, throughWall } = state.endedSessions;
  const ends = [...byId.values()];
  const forgotten = ends.filter((untilWall) => untilWall <= believedWall);
  if (ends.length >= limits.endedSessionsMax) forgotten.push(Math.min(...ends));
  return Math.max(throughWall, ...forgotten);
}

export function applySessionEnded({ endedSessions }: State, entry: SessionEnded): void {
  const { byId } = endedSessions;
  byId.set(entry.id, entry.untilWall);
  endedSessions.throughWall = entry.throughWall;
  for (const [id, untilWall] of byId) if (untilWall <= entry.throughWall) byId.delete(id);
}
