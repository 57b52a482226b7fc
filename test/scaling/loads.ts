/** The loads that both policies are tested with. A load is a factor on a base rate, by the second. */
import type { Random } from "../simulator/random.ts";

export type Load = (second: number) => number;

/**
 * The requests at an Amazon load balancer in each five minutes of 10 April 2014, from 12:04 to 23:59. They come
 * from elb_request_count_8c0756.csv in the Numenta Anomaly Benchmark (github.com/numenta/NAB), copyright
 * 2014-2024 Numenta Inc., under the MIT license.
 */
const recorded = `
  74 35 12 68 1 98 21 67 176 199 120 63 182 166 104 141 60 9 64 51 84 27 185 76
  92 97 26 168 34 10 54 198 142 232 7 101 52 168 63 35 10 101 94 29 65 83 186 195
  27 48 335 93 7 60 264 39 116 11 119 129 50 101 187 25 53 129 170 86 99 14 64 46
  82 17 41 14 303 80 15 71 78 43 44 93 56 153 64 156 81 94 9 64 130 35 34 84
  47 102 39 67 45 30 10 36 37 12 119 106 21 56 104 18 11 10 70 116 19 61 64 55
  4 124 2 32 76 8 76 209 20 123 32 32 31 92 121 6 59 9 25 54 113 39 5 9`
  .trim()
  .split(/\s+/)
  .map(Number);

/** Each kind draws a load for a run of this many seconds. */
export const loads = {
  /** One step up or down, after a third of the run. */
  step(random: Random, seconds: number): Load {
    const factor = random.pick([0.1, 0.25, 0.5, 2, 4]);
    return (second) => (second < seconds / 3 ? 1 : factor);
  },
  wave(random: Random, seconds: number): Load {
    const period = seconds / random.between(2, 60);
    const depth = 0.3 + 0.6 * random.float();
    return (second) => 1 + depth * Math.sin((2 * Math.PI * second) / period);
  },
  spikes(random: Random, seconds: number): Load {
    const every = Math.floor(seconds / random.between(3, 30));
    const [length, factor] = [random.between(1, Math.ceil(every / 6)), random.between(3, 10)];
    return (second) => (second % every >= every - length ? factor : 1);
  },
  noise(random: Random): Load {
    const depth = 0.6 * random.float();
    return () => 1 + depth * (2 * random.float() - 1);
  },
  /** A stretch of the recording, in real time or up to 30 times as fast. */
  recorded(random: Random): Load {
    const [first, each] = [random.between(0, recorded.length), random.pick([10, 30, 100, 300])];
    return (second) => (recorded[(first + Math.floor(second / each)) % recorded.length] ?? 0) / 80;
  },
} as const;

export type LoadKind = keyof typeof loads;
export const loadKinds = Object.keys(loads) as LoadKind[];

/** Draws how many arrive when `mean` are expected, as independent callers do. */
export function arrivals(random: Random, mean: number): number {
  if (mean > 10) {
    const normal = 2 * (random.float() + random.float() + random.float() - 1.5);
    return Math.round(mean + Math.sqrt(mean) * normal);
  }
  let count = 0;
  for (let left = random.float(); left > Math.exp(-mean); left *= random.float()) count++;
  return count;
}

export interface Change {
  readonly second: number;
  readonly by: number;
}

/** Thrash is a shrink that is undone: the next change is growth, and comes within `seconds`. */
export function undoneShrinks(changes: readonly Change[], seconds: number): number {
  return changes.filter(({ second, by }, i) => {
    const next = changes[i + 1];
    return by < 0 && next !== undefined && next.by > 0 && next.second - second <= seconds;
  }).length;
}
