import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { silentLog } from "../../lib/log.ts";
import type { WorkerReport } from "../../protocol/messages.ts";
import type { JournalPosition } from "../../protocol/model/cluster.ts";
import { FileSpool, type FoundSpool, loadSpool } from "./spool.ts";

let folder: string;
let file: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "skein-spool-"));
  file = join(folder, "spool.skein");
});
afterEach(() => rm(folder, { recursive: true }));

/** The worker's journal position. */
let position: JournalPosition | null;
beforeEach(() => {
  position = null;
});

const nothing: FoundSpool = { journalId: null, position: null, reports: [] };
const report = (n: number, size = 10): WorkerReport => ({
  kind: "report",
  n,
  blocks: [{ job: n, bytes: new Uint8Array(size).fill(n) }],
  returned: [{ job: 1, first: n, count: 1, attempt: 1 }],
});
const open = (found = nothing): Promise<FileSpool> =>
  FileSpool.open({
    file,
    incarnation: "aa",
    journalId: () => "j",
    position: () => position,
    found,
    log: silentLog,
  });
const load = (): Promise<FoundSpool> => loadSpool(file, silentLog);

test("the facts beside a block outlast a restart", async () => {
  const facts = [{ task: 3, attempt: 1, use: { peakBytes: 2 ** 33 } }];
  const spool = await open();
  spool.append([{ ...report(1), blocks: [{ job: 1, bytes: new Uint8Array(1), facts }] }]);
  await spool.flushed();
  expect((await load()).reports[0]?.blocks[0]?.facts).toEqual(facts);
  await spool[Symbol.asyncDispose]();
});

test("what was appended is found after a restart, numbered anew", async () => {
  const spool = await open();
  spool.append([report(5), report(6)]);
  spool.append([report(7)]);
  await spool.flushed();
  const found = await load();
  expect(found).toEqual({
    journalId: "j",
    position: null,
    reports: [report(5), report(6), report(7)].map((one, i) => ({ ...one, n: i + 1 })),
  });
  await spool[Symbol.asyncDispose]();
});

test("a next incarnation takes over what it found, and adds to it", async () => {
  {
    await using spool = await open();
    spool.append([report(1)]);
  }
  {
    await using spool = await open(await load());
    spool.append([report(2)]);
  }
  expect((await load()).reports.map(({ n, blocks }) => [n, blocks[0]?.job])).toEqual([
    [1, 1],
    [2, 2],
  ]);
});

test("what is recorded is not found again", async () => {
  {
    await using spool = await open();
    spool.append([report(1), report(2)]);
    await spool.flushed();
    spool.recorded(2);
  }
  expect(await load()).toEqual(nothing);
});

test("a long recorded front is cut off, the rest stays", async () => {
  {
    await using spool = await open();
    for (let n = 1; n <= 20; n++) spool.append([report(n, 1024 * 1024)]);
    await spool.flushed();
    spool.recorded(18);
    await spool.flushed();
  }
  expect((await readFile(file)).length).toBeLessThan(3 * 1024 * 1024);
  expect((await load()).reports.map(({ blocks }) => blocks[0]?.job)).toEqual([19, 20]);
});

test("a file that is no spool is set aside, never deleted", async () => {
  await writeFile(file, "what is this?");
  expect(await load()).toEqual(nothing);
  const [aside] = await readdir(folder);
  expect(aside).toMatch(/damaged/);
});

test("no file is no problem", async () => {
  expect(await load()).toEqual(nothing);
});

test("it says what the worker had seen when it wrote the last report, also when its front was cut off", async () => {
  const at = (index: number) => ({ term: 2, incarnation: "m", index });
  {
    await using spool = await open();
    position = at(5);
    spool.append([report(1)]);
    await spool.flushed();
    position = at(9);
    spool.append([report(2, 17 * 1024 * 1024)]);
    await spool.flushed();
    expect((await load()).position).toEqual(at(9));
    position = at(12);
    spool.append([report(3)]);
    await spool.flushed();
    spool.recorded(2);
    await spool.flushed();
  }
  const found = await load();
  expect(found.position).toEqual(at(12));
  expect(found.reports.map(({ blocks }) => blocks[0]?.job)).toEqual([3]);
});

describe("after a crash", () => {
  const anySizes = fc.array(fc.nat(40), { minLength: 1, maxLength: 4 });

  /** Writes reports one at a time. Returns them, the file, and its length after each. */
  async function written(sizes: readonly number[]) {
    const reports = sizes.map((size, i) => report(i + 1, size));
    const ends: number[] = [];
    await using spool = await open();
    for (const one of reports) {
      position = { term: 1, index: one.n, incarnation: "m" };
      spool.append([one]);
      await spool.flushed();
      ends.push((await readFile(file)).length);
    }
    const upTo = (at: number) => reports.filter((_, i) => (ends[i] ?? 0) <= at);
    return { bytes: await readFile(file), upTo };
  }

  async function reportsIn(...pieces: Uint8Array[]): Promise<readonly WorkerReport[]> {
    await writeFile(file, Buffer.concat(pieces));
    return (await load()).reports;
  }

  test("a spool that is cut at any byte has exactly the reports before the cut", async () => {
    const property = fc.property(anySizes, async (sizes) => {
      const { bytes, upTo } = await written(sizes);
      for (let at = 0; at <= bytes.length; at++) {
        expect(await reportsIn(bytes.subarray(0, at))).toEqual(upTo(at));
      }
    });
    await fc.assert(property, { numRuns: 2 });
  });

  test("a flipped bit changes no report, and loses none before it", async () => {
    const { bytes, upTo } = await written([0, 30, 7]);
    const property = fc.property(fc.nat(bytes.length - 1), fc.nat(7), async (at, bit) => {
      const flipped = bytes.map((byte, i) => (i === at ? byte ^ (1 << bit) : byte));
      expect(await reportsIn(flipped)).toEqual(upTo(at));
    });
    await fc.assert(property, { numRuns: 300 });
  });

  test("garbage or zeros in place of the last writes lose no report before them", async () => {
    const { bytes, upTo } = await written([5, 30, 7]);
    // A file system may have made the file longer without having written its blocks.
    const zeros = fc.integer({ min: 1, max: 5_000 }).map((length) => new Uint8Array(length));
    const places = fc.oneof(fc.constantFrom(0, bytes.length), fc.nat(bytes.length));
    const tails = fc.oneof(zeros, fc.uint8Array({ minLength: 1, maxLength: 40 }));
    const property = fc.property(places, tails, async (at, tail) => {
      fc.pre(tail[0] !== bytes[at]);
      expect(await reportsIn(bytes.subarray(0, at), tail)).toEqual(upTo(at));
    });
    await fc.assert(property, { numRuns: 200 });
  });

  test("every unrecorded report is found, with the position of the last write", async () => {
    const steps = fc.array(fc.constantFrom("append", "record", "advance"), { maxLength: 10 });
    const property = fc.property(steps, async (all) => {
      let [appended, recorded] = [0, 0];
      let last: JournalPosition | null = (position = null);
      await using spool = await open();
      for (const [index, step] of all.entries()) {
        if (step === "advance") position = { term: 1, index, incarnation: "m" };
        else if (step === "record") spool.recorded((recorded = appended));
        else {
          spool.append([report(++appended)]);
          last = position;
        }
        await spool.flushed();
      }
      const found = await load();
      const jobs = Array.from({ length: appended - recorded }, (_, i) => recorded + i + 1);
      expect(found.reports.map(({ blocks }) => blocks[0]?.job)).toEqual(jobs);
      expect(found.position).toEqual(jobs.length > 0 ? last : null);
    });
    const examples: [("append" | "record" | "advance")[]][] = [
      [["append", "advance", "append", "record", "append"]],
    ];
    await fc.assert(property, { numRuns: 25, examples });
  });
});
