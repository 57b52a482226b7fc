// The stream of a task between the leader and its readers. The test plays the worker, and stores its logs.

import type { Socket } from "node:net";
import { crc32 } from "node:zlib";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { MessageReader } from "../src/client/message-reader.ts";
import { manifestOf } from "../src/core/apps/apps.fixture.ts";
import { pollMs } from "../src/master/api/logs/stream-sender.ts";
import { createProducer, type StreamItem } from "../src/producer/index.ts";
import { pulseMs } from "../src/protocol/headers/own-headers.ts";
import { limits } from "../src/protocol/limits.ts";
import { encodePiece, pieceFlags } from "../src/protocol/log-push.ts";
import { encodeLogEmitted, encodeLogRecord } from "../src/protocol/log-record.ts";
import { endReasons } from "../src/protocol/model.ts";
import { propose } from "../src/master/deciding/loop/propose.ts";
import { ApiWorld, settled, token, type Asked } from "../src/master/api/api-world.fixture.ts";
import { enqueue } from "../src/master/api/tokens/app-role.fixture.ts";
import { holder, waiting } from "../src/master/api/tokens/holders.fixture.ts";
import { AttemptLog } from "../src/worker/logs/attempt-log.ts";

let world: ApiWorld;
let worker: number;
let job: string;

const manifest = manifestOf(["chat"]);
const path = "/v1/tasks/chat/jobs/7/stream";

beforeEach(async () => {
  world = await ApiWorld.open();
  worker = await world.register("w1", undefined, manifest);
  job = await enqueue(world, { task: "chat", id: "7" });
  await settled();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

/** Each text is a step's name, a newline and JSON. */
function recordsOf(...texts: string[]): Buffer {
  return Buffer.concat(texts.flatMap((text) => encodeLogEmitted(1_000, Buffer.from(text))));
}

function push(bytes: Uint8Array, { attempt = 1, from = 0, isLast = true } = {}) {
  const piece = { job, task: 0, attempt, from, at: 1_000, bytes };
  return world.logs.add(encodePiece({ ...piece, flags: isLast ? pieceFlags.ends : 0 }, crc32));
}

/** Ends an attempt that has emitted these. */
async function run(texts: string[], { attempt = 1, code = 0, more = 0 } = {}): Promise<void> {
  const logBytes = Buffer.byteLength(texts.join("")) + more;
  await world.report(worker, job, [{ attempt, code, logBytes, value: Buffer.from("{}") }]);
  await settled();
}

async function loseWorker(): Promise<void> {
  const how = {
    incarnation: "a".repeat(16),
    reason: "gone",
    gone: false,
    silent: false,
    started: [],
  };
  await propose(world.master, { kind: "loseWorker", worker, ...how });
}

async function read(to = path, asked: Asked = {}) {
  const { bytes, headers } = await world.get(to, asked);
  const events = [
    ...new MessageReader<{ event: string; id: string; data: StreamItem }>().push(bytes),
  ];
  const items = events.map(({ data }) => data).filter(({ kind }) => kind);
  return { headers, events, items, brief: items.map(briefOf) };
}

function briefOf(item: StreamItem): string {
  if (item.kind === "gap") return "gap";
  return item.kind === "reset"
    ? `reset ${item.step}`
    : `${item.step}=${JSON.stringify(item.value)}`;
}

test("a producer gets the values and no output, and Last-Event-ID resumes after any event", async () => {
  const texts = ['a\n"one"', "\n2", 'ü\n{"x":\n3}'];
  await push(
    Buffer.concat([encodeLogRecord("stdout", Buffer.from("secret\n")), recordsOf(...texts)]),
  );
  await run(texts, { more: 7 });
  const producer = await holder(world, "producer", "web");
  const { headers, events, brief } = await read(path, producer);
  expect(brief).toEqual(['a="one"', "null=2", 'ü={"x":3}']);
  expect(events.map(({ event }) => event).join()).toBe("tick,value,value,value,end");
  expect(events.at(-1)?.data).toEqual({ state: "succeeded" });
  expect(headers).toMatchObject({ "content-type": "text/event-stream", "x-accel-buffering": "no" });
  for (const [i, { id }] of events.entries()) {
    const again = await read(`${path}?after=${events[0]?.id}`, {
      headers: { "last-event-id": id },
    });
    expect(again.brief).toEqual(brief.slice(i));
  }
  expect((await world.get(`/v1/jobs/${job}/tasks/0/stream`, producer)).status).toBe(403);
});

test("only an EventSource that has seen the end is told to stop", async () => {
  await run([]);
  const id = (await read()).events.at(-1)?.id ?? "";
  expect((await world.get(path, { headers: { "last-event-id": id } })).status).toBe(204);
  const { events } = await read(`${path}?after=${id}`);
  expect(events.map(({ event }) => event)).toEqual(["tick", "end"]);
  const headers = { "last-event-id": events[0]?.id ?? "" };
  expect((await read(path, { headers })).events).toEqual(events);
});

test.each([0, 1, 2])("a large value that has lost its part %i is a gap", async (lost) => {
  // Any part of this is valid JSON.
  const texts = [`a\n${"1".repeat(150_000)}`, "a\n2"];
  let from = 0;
  for (const [i, record] of texts
    .flatMap((text) => encodeLogEmitted(1, Buffer.from(text)))
    .entries()) {
    if (i !== lost) await push(record, { from, isLast: i === 3 });
    from += record.length;
  }
  await run(texts);
  await loseWorker();
  expect([...new Set((await read()).brief)]).toEqual(["gap", "a=2"]);
});

test("a cursor that is malformed, of another job or of the future is refused", async () => {
  const other = await enqueue(world, { task: "chat", id: "8" });
  const detailOf = async (after: string) => {
    const { status, json } = await world.get(`${path}?after=${after}`);
    return `${status} ${String(json["detail"])}`;
  };
  expect(await detailOf("17")).toBe('400 "17" is not a valid cursor.');
  expect(await detailOf(`${other}.0.1.0`)).toBe(
    `400 The cursor is from the stream of ${other}/0, not of ${job}/0.`,
  );
  expect(await detailOf(`${job}.0.3.0`)).toMatch(/^400 The cursor is from attempt 3, which/);
  expect((await world.get(`/v1/jobs/${job}/tasks/1/stream`)).status).toBe(404);
});

test("a hole, a damaged record and a missing end are gaps, which a resumed reader does not get again", async () => {
  const texts = ["a\n1", "a\n2", "a\n{", "a\n4", "a\n5"];
  await push(recordsOf("a\n1"), { isLast: false });
  await push(recordsOf("a\n{", "a\n4"), { from: recordsOf("a\n1", "a\n2").length, isLast: false });
  await run(texts);
  await loseWorker();
  // A worker that has left may still push for a while.
  world.clock.skipWall(60_000);
  const { items, brief } = await read();
  expect(brief).toEqual(["a=1", "gap", "gap", "a=4", "gap"]);
  expect((await read(`${path}?after=${items[1]?.cursor}`)).brief).toEqual(brief.slice(2));
  expect((await read(`${path}?after=${items[4]?.cursor}`)).brief).toEqual([]);
});

test("a reader waits for a worker that may return, instead of reporting a gap", async () => {
  await run(["a\n1"]);
  const reading = read();
  await world.clock.timerSet(pollMs.first);
  await expect.poll(() => world.master.hub.size).toBe(1);
  await push(recordsOf("a\n1"));
  await world.pass(pollMs.first);
  expect((await reading).brief).toEqual(["a=1"]);
  await expect.poll(() => world.master.hub.size).toBe(0);
});

test("a step is reset even if the values that its reader has seen died with their worker", async () => {
  await loseWorker();
  worker = await world.register("w2", undefined, manifest);
  await settled();
  await push(recordsOf("a\n2"), { attempt: 2 });
  await run(["a\n2"], { attempt: 2 });
  const after = `${job}.0.1.17.s${Buffer.from("a").toString("base64url")}`;
  const { items, brief } = await read(`${path}?after=${after}`);
  expect(brief).toEqual(["gap", "reset a", "a=2"]);
  expect((await read(`${path}?after=${items[0]?.cursor}`)).brief).toEqual(brief.slice(1));
  expect((await read(`${path}?after=${items[1]?.cursor}`)).brief).toEqual(["a=2"]);
});

/** The cursor of a reader that has got these values, which later readers cannot get. */
async function cursorOfLost(
  texts: string[],
  again = ["z\n1"],
  silent?: string,
): Promise<string | undefined> {
  const once = { offset: 0, bytes: recordsOf(...texts), end: null };
  vi.spyOn(world.master.keptLogs, "next").mockResolvedValueOnce(once);
  await loseWorker();
  worker = await world.register("w2", undefined, manifest);
  await settled();
  if (silent) {
    const call = { code: "c", after: 0, timing: { attempt: 2, afterMs: 0, runMs: 1 } };
    const record = { n: 1, wall: 0, type: "value", name: silent, value: "1", call } as const;
    vi.spyOn(world.archive, "steps").mockImplementation(async (_job, _task, n) =>
      [record].slice(n),
    );
  }
  await push(recordsOf(...again), { attempt: 2 });
  await run(again, { attempt: 2 });
  const { items } = await read();
  return items[texts.length - 1]?.cursor;
}

test("parallel steps are all reset if the values that their reader has seen are lost", async () => {
  const after = await cursorOfLost(["\n0", "a\n1", "b\n1", "a\n2"]);
  const { items, brief } = await read(`${path}?after=${after}`);
  expect(brief).toEqual(["gap", "reset null", "reset a", "reset b", "z=1"]);
  expect((await read(`${path}?after=${items[0]?.cursor}`)).brief).toEqual(brief.slice(1));
});

test.each([
  [8, Array.from({ length: 9 }, (_, i) => `s${i}`)],
  [1, ["a", "€".repeat(255)]],
])("a cursor stays short by naming only the last %i of its steps", async (kept, names) => {
  const after = await cursorOfLost(names.map((name) => `${name}\n1`));
  const resets = names.slice(-kept).map((name) => `reset ${name}`);
  expect((await read(`${path}?after=${after}`)).brief).toEqual([
    "gap",
    "reset null",
    ...resets,
    "reset z",
    "z=1",
  ]);
});

test("a step that neither the cursor nor the log names is reset when it runs again, wherever its reader resumes", async () => {
  const lost = Array.from({ length: 12 }, (_, i) => `s${i}\n1`);
  const after = await cursorOfLost(lost, ["s0\n2", "s1\n2", "s0\n3"], "s2");
  const { items } = await read(`${path}?after=${after}`);
  for (const [i, { cursor }] of items.entries()) {
    let shown = lost.map((text) => text.replace("\n", "="));
    for (const item of [
      ...items.slice(0, i + 1),
      ...(await read(`${path}?after=${cursor}`)).items,
    ]) {
      if (item.kind === "reset") shown = shown.filter((one) => !one.startsWith(`${item.step}=`));
      if (item.kind === "value") shown.push(briefOf(item));
    }
    expect(shown).toEqual(["s3=1", "s0=2", "s1=2", "s0=3"]);
  }
});

test("a cursor stays with its job when a retry takes over the id, and not after a deletion", async () => {
  await push(recordsOf("a\n1", "a\n2"));
  await run(["a\n1", "a\n2"], { code: endReasons.finalError.code });
  const [old, { items }] = [job, await read()];
  job = String((await world.post("/v1/tasks/chat/jobs/7/retry", {})).json["id"]);
  await settled();
  await push(recordsOf("a\n3"));
  await run(["a\n3"]);
  const resumed = `${path}?after=${items[0]?.cursor}`;
  expect((await read(resumed)).brief).toEqual(["a=2"]);
  expect((await read()).brief).toEqual(["a=3"]);
  await world.call("DELETE", `/v1/jobs/${old}`);
  await expect.poll(async () => (await world.get(resumed)).status).toBe(404);
});

test("the values of an attempt whose process has died are followed by a gap", async () => {
  await push(recordsOf("a\n1"));
  await run(["a\n1"], { code: endReasons.crashed.code });
  const { items, brief } = await read();
  expect(brief).toEqual(["a=1", "gap"]);
  expect((await read(`${path}?after=${items[1]?.cursor}`)).brief).toEqual([]);
});

test("a process that has died before its first value arrived leaves a gap", async () => {
  await run([], { code: endReasons.crashed.code });
  expect((await read()).brief).toEqual(["gap"]);
});

test("values that a worker could not write are a gap, even if the log is long enough", async () => {
  const log = new AttemptLog({ job, task: 0, attempt: 1 }, "");
  const emit = (text: string) => log.add({ stream: "emitted", bytes: Buffer.from(text) }, 1, 1_000);
  emit("a\n1");
  log.take();
  log.hasLost = true;
  emit("a\n2");
  await push(log.take());
  await run(["a\n1", "a\n2"]);
  expect((await read()).brief).toEqual(["gap", "a=2"]);
});

test("streams cannot fill the port, and one over the limit is accepted when another has closed", async () => {
  const { taskStreamsMax, viewersMax } = limits;
  expect(taskStreamsMax + viewersMax).toBeLessThan(world.api.server.maxConnections - 1_000);
  Object.assign(limits, { taskStreamsMax: 1 });
  onTestFinished(() => void Object.assign(limits, { taskStreamsMax }));
  const headers = { authorization: `Bearer ${token}` };
  const open = () => fetch(`http://127.0.0.1:${world.port}${path}`, { headers });
  const first = await open();
  const refused = await open();
  expect(refused.headers.get("retry-after")).toBe("5");
  expect(await refused.json()).toMatchObject({ code: "overloaded" });
  await first.body?.cancel();
  await expect.poll(async () => (await open()).status).toBe(200);
  world.api.server.closeAllConnections();
});

test("a reader of a waiting job gets ticks, and causes no reads", async () => {
  await enqueue(world, { task: "chat", id: "later", delay: "1d" });
  const reads = vi.spyOn(world.archive, "task");
  let text = "";
  const onPiece = (piece: Buffer) => (text += piece.toString());
  const reading = read("/v1/tasks/chat/jobs/later/stream", { onPiece });
  await vi.waitUntil(() => reads.mock.calls.length === 2 && text !== "", waiting);
  expect(limits.streamTickMs).toBe(pulseMs);
  world.clock.pass(limits.streamTickMs);
  await vi.waitUntil(() => text.split("event: tick").length === 3, waiting);
  expect(reads).toHaveBeenCalledTimes(2);
  await world.post("/v1/tasks/chat/jobs/later/cancel", {});
  expect((await reading).events.at(-1)?.data).toEqual({
    state: "cancelled",
    error: { name: "cancelled", message: "it was cancelled" },
  });
});

test("a producer that stops reading makes neither side buffer the stream", async () => {
  const text = `a\n"${"x".repeat(60_000)}"`;
  const texts = Array.from({ length: 300 }, () => text);
  const piece = recordsOf(...texts.slice(0, 10));
  for (let i = 0; i < 30; i++) await push(piece, { from: i * piece.length, isLast: i === 29 });
  await run(texts);
  const sockets: Socket[] = [];
  world.api.server.on("connection", (socket) => sockets.push(socket));
  const jobs = createProducer({ url: `http://127.0.0.1:${world.port}`, token });
  const stream = jobs.job("chat", "7").stream();
  await stream.next();
  const [socket] = sockets;
  // The kernel's buffers are full when bytes stay in the process.
  await expect.poll(() => socket?.writableLength).toBeGreaterThan(0);
  await settled(200);
  expect(socket?.writableLength).toBeLessThan(limits.readerBytesMax);
  expect(socket?.bytesWritten).toBeLessThan(25 * piece.length);
  socket?.destroy();
  const cursors = new Set<string>();
  for await (const { cursor } of stream) expect(cursors.size + 1).toBe(cursors.add(cursor).size);
  expect(cursors.size).toBe(texts.length - 1);
});
