/**
 * A service under the real replica policy, in a closed loop. Replicas take time to start, calls are queued
 * while all are full, and the policy sees each second's load one second late.
 */
import { ReplicaPolicy } from "../../src/autoscaler/replicas.ts";
import type { ScalingTimes } from "../../src/autoscaler/times.ts";
import type { Random } from "../simulator/random.ts";
import { arrivals, type Change, type Load } from "./loads.ts";

export interface ModelService {
  readonly min: number;
  readonly max: number;
  readonly concurrency: number;
  readonly callSeconds: number;
  /** The processor time of a call. A replica has one core. */
  readonly cpuSeconds: number;
  readonly startSeconds: number;
  /** The replicas that the base load would keep completely busy. */
  readonly busy: number;
}

export function drawService(random: Random): ModelService {
  const callSeconds = random.pick([0.005, 0.05, 0.2, 1]);
  return {
    min: random.between(0, 2),
    max: random.pick([4, 10, 50, 200]),
    concurrency: random.pick([1, 4, 20, 100]),
    callSeconds,
    cpuSeconds: callSeconds * random.pick([0.001, 0.1, 0.5]),
    startSeconds: random.pick([1, 1, 2, 10, 30]),
    busy: 0.3 + 10 * random.float() ** 2,
  };
}

export interface ServiceRun {
  readonly changes: Change[];
  /** The ready replicas in each second. */
  readonly ready: Uint16Array;
  readonly wanted: { least: number; most: number };
  /** The calls that came, and those that found the wait queue full or waited too long. */
  calls: number;
  refused: number;
  /** Replica-seconds: those paid for, and those that an all-knowing policy would use at 70 %. */
  paid: number;
  ideal: number;
}

export function runService(
  random: Random,
  service: ModelService,
  { load, seconds, times }: { load: Load; seconds: number; times: ScalingTimes },
): ServiceRun {
  const { min, max, concurrency, callSeconds, cpuSeconds, startSeconds, busy } = service;
  const perReplica = Math.min(concurrency / callSeconds, 1 / cpuSeconds);
  const idealFor = (factor: number) =>
    Math.min(Math.max(Math.ceil((busy * factor) / 0.7), min, 1), max);
  const policy = new ReplicaPolicy(0, times);
  const first = idealFor(load(0));
  const seen = {
    min,
    max,
    concurrency,
    coresEach: 1,
    isPartial: false,
    wanted: first,
    ready: first,
    calls: 0,
    cores: 0,
    isUsed: true,
  };
  const run: ServiceRun = {
    changes: [],
    ready: new Uint16Array(seconds),
    wanted: { least: first, most: first },
    calls: 0,
    refused: 0,
    paid: 0,
    ideal: 0,
  };
  /** When each starting replica will be ready. */
  const starting: number[] = [];
  let line = 0;
  for (let second = 0; second < seconds; second++) {
    const scaled = policy.evaluate(second * 1_000, seen);
    if (scaled) {
      run.changes.push({ second, by: scaled.wanted - seen.wanted });
      seen.wanted = scaled.wanted;
      run.wanted.least = Math.min(run.wanted.least, seen.wanted);
      run.wanted.most = Math.max(run.wanted.most, seen.wanted);
      while (seen.ready + starting.length < seen.wanted) starting.push(second + startSeconds);
      while (seen.ready + starting.length > seen.wanted) if (!starting.pop()) seen.ready--;
    }
    for (; (starting[0] ?? Infinity) <= second; starting.shift()) seen.ready++;
    const factor = load(second);
    const came = arrivals(random, busy * perReplica * factor);
    const served = Math.min(line + came, seen.ready * perReplica);
    // A replica whose core is full still takes calls up to its concurrency. They wait there, not at the gateway.
    const room = 1_000 + seen.ready * concurrency - served * callSeconds;
    const left = Math.min(line + came - served, room, 10 * came + line * 0.9);
    run.refused += line + came - served - left;
    seen.calls = served * callSeconds + (line + left) / 2;
    seen.cores = served * cpuSeconds;
    seen.isUsed = came + line > 0;
    line = left;
    run.ready[second] = seen.ready;
    run.calls += came;
    run.paid += seen.wanted;
    run.ideal += idealFor(factor);
  }
  return run;
}
