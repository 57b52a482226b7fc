/** What a report must say about a fault. It is written down with the fault, before any report is read. */

import type { AlertName } from "../../src/protocol/alerts.ts";

export type Kind = AlertName | "WorkerLost" | "LeaderLost" | "LeaderSilent";

/** A finding that is true. */
export interface Sign {
  readonly kind: Kind;
  /** The finding must name one of these, and nothing else. It is empty for the whole cluster. */
  readonly about: readonly string[];
  /** Words that the text must contain beside its subject. */
  readonly says?: string;
}

export interface Expected {
  /** Any one of these names the fault. It is empty if Skein has no word for the fault. */
  readonly cause: readonly Sign[];
  /** True consequences. A report may list them, but they do not name the fault. */
  readonly effects?: readonly Sign[];
}

/** Any of the kinds, about any of the subjects. */
export function signs(kinds: Kind | readonly Kind[], ...about: readonly string[]): Sign[] {
  return [kinds].flat().map((kind) => ({ kind, about }));
}

/** The first master leads when a round begins. */
export const leader = "m1";
export const masters = ["m1", "m2", "m3"] as const;
export const workers = ["w1", "w2", "w3"] as const;

export const leaderDied: Expected = {
  cause: signs("LeaderLost", leader),
  effects: signs("MasterAway", leader),
};

export const leaderSilent: Expected = {
  cause: signs("LeaderSilent", leader),
  effects: signs(["MasterAway", "EventLoopLag", "JournalSlow"], leader),
};

/** A hand-over alone would hide that the workers did not reach the leader. */
export const leaderUnreachable: Expected = {
  cause: [...signs("LeaderSilent", leader), ...signs("WorkersSilent")],
  effects: [...signs("WorkerSilent", ...workers), ...signs("MasterAway", ...masters)],
};

/** A master cannot tell whether etcd is down or whether it is cut off from etcd. */
export const journalGone: Expected = {
  cause: [...signs(["JournalEngine", "JournalSlow"], ...masters), ...signs("LeaderSilent", leader)],
  effects: signs("MasterAway", ...masters),
};

/** No rule names this fault, but a stall of the journal may cost the leader its term. */
export const journalHiccup: Expected = {
  cause: [],
  effects: [
    ...signs("LeaderSilent", leader),
    ...signs(["JournalEngine", "JournalSlow"], ...masters),
  ],
};

export function workerSilent(...ids: readonly string[]): Expected {
  return { cause: signs(["WorkerSilent", "WorkerLost"], ...ids) };
}
