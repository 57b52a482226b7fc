/** A pool under the real machine policy, in a closed loop. Machines take time to boot, and tasks are queued. */
import { MachinePolicy } from "../../src/autoscaler/machines.ts";
import type { ScalingTimes } from "../../src/autoscaler/times.ts";
import type { Random } from "../simulator/random.ts";
import { arrivals, type Change, type Load } from "./loads.ts";

export interface ModelPool {
  readonly min: number;
  readonly max: number;
  /** The tasks that one machine runs at once. */
  readonly slots: number;
  readonly taskSeconds: number;
  readonly bootSeconds: number;
  /** The machines that the base load would keep completely busy. */
  readonly busy: number;
}

export function drawPool(random: Random): ModelPool {
  return {
    min: random.between(0, 2),
    max: random.pick([3, 8, 20]),
    slots: random.pick([1, 4, 16]),
    taskSeconds: random.pick([1, 10, 30, 120]),
    bootSeconds: random.pick([10, 60, 180]),
    busy: 0.2 + 4 * random.float() ** 2,
  };
}

export interface PoolRun {
  readonly changes: Change[];
  /** The least and most machines that were up or booting, and how many were up at the end. */
  least: number;
  most: number;
  last: number;
  /** The tasks that waited at the end. */
  line: number;
}

const stepSeconds = 5;

export function runPool(
  random: Random,
  { min, max, slots, taskSeconds, bootSeconds, busy }: ModelPool,
  { load, seconds, times }: { load: Load; seconds: number; times: ScalingTimes },
): PoolRun {
  const policy = new MachinePolicy(0, times);
  const run: PoolRun = { changes: [], least: Infinity, most: 0, last: 0, line: 0 };
  const members: {
    machine: number;
    state: "up";
    load: number;
    isLeaving: false;
    isForeign: false;
  }[] = [];
  const facts = {
    min,
    max,
    members,
    coming: 0,
    work: 0,
    blocked: 0,
    isUsed: false,
    isGuardOn: false,
    canLeave: () => true,
  };
  const booting: number[] = [];
  let running = 0;
  for (let second = 0; second < seconds; second += stepSeconds) {
    for (; (booting[0] ?? Infinity) <= second; booting.shift()) {
      members.push({
        machine: members.length + 1,
        state: "up",
        load: 0,
        isLeaving: false,
        isForeign: false,
      });
    }
    const room = members.length * slots;
    run.line += arrivals(random, (busy * slots * load(second) * stepSeconds) / taskSeconds);
    // Long tasks end at random, and short ones begin and end within a step.
    if (taskSeconds > stepSeconds)
      running -= Math.min(running, arrivals(random, (running * stepSeconds) / taskSeconds));
    const turns = Math.max(1, stepSeconds / taskSeconds);
    const started = Math.min(run.line, turns > 1 ? room * turns : Math.max(0, room - running));
    running = turns > 1 ? started / turns : running + started;
    run.line -= started;
    for (const member of members) member.load = Math.min(1, running / room);
    facts.work = ((running + run.line) * Math.min(1, taskSeconds / 60)) / slots;
    facts.isUsed = started > 0;
    facts.coming = booting.length;
    const { wanted, drain } = policy.evaluate(second * 1_000, facts);
    const more = wanted - members.length - booting.length;
    for (let n = 0; n < more; n++) booting.push(second + bootSeconds);
    if (drain !== undefined) members.pop();
    if (more > 0 || drain !== undefined) run.changes.push({ second, by: more > 0 ? more : -1 });
    run.least = Math.min(run.least, members.length + booting.length);
    run.most = Math.max(run.most, members.length + booting.length);
  }
  return { ...run, last: members.length };
}
