import { expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { dropCallerId } from "../../../core/ids/caller-ids.ts";
import { endReasons } from "../../../protocol/model.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import type { ApiContext } from "../http/handler.ts";
import { IdLocks } from "../http/id-locks.ts";
import { jobsThat, running, succeed, w1 } from "../jobs/flow-world.fixture.ts";
import { enqueue } from "../tokens/app-role.fixture.ts";
import { enqueueRows } from "./outbox.ts";
import { TopicRows } from "./topic-rows.ts";

const ordered = (key: string, more = {}) => ({ concurrency: { key, hold: true }, ...more });

/** Returns the code of each row's refusal, or "job". */
async function drain(world: ApiWorld, all: readonly (readonly [id: string, options: object])[]) {
  const { master } = world;
  // These are all that an enqueue reads of the context.
  const context = {
    master,
    clock: master.clock,
    idLocks: new IdLocks(),
    memory: { budget: master.memory, bodyBytes: 0, parsedBytes: 0 },
    reads: { ready: async () => {} },
  } as unknown as ApiContext;
  const rows = all.map(([id, options], n) => {
    const row = { row: `row${n}`, place: n + 1, task: "book", id, input: "1", ageMs: 0 };
    return { ...row, options: JSON.stringify(options) };
  });
  const term = master.loop.peek((state) => state.term);
  const table = { refusedGroups: async () => [], wake: async () => {} };
  const topics = new TopicRows({ ...master, table });
  const drained = await enqueueRows(context, { table, topics }, rows, term);
  return rows.map(({ row }) =>
    drained.done.includes(row)
      ? "job"
      : drained.setAside?.has(row)
        ? "aside"
        : drained.refused.get(row)?.code,
  );
}

test.each([
  ["queue_full", { queue: "full" }],
  ["unknown_dependency", { after: ["0123456789abcdef"] }],
  ["invalid", { priority: "high" }],
])("the rows of an ordered key stop at the first that is refused with %s", async (code, wrong) => {
  await using world = await ApiWorld.open();
  await world.register("w1", { cpu: 1_000 }, manifestOf(["book"]));
  const body = JSON.stringify({ queuedMax: 1, paused: true });
  await world.call("PATCH", "/v1/queues/full", { body });
  await world.post("/v1/enqueue", { jobs: [{ task: "book", queue: "full" }] });
  const outcomes = await drain(world, [
    ["before", ordered("k")],
    ["refused", ordered("k", wrong)],
    ["behind", ordered("k")],
    ["other", ordered("j")],
    // It shares the refusal of the row with its id, unless it is decided by itself.
    ["refused", ordered("i")],
    ["last", ordered("k")],
  ]);
  expect(outcomes).toEqual(["job", code, "conflict", "job", "job", "conflict"]);
});

test.each([false, true])(
  "a conflicting row is set aside, and its ordered key goes on (retired: %s)",
  async (gone) => {
    await using world = await ApiWorld.open();
    await world.register("w1", { cpu: 1_000 }, manifestOf(["book"]));
    const { json } = await world.post("/v1/enqueue", {
      jobs: [{ task: "book", id: "7", input: 2, delay: "1h" }],
    });
    const [{ jobId }] = json["items"] as [{ jobId: string }];
    await world.post(`/v1/jobs/${jobId}/cancel`, {});
    if (gone) {
      world.master.loop.peek((state) => {
        for (const job of state.jobs.values()) dropCallerId(state, job);
      });
      world.retire(jobId);
    }
    const outcomes = await drain(world, [
      ["7", ordered("k")],
      ["8", ordered("k")],
      ["8", ordered("k", { tenant: "other" })],
      ["7", ordered("k", { keepFirst: true })],
      ["9", ordered("k")],
    ]);
    expect(outcomes).toEqual(["aside", "job", "aside", "job", "job"]);
  },
);

test("an erasure admits the row of an undo that has left the state, and no other of its tenant", async () => {
  await using world = await ApiWorld.open();
  const manifest = manifestOf(["book", { name: "pay", undo: true }]);
  await world.register("w1", { cpu: 16_000, memory: 8_000_000 }, manifest);
  const done = await enqueue(world, { task: "book", tenant: "acme" });
  await succeed(world, done);
  const job = await enqueue(world, { task: "pay", tenant: "acme" });
  await running(world, job);
  await world.post(`/v1/jobs/${job}/cancel`);
  await world.report(w1, job, [{ code: endReasons.cancelled.code }]);
  const undos = () => jobsThat(world, "task:pay/undo");
  await expect.poll(undos).toHaveLength(1);
  const undo = String((await undos())[0]);
  await succeed(world, undo);
  for (const one of [done, undo]) world.retire(one);
  world.master.erasures?.stop();
  const erasure = { tenant: "acme", app: null, waivesUndos: false, call: undefined };
  await propose(world.master, { kind: "beginErasure", ...erasure });
  const rows = [done, undo].map((sender, n) => [`${n}`, { sender, senderTenant: "acme" }] as const);
  expect(await drain(world, rows)).toEqual(["conflict", "job"]);
});
