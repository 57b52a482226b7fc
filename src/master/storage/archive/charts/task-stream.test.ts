import { expect, test } from "vitest";
import { endReasons } from "../../../../protocol/model.ts";
import { pictureStates } from "../../../../protocol/chart-states.ts";
import type { StreamView } from "../../../../protocol/chart-views.ts";
import type { StreamQuery } from "../archive.ts";
import { drawn, type Ends } from "./ends.ts";
import { taskStreamChart } from "./task-stream.ts";

/** Each worker runs one-second attempts in sequence, and its eighth attempt fails. */
function crowded(workers: number, seconds: number): Ends {
  return {
    each(take) {
      for (let worker = 1; worker <= workers; worker++) {
        for (let i = 0; i < seconds; i++) {
          const code = i === 7 ? 1 : 0;
          take(`w${worker}`, i, 1, (i + 1) * 1_000, (i + 2) * 1_000, code, true);
        }
      }
    },
  };
}

function observe(ends: Ends, query: Partial<StreamQuery> = {}): StreamView {
  const whole = { from: 1_000, to: 41_000, barsMax: 10, live: [], now: 41_000, slots: new Map() };
  const bytes = drawn(ends, taskStreamChart({ ...whole, ...query }));
  return JSON.parse(Buffer.from(bytes).toString()) as StreamView;
}

const statesOf = (states: readonly number[] = []) => states.map((state) => pictureStates[state]);

test("a chart of many workers has wider cells, and loses neither run time nor failures", () => {
  const { cells, total, verdict, lanes } = observe(crowded(1_000, 40));
  expect([total, lanes.length, cells?.ms, cells?.cell.length]).toEqual([
    40_000, 1_000, 1_000, 40_000,
  ]);
  expect(cells?.running.every((running) => running === 1)).toBe(true);
  expect(statesOf(cells?.state).filter((state) => state === "failed").length).toBe(1_000);
  expect(verdict).toBe("0 % idle, relative to each worker's peak.");
  expect(observe(crowded(2, 40)).cells?.ms).toBe(100);
});

test("what runs now stands beside what has ended, as a bar and in cells", () => {
  const live = [{ worker: "w1", task: 50, attempt: 2, start: 30_000 }];
  const bars = observe(crowded(1, 5), { live });
  expect([bars.total, bars.bars?.task.at(-1), bars.bars?.end.at(-1)]).toEqual([6, 50, 40_000]);
  expect(statesOf(bars.bars?.state).at(-1)).toBe("running");
  const { cells } = observe(crowded(1, 5), { live, barsMax: 5 });
  const running = statesOf(cells?.state).filter((state) => state === "running");
  expect(running).toHaveLength(110);
});

test("a part of the time has its own bars, where the whole has too many", () => {
  const part = observe(crowded(2, 40), { from: 8_100, to: 9_900 });
  expect(part.bars?.task).toEqual([7, 8, 7, 8]);
  expect(part.bars?.start.slice(0, 2)).toEqual([-100, 900]);
  expect(part.verdict).toMatch(/^0 % idle/);
});

/** The verdict on one attempt of 30 s that ends with `code`, beside 20 successes of `ms` each. */
function verdictOnLong(code: number, ms = 100): string {
  const each: Ends["each"] = (take) => {
    for (let i = 1; i <= 20; i++) take("w1", i, 1, i * 1_000, i * 1_000 + ms, 0, true);
    take("w2", 0, 1, 1_000, 31_000, code, code === 0);
  };
  return observe({ each }, { barsMax: 100 }).verdict;
}

test("a long failure is a straggler, but a long failed build is none", () => {
  expect(verdictOnLong(endReasons.exit.code)).toContain("1 straggler on w2");
  expect(verdictOnLong(endReasons.noEnvironment.code)).not.toContain("straggler");
  expect(verdictOnLong(endReasons.environmentFailed.code)).not.toContain("straggler");
});

test("results from the cache do not make a straggler of the task that was computed", () => {
  expect(verdictOnLong(0, 0)).not.toContain("straggler");
});
