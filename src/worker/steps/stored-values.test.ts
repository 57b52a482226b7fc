import { expect, test } from "vitest";
import { StoredValues } from "./stored-values.ts";
import { ValueCache } from "./value-cache.ts";

const lineOf = (n: number, size = 1_000) =>
  `@${JSON.stringify({ stored: { hash: `${n}`, size } })}`;
const linesOf = (count: number, size?: number) =>
  Array.from({ length: count }, (_, n) => lineOf(n, size));

/** The JSON of each value is its hash. `requests` has the number of values that each request has asked for. */
function attempt(cache = new ValueCache(), isOnDisk = (_hash: string) => true) {
  const requests: number[] = [];
  const values = new StoredValues(cache, {
    one: async ({ hash }) => (requests.push(1), hash),
    async many(payloads) {
      requests.push(payloads.length);
      const found = payloads.map(({ hash }) => hash).filter(isOnDisk);
      return new Map(found.map((hash) => [hash, hash]));
    },
  });
  const replay = async (lines: readonly string[]) => {
    for (const [n, line] of lines.entries())
      expect(await values.load(line, lines.slice(n + 1))).toBe(`${n}`);
    return requests;
  };
  return { values, requests, replay };
}

test("a value that the attempt has just stored is not downloaded", async () => {
  const { values, requests } = attempt();
  values.noteWritten(lineOf(7), "written");
  expect([await values.load(lineOf(7)), requests]).toEqual(["written", []]);
});

test("a replay downloads small values in shared requests of a bounded size, and large ones alone", async () => {
  expect(await attempt().replay(linesOf(250))).toEqual([100, 100, 50]);
  expect(await attempt().replay(linesOf(12, 60_000))).toEqual([8, 4]);
  expect(await attempt().replay(linesOf(3, 70_000))).toEqual([1, 1, 1]);
});

test("a value that a shared request omits is downloaded alone, and is not asked for again", async () => {
  const { replay } = attempt(undefined, (hash) => hash === "2");
  expect(await replay(linesOf(4))).toEqual([4, 1, 1, 1]);
});

test("the next replay in a process downloads only the values that its cache has no room for", async () => {
  const cache = new ValueCache(2_000);
  const lines = linesOf(10, 70_000);
  expect(await attempt(cache).replay(lines)).toHaveLength(10);
  expect(await attempt(cache).replay(lines)).toHaveLength(3);
  expect(await attempt(cache).replay(lines)).toHaveLength(3);
});

test("idle values leave a full cache, and make room for others", async () => {
  const cache = new ValueCache(300, 1);
  await cache.load("old", async () => "1");
  let downloads = 0;
  const isCached = async () => {
    const before = downloads;
    await cache.load("new", async () => `${++downloads}`);
    await cache.load("new", async () => `${++downloads}`);
    return downloads - before < 2;
  };
  await expect.poll(isCached).toBe(true);
});
