import { expect, test } from "vitest";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { blob, BlobWorld } from "./blobs.fixture.ts";
import { EarlyFetches } from "./early-fetches.ts";

// Only the id of a job matters here.
const job = { id: "job" } as JobDescriptor;

/** One attempt is queued. Its input is blob 1, and names the files 2 and 3. */
function queued() {
  const world = new BlobWorld();
  world.follow(1);
  const queue = [{ job, task: 1, attempt: 1, input: new Uint8Array() }];
  const named = { values: [blob(1, 1e6)], files: [blob(2, 1e6), blob(3, 1e6)] };
  const early = new EarlyFetches({
    clock: world.clock,
    blobs: world.blobs,
    inputs: { named: () => Promise.resolve(named) },
    attempts: () => ({ held: 1, holds: () => queue.length > 0, upcoming: () => queue }),
  });
  const fetched = async () => {
    await Promise.resolve(world.pass(1));
    world.pass(1);
    return world.take().filter((event) => event.startsWith("fetch"));
  };
  return { world, queue, early, fetched };
}

test("files are fetched early if tasks read them whole, until the attempt is recalled", async () => {
  const { world, queue, early, fetched } = queued();
  early.readsWhole(job, 2);
  expect(await fetched()).toEqual(["fetch 1", "fetch 2", "fetch 3"]);
  queue.pop();
  world.pass(1);
  expect(world.transfers.size).toBe(0);
});

test("files are not fetched early if a task has read a slice", async () => {
  const { early, fetched } = queued();
  early.readsSlices(job);
  early.readsWhole(job, 2);
  expect(await fetched()).toEqual(["fetch 1"]);
});

test("files are not fetched early if tasks read only some of them", async () => {
  const { early, fetched } = queued();
  early.readsWhole(job, 1);
  expect(await fetched()).toEqual(["fetch 1"]);
});

test("a running task gets its input first", async () => {
  const { world, early, fetched } = queued();
  world.blobs.need(blob(9), undefined, () => {});
  early.readsWhole(job, 0);
  expect(await fetched()).toEqual(["fetch 9"]);
  world.blobs.stored(blob(9));
  expect(await fetched()).toEqual(["fetch 1"]);
});
