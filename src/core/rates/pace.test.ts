import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { Rate } from "../../protocol/model.ts";
import { changeRate, freeStarts, makePace, nextStartAt, useStarts } from "./pace.ts";

/** The times of all starts before `until`, if the leader wakes `late(n)` ms after the nth moment. */
function startsOf(rate: Rate, until: number, late: (n: number) => number, from = 0): number[] {
  const pace = makePace(rate);
  const times: number[] = [];
  for (let n = 0, time = from; time < from + until; time = nextStartAt(pace) + late(n++)) {
    const free = freeStarts(pace, time);
    useStarts(pace, time, free);
    for (let i = 0; i < free; i++) times.push(time);
  }
  return times;
}

describe("a rate", () => {
  it("of 7 a second does not drift in an hour, even if the leader always wakes late", () => {
    expect(startsOf({ count: 7, perMs: 1_000 }, 3_600_000, (n) => n % 100)).toHaveLength(25_200);
  });

  it("of a million an hour is exact after ten years of cluster time", () => {
    const times = startsOf({ count: 1_000_000, perMs: 3_600_000 }, 7_200_000, () => 0, 315e9);
    expect(times.filter((time) => time >= 315e9 + 3_600_000)).toHaveLength(1_000_000);
  });

  it("allows in any span at most its count for that span plus 100 ms, rounded up", async () => {
    const rates = fc.record({
      count: fc.integer({ min: 1, max: 60 }),
      perMs: fc.integer({ min: 200, max: 5_000 }),
    });
    const delays = fc.array(fc.oneof(fc.nat(3), fc.nat(130), fc.nat(900)), { minLength: 1 });
    await fc.assert(
      fc.property(rates, delays, (rate, late) => {
        const times = startsOf(rate, 2_000, (n) => late[n % late.length] ?? 0);
        const tooMany = times.some((first, i) =>
          times
            .slice(i)
            .some((last, more) => more * rate.perMs >= (last - first + 100) * rate.count),
        );
        expect(tooMany).toBe(false);
      }),
    );
  });

  it("saves up no more than one step while nothing starts", () => {
    const [slow, fast] = [
      makePace({ count: 10, perMs: 1_000 }),
      makePace({ count: 500, perMs: 1_000 }),
    ];
    for (const pace of [slow, fast]) useStarts(pace, 0, 1);
    expect([freeStarts(slow, 3_600_000), freeStarts(fast, 3_600_000)]).toEqual([1, 50]);
  });

  it("lets a gang pay afterwards, at the new rate if the rate changes", () => {
    const pace = makePace({ count: 1, perMs: 1_000 });
    useStarts(pace, 5_000, 8);
    expect(nextStartAt(pace)).toBe(13_000);
    changeRate(pace, 7_500, { count: 10, perMs: 1_000 });
    expect(nextStartAt(pace)).toBe(7_600);
  });
});
