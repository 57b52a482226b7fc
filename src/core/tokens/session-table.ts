// The table of the browser sessions that were logged out, and its entry. ended-sessions.ts changes it.

export interface SessionClaim {
  /** Random. It grants no access without the session's signatures. */
  readonly id: string;
  /** The wall-clock time at which the session expires. */
  readonly untilWall: number;
}

export interface EndedSessions {
  /** Each session's `untilWall`. */
  readonly byId: Map<string, number>;
  /**
   * Every session that expires by this time counts as ended. So setting the clock back cannot revive a session that was
   * dropped from the table.
   */
  throughWall: number;
}

/** A browser has logged out. */
export interface SessionEnded extends SessionClaim, Readonly<Pick<EndedSessions, "throughWall">> {
  readonly kind: "sessionEnded";
  readonly v: 1;
}

export function isSessionEnded(ended: EndedSessions, { id, untilWall }: SessionClaim): boolean {
  return untilWall <= ended.throughWall || ended.byId.has(id);
}

export function hasEndedSessions({ byId, throughWall }: EndedSessions): boolean {
  return byId.size > 0 || throughWall > 0;
}
