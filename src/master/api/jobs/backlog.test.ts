import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { inputsOf } from "../../../core/parts.ts";
import { shortId } from "../../../text/format.ts";
import { demandOf, shapeOf } from "../../controllers/scaling/pool-demand.ts";
import { scalingTimes } from "../../../autoscaler/times.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import { packAll, stateOf, variedBacklog } from "./backlog.fixture.ts";

let world: ApiWorld;
let ids: Awaited<ReturnType<typeof variedBacklog>>;

beforeAll(async () => {
  world = await ApiWorld.open();
});
// `expect.poll` does not work in `beforeAll`.
beforeEach(async () => {
  ids ??= await variedBacklog(world);
});
afterAll(() => world[Symbol.asyncDispose]());

/** Reads while all jobs are objects, and again while all that can be are packed. */
async function compare<T>(read: () => T | Promise<T>): Promise<T> {
  const state = stateOf(world);
  for (const number of Array.from(state.jobs.keys())) state.jobs.get(number);
  const asObjects = await read();
  packAll(state);
  const { packedCount } = state.jobs;
  expect(await read()).toEqual(asObjects);
  expect(state.jobs.packedCount).toBe(packedCount);
  return asObjects;
}

function compareRoute(path: string) {
  return compare(async () => {
    const { status, json, text } = await world.get(path);
    expect([path, status], text).toEqual([path, 200]);
    // Packing is meant to change this.
    delete json["memory"];
    return json;
  });
}

test("every job that only waits is packed", () => {
  const state = stateOf(world);
  packAll(state);
  const objects = Array.from(state.jobs.unpacked(), ({ id }) => id);
  expect(objects).toEqual([ids.failed, ids.parent, ids.map]);
});

describe("a packed backlog gives the same responses, and stays packed", () => {
  // oxfmt-ignore
  test.each([
    "state:unfinished", "state:waiting", "!state:waiting", "state:running", "state:ready", "state:retrying",
    "state:blocked,suspended", "!state:waiting,delayed", "state:waiting,retrying", "state:ready queue:mail",
    "state:ready child:true", "child:false", "task:order", "tenant:t0", "state:ready tenant:t1", "state:ready !tenant:t1",
    "state:ready unique:sync", "state:ready label.shop=bern", "state:ready search:t2", "asks:false",
  ])("for the jobs with %s", async (filter) => {
    const query = `filter=${encodeURIComponent(filter)}`;
    const { total } = await compareRoute(`/v1/jobs?${query}`);
    expect(total).toBeGreaterThan(0);
    await compareRoute(`/v1/jobs?limit=2&sort=created&${query}`);
    expect(await compareRoute(`/v1/jobs:counts?phases=true&${query}`)).toMatchObject({ total });
  });

  // oxfmt-ignore
  test.each([
    "state:ready", "state:backoff", "state:retrying", "state:waiting", "state:blocked,delayed", "state:failed",
    "worker:w1", "state:ready,retrying !worker:w1",
  ])("for the tasks with %s", async (filter) => {
    const path = `/v1/tasks?filter=${encodeURIComponent(filter)}`;
    const { items, total } = await compareRoute(path);
    expect(total).toBeGreaterThan(0);
    expect(items).toHaveLength(Number(total));
    const { nextCursor } = await compareRoute(`${path}&limit=2`);
    if (typeof nextCursor !== "string") return;
    const rest = await compareRoute(`${path}&cursor=${nextCursor}`);
    expect(rest["items"]).toEqual((items as unknown[]).slice(2));
  });

  test.each(["", "/tasks", "/tasks/0", "/tasks/0/why", "/graph", "/steps", "/attempts"])(
    "for /v1/jobs/ID%s",
    async (route) => {
      for (const id of Object.values(ids)) await compareRoute(`/v1/jobs/${shortId(id)}${route}`);
    },
  );

  test.each(["overview", "status", "queues", "queues:activity", "apps", "workers", "incidents"])(
    "for /v1/%s",
    async (route) => {
      expect(await compareRoute(`/v1/${route}`)).not.toEqual({});
    },
  );

  test("for the metrics of work", async () => {
    const lines = await compare(async () => {
      const { text } = await world.get("/metrics");
      return text.split("\n").filter((line) => /^skein_(jobs|tasks|queue|oldest)/.test(line));
    });
    expect(lines.length).toBeGreaterThan(5);
  });

  test.each(["cancel", "delete"])("for the dry run of a bulk %s", async (verb) => {
    const body = { filter: "state:unfinished", dryRun: true };
    const plan = await compare(async () => (await world.post(`/v1/jobs:${verb}`, body)).json);
    expect(plan["matched"]).toBe(stateOf(world).jobs.size - 1);
  });

  test("for the demand of a pool", async () => {
    const { work } = await compare(() =>
      world.master.loop.peek((state) => {
        const [shape] = state.workers.values().map(shapeOf);
        const query = { up: new Set<never>(), max: 100, time: state.time, times: scalingTimes() };
        return shape ? demandOf(state, { ...query, shape }) : { work: 0 };
      }),
    );
    expect(work).toBeGreaterThan(0);
  });
});

test("the copy of a packed job still has its long input after the job is unpacked", () => {
  const state = stateOf(world);
  packAll(state);
  const number = state.jobNumbers.get(ids.large) ?? 0;
  const copy = world.master.loop.peek(({ jobs }) => jobs.get(number));
  const inputOf = () => Buffer.from((copy && inputsOf(copy, 0)) ?? []).toString();
  const line = `"${"x".repeat(10_000)}"\n`;
  expect(inputOf()).toBe(line);
  expect(state.jobs.get(number)).not.toBe(copy);
  expect(inputOf()).toBe(line);
});
