// A master is deposed and elected again while a request reads its archive. It leads when it answers, but what it
// has read may lack all that the leader in between has done.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { ApiWorld } from "../api-world.fixture.ts";

let world: ApiWorld;
let term = 0;

const setTerm = (to: number) => world.master.loop.peek((state) => void (state.term = to));

beforeEach(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 16_000 }, manifestOf(["order"]));
  const head = await world.journal.head();
  term = head.term;
  vi.spyOn(world.master.archive, "mayHave").mockReturnValue(true);
  vi.spyOn(world.journal, "head").mockResolvedValue({ ...head, term: term + 2 });
});
afterEach(async () => {
  vi.restoreAllMocks();
  setTerm(term);
  await world[Symbol.asyncDispose]();
});

function afterElections<T>(found: T): () => Promise<T> {
  return async () => {
    setTerm(term + 2);
    return found;
  };
}

test("an enqueue does not get a job that the other leader may have deleted", async () => {
  const old = { number: 1, id: "0123456789abcdef", state: "failed" } as const;
  vi.spyOn(world.archive, "callerJobs").mockImplementation(afterElections([old]));
  const { json } = await world.post("/v1/enqueue", { jobs: [{ task: "order", id: "7" }] });
  expect(json).toMatchObject({ code: "stalled" });
});

test("an event does not miss a job that the other leader may have made", async () => {
  vi.spyOn(world.archive, "callerJobs").mockImplementation(afterElections([null]));
  const { json } = await world.post("/v1/tasks/order/jobs/7/events/paid", {});
  expect(json).toMatchObject({ code: "stalled" });
});

test("a delete does not call a job gone that the other leader may have made", async () => {
  vi.spyOn(world.archive, "job").mockImplementation(afterElections([]));
  const { json } = await world.call("DELETE", "/v1/jobs/0123456789abcdef");
  expect(json).toMatchObject({ code: "stalled" });
});

test("a wait does not get the result of a job that the other leader may have retried", async () => {
  const old = { number: 1, id: "0123456789abcdef", state: "failed" } as const;
  const lookup = Promise.withResolvers<void>();
  vi.spyOn(world.archive, "callerJobs").mockImplementation(() =>
    afterElections([old])().finally(lookup.resolve),
  );
  const head = await world.journal.head();
  vi.spyOn(world.journal, "head").mockReturnValue(lookup.promise.then(() => head));
  const { json } = await world.post("/v1/jobs:wait", { jobs: [{ task: "order", id: "7" }] });
  expect(json).toMatchObject({ code: "stalled" });
});
