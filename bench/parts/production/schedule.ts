/**
 * Instances that each enqueue a job every 5 to 10 s. The load is so light that all systems run at the same time. They
 * get the same schedule, each with its own offset, so that their jobs do not compete for the CPU in lockstep.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { monotonicMs } from "../../lib/clock.ts";
import type { Kind } from "../../lib/instance.ts";
import { between, randomFrom } from "../../lib/random.ts";
import { median, total } from "../../lib/statistics.ts";
import { spentBy } from "../../lib/usage.ts";
import type { Fleet } from "./fleet.ts";

interface Day {
  readonly rounds: number;
  readonly roundMs: number;
  /** Each instance first enqueues this many jobs back to back, so that V8 compiles their code. */
  readonly warmJobs: number;
  /** The time at the normal pace before the first round, in which the warm-up's connections and garbage go away. */
  readonly settleMs: number;
}

type Round = Awaited<ReturnType<typeof runSchedule>>[number];

const offsetMs = 370;
const flowShare = 0.3;

/** Returns the rounds of each fleet. */
export async function runDay(fleets: readonly Fleet[], day: Day): Promise<Round[][]> {
  for (const fleet of fleets) await warmUp(fleet, day);
  return Promise.all(fleets.map((fleet, at) => runSchedule(fleet, day, at * offsetMs)));
}

async function warmUp(fleet: Fleet, { warmJobs }: Day): Promise<void> {
  await Promise.all(
    fleet.instances.map(async (instance) => {
      for (let i = 0; i < warmJobs; i++) await fleet.send(instance, kindOf(i));
    }),
  );
  await fleet.starts();
  await fleet.store.settle?.();
}

/** Spreads the workflows evenly, so that every round has the same share. */
function kindOf(at: number): Kind {
  return Math.floor((at + 1) * flowShare) > Math.floor(at * flowShare) ? "flow" : "job";
}

async function runSchedule(fleet: Fleet, day: Day, delayMs: number) {
  const began = monotonicMs() + delayMs + day.settleMs;
  const reach = (ms: number) => sleep(Math.max(0, began + ms - monotonicMs()));
  const schedule = scheduleOf(fleet.instances.length, day);
  const sending = fleet.instances.map(async (instance, number) => {
    const sent = [];
    for (const { atMs, kind } of schedule.filter((one) => one.number === number)) {
      await reach(atMs);
      sent.push({ round: Math.floor(atMs / day.roundMs), ...(await fleet.send(instance, kind)) });
    }
    return sent;
  });
  const reading = Array.from({ length: day.rounds + 1 }, (_, round) =>
    reach(round * day.roundMs).then(() => countersOf(fleet)),
  );
  const [sent, readings] = await Promise.all([Promise.all(sending), Promise.all(reading)]);
  const starts = await fleet.starts();
  const backlogStarts = [...starts].filter(([n, at]) => n < 0 && at >= began).length;
  const backlogPerMinute = (60_000 * backlogStarts) / (monotonicMs() - began);
  return readings.slice(1).map((after, round) => {
    const jobs = sent.flat().filter((one) => one.round === round);
    const perJob = (counter: keyof typeof after) =>
      (after[counter] - (readings[round]?.[counter] ?? Number.NaN)) / jobs.length;
    return {
      cpu: total([perJob("database"), perJob("master"), perJob("instances")]),
      databaseCpu: perJob("database"),
      masterCpu: perJob("master"),
      instancesCpu: perJob("instances"),
      enqueue: median(jobs.map(({ enqueueMs }) => enqueueMs)),
      start: median(jobs.map(({ n, sentAt }) => (starts.get(n) ?? Number.NaN) - sentAt)),
      backlogPerMinute,
    };
  });
}

/** The first round begins at time 0. */
function scheduleOf(instances: number, { rounds, roundMs, settleMs }: Day) {
  const random = randomFrom(1);
  const times: { atMs: number; number: number }[] = [];
  for (let number = 0; number < instances; number++) {
    let atMs = between(random, 0, 7_500) - settleMs;
    for (; atMs < rounds * roundMs; atMs += between(random, 5_000, 10_000))
      times.push({ atMs, number });
  }
  const sorted = times.toSorted((a, b) => a.atMs - b.atMs);
  return sorted.map((one, at) => ({ ...one, kind: kindOf(at) }));
}

function countersOf({ store, master, instances }: Fleet) {
  const cpuMsOf = (...all: ({ pid: number | undefined } | undefined)[]) =>
    spentBy(all.flatMap((one) => one?.pid ?? [])).cpuMs;
  return {
    database: cpuMsOf(store),
    master: cpuMsOf(master),
    instances: cpuMsOf(...instances),
  };
}
