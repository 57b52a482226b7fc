import { mkdtempSync, readdirSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { DatabaseSync } from "node:sqlite";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import {
  encodePiece,
  encodePieces,
  pieceFlags,
  uncheckedPieces,
} from "../../../protocol/log-push.ts";
import { encodeLogRecord, encodeLogTime } from "../../../protocol/log-record.ts";
import { silentLog } from "../../../lib/log.ts";
import { jobLines } from "./job-lines.ts";
import { merge } from "./merged-lines.ts";
import type { LinesQuery } from "./log-calls.ts";
import { openLogStore } from "./log-store.ts";
import { LogSegments } from "./log-segments.ts";

const job = "0123456789abcdef";
let dir: string;
let segments: LogSegments;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "skein-segments-"));
  segments = new LogSegments(dir, 1 << 18);
});
afterEach(() => {
  segments.close();
  rmSync(dir, { recursive: true, force: true });
});

interface Said {
  readonly task?: number;
  readonly from?: number;
  readonly at?: number;
  readonly flags?: number;
}

const stdout = (text: string) => Buffer.from(encodeLogRecord("stdout", Buffer.from(text)));

function piece(bytes: Uint8Array, { task = 0, from = 0, at = 1_000, flags = 0 }: Said = {}) {
  return encodePiece({ job, task, attempt: 1, from, at, flags, bytes }, crc32);
}

const read = (from = 0, task = 0) => segments.read({ job, task, attempt: 1, from });

const everything: LinesQuery = {
  job,
  after: null,
  since: 0,
  grep: "",
  stream: "both",
  limit: 1_000,
  pieceIds: { after: 0, upTo: null },
};

/** Damages the piece that starts at this position. */
function rot(start: number): void {
  segments.close();
  let changed = 0;
  for (const name of readdirSync(dir).filter((one) => one.endsWith(".db"))) {
    const db = new DatabaseSync(join(dir, name));
    const rows = db.prepare("SELECT id, bytes FROM pieces WHERE start = ?").all(start);
    for (const { id, bytes } of rows as unknown as { id: number; bytes: Uint8Array }[]) {
      bytes[bytes.length - 2] = (bytes.at(-2) ?? 0) ^ 1;
      db.prepare("UPDATE pieces SET bytes = ? WHERE id = ?").run(bytes, id);
      changed++;
    }
    const bundles = db.prepare("SELECT number, bytes FROM bundles").all();
    for (const { number, bytes } of bundles as unknown as { number: number; bytes: Uint8Array }[]) {
      for (const found of uncheckedPieces(bytes)) {
        if (found.from !== start) continue;
        found.bytes[found.bytes.length - 2] = (found.bytes.at(-2) ?? 0) ^ 1;
        db.prepare("UPDATE bundles SET bytes = ? WHERE number = ?").run(bytes, number);
        changed++;
      }
    }
    db.close();
  }
  expect(changed).toBe(1);
  segments = new LogSegments(dir, 1 << 18);
}

function pages(query: LinesQuery): string[] {
  const found: string[] = [];
  for (let after = query.after; ;) {
    const page = jobLines(segments, { ...query, after });
    found.push(...page.lines.map(({ text }) => text));
    if (page.upTo === null) return found;
    after = page.upTo;
  }
}

describe("pieces of a log", () => {
  const [a, b, c] = [stdout("one\n"), stdout("two\n"), stdout("three\n")];
  const whole = Buffer.concat([a, b, c]);

  test("make one log, whatever the order they come in, and how often", () => {
    const at = [0, a.length, a.length + b.length];
    for (const [i, bytes] of [
      [2, c],
      [0, a],
      [2, c],
      [1, b],
      [0, a],
    ] as const) {
      segments.add(piece(bytes, { from: at[i] ?? 0, flags: i === 2 ? 1 : 0 }), 1);
    }
    expect(Buffer.from(read()?.bytes ?? [])).toEqual(whole);
    expect(segments.extent({ job, task: 0, attempt: 1 })).toEqual({
      whole: whole.length,
      end: whole.length,
    });
    expect(Buffer.from(read(a.length + 2)?.bytes ?? [])).toEqual(whole.subarray(a.length + 2));
  });

  test("with a hole between them are read up to it, and from behind it", () => {
    segments.add(piece(a), 1);
    segments.add(piece(c, { from: a.length + b.length }), 1);
    expect(read()).toMatchObject({ offset: 0, end: null });
    expect(read()?.bytes).toHaveLength(a.length);
    expect(read(a.length)).toMatchObject({ offset: a.length + b.length });
    expect(segments.extent({ job, task: 0, attempt: 1 }).whole).toBe(a.length);
    expect(read(whole.length)).toBeNull();
  });

  test("that were cut otherwise the second time are the same log", () => {
    segments.add(piece(a), 1);
    segments.add(piece(b, { from: a.length }), 1);
    segments.add(piece(whole, { flags: 3 }), 1);
    expect(Buffer.from(read()?.bytes ?? [])).toEqual(whole);
    expect(segments.add(piece(whole, { flags: 3 }), 1)).toBe(0);
  });

  test("that come after the log had ended go on with it", () => {
    const ends = pieceFlags.ends;
    segments.add(piece(a), 1);
    segments.add(piece(Buffer.alloc(0), { from: a.length, flags: ends }), 1);
    segments.add(piece(b, { from: a.length, flags: ends }), 1);
    expect(Buffer.from(read()?.bytes ?? [])).toEqual(Buffer.concat([a, b]));
    expect(read()?.end).toBe(a.length + b.length);
  });

  test("of which a bit has changed are a hole, and the others are there", () => {
    segments.add(piece(a), 1);
    segments.add(piece(stdout("to be changed\n"), { from: a.length }), 1);
    rot(a.length);
    expect(read()?.bytes).toHaveLength(a.length);
    expect(read(a.length)).toBeNull();
  });

  test("that are no pieces are refused, and nothing of their body is kept", () => {
    const bad = piece(b, { task: 1 });
    bad[bad.length - 1] = 0x7a;
    expect(() => segments.add(Buffer.concat([piece(a), bad]), 1)).toThrow("CRC");
    expect(read()).toBeNull();
  });
});

describe("segments", () => {
  const much = stdout("x".repeat(200_000));

  test("are begun anew when one is full, leave the oldest first, and are found again", () => {
    for (let task = 0; task < 6; task++) segments.add(piece(much, { task }), 1_000 + task);
    const before = segments.all.length;
    expect(before).toBeGreaterThan(2);
    segments.close();
    segments = new LogSegments(dir, 1 << 18);
    expect(segments.all).toHaveLength(before);
    expect(read(0, 5)?.bytes).toHaveLength(much.length);
    const { segments: gone } = segments.prune({ before: 0, bytesMax: segments.bytes - 1 });
    expect(gone).toBe(1);
    expect(read(0, 0)).toBeNull();
    expect(read(0, 5)?.bytes).toHaveLength(much.length);
    segments.prune({ before: 2_000, bytesMax: Infinity });
    expect(read(0, 5)).toBeNull();
    segments.add(piece(much), 3_000);
    expect(read()?.bytes).toHaveLength(much.length);
  });

  test.runIf(process.platform === "linux")("that are removed do not stay open", async () => {
    const removedAndOpen = () =>
      readdirSync("/proc/self/fd").filter((fd) => {
        try {
          const file = readlinkSync(`/proc/self/fd/${fd}`);
          return file.startsWith(dir) && file.endsWith("(deleted)");
        } catch {
          return false; // The listing's own descriptor is closed by now.
        }
      });
    for (let task = 0; task < 6; task++) segments.add(piece(much, { task }), 1_000);
    expect(segments.prune({ before: 0, bytesMax: 0 }).segments).toBeGreaterThan(1);
    await expect.poll(removedAndOpen, { timeout: 5_000 }).toEqual([]);
  });

  test("that are damaged are set aside, and the others are read", () => {
    segments.add(piece(much), 1);
    segments.close();
    writeFileSync(join(dir, "00000002.db"), "no database at all, but long enough ".repeat(500));
    segments = new LogSegments(dir, 1 << 18);
    expect(segments.damaged).toHaveLength(1);
    expect(readdirSync(dir)).toContain("00000002.db.damaged");
    expect(read()?.bytes).toHaveLength(much.length);
  });
});

describe("the logs of many small jobs", () => {
  const idOf = (n: number) => n.toString(16).padStart(16, "0");
  const linesOf = (n: number, after = 0) =>
    jobLines(segments, { ...everything, job: idOf(n), pieceIds: { after, upTo: null } }).lines.map(
      ({ text }) => text,
    );

  function push(first: number, count: number): void {
    const pieces = Array.from({ length: count }, (_, i) => {
      const bytes = stdout(`line of ${first + i}\n`);
      return {
        job: idOf(first + i),
        task: 0,
        attempt: 1,
        from: 0,
        at: 1,
        flags: pieceFlags.ends,
        bytes,
      };
    });
    segments.add(encodePieces(pieces, crc32), 1);
  }

  test("are found in full segments and in the last, also after a restart", () => {
    for (let first = 0; first < 4_000; first += 500) push(first, 500);
    expect(segments.all.length).toBeGreaterThan(1);
    const some = [0, 777, 2_500, 3_999];
    const wanted = [...some.map((n) => [`line of ${n}`]), []];
    expect([...some, 4_000].map((n) => linesOf(n))).toEqual(wanted);
    const { newest } = segments;
    segments.close();
    segments = new LogSegments(dir, 1 << 18);
    expect([...some, 4_000].map((n) => linesOf(n))).toEqual(wanted);
    expect(segments.newest).toBe(newest);
    segments.prune({ before: 0, bytesMax: 0 });
    expect([linesOf(0), linesOf(3_999)]).toEqual([[], ["line of 3999"]]);
  });

  test("reach a follower once, although they are pushed twice", () => {
    expect(linesOf(5)).toEqual([]);
    push(0, 10);
    const seen = segments.newest;
    expect(linesOf(5)).toEqual(["line of 5"]);
    push(0, 20);
    expect([linesOf(5), linesOf(5, seen), linesOf(15, seen)]).toEqual([
      ["line of 5"],
      [],
      ["line of 15"],
    ]);
  });

  test("go into a new segment after one of 0.6.0, which is still read", () => {
    segments.add(piece(stdout("old\n"), { task: 1 }), 1);
    segments.close();
    const db = new DatabaseSync(join(dir, "00000001.db"));
    db.exec("DROP TABLE bundles; DROP TABLE buckets");
    db.close();
    segments = new LogSegments(dir, 1 << 18);
    push(0, 1);
    expect([pages(everything), linesOf(0), segments.all.length]).toEqual([
      ["old"],
      ["line of 0"],
      2,
    ]);
  });
});

describe("lines of a job", () => {
  const mark = (at: number) => Buffer.from(encodeLogTime(at));

  test("come by time, in pages, whatever the size of a page", () => {
    for (let task = 0; task < 20; task++) {
      const at = 1_000 + ((task * 7) % 20);
      const bytes = Buffer.concat([mark(at), stdout(`${at} a\n${at} b\n`)]);
      segments.add(piece(bytes, { task, at }), 1);
    }
    const all = pages(everything);
    expect(all).toHaveLength(40);
    expect(all).toEqual(all.toSorted());
    for (const limit of [1, 3, 39]) expect(pages({ ...everything, limit })).toEqual(all);
  });

  test("that begin in one piece and end in another are one line, found by what is in both", () => {
    const [a, b] = [stdout("first\nto be con"), stdout("tinued\nlast\n")];
    segments.add(piece(a), 1);
    segments.add(piece(b, { from: a.length, at: 2_000, flags: 4 }), 1);
    expect(pages(everything)).toEqual(["first", "to be continued", "last"]);
    expect(pages({ ...everything, grep: "be continued" })).toEqual(["to be continued"]);
  });

  test("are there once when a worker that started again pushes them cut otherwise", () => {
    const texts = ["a\n", "b\nhalf a", " line\n", "d\n"];
    const parts = texts.map((text, i) => Buffer.concat([mark(1_000 * (i + 1)), stdout(text)]));
    const [a, b, c] = parts.map(({ length }) => length) as [number, number, number];
    const again = Buffer.concat(parts);
    const cut = (from: number, to: number) => again.subarray(from, to);
    segments.add(piece(cut(0, a)), 1);
    segments.add(piece(cut(a, a + b), { from: a, at: 2_000 }), 1);
    const flags = pieceFlags.again | pieceFlags.ends;
    segments.add(piece(again, { flags }), 1);
    expect(pages(everything)).toEqual(["a", "b", "half a line", "d"]);
    // For another task, only the middle of the log is stored.
    const from = a + b;
    const half = { task: 1, from, at: 3_000, flags: pieceFlags.midStdout };
    segments.add(piece(cut(from, from + c), half), 1);
    segments.add(piece(again, { task: 1, flags }), 1);
    expect(pages(everything).toSorted()).toEqual([
      "a",
      "a",
      "b",
      "b",
      "d",
      "d",
      "half a line",
      "half a line",
    ]);
    expect(Buffer.from(read(0, 1)?.bytes ?? [])).toEqual(again);
    expect(segments.extent({ job, task: 1, attempt: 1 }).end).toBe(again.length);
  });

  test("of which a bit has changed are named, and all others are there", () => {
    segments.close();
    segments = new LogSegments(dir, 1 << 26); // One segment holds all pieces.
    const one = stdout("a line\n");
    const { length } = one;
    const pieces = Array.from({ length: 600 }, (_, n) =>
      piece(one, { from: n * length, at: 1_000 + n }),
    );
    segments.add(Buffer.concat(pieces), 1);
    rot(30 * length);
    expect(pages(everything)).toHaveLength(599);
    rot(500 * length); // This one is not in a bundle.
    const { damaged } = jobLines(segments, everything);
    expect(damaged).toEqual(
      [30, 500].map((n) => ({ task: 0, attempt: 1, from: n * length, length })),
    );
  });

  test("are those since a time", () => {
    const bytes = Buffer.concat([mark(1_000), stdout("early\n"), mark(5_000), stdout("late\n")]);
    segments.add(piece(bytes), 1);
    expect(pages({ ...everything, since: 5_000 })).toEqual(["late"]);
  });

  test("of bytes that are no text, and of a megabyte, are lines", () => {
    const long = "y".repeat(1_200_000);
    let from = 0;
    for (let at = 0; at < long.length; at += 60_000) {
      const bytes = stdout(long.slice(at, at + 60_000));
      segments.add(piece(bytes, { from, flags: from > 0 ? 4 : 0 }), 1);
      from += bytes.length;
    }
    const binary = Buffer.from(encodeLogRecord("stdout", Buffer.from([0xff, 0x00, 0xfe, 0x0a])));
    segments.add(piece(binary, { task: 1 }), 1);
    const found = pages(everything);
    expect(found[0]?.length).toBeGreaterThanOrEqual(1 << 20);
    expect(found.at(-1)).toBe("\ufffd\u0000\ufffd");
  });

  test("of two masters are there once, and none is passed over", () => {
    const line = (at: number) => ({
      place: [at, 0, 1, 0, 0] as const,
      at,
      stream: "stdout" as const,
      text: String(at),
    });
    type Merged = ReturnType<typeof merge>;
    const first: Merged = { lines: [line(1), line(2), line(5)], upTo: [5, 0, 1, 0, 0] };
    const second: Merged = { lines: [line(2), line(3), line(6), line(7)], upTo: null };
    const merged = merge([first, second], 10);
    expect(merged.lines.map(({ at }) => at)).toEqual([1, 2, 3, 5]);
    expect(merged.upTo).toEqual([5, 0, 1, 0, 0]);
    expect(merge([first, second], 2)).toMatchObject({ upTo: [2, 0, 1, 0, 0] });
    expect(merge([second], 10)).toMatchObject({ upTo: null });
  });
});

test("the store answers from its thread, and refuses what is no body", async () => {
  await using store = await openLogStore({ dir: join(dir, "own"), log: silentLog });
  expect(await store.add(piece(stdout("x\n")))).toEqual({ pieces: 1 });
  expect((await store.read({ job, task: 0, attempt: 1, from: 0 }))?.bytes).toHaveLength(7);
  await expect(store.add(Buffer.from("nonsense"))).rejects.toMatchObject({ code: "invalid" });
  expect(store.waitingBytes).toBe(0);
});

describe("the log of a replica", () => {
  const mib = 2 ** 20;
  const bytes = Buffer.concat(Array.from({ length: 16 }, () => stdout(`${"x".repeat(65_530)}\n`)));

  test("keeps its newest 64 MiB at any position, says so, and leaves other logs alone", () => {
    segments.close();
    segments = new LogSegments(dir, 48 * mib);
    segments.add(piece(stdout("mine\n"), { task: 1 }), 1);
    const first = 2 ** 40;
    for (let i = 0; i < 160; i++) {
      segments.add(piece(bytes, { from: first + i * mib, flags: pieceFlags.rolls }), 1);
    }
    expect(segments.bytes).toBeLessThan(90 * mib);
    expect(read()).toMatchObject({ offset: first + 96 * mib, isAfterGap: true });
    expect(read(0, 1)?.bytes).toHaveLength(10);
    const texts = jobLines(segments, { ...everything, limit: 2 }).lines.map(({ text }) =>
      text.slice(0, 34),
    );
    expect(texts).toEqual(["[skein] earlier output was dropped", "x".repeat(34)]);
  });

  test("is the only kind that may have such positions", () => {
    expect(() => segments.add(piece(bytes, { from: 2 ** 40 }), 1)).toThrow("invalid position");
  });
});

test("a quiet cluster's logs expire by the day, although no segment ever fills", () => {
  const day = 86_400_000;
  for (let task = 0; task < 10; task++) {
    segments.add(piece(Buffer.from("a line"), { task }), (task + 1) * day);
  }
  segments.prune({ before: 3.5 * day, bytesMax: Infinity });
  expect([2, 3].map((task) => read(0, task) !== null)).toEqual([false, true]);
});
