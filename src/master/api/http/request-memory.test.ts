// Requests on a master whose share for parsing is small, so that the tests need no large heap.

import { once } from "node:events";
import { request } from "node:http";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { z } from "zod";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Route } from "../../../protocol/route.ts";
import { routes } from "../../../protocol/routes.ts";
import { linkPath } from "../../../protocol/routes/link.ts";
import { ApiWorld, token } from "../api-world.fixture.ts";
import { holder, upgrade } from "../tokens/holders.fixture.ts";
import { parseCost, parseCostPerCharMax } from "./parse-cost.ts";
import { MemoryClaim } from "./request-memory.ts";

const mib = 2 ** 20;
let world: ApiWorld;

beforeEach(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 1_000 }, manifestOf(["order"]));
  vi.spyOn(world.master.memory, "parsedBytesMax", "get").mockReturnValue(8 * mib);
  vi.spyOn(world.master.memory, "bodyBytesMax", "get").mockReturnValue(2 * mib);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

const objects = (count: number) => `[${"{},".repeat(count - 1)}{}]`;
const jobOf = (input: string) => `{"task":"order","input":${input}}`;
const enqueue = (...inputs: string[]) =>
  world.call("POST", "/v1/enqueue", { body: `{"jobs":[${inputs.map(jobOf).join()}]}` });

test.each([
  ["POST", "/v1/enqueue", `{"jobs":[${jobOf(objects(150_000))}]}`],
  ["POST", "/v1/enqueue", `{"jobs":${objects(300_000)}}`],
  ["POST", "/v1/enqueue", `{"jobs":${"[".repeat(600_000)}`],
  ["POST", "/v1/tasks/order/jobs/1/events/paid", `{"value":${objects(150_000)}}`],
  ["PUT", "/v1/schedules/s", `{"everyMs":9000,"task":"order","inputs":[${objects(150_000)}]}`],
  ["PUT", "/v1/data/big", objects(150_000)],
  ["POST", "/v1/jobs", `{"spec":{},"inputs":[${objects(150_000)}]}`],
])(
  "%s %s refuses JSON that would not fit the heap, without parsing it (%#)",
  async (method, path, body) => {
    const parse = vi.spyOn(JSON, "parse");
    expect((await world.call(method, path, { body })).json["code"]).toBe("too_large");
    expect(parse.mock.calls.filter(([text]) => text.length > 100_000)).toEqual([]);
  },
);

test("incomplete WebSocket messages share a budget, and the longest stalled loses its socket", async () => {
  const web = await holder(world, "producer", "web");
  const begin = async () => {
    const { socket } = await upgrade(world, linkPath, web);
    const head = JSON.stringify({ id: 1, path: "/v1/enqueue", headers: web.headers });
    const closed = once(socket, "close");
    socket.send(`${head}\n${" ".repeat(0.75 * mib)}`, { fin: false });
    socket.ping();
    await once(socket, "pong");
    const finish = async () => {
      socket.send(`{"jobs":[${jobOf("1")}]}`);
      expect(String(await once(socket, "message"))).toContain('"created":true');
    };
    return { socket, closed, finish };
  };
  const [stalled, second, third] = [await begin(), await begin(), await begin()];
  expect((await stalled.closed)[0]).toBe(1013);
  await second.finish();
  // A complete message has released its memory.
  await (await begin()).finish();
  await third.finish();
  expect(second.socket.readyState).toBe(second.socket.OPEN);
});

test("each job of a large enqueue only has to fit alone, and keeps its digits", async () => {
  const [fitting, long] = [objects(80_000), '[12345678901234567890,"]}\\""]'];
  const { json } = await enqueue(fitting, objects(150_000), fitting, long);
  const [created, refused] = [{ created: true }, { problem: { code: "too_large" } }];
  expect(json["items"]).toMatchObject([created, refused, created, created]);
  expect(Buffer.from((await world.archive.inputs(3, 0, 1)).bytes).toString()).toBe(`${long}\n`);
});

test("a named value is parsed only once, so a long number does not double its estimate", async () => {
  const body = `[12345678901234567890,${objects(80_000)}]`;
  expect((await world.call("PUT", "/v1/data/big", { body })).json["code"]).toBeUndefined();
});

test("a large enqueue with a syntax error in one job creates none", async () => {
  const { json } = await enqueue(objects(80_000), objects(100_000), "[1,]");
  expect([json["code"], world.master.loop.peek(({ nextJob }) => nextJob)]).toEqual([
    "bad_request",
    1,
  ]);
});

test("a large body waits its turn while another arrives, and a small one does not", async () => {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const slow = request({
    host: "127.0.0.1",
    port: world.port,
    method: "POST",
    path: "/v1/enqueue",
    headers,
  });
  slow.on("error", () => {});
  const claims = vi.spyOn(MemoryClaim.prototype, "holdBody");
  slow.write(" ".repeat(2 * mib));
  await expect.poll(() => claims.mock.lastCall).toEqual([2 * mib]);
  const codeOf = async (input: string) => (await enqueue(input)).json["code"];
  const large = `"${"x".repeat(100_000)}"`;
  expect([await codeOf(large), await codeOf("1")]).toEqual(["overloaded", undefined]);
  slow.destroy();
  await expect.poll(() => codeOf(large)).toBeUndefined();
});

test("parsed requests share the heap until they are released", () => {
  const memory = { budget: world.master.memory, bodyBytes: 0, parsedBytes: 0 };
  const [first, second] = [new MemoryClaim(memory), new MemoryClaim(memory)];
  first.holdJson(objects(80_000));
  expect(() => second.holdJson(objects(80_000))).toThrow("Other large requests");
  first.release();
  second.holdJson(objects(80_000));
  second.release();
  expect(memory.parsedBytes).toBe(0);
});

test("a body with very many wrong values is refused without an explanation of each", async () => {
  const { json } = await world.post("/v1/jobs:wait", { jobs: Array(50_000).fill("") });
  expect(json).toMatchObject({
    code: "invalid",
    detail: expect.stringContaining("too many values"),
  });
  for (const { body } of Object.values<Route>(routes)) if (body) z.compile(body, { strict: true });
});

test.each(["{}", "0", "[0]", '"a"', '{"x":1,"y":2}', "[12.345678,45.678901]"])(
  "the largest input of %s fits a master of 512 MiB",
  (item) => {
    const input = `[${`${item},`.repeat(9_999)}${item}]`;
    const share = (parseCost(input) / input.length) * limits.enqueueInputBytesMax;
    expect(share).toBeLessThan(120 * mib);
  },
);

test("no text costs more per character than the bound by which the estimate is skipped", () => {
  const nested = (key: (level: number) => string) =>
    Array.from({ length: 2_000 }, (_, level) => `{"${key(level)}":`).join("");
  const texts = [nested(() => ""), nested((level) => `${level % 10}`), "[".repeat(2_000)];
  for (const text of texts)
    expect(parseCost(text) / text.length).toBeLessThanOrEqual(parseCostPerCharMax);
});
