import { afterEach, beforeEach, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import type { Problem } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { ApiWorld, type Asked } from "../api-world.fixture.ts";
import { running } from "../jobs/flow-world.fixture.ts";

let world: ApiWorld;
/** What a worker adds to the enqueue of a task that uses a token. */
let ofTask: object;
let pass: Asked;

beforeEach(async () => {
  world = await ApiWorld.open();
  const queued = ["bulk", "next", "small"].map((name) => ({ name, queue: name }));
  await world.register("w1", { cpu: 1_000 }, manifestOf(["campaign", ...queued]));
  const { json } = await world.post("/v1/enqueue", { jobs: [{ task: "campaign" }] });
  const sender = (json["items"] as { jobId: string }[])[0]?.jobId ?? "";
  ofTask = { id: "1", seed: "call", sender };
  pass = await running(world, sender);
  await enqueue(Array.from({ length: 500 }, () => ({ task: "bulk" })));
  world.usage.share = limits.refuseSubmitsAt;
});
afterEach(() => world[Symbol.asyncDispose]());

/** Returns "created" or the error's code for each job. */
async function enqueue(jobs: readonly object[], asked?: Asked): Promise<string[]> {
  const { json } = await world.post("/v1/enqueue", { jobs }, asked);
  const items = (json["items"] ?? [{ problem: json }]) as { problem?: Problem }[];
  return items.map(({ problem }) => problem?.code ?? "created");
}

const both = (more: object = {}) => ["bulk", "next"].map((task) => ({ task, ...more }));

test("a small queue accepts new jobs until the reserve is spent", async () => {
  const jobs = [{ task: "bulk" }, { task: "small" }];
  expect(await enqueue(jobs)).toEqual(["journal_full", "created"]);
  world.usage.share = 0.86;
  expect(await enqueue(jobs)).toEqual(["journal_full", "journal_full"]);
});

test("a small queue's reserve is limited", async () => {
  const answers = await enqueue(Array.from({ length: 500 }, () => ({ task: "small" })));
  expect([answers[50], answers.at(-1)]).toEqual(["created", "journal_full"]);
});

test("a batch of refused jobs is no error of the request, which would hold up a client's other queues", async () => {
  const headers = { "user-agent": "skein/1" };
  const { status } = await world.post("/v1/enqueue", { jobs: [{ task: "bulk" }] }, { headers });
  expect(status).toBe(207);
});

test.each([0.8, 0.86])(
  "at %d, a task waits for a large backlog, but adds the next stage",
  async (share) => {
    world.usage.share = share;
    expect(await enqueue(both(), pass)).toEqual(["journal_full", "created"]);
    expect(await enqueue(both(ofTask))).toEqual(["journal_full", "created"]);
  },
);

test("the large input of a refused job is not stored", async () => {
  const input = "x".repeat(limits.enqueueInlineBytesMax);
  const stored = () => world.master.payloads.usage().payloads;
  expect(await enqueue(both({ input }))).toEqual(["journal_full", "journal_full"]);
  expect(await enqueue([{ task: "bulk", input, ...ofTask }])).toEqual(["journal_full"]);
  expect(stored()).toBe(0);
  expect(await enqueue([{ task: "next", input, ...ofTask }])).toEqual(["created"]);
  expect(stored()).toBe(1);
});
