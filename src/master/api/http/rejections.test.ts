import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import { statusOfRejections } from "./rejections.ts";

let world: ApiWorld;

beforeEach(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 1_000 }, manifestOf(["order"]));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

const jobCount = () => world.master.loop.peek(({ totals }) => totals.submitted);
const ownClients = [{ "user-agent": "skein/0.11.0" }, { "idempotency-key": "skein:page:1" }];
const enqueue = (tasks: string[]) => ({ jobs: tasks.map((task) => ({ task })) });
const submit = (tasks: string[]) => ({
  submits: tasks.map((task) => ({
    body: `${JSON.stringify({ spec: { task, code: { kind: "app" } } })}\n1\n`,
  })),
});

test.each([
  [{ retry: 0 }, "retry must be an object"],
  [{ timeouts: false }, "timeouts must be an object"],
  [{ reuseId: true }, "reuseId requires id"],
])("an enqueue with %j is rejected, as it is in the SDK", async (options, why) => {
  const { status, text } = await world.post("/v1/enqueue", {
    jobs: [{ task: "order", ...options }],
  });
  expect([status, text, jobCount()]).toEqual([422, expect.stringContaining(why), 0]);
});

describe.each([
  ["/v1/enqueue", enqueue],
  ["/v1/jobs:submit", submit],
  ["/v1/jobs:submit?wait=0", submit],
])("%s", (path, bodyOf) => {
  test("has the status of its outcome", async () => {
    const outcomes = [];
    for (const tasks of [["none"], ["none", "odrer"], ["none", "order"], ["order"]])
      outcomes.push([(await world.post(path, bodyOf(tasks))).status, jobCount()]);
    expect(outcomes).toEqual([
      [422, 0],
      [422, 0],
      [207, 1],
      [200, 2],
    ]);
  });

  test("lists the problem of each job in an error", async () => {
    expect((await world.post(path, bodyOf(["none", "odrer"]))).json).toMatchObject({
      code: "unknown_task",
      detail: expect.stringMatching(/^All 2 jobs were rejected.*"none"/),
      items: ["none", "odrer"].map((task) => ({
        problem: { detail: expect.stringMatching(task) },
      })),
    });
  });

  test.each(ownClients)("from a client with %j gets an item for each job", async (headers) => {
    const { status, text } = await world.post(path, bodyOf(["none", "odrer"]), { headers });
    expect([status, text.match(/"problem"/g)?.length]).toEqual([207, 2]);
  });
});

test("a full queue gives 429 with a time to wait, and a duplicate counts as accepted", async () => {
  await world.call("PATCH", "/v1/queues/default", { body: '{"queuedMax":1,"paused":true}' });
  const post = (id: string) => world.post("/v1/enqueue", { jobs: [{ task: "order", id }] });
  expect([(await post("a")).status, (await post("a")).status]).toEqual([200, 200]);
  const { status, headers } = await post("b");
  expect([status, Number(headers["retry-after"]) > 0]).toEqual([429, true]);
});

test("a failure after a job was created is only that of the later jobs", async () => {
  const old = { task: "order", id: "old", delay: "1h" };
  await world.post("/v1/enqueue", { jobs: [old] });
  await world.post("/v1/tasks/order/jobs/old/cancel", {});
  const { uploads } = world.master.relay;
  vi.spyOn(uploads, "storeInputs").mockRejectedValue(new SkeinError("no_room", "It is full."));
  const input = "x".repeat(limits.enqueueInlineBytesMax);
  const jobs = [{ task: "order" }, old, { ...old, reuseId: true, input }];
  const { status, json } = await world.post("/v1/enqueue", { jobs });
  expect([status, json["items"]]).toMatchObject([
    207,
    [{ created: true }, {}, { problem: { code: "no_room" } }],
  ]);
});

test.each(["invalid", "stalled"] as const)("%s does not hide that a job may exist", (code) => {
  const errors = [new SkeinError(code, "No."), new SkeinError("outcome_unknown", "Perhaps.")];
  expect(() => statusOfRejections({ errors, items: errors, isOwnClient: false })).toThrow(
    expect.objectContaining({ code: "outcome_unknown" }),
  );
});

test("a late event is a conflict, except for Skein's own clients", async () => {
  await world.post("/v1/enqueue", { jobs: [{ task: "order", id: "7", delay: "1h" }] });
  const { json: job } = await world.post("/v1/tasks/order/jobs/7/cancel", {});
  for (const path of ["/v1/tasks/order/jobs/7", `/v1/jobs/${String(job["id"])}`]) {
    const responses = [];
    for (const headers of [{}, ...ownClients]) {
      const { status, json } = await world.post(`${path}/events/paid`, {}, { headers });
      responses.push(`${status} ${String(json["outcome"])}`);
    }
    expect(responses).toEqual(["409 late", "200 late", "200 late"]);
  }
});
