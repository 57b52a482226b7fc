// A master answers some changing requests without appending anything: it refuses them, or finds nothing to do. A
// client does not ask again after such an answer, so it must not come from a state that is out of date.

import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { MemoryStore } from "../../../journal/memory.ts";
import { ApiWorld, commandSpec, type Answered } from "../api-world.fixture.ts";

let store: MemoryStore;
let world: ApiWorld;
/** The job of the order "done", which has succeeded. */
let done = "";

const unknown = "0123456789abcdef";
const unique = { spec: { ...commandSpec, unique: "sync", overlap: "skip" }, inputs: [1] };
const dependent = { spec: { ...commandSpec, after: [{ job: unknown, mode: "all" }] }, inputs: [1] };

beforeEach(async () => {
  store = new MemoryStore();
  world = await ApiWorld.open({}, "m1", store);
  const worker = await world.register("w1", { cpu: 16_000 }, manifestOf(["order"]));
  const { json } = await world.post("/v1/enqueue", { jobs: [{ task: "order", id: "done" }] });
  done = (json["items"] as [{ jobId: string }])[0].jobId;
  await world.work(worker, done);
  await world.post("/v1/jobs", unique);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

const byId = "/v1/tasks/order/jobs/done";
const requests: Record<string, () => Promise<Answered>> = {
  "a retry by a caller's id": () => world.post(`${byId}/retry`, {}),
  "a cancel by a caller's id": () => world.post(`${byId}/cancel`, {}),
  "an event by a caller's id": () => world.post(`${byId}/events/paid`, {}),
  "a change by a caller's id": () => world.call("PATCH", byId, { body: '{"priority":1}' }),
  "a retry of a job": () => world.post(`/v1/jobs/${done}/retry`, {}),
  "a retry of a task": () => world.post(`/v1/jobs/${done}/tasks/0/retry`),
  "a cancel of an unknown job": () => world.post(`/v1/jobs/${unknown}/cancel`, {}),
  "an event for an unknown job": () => world.post(`/v1/jobs/${unknown}/events/paid`, {}),
  "a cancel that matches no job": () => world.post("/v1/jobs:cancel", { filter: "task:mail" }),
  "a delete that matches no job": () => world.post("/v1/jobs:delete", { filter: "task:mail" }),
  "the removal of an unknown schedule": () => world.call("DELETE", "/v1/schedules/nightly"),
  "the removal of an unknown hook": () => world.call("DELETE", "/v1/hooks/alarm"),
  "the drain of an unknown worker": () => world.post("/v1/workers/w2/drain", {}),
  "an enqueue of an unknown task": () => world.post("/v1/enqueue", { jobs: [{ task: "mail" }] }),
  "a submit after an unknown job": () => world.post("/v1/jobs", dependent),
  "a submit whose unique name is taken": () => world.post("/v1/jobs", unique),
};

describe.each(Object.entries(requests))("%s", (_name, send) => {
  test("gets a final answer from the leader", async () => {
    expect([200, 201, 404, 409, 422]).toContain((await send()).status);
  });

  test("is sent elsewhere by a leader that does not know of its successor", async () => {
    const head = await world.journal.head();
    vi.spyOn(world.journal, "head").mockResolvedValue({ ...head, term: head.term + 1 });
    expect((await send()).json).toMatchObject({ code: "not_leading" });
  });
});

test("a standby does not call a job missing, since it may lag", async () => {
  await using standby = await ApiWorld.open({}, "m2", store);
  expect((await standby.post(`/v1/jobs/${unknown}/cancel`, {})).status).toBe(503);
  expect((await standby.post("/v1/jobs", dependent)).status).toBe(503);
});

test("a request whose own batch proves the lead does not ask the journal again", async () => {
  const job = await world.submit([1]);
  // The periodic poll of the journal would be counted too.
  world.master.tail.stop();
  const head = vi.spyOn(world.journal, "head");
  expect((await world.post(`/v1/jobs/${job}/cancel`, {})).status).toBe(200);
  expect((await world.post("/v1/jobs", { spec: commandSpec, inputs: [1] })).status).toBe(201);
  expect(head).not.toHaveBeenCalled();
});
