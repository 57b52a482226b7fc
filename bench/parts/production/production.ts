/** A production day: twelve quiet instances of an application on TLS, beside a backlog. */
import { chosenRounds, isChosenColumn } from "../../lib/choice.ts";
import { bothVersions } from "../../lib/release.ts";
import { samplesOf, type Row } from "../../lib/rows.ts";
import { openFleet, type Fleet } from "./fleet.ts";
import { runDay } from "./schedule.ts";

const peers = ["BullMQ on Redis", "BullMQ", "pg-boss", "DBOS"] as const;

const plans = {
  full: {
    size: { instances: 12, backlog: 10_000, backlogSeconds: 5 },
    day: { rounds: 5, roundMs: 30_000, settleMs: 20_000, warmJobs: 200 },
  },
  quick: {
    size: { instances: 2, backlog: 100, backlogSeconds: 5 },
    day: { rounds: 1, roundMs: 10_000, settleMs: 1_000, warmJobs: 4 },
  },
};

const figures = [
  ["CPU per job, all processes", "ms", "cpu"],
  ["of that, the instances", "ms", "instancesCpu"],
  ["of that, the database", "ms", "databaseCpu"],
  ["of that, the master", "ms", "masterCpu"],
  ["enqueue, p50", "ms", "enqueue"],
  ["enqueue until the job starts, p50", "ms", "start"],
  ["jobs started from the backlog", "/min", "backlogPerMinute"],
] as const;

export async function productionDay(quick: boolean): Promise<Row[]> {
  const { size, day } = plans[quick ? "quick" : "full"];
  await using open = new AsyncDisposableStack();
  const fleets = new Map<string, Fleet>();
  for (const [name, { release }] of bothVersions(open))
    if (isChosenColumn(name)) fleets.set(name, await openFleet(open, size, "Skein", release));
  for (const peer of peers.filter(isChosenColumn))
    fleets.set(peer, await openFleet(open, size, peer));
  const results = await runDay([...fleets.values()], { ...day, rounds: chosenRounds(day.rounds) });
  const rounds = Object.fromEntries(fleets.keys().map((name, at) => [name, results[at] ?? []]));
  return figures.map(([what, unit, field]) => {
    return { what, unit, samples: samplesOf(rounds, (round) => round[field]) };
  });
}
