import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { SkeinError, type Problem } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import type { JobView } from "../../../protocol/views.ts";
import { InputRetention } from "../../storage/disk/input-retention.ts";
import { MasterRetention } from "../../storage/disk/retention.ts";
import { ApiWorld, settled, token } from "../api-world.fixture.ts";

let world: ApiWorld;
let w1 = 0;

beforeEach(async () => {
  world = await ApiWorld.open();
  w1 = await world.register("w1", { cpu: 16_000 }, manifestOf(["order"]));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

const large = (letter = "x") => letter.repeat(limits.enqueueInlineBytesMax - 1);
const stored = () => [...world.master.payloads.hashes()];
const post = (...jobs: object[]) =>
  world.post("/v1/enqueue", { jobs: jobs.map((job) => ({ task: "order", ...job })) });
const enqueue = async (...jobs: object[]) =>
  (await post(...jobs)).json["items"] as (EnqueuedView & { problem?: Problem })[];
const inputOf = async (job: unknown) =>
  (await world.get(`/v1/jobs/${String(job)}/tasks/0`)).json["input"];

test("the largest input may be escaped, stays out of the state, and can be read back", async () => {
  const length = limits.enqueueInputBytesMax / 2 - 1;
  const body = `{"jobs":[{"task":"order","delay":"30d","input":"${"\\u00e9".repeat(length)}"}]}`;
  const [job] = (await world.call("POST", "/v1/enqueue", { body })).json["items"] as EnqueuedView[];
  expect(world.master.loop.peek(({ bytes }) => bytes)).toBeLessThan(20_000);
  expect((await inputOf(job?.jobId)) === "é".repeat(length)).toBe(true);
});

test("a list has the large inputs that fit into its page, and names those that cannot be read", async () => {
  const inputs = ["a", "b", "c"].map((letter) => letter.repeat(1_500_000));
  await enqueue(...inputs.map((input) => ({ input })));
  const list = async () =>
    (await world.get("/v1/jobs?values=true&sort=created")).json["items"] as JobView[];
  expect((await list()).map(({ values }, n) => values?.input === inputs[n])).toEqual([true, true]);
  vi.spyOn(world.master.relay.finder, "bytes").mockRejectedValue(new Error("The store is down."));
  expect((await list()).map(({ values }) => values?.omitted)).toEqual(inputs.map(() => ["input"]));
});

test("the refusal of an input or an event for its size is final", async () => {
  const final = { code: "too_large", final: true };
  const input = "x".repeat(limits.enqueueInputBytesMax);
  expect(await enqueue({ id: "a" }, { input })).toMatchObject([{}, { problem: final }]);
  for (const value of [large(), input]) {
    const { json } = await world.post("/v1/tasks/order/jobs/a/events/paid", { value });
    expect(json).toMatchObject(final);
  }
});

test("large and small jobs keep their order, and a duplicate or an unknown task stores nothing", async () => {
  await enqueue(
    { id: "a", input: large("a") },
    { id: "b" },
    { id: "a", input: large("b"), keepFirst: true },
  );
  expect(
    await enqueue(
      { id: "b", input: large("c"), keepFirst: true },
      { task: "none", input: large("d") },
    ),
  ).toMatchObject([{ created: false }, { problem: { code: "unknown_task" } }]);
  const jobs = world.master.loop.peek((state) => [...state.jobs.values()]);
  expect(jobs.map(({ callerId }) => callerId)).toEqual(["a", "b"]);
  expect(stored()).toHaveLength(1);
});

test("an input that only looks like a reference is not resolved", async () => {
  await enqueue({ input: large() });
  const input = { stored: { hash: stored()[0], size: large().length + 2 } };
  const [job] = await enqueue({ input });
  expect(await inputOf(job?.jobId)).toEqual(input);
});

test("no job of a request is created while its large input has too few copies", async () => {
  vi.spyOn(world.master.copies, "secure").mockRejectedValue(new SkeinError("stalled", "No copy."));
  expect((await post({ input: large() }, { input: 1 })).json["code"]).toBe("stalled");
  expect(world.master.loop.peek(({ totals }) => totals.submitted)).toBe(0);
});

test("an input that is freed just before the decision asks for a resend", async () => {
  const { copies, payloads } = world.master;
  vi.spyOn(copies, "secure").mockImplementationOnce(
    async (all) => void (await payloads.delete(all)),
  );
  expect((await post({ input: large() })).json).toMatchObject({ retryable: true });
  expect(await enqueue({ input: large() })).toMatchObject([{ created: true }]);
});

test("large inputs are refused while too many wait to be stored, and small ones are not", async () => {
  const bytes = new Uint8Array(limits.storingBytesMax);
  let finish = () => {};
  const slow = new Promise<number>((resolve) => (finish = () => resolve(bytes.length)));
  vi.spyOn(world.master.payloads, "put").mockReturnValueOnce(slow);
  const storing = world.master.relay.uploads.storeInputs([{ hash: "0".repeat(64), bytes }]);
  expect((await post({ input: large() })).json["code"]).toBe("overloaded");
  expect(await enqueue({ input: 1 })).toMatchObject([{ created: true }]);
  finish();
  await storing;
  expect(await enqueue({ input: large() })).toMatchObject([{ created: true }]);
});

test("a retry has the input of its original", async () => {
  const [job] = await enqueue({ id: "a", input: large() });
  await world.work(w1, job?.jobId ?? "", () => ({ code: endReasons.error.code, text: "{}" }));
  const { json } = await world.post("/v1/tasks/order/jobs/a/retry");
  expect((await inputOf(json["id"])) === large()).toBe(true);
});

test("the inputs of skipped and deleted jobs are freed, and that of a delayed job is not", async () => {
  const { master, clock } = world;
  const unique = { unique: "one", overlap: "skip", delay: "30d" };
  const [kept, skipped, deleted] = await enqueue(
    { ...unique, input: large("a") },
    { ...unique, input: large("b") },
    { delay: "30d", input: large("c") },
  );
  expect(skipped).toMatchObject({ skipped: true });
  await world.call("PATCH", `/v1/jobs/${kept?.jobId}`, { body: '{"priority":5}' });
  await world.call("DELETE", `/v1/jobs/${deleted?.jobId}`);
  const idle = { prune: async () => {}, takeIfWanted() {} };
  const archiveLimit = () => ({ bytes: limits.archiveBytesMax, by: "archive" });
  const parts = { ...master, logs: idle, history: idle, snapshots: idle, archiveLimit };
  const retention = new MasterRetention(parts as never);
  retention.stop();
  for (let minute = 0; minute < 130; minute++) {
    clock.pass(60_000);
    await settled();
    await retention.run();
  }
  expect(stored()).toHaveLength(1);
  expect((await inputOf(kept?.jobId)) === large("a")).toBe(true);
});

test("beyond --archive, the oldest inputs are freed, unless their jobs wait, have failed or have a retention", async () => {
  await world.call("PATCH", "/v1/queues/kept", { body: '{"keepMs":86400000}' });
  const run = async (id: string, more = {}, end = {}) => {
    const [job] = await enqueue({ id, input: large(id), ...more });
    await world.work(w1, job?.jobId ?? "", () => ({ text: "{}", ...end }));
    return job?.jobId;
  };
  const jobs = {
    waiting: await run("a", { delay: "1d" }),
    failed: await run("b", {}, { code: endReasons.error.code }),
    kept: await run("c", { queue: "kept" }),
    old: await run("d"),
    recent: await run("e"),
  };
  await new InputRetention({ ...world.master, archiveBytesMax: 300_000 }).prune();
  world.clock.pass(1_000);
  await expect.poll(stored).toHaveLength(4);
  for (const [name, job] of Object.entries(jobs))
    expect(typeof (await inputOf(job)), name).toBe(name === "old" ? "object" : "string");
  expect(await enqueue({ id: "d", input: large("d") })).toMatchObject([
    { created: false, state: "succeeded" },
  ]);
  const [other] = await enqueue({ id: "d", input: large("x") });
  expect(other?.problem).toMatchObject({
    code: "conflict",
    detail: expect.stringContaining("no longer stored"),
  });
});

test("a schedule takes an input as large as an enqueue does", async () => {
  const set = async (input: string) => {
    const body = JSON.stringify({ everyMs: 60_000, task: "order", inputs: [input] });
    return (await world.call("PUT", "/v1/schedules/daily", { body })).json;
  };
  const largest = "x".repeat(limits.enqueueInputBytesMax - 2);
  expect(await set(largest)).toMatchObject({ changed: true });
  expect(await set(largest)).toMatchObject({ changed: false });
  expect(await set(`${largest}x`)).toMatchObject({ code: "too_large" });
  const { json } = await world.post("/v1/schedules/daily/run", {});
  expect((await inputOf(json["id"])) === largest).toBe(true);
});

const hugeBytes = 40_000_000;

test.for([
  ["a length", token, `content-length: ${hugeBytes}\r\n`, /^HTTP\/1.1 413.*at most 4.0 MiB/s],
  [
    "chunks",
    token,
    `transfer-encoding: chunked\r\n\r\n${hugeBytes.toString(16)}`,
    /^HTTP\/1.1 413/,
  ],
  ["a wrong token", "wrong", `content-length: ${hugeBytes}\r\n`, /^HTTP\/1.1 401/],
] as const)(
  "a client that sends 40 MB with %s before it reads gets the refusal",
  async ([, bearer, framing, refusal]) => {
    const socket = connect({ port: world.port, host: "127.0.0.1", allowHalfOpen: true });
    socket.write(
      "POST /v1/enqueue HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/json\r\n",
    );
    socket.write(`authorization: Bearer ${bearer}\r\n${framing}\r\n`);
    await new Promise((resolve, reject) => {
      socket.on("error", reject).write(Buffer.alloc(hugeBytes, " "), resolve);
    });
    expect(await text(socket)).toMatch(refusal);
  },
);
