// Downloads from sources that fail in every way.

import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { download, type Source } from "./download.ts";

const bytes = Buffer.from(Array.from({ length: 100 }, (_, i) => i));
const blob = { hash: hash("sha256", bytes), size: bytes.length };
const flipped = Buffer.from(bytes).fill(255, 3, 4);

function source(id: string, { has = bytes, upTo = Infinity, dies = false } = {}) {
  const self = {
    id,
    starts: [] as number[],
    isBlamed: false,
    damaged: () => (self.isBlamed = true),
    open: async ({ start, end }: { start: number; end: number }) => {
      self.starts.push(start);
      return (async function* () {
        for (let at = start; at < Math.min(end, upTo); at += 10) yield has.subarray(at, at + 10);
        if (dies) throw new Error("reset");
      })();
    },
  };
  return self;
}

async function read(sources: () => Source[], more: object = {}) {
  const pieces: Uint8Array[] = [];
  const { signal } = new AbortController();
  const usual = { range: { start: 0, end: 100 }, silenceMsMax: 0, away: () => new Error("away") };
  try {
    for await (const piece of download(blob, { ...usual, signal, sources, ...more }))
      pieces.push(piece);
    return { got: Buffer.concat(pieces) };
  } catch (error) {
    return { got: Buffer.concat(pieces), error: String(error) };
  }
}

test("a download goes on at the same byte after a source has died or ended early", async () => {
  const all = [source("a", { upTo: 30, dies: true }), source("b", { upTo: 90 }), source("c")];
  expect(await read(() => all)).toEqual({ got: bytes });
  expect(all.map(({ starts }) => starts)).toEqual([[0], [30], [90]]);
});

test("wrong bytes never arrive completely, and their sender is blamed", async () => {
  const liar = source("w1", { has: flipped });
  const { got, error } = await read(() => [liar, source("w2")]);
  expect([got.length, liar.isBlamed]).toEqual([90, true]);
  expect(error).toContain("on w1 is corrupt");
});

test("nobody is blamed if two sources have contributed to wrong bytes", async () => {
  const all = [source("w1", { has: flipped, upTo: 50 }), source("w2")];
  expect((await read(() => all)).error).toContain("w1 or w2");
  expect(all.filter(({ isBlamed }) => isBlamed)).toEqual([]);
});

test("bytes beyond the range are not passed on", async () => {
  const answer = await read(() => [source("a")], { range: { start: 20, end: 35 } });
  expect(answer).toEqual({ got: bytes.subarray(20, 30), error: "Error: away" });
});

test("a download waits for a holder that restarts, but not for a reader that has left", async () => {
  let polls = 0;
  const patient = { silenceMsMax: Infinity };
  expect(await read(() => (polls++ < 1 ? [] : [source("a")]), patient)).toEqual({ got: bytes });
  const signal = AbortSignal.abort(new Error("left"));
  expect((await read(() => [], { ...patient, signal })).error).toBe("Error: left");
});
