// An alert is something that `skein status` reports as wrong. The journal says when it began and ended (X11).

import type { Facts } from "../../protocol/model/cluster.ts";

export interface RecordedAlert {
  /** A key of `alertSubjects`. A newer master may have written a name that this version does not know. */
  readonly name: string;
  /** The worker, master, task, queue or service that it is about. It is empty for the whole cluster. */
  readonly about: string;
  readonly level: "warn" | "bad";
  /** Whole sentences, with the numbers of the moment when they were written. */
  readonly text: string;
  /** A command that helps, if there is one. */
  readonly hint: string | null;
  /** The core only keeps these. They are absent for most kinds of alert, and below feature level 7. */
  readonly facts?: Facts;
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

/** The alert of lost batches, which only an acknowledgement ends (X30). */
export const lossAlert = "BatchesLost";

/** The key of an alert in `state.alerts`. */
export function alertKey({ name, about }: Pick<RecordedAlert, "name" | "about">): string {
  return `${name} ${about}`;
}
