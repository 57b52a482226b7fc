// Groups the attempts of a gang into its rounds, and the ranks of each round by worker and state.

import type { ListedAttemptView } from "../../../src/protocol/views.ts";

export type Member = Pick<
  ListedAttemptView,
  "task" | "attempt" | "worker" | "state" | "reason" | "charged" | "message" | "started"
>;

export interface GangRound {
  readonly number: number;
  readonly state: string;
  readonly started: string | null;
  /** The member that has broken the round. */
  readonly cause: Member | undefined;
  readonly ranges: readonly RankRange[];
}

/** Consecutive ranks that are on one worker and in one state. */
export interface RankRange {
  readonly worker: string;
  readonly state: string;
  readonly first: number;
  last: number;
}

/** Returns the newest round first. A round of which some attempts are missing is left out. */
export function roundsOf(attempts: readonly Member[], size: number): GangRound[] {
  const rounds = new Map<number, Map<number, Member>>();
  for (const one of attempts) {
    const members = rounds.get(one.attempt) ?? new Map<number, Member>();
    rounds.set(one.attempt, members);
    // A cancel between two rounds lists the last attempt again, without its worker.
    if (one.worker !== "" || !members.has(one.task)) members.set(one.task, one);
  }
  return [...rounds]
    .filter(([, members]) => members.size === size)
    .map(([number, members]) => roundOf(number, [...members.values()]))
    .toSorted((a, b) => b.number - a.number);
}

function roundOf(number: number, members: readonly Member[]): GangRound {
  const inState = (...states: string[]) => members.find(({ state }) => states.includes(state));
  const cause =
    members.find(({ charged }) => charged) ?? inState("lost", "given_back") ?? inState("failed");
  const shown = cause ?? inState("running", "assigned") ?? inState("cancelled");
  const started = members.flatMap((one) => one.started ?? []).toSorted()[0] ?? null;
  return { number, state: shown?.state ?? "succeeded", started, cause, ranges: rangesOf(members) };
}

function rangesOf(members: readonly Member[]): RankRange[] {
  const ranges: RankRange[] = [];
  for (const { task, worker, state } of members.toSorted((a, b) => a.task - b.task)) {
    const before = ranges.at(-1);
    if (before?.worker === worker && before.state === state) before.last = task;
    else ranges.push({ worker, state, first: task, last: task });
  }
  return ranges;
}
