import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { packPages } from "../../../core/packing/pack.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { SpillFailure } from "../../storage/spill/spill-failure.ts";
import { propose } from "./propose.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

/** Submits a job that waits, and makes it unreadable in the present copy of the state. */
async function damagedJob(): Promise<string> {
  const job = await world.submit([1], {}, { delayMs: 1_000 });
  const state = world.master.loop.peek((all) => all);
  packPages(state, Infinity, () => true);
  expect(state.jobs.packedCount).toBeGreaterThan(0);
  vi.spyOn(state.packing.spill, "get").mockImplementation(() => {
    throw new SpillFailure("/data", "a checksum does not match");
  });
  return job;
}

const messages = () => world.logged.map(({ message }) => message);

test("a request that meets an unreadable job succeeds after a rebuild", async () => {
  const job = await damagedJob();
  await propose(world.master, { kind: "cancelJob", job: 1, reason: "clientGone" });
  expect(messages()).toEqual(["rebuilding state"]);
  expect((await world.call("GET", `/v1/jobs/${job}`)).json).toMatchObject({ state: "cancelled" });
});

test("a job that is unreadable when it becomes due runs after a rebuild", async () => {
  const worker = await world.register();
  const job = await damagedJob();
  await world.pass(2_000);
  expect(messages()).toEqual(["rebuilding state"]);
  expect(world.assigned(worker, job)).toHaveLength(1);
});

test("a read that fails causes a rebuild, and a disk that keeps failing stops the master", async () => {
  const { loop } = world.master;
  for (let round = 1; round <= 3; round++) {
    const job = await damagedJob();
    const read = () => loop.peek(({ jobs, jobNumbers }) => jobs.get(jobNumbers.get(job) ?? 0));
    expect(read).toThrow("Waiting jobs cannot be read from the disk containing /data");
    await expect.poll(() => messages().length === round && !loop.rebuilding).toBe(true);
  }
  expect(messages()).toEqual(["rebuilding state", "rebuilding state", "halted"]);
});
