import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { encodeLogRecord } from "../../../protocol/log-record.ts";
import type { LogRequest, MasterMessage } from "../../../protocol/messages.ts";
import { LogRelay } from "../../workers/log-relay.ts";
import { ApiWorld, settled } from "../api-world.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

describe("logs", () => {
  const record = Buffer.from(encodeLogRecord("stdout", Buffer.from("hello\n")));
  let asked: LogRequest[];
  let stopped: number[];

  /** Fakes the worker's side of a log request. */
  function listen(answer: (request: LogRequest, relay: LogRelay) => void): void {
    asked = [];
    stopped = [];
    const relay = new LogRelay((_worker: number, message: MasterMessage) => {
      if (message.kind === "logStop") stopped.push(message.request);
      if (message.kind !== "logRequest") return false;
      asked.push(message);
      queueMicrotask(() => answer(message, relay));
      return true;
    });
    (world.master as { logs: LogRelay }).logs = relay;
  }

  const chunk = (request: number, offset: number, bytes: Buffer, end: boolean, problem?: string) =>
    ({ kind: "logChunk", request, offset, bytes, end, ...(problem && { problem }) }) as const;

  async function ranJob(): Promise<string> {
    const worker = await world.register();
    const job = await world.submit([1]);
    await settled();
    await world.work(worker, job);
    return job;
  }

  test("come from the worker that ran the attempt", async () => {
    listen(({ request }, relay) => relay.chunk(1, chunk(request, 0, record, true)));
    const job = await ranJob();
    const { status, bytes, headers } = await world.get(`/v1/jobs/${job}/tasks/0/logs`);
    expect([status, headers["skein-attempt"], bytes]).toEqual([200, "1", record]);
    expect(asked).toMatchObject([{ job, task: 0, attempt: 1, from: 0, follow: false }]);
  });

  test("that the worker does not have are a problem, not an empty answer", async () => {
    const none = Buffer.alloc(0);
    listen(({ request }, relay) => relay.chunk(1, chunk(request, 0, none, true, "it is gone")));
    const job = await ranJob();
    const { status, json } = await world.get(`/v1/jobs/${job}/tasks/0/logs`);
    expect(status).toBe(404);
    expect(json["detail"]).toContain("it is gone");
  });

  test("of an attempt that never was are a problem too", async () => {
    listen(() => {});
    const job = await world.submit([1]);
    expect((await world.get(`/v1/jobs/${job}/tasks/0/logs`)).status).toBe(404);
    expect((await world.get(`/v1/jobs/${job}/tasks/0/logs?attempt=3`)).status).toBe(404);
    expect(asked).toEqual([]);
  });

  test("that break off in the middle are cut", async () => {
    listen(({ request }, relay) => {
      relay.chunk(1, chunk(request, 0, record, false));
      setImmediate(() => relay.gone(1));
    });
    const job = await ranJob();
    await expect(world.get(`/v1/jobs/${job}/tasks/0/logs`)).rejects.toThrow(
      /aborted|hang up|reset/,
    );
  });

  test("are not kept for a slow reader: the worker stops, and goes on where the reader is", async () => {
    const piece = Buffer.alloc(700_000, 1);
    const total = piece.length * 6;
    listen(({ request, from }, relay) => {
      // All at once, as a fast worker would.
      for (let at = from; at < total; at += piece.length) {
        relay.chunk(1, chunk(request, at, piece, false));
      }
      relay.chunk(1, chunk(request, total, Buffer.alloc(0), true));
    });
    const job = await ranJob();
    const { bytes } = await world.get(`/v1/jobs/${job}/tasks/0/logs`);
    expect(bytes.length).toBe(total);
    expect(asked.map(({ from }) => from / piece.length)).toEqual([0, 2, 4, 6]);
    expect(stopped.length).toBe(3);
  });

  test("that are followed end with the reader", async () => {
    listen(({ request }, relay) => relay.chunk(1, chunk(request, 0, record, false)));
    const job = await ranJob();
    const gone = new AbortController();
    const path = `/v1/jobs/${job}/tasks/0/logs?follow=1`;
    const following = world.get(path, { signal: gone.signal, onPiece: () => gone.abort() });
    await expect(following).rejects.toThrow("abort");
    await expect.poll(() => stopped.length).toBe(1);
  });
});
