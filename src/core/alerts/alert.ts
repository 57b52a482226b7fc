// The alerts that the journal records. One entry begins an alert, and another ends it (X11).

import type { NamedAlert } from "../../protocol/model/alerts.ts";

export interface RecordedAlert extends Pick<
  NamedAlert,
  "name" | "about" | "level" | "text" | "hint" | "facts"
> {
  /** When it began, in wall-clock time. This is earlier than the batch that records it. */
  readonly since: number;
}

export interface AlertSet extends RecordedAlert {
  readonly kind: "troubleSet";
  /** Version 2 has `facts`. */
  readonly v: 1 | 2;
  /** When it ended, in wall-clock time. It is null in the entry that records the beginning. */
  readonly until: number | null;
}

export interface AlertNote {
  readonly about: "trouble.began" | "trouble.ended";
  readonly alert: RecordedAlert;
  readonly until: number | null;
}

/** The alert for lost commits, which only an acknowledgement ends (X30). */
export const lostCommitsAlert = "BatchesLost";

/** The key of an alert in `state.alerts`. */
export function alertKey({ name, about }: Pick<RecordedAlert, "name" | "about">): string {
  return `${name} ${about}`;
}
