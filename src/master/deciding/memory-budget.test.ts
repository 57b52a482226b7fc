import { expect, test } from "vitest";
import { masterWithRoom } from "../../core/cluster.fixture.ts";
import { endReasons } from "../../protocol/model.ts";
import { ApiWorld } from "../api/api-world.fixture.ts";
import { propose } from "./loop/propose.ts";

const standby = { id: "m2", incarnation: "2", addresses: [], levels: [1, 99] as const };

async function withStandby(roomBytes: number): Promise<ApiWorld> {
  const world = await ApiWorld.open();
  await propose(world.master, { kind: "joinMaster", ...standby });
  world.master.memory.heard(masterWithRoom(roomBytes, "m2"));
  return world;
}

function trySubmit(world: ApiWorld, more: object = {}) {
  const spec = { task: "t", code: { kind: "command", argv: ["true"] }, ...more };
  const body = `${JSON.stringify({ spec, payloads: [] })}\n1\n`;
  return world.call("POST", "/v1/jobs", { body, type: "application/x-ndjson" });
}

test("a small standby sets the limit until it is forgotten, and the status names it", async () => {
  await using world = await withStandby(30_000);
  await expect.poll(async () => (await trySubmit(world)).status, { interval: 0 }).toBe(429);
  const { json } = await world.get("/v1/status");
  expect(json["memory"]).toMatchObject({ bytesMax: 30_000, bound: "memory", master: "m2" });
  expect(json["verdict"]).toMatch(/memory for queued work is \d+ % full.*master m2.*Add workers/);
  await propose(world.master, { kind: "forgetMaster", id: "m2" });
  expect((await trySubmit(world)).status).toBeLessThan(300);
});

test("why says that a job waits for memory, and for which master's", async () => {
  await using world = await withStandby(1_000_000);
  const retry = { attempts: 2, backoffMs: 60_000 };
  const failing = await world.submit([1], {}, { retry });
  const waiting = await world.submit([1]);
  const worker = await world.register("w", { cpu: 1_000 });
  world.master.memory.heard(masterWithRoom(1_000, "m2"));
  await world.work(worker, failing, () => ({ code: endReasons.error.code }));
  const { json } = await world.get(`/v1/jobs/${waiting}/tasks/0/why`);
  expect(json["verdict"]).toMatch(/memory of master m2.*New jobs start once those that are back/);
});

test("while the archive is far behind, jobs are refused and no task starts", async () => {
  await using world = await ApiWorld.open();
  const job = await world.submit([1]);
  Object.assign(world.archive, { queuedBytes: world.master.memory.own.bytes });
  expect((await trySubmit(world)).json).toMatchObject({ code: "overloaded" });
  const worker = await world.register("w", { cpu: 1_000 });
  expect(world.assigned(worker, job)).toEqual([]);
  Object.assign(world.archive, { queuedBytes: 0 });
  await expect.poll(() => world.assigned(worker, job)).toHaveLength(1);
});
