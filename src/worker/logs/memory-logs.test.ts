import { crc32 } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import { decodePieces, type LogPiece, pieceFlags } from "../../protocol/log-push.ts";
import { LogRecordReader } from "../../protocol/log-record.ts";
import type { LogFilePart } from "./log-reader.ts";
import { MemoryLogs } from "./memory-logs.ts";

const address = { job: "0123456789abcdef", task: 0, attempt: 1 };

function begin() {
  const world = {
    isUp: true,
    failures: 0,
    isHeld: true,
    stored: [] as LogPiece[],
    bodies: [] as number[],
  };
  const logs = new MemoryLogs({
    workerId: "w",
    clock: new HandClock(1_700_000_000_000),
    log: silentLog,
    masters: () => [],
    isHeld: () => world.isHeld,
    push: {
      async push(_url, body) {
        if (!world.isUp || world.failures-- > 0) return { kind: "later", afterMs: 0 };
        world.bodies.push(body.length);
        world.stored.push(...decodePieces(body, crc32));
        return { kind: "stored", afterMs: 0 };
      },
    },
  });
  const log = logs.of(address);
  const parts: LogFilePart[] = [];
  return Object.assign(world, {
    parts,
    print: (text: string) => logs.print(log, { stream: "stdout", bytes: Buffer.from(text) }),
    emit: (bytes: Uint8Array) => logs.print(log, { stream: "emitted", bytes }),
    end() {
      logs.ended(address.job, 0, 1);
      world.isHeld = false;
    },
    flush: (ms = 60_000) => logs.flush(["leader"], ms),
    follow: () =>
      logs.read(
        { ...address, stream: "both", from: 0, follow: true },
        (part) => void parts.push(part),
      ),
  });
}

function textOf(all: readonly { readonly bytes: Uint8Array }[]): string {
  const records = new LogRecordReader().push(Buffer.concat(all.map(({ bytes }) => bytes)));
  return Buffer.concat(records.map(({ bytes }) => bytes)).toString();
}

test("a follower and the masters get every line once, also across an outage", async () => {
  const world = begin();
  world.print("one\n");
  world.follow();
  world.isUp = false;
  await world.flush(1);
  world.print("two\n");
  world.end();
  world.isUp = true;
  await world.flush();
  await expect.poll(() => world.parts.at(-1)?.end).toBe(true);
  expect([textOf(world.parts), world.parts.at(-1)?.problem]).toEqual(["one\ntwo\n", undefined]);
  expect([textOf(world.stored), world.stored.at(-1)?.flags]).toEqual([
    "one\ntwo\n",
    pieceFlags.ends,
  ]);
});

test("the last push is retried, because a router may choose a master that has stopped", async () => {
  const world = begin();
  world.print("last\n");
  world.end();
  world.failures = 1;
  await world.flush();
  expect(textOf(world.stored)).toBe("last\n");
});

test.each([
  // The overhead of the records counts too.
  [0.99, true],
  [1, false],
])("output of %d times hostedLogBytesMax is kept whole: %s", async (share, isWhole) => {
  const world = begin();
  const text = "x".repeat(share * limits.hostedLogBytesMax);
  world.print(text);
  world.end();
  await world.flush();
  expect(world.stored[0]?.from === 0).toBe(isWhole);
  world.follow();
  await expect.poll(() => world.parts.at(-1)?.end).toBe(true);
  expect(world.parts.at(-1)?.problem === undefined).toBe(isWhole);
});

test("a flood keeps only its newest output, and neither the masters nor a reader miss the gap", async () => {
  const world = begin();
  world.print(`${"x".repeat(3 * limits.hostedLogBytesMax)}\n`);
  world.print("last\n");
  world.end();
  await world.flush();
  const pushed = world.stored.reduce((sum, { bytes }) => sum + bytes.length, 0);
  expect(pushed).toBeLessThanOrEqual(limits.hostedLogBytesMax);
  expect(Math.max(...world.bodies)).toBeLessThanOrEqual(limits.logPushBytesMax);
  expect(world.stored[0]?.from).toBeGreaterThan(limits.hostedLogBytesMax);
  expect(textOf(world.stored).slice(-7)).toBe("x\nlast\n");
  world.follow();
  expect(world.parts).toMatchObject([{ end: true, problem: expect.stringContaining("newest") }]);
});

test.each([5, 7])(
  "%i MiB of values wait for their push up to a limit, and are then freed",
  async (count) => {
    const { hostedUnpushedBytesMax, emitBytesMax } = limits;
    Object.assign(limits, { hostedUnpushedBytesMax: 6 * emitBytesMax });
    onTestFinished(() => void Object.assign(limits, { hostedUnpushedBytesMax }));
    const world = begin();
    for (let i = 0; i < count; i++) world.emit(new Uint8Array(emitBytesMax));
    await world.flush();
    expect(world.stored[0]?.from === 0).toBe(count < 6);
    world.follow();
    expect(world.parts).toMatchObject([{ end: true, problem: expect.stringContaining("newest") }]);
  },
);
