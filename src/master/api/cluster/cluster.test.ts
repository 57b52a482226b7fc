import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ApiWorld, settled } from "../api-world.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

describe("queues", () => {
  test("are listed by name, and changed field by field", async () => {
    await world.submit([1, 2], {}, { queue: "film" });
    await world.submit([1], {}, { queue: "alpha" });
    const path = "/v1/queues/film";
    const body = { paused: true, pausedReason: "maintenance" };
    const changed = await world.call("PATCH", path, { body: JSON.stringify(body) });
    expect(changed.json).toMatchObject({ ...body, name: "film", weight: 1_000, waiting: 2 });
    const weight = await world.call("PATCH", path, { body: '{"weight":500}' });
    expect(weight.json).toMatchObject({ ...body, weight: 500 });
    const { json } = await world.get("/v1/queues?limit=1");
    expect(json).toMatchObject({ items: [{ name: "alpha", jobs: 1 }], total: 2 });
    expect((await world.call("PATCH", path, { body: '{"wait":1}' })).status).toBe(422);
  });
});

describe("workers", () => {
  test("are listed with what they hold, and drained", async () => {
    await world.register("w1");
    await world.register("w2");
    const { json } = await world.get("/v1/workers");
    expect(json).toMatchObject({
      items: [
        { id: "w1", state: "active", connected: false, amounts: { cpu: 4_000 } },
        { id: "w2" },
      ],
      total: 2,
    });
    const drained = await world.post("/v1/workers/w2/drain");
    expect(String(drained.json["state"])).toMatch(/^drain/);
    expect((await world.post("/v1/workers/w2/drain", { undo: true })).json).toMatchObject({
      state: "active",
    });
    expect((await world.post("/v1/workers/w9/drain")).status).toBe(404);
  });
});

describe("the status", () => {
  test("of a cluster at work is one sentence and its numbers", async () => {
    await world.register();
    await world.submit([1, 2]);
    const { json } = await world.get("/v1/status");
    expect(json["verdict"]).toMatch(/^Healthy: 1 worker, /);
    expect(json).toMatchObject({
      journal: { engine: "memory", id: world.journal.journalId },
      master: { id: "m1", leads: true, term: 1 },
      workers: { active: 1, lost: 0 },
      slots: { cpu: 4, used: 2 },
      jobs: { unfinished: 1, finished: 0 },
      tasks: { assigned: 2 },
    });
  });

  test("names what is wrong first", async () => {
    world.usage.share = 0.9;
    await settled();
    const { json } = await world.get("/v1/status");
    expect(json["verdict"]).toContain("90 % full");
    world.usage.share = 0;
    await world.submit([1]);
    const { json: waiting } = await world.get("/v1/status");
    expect(waiting["verdict"]).toContain("No worker is active, and 1 task waits.");
  });

  test("has a version beside it", async () => {
    const { json } = await world.get("/v1/version");
    expect(json).toEqual({ version: "0.0.0", protocol: 1, node: process.version });
  });
});
