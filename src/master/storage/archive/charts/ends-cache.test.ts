import { expect, test } from "vitest";
import { EndsCache, rowsMax, type EndsCursor, type EndsReader } from "./ends-cache.ts";
import type { Ends, ChartBuilder } from "./ends.ts";

/** One job, whose tasks 0 … count - 1 have ended; `read` counts the rows that were taken. */
class Recorded implements EndsReader {
  count = 30_000;
  read = 0;
  /** The most rows that were read without a pause. */
  longest = 0;

  endsAfter(_job: number, cursor: EndsCursor, ends: number): Ends {
    this.longest = Math.max(this.longest, Math.min(ends, this.count - cursor.attempt));
    return {
      each: (take) => {
        for (let left = ends; left > 0 && cursor.attempt < this.count; left--) {
          this.read++;
          take("w1", cursor.attempt++, 1, 1_000, 2_000, 0, true);
        }
        cursor.isEnd = cursor.attempt >= this.count;
      },
    };
  }
}

/** Counts the tasks that it receives. The result is NaN unless they arrive as 0, 1, 2 … */
function counting(): ChartBuilder<number> {
  let count = 0;
  return {
    take(_worker, task) {
      count = task === count ? count + 1 : NaN;
    },
    done: () => count,
  };
}

test("what was read is kept, and only what came since is read again", async () => {
  const recorded = new Recorded();
  const kept = new EndsCache(recorded, async () => {});
  expect(await kept.draw(1, counting)).toBe(30_000);
  recorded.count = 30_005;
  expect(await kept.draw(1, counting)).toBe(30_005);
  expect(recorded.read).toBe(30_005);
});

test("others pass between slices, and who asks meanwhile sees all that was there when it asked", async () => {
  const recorded = new Recorded();
  const late: Promise<number>[] = [];
  const kept: EndsCache = new EndsCache(recorded, async () => {
    recorded.count = 30_001;
    late.push(kept.draw(1, counting));
  });
  await kept.draw(1, counting);
  expect(late.length).toBeGreaterThan(0);
  for (const count of await Promise.all(late)) expect(count).toBe(30_001);
  expect(recorded.read).toBe(30_001);
});

test("of a job with very many ends the first are kept, and others pass while the rest is read again", async () => {
  const recorded = new Recorded();
  recorded.count = rowsMax + 100_000;
  let pauses = 0;
  const kept = new EndsCache(recorded, async () => void pauses++);
  expect(await kept.draw(1, counting)).toBe(recorded.count);
  recorded.read = pauses = 0;
  expect(await kept.draw(1, counting)).toBe(recorded.count);
  expect(recorded.read).toBeLessThanOrEqual(100_000);
  expect(pauses).toBeGreaterThan(10);
  expect(recorded.longest).toBeLessThan(10_000);
});

test.each([2_000, rowsMax + 50_000])(
  "rows that went while they were read are in no chart, after %i of them",
  async (from) => {
    const recorded = new Recorded();
    recorded.count = from + 50_000;
    const kept: EndsCache = new EndsCache(recorded, async () => {
      if (recorded.count === 2_000 || recorded.read < from) return;
      recorded.count = 2_000;
      kept.drop(1);
    });
    expect(await kept.draw(1, counting)).toBe(2_000);
  },
);

test("a read that failed leaves nothing behind", async () => {
  const recorded = new Recorded();
  let closed = true;
  const kept = new EndsCache(recorded, async () => {
    if (closed) throw new Error("closed");
  });
  await expect(kept.draw(1, counting)).rejects.toThrow("closed");
  closed = false;
  expect(await kept.draw(1, counting)).toBe(30_000);
});

test("two jobs with very many ends are both kept, and of a third the oldest makes room", async () => {
  const recorded = new Recorded();
  recorded.count = rowsMax;
  const kept = new EndsCache(recorded, async () => {});
  const readOf = async (job: number) => {
    recorded.read = 0;
    await kept.draw(job, counting);
    return recorded.read;
  };
  expect([await readOf(1), await readOf(2), await readOf(1)]).toEqual([rowsMax, rowsMax, 0]);
  expect([await readOf(3), await readOf(1), await readOf(2)]).toEqual([rowsMax, 0, rowsMax]);
});
