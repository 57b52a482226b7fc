import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { decode, encode } from "@msgpack/msgpack";
import { afterEach, beforeEach, expect, test } from "vitest";
import { WebSocket } from "ws";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type { MasterMessage, WorkerMessage } from "../../protocol/messages.ts";
import { encodeOutcomes, encodeStored, storedBit } from "../../protocol/outcome-block.ts";
import { sessionPath } from "../../protocol/messages.ts";
import { ownBearer, setBearer } from "../access/bearer.ts";
import type { WorkerConnection } from "./session-ports.ts";
import { serveSessions } from "./session-server.ts";
import type { WorkerSessions } from "./sessions.ts";
import { serveUpgrades } from "../access/sockets/upgrades.ts";

const received: WorkerMessage[] = [];
const told: MasterMessage[] = [];
/** The payloads that enough masters have, and the callers that wait for others. */
const secured = new Set<string>();
const securing: (() => void)[] = [];
let server: ReturnType<typeof createServer>;
let stop: () => void;
let worker: WebSocket;
let sent: number;
let connection: WorkerConnection;

beforeEach(async () => {
  received.length = told.length = securing.length = sent = 0;
  secured.clear();
  server = createServer();
  // These tests do not cover how sessions handle a message.
  const sessions = {
    invalid() {},
    opened: (opened: WorkerConnection) => (connection = opened),
    heard() {},
    rests: () => false,
    received: (_wire: unknown, message: WorkerMessage) => received.push(message),
    closed() {},
  } as unknown as WorkerSessions;
  const checkAuth = (request: IncomingMessage): undefined => {
    setBearer(request, ownBearer);
  };
  const copies = {
    areSecure: (hashes: readonly string[]) => hashes.every((hash) => secured.has(hash)),
    secure: () => new Promise<void>((resolve) => void securing.push(resolve)),
  };
  const serve = serveSessions({
    sessions,
    clock: systemClock,
    log: silentLog,
    copies,
    parsedBytesMax: 2 ** 27,
  });
  stop = serveUpgrades({ server, checkAuth, paths: { [sessionPath]: serve } });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  worker = new WebSocket(`ws://127.0.0.1:${port}${sessionPath}`);
  worker.on("message", (data: Buffer) => {
    told.push(...(decode(data) as [number, number, MasterMessage[]])[2]);
  });
  await once(worker, "open");
});
afterEach(() => {
  stop();
  server.close();
});

function say(...messages: object[]): void {
  worker.send(encode([++sent, 0, messages]));
}

function report(n: number, reason: number): object {
  const item = { task: 0, attempt: 1, code: reason, micros: 1, logBytes: 0 };
  const bytes = encodeOutcomes([{ ...item, value: new Uint8Array() }]);
  return { kind: "report", n, blocks: [{ job: 1, bytes }], returned: [] };
}

test("a report that only a newer master takes is refused in words, and none behind it is taken", async () => {
  say(report(1, 0));
  say(report(2, 60));
  say(report(3, 0));
  await once(worker, "close");
  expect(received).toMatchObject([{ kind: "report", n: 1 }]);
  const message = "This master cannot accept the worker's message: unknown end reason 60.";
  expect(told).toEqual([{ kind: "refuse", code: "protocol_version", message }]);
});

test("`recorded` shares the frame of the next message, and goes alone if none follows", async () => {
  const recorded = (n: number): MasterMessage => ({ kind: "recorded", term: 1, n, index: n });
  const recall: MasterMessage = { kind: "recall", term: 1, job: 1, count: 1 };
  connection.send([recorded(1)], 60_000);
  await new Promise((resolve) => process.nextTick(resolve));
  connection.send([recall]);
  const frames: unknown[] = [];
  worker.on("message", (data: Buffer) => frames.push((decode(data) as unknown[])[2]));
  await expect.poll(() => frames).toContainEqual([recorded(1), recall]);
  for (const n of [2, 3]) {
    connection.send([recorded(n)], 2);
    await expect.poll(() => frames).toContainEqual([recorded(n)]);
  }
  connection.send([recorded(4)], 60_000);
  connection.send([recorded(5)], 2);
  connection.send([recorded(6)], 60_000);
  await expect.poll(() => frames).toContainEqual([4, 5, 6].map(recorded));
});

test("what is malformed is refused as such", async () => {
  say({ kind: "report", n: -1, blocks: [], returned: [] });
  await once(worker, "close");
  expect(told).toMatchObject([{ kind: "refuse", code: "bad_request" }]);
});

test.each([
  ["announces a huge array", Buffer.from([0xdd, 1, 0xff, 0xff, 0xff])],
  ["has millions of empty maps", Buffer.from(`\xdd\0\x40\0\0${"\x80".repeat(2 ** 22)}`, "latin1")],
  ["has maps with numbers as keys", encode(Array(20_000).fill({ 1000: 0 }))],
])("a frame that %s is refused before it is decoded", async (_, frame) => {
  worker.send(frame);
  await once(worker, "close");
  expect(told).toMatchObject([{ kind: "refuse", message: expect.stringMatching(/many values/) }]);
});

test("words that are too long are cut, and cut no session", async () => {
  const load = { slotsBusy: 0, slots: 1, spoolBytes: 0, memoryFreeMiB: 1, diskFreeBytes: 1 };
  const task = { job: 1, task: 0, attempt: 1, percent: 5, message: "x".repeat(20_000) };
  say({ kind: "progress", started: [], tasks: [task], load });
  say({ kind: "goodbye", reason: "y".repeat(2_000) });
  await expect.poll(() => received.length).toBe(2);
  const [progress, goodbye] = received;
  expect(progress?.kind === "progress" && progress.tasks[0]?.message).toHaveLength(
    limits.errorBytesMax,
  );
  expect(goodbye?.kind === "goodbye" && goodbye.reason).toMatch(/^y{511}…$/);
});

test("a stored result waits until enough masters have it, and what comes behind it waits too", async () => {
  const hash = "a".repeat(64);
  const value = encodeStored({ hash, size: 100_000, encoding: "json" });
  const item = { task: 0, attempt: 1, code: storedBit, micros: 1, logBytes: 0, value };
  const stored = { job: 1, bytes: encodeOutcomes([item]) };
  say(report(1, 0));
  say({ kind: "report", n: 2, blocks: [stored], returned: [] }, report(3, 0));
  say(report(4, 0));
  const numbers = () => received.map((message) => message.kind === "report" && message.n);
  await expect.poll(() => securing.length).toBe(1);
  expect(numbers()).toEqual([1]);
  securing[0]?.();
  await expect.poll(numbers).toEqual([1, 2, 3, 4]);
});
