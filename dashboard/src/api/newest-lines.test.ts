import { expect, test } from "vitest";
import type { JobLogsView } from "../../../src/client/index.ts";
import { readNewest } from "./newest-lines.ts";

const now = 1e12;

/** A master whose log has one line at each of these times. Its cursor is the number of the next line. */
function masterWith(times: readonly number[]) {
  const master = {
    asked: 0,
    ask: async (query: { limit: number; since: number; cursor?: string }): Promise<JobLogsView> => {
      master.asked++;
      const skipped = times.filter((time) => time < query.since).length;
      const from = Math.max(skipped, Number(query.cursor ?? 0));
      const items = times.slice(from, from + query.limit).map((time, n) => ({
        id: String(from + n),
        task: 0,
        attempt: 1,
        at: new Date(time).toISOString(),
        stream: "stdout" as const,
        text: `line ${from + n}`,
      }));
      const cursor = String(from + items.length);
      const nextCursor = from + items.length < times.length ? cursor : null;
      return { items, cursor, nextCursor, lateMs: 0 };
    },
  };
  return master;
}

const spread = (lines: number, everyMs: number, end = now) =>
  Array.from({ length: lines }, (_, n) => end - (lines - 1 - n) * everyMs);

test("a short log is read whole, however old it is, and later only what is new", async () => {
  const times = spread(3, 1_000, now - 1e10);
  const master = masterWith(times);
  const first = await readNewest(master.ask, now, undefined);
  times.push(now);
  const second = await readNewest(master.ask, now, first);
  expect(second.items.map(({ text }) => text)).toEqual(["line 0", "line 1", "line 2", "line 3"]);
  expect([second.isCut, master.asked]).toEqual([false, 2]);
});

test("of a long log it finds the last line with few requests, and says that it left some out", async () => {
  const master = masterWith(spread(200_000, 1_000));
  const read = await readNewest(master.ask, now, undefined);
  expect(read.items.at(-1)?.text).toBe("line 199999");
  expect(read.isCut).toBe(true);
  expect(master.asked).toBeLessThan(20);
});

test("after a burst that it cannot keep up with, it resumes at the newest lines", async () => {
  const times = spread(3, 1_000);
  const master = masterWith(times);
  const first = await readNewest(master.ask, now, undefined);
  times.push(...spread(20_000, 10, now + 300_000));
  const second = await readNewest(master.ask, now + 300_000, first);
  expect(second.items.at(-1)?.text).toBe("line 20002");
  expect(second.isCut).toBe(true);
});

test("it keeps a bounded number of lines while it follows", async () => {
  const times: number[] = [];
  const master = masterWith(times);
  let read = await readNewest(master.ask, now, undefined);
  for (let turn = 0; turn < 4; turn++) {
    times.push(...spread(2_000, 0));
    read = await readNewest(master.ask, now, read);
  }
  expect([read.items.length, read.items.at(-1)?.text]).toEqual([5_000, "line 7999"]);
  expect(read.isCut).toBe(true);
});
