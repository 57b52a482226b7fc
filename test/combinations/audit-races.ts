// The oracle for races with a backoff. A backoff delays only its step: the rival wins on time, no try begins early, and
// the remaining tries are dropped exactly if the function stops them.

import { exempt } from "../exemptions.ts";
import { checkTurn, recordedBefore } from "./audit-tries.ts";
import type { Race } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { entriesOf, type Entry, type EntryOf } from "./providers.ts";

/** A wake takes a few commits and a replay. The long backoffs outlast their rivals by far more. */
const wakeMs = 1_500;

/** What one job did. A retry is another job, with all its tries. */
interface Run {
  readonly start: EntryOf<"mark">;
  readonly marks: readonly EntryOf<"mark">[];
  readonly bids: readonly EntryOf<"bid">[];
}

export function* checkRaces(desk: Desk, race: Race, ledger: readonly Entry[]): Findings {
  const starts = entriesOf("mark", ledger).filter(({ what }) => what === "racing");
  for (const start of starts) {
    if (starts.find(({ job }) => job === start.job) !== start) continue;
    const own = ledger.filter(({ job, key }) => job === start.job && key === start.key);
    const run = { start, marks: entriesOf("mark", own), bids: entriesOf("bid", own) };
    for (const bid of run.bids) yield* checkTurn(bid, recordedBefore(desk, bid, run.bids), race);
    yield* checkDeadline(desk, race, run);
    if (race.stopsWaiting) yield* checkStop(desk, run);
    else if (race.by === "invoke") yield* checkEnd(desk, race, run);
  }
}

function* checkDeadline(desk: Desk, race: Race, { start, marks }: Run): Findings {
  const dueAt = race.rival === "sleep" ? start.at + race.rivalMs : desk.closings.get(start.job);
  const decided = marks.find(({ what }) => what === "closed" || what === "bid ended");
  if (dueAt === undefined || !decided || decided.at <= dueAt + wakeMs) return;
  if (exempt("unavailable", desk.wasDisrupted(start.at, dueAt + wakeMs))) return;
  const text = `the ${race.rival} waited ${decided.at - dueAt} ms for the ${race.policy}'s backoff`;
  yield ["race delayed", start.order, text];
}

function* checkStop(desk: Desk, { start: { order }, marks, bids }: Run): Findings {
  const stop = marks.find(({ what }) => what === "bid dropped" || what === "bid kept");
  if (!stop || exempt("cut off", desk.mayBeUnrecorded(stop, stop.at))) return;
  for (const bid of bids) {
    const { id, at, end } = bid;
    if (at > stop.at) yield ["tried after the race", order, `${id} followed stopWaiting`];
    else if (!end || exempt("cut off", end.isAttemptAborted || desk.mayBeUnrecorded(bid, end.at)))
      continue;
    else if (end.at > stop.at) yield ["outcome changed", order, `stopWaiting did not await ${id}`];
    else if (!end.hasThrown && stop.what === "bid dropped")
      yield ["outcome changed", order, `stopWaiting returned null, but ${id} had succeeded`];
  }
}

/** The child's function ends as soon as the race is decided. */
function* checkEnd(desk: Desk, race: Race, { start, marks, bids }: Run): Findings {
  const { order, job } = start;
  // A restore forgets the event, so the race is open again.
  const closed = marks.find(
    (mark) => mark.what === "closed" && !exempt("lost work", desk.isLost(mark)),
  );
  const current = closed && bids.findLast(({ at }) => at <= closed.at);
  if (!closed || !current?.end?.hasThrown) return;
  const { at: failedAt, isAttemptAborted } = current.end;
  const isDisrupted = desk.wasDisrupted(start.at, Math.max(closed.at, failedAt) + wakeMs);
  if (exempt("cut off", isAttemptAborted || isDisrupted)) return;
  const hasGivenUp = desk.seen.get(job)?.state === "succeeded" && current === bids.at(-1);
  if (hasGivenUp && bids.length < race.attempts)
    yield [
      "gave up early",
      order,
      `no try followed ${current.id}, although nothing stopped the step`,
    ];
}
