// What a lone job costs the leader. Timers stand still, so a report that is allowed to wait does so until a test acts.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { manifestOf } from "../../core/apps/apps.fixture.ts";
import { limits } from "../../protocol/limits.ts";
import { protocolVersion, type SentMessage, type WorkerMessage } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { ApiWorld, fullItem, settled, workerInfo } from "../api/api-world.fixture.ts";
import { taskTokenOf } from "../api/tokens/holders.fixture.ts";
import { propose, readState } from "../deciding/loop/propose.ts";

let world: ApiWorld;
let reports = 0;
/** For each `recorded`, how long it may wait for an order. */
let recordedWaits: (number | undefined)[] = [];
/** For each order, whether it was fresh. */
let fresh: boolean[] = [];

const connection = {
  remote: "127.0.0.1:1",
  send(messages: readonly SentMessage[], waitMs?: number) {
    if (messages.some(({ kind }) => kind === "recorded")) recordedWaits.push(waitMs);
    for (const one of messages) if (one.kind === "run") fresh.push(one.isFresh === true);
  },
  close() {},
};
const info = workerInfo("w1", { cpu: 2_000 });

beforeEach(async () => {
  world = await ApiWorld.open();
  // The archive on disk knows from its filter that an id is new. A lookup would be a read, which ends the delay.
  vi.spyOn(world.archive, "mayHave").mockReturnValue(false);
  [reports, recordedWaits, fresh] = [0, [], []];
  const { sessions, loop } = world.master;
  sessions.opened(connection);
  say({
    ...info,
    kind: "hello",
    protocol: [1, protocolVersion],
    journalId: null,
    position: null,
    term: 0,
  });
  const [term, manifest] = [loop.peek((state) => state.term), manifestOf(["mail"])];
  say({
    kind: "register",
    term,
    position: null,
    info,
    manifest,
    held: [],
    started: [],
    recorded: 0,
    reports: [],
  });
  await settled(20);
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

function say(message: WorkerMessage): void {
  world.master.sessions.received(connection, message);
}

/** Returns the job's number. */
async function enqueue(more: object = {}): Promise<number> {
  const job = world.master.loop.peek(({ nextJob }) => nextJob);
  const { json } = await world.post("/v1/enqueue", {
    jobs: [{ task: "mail", id: `${job}`, input: 1, ...more }],
  });
  expect(json["items"]).toMatchObject([{ created: true }]);
  await settled();
  return job;
}

async function report(job: number, code = 0): Promise<void> {
  const bytes = encodeOutcomes([fullItem({ code, value: Buffer.from("{}") })]);
  say({ kind: "report", n: ++reports, blocks: [{ job, bytes }], returned: [] });
  await settled();
}

const endOf = (job: number) => world.master.loop.peek(({ jobs }) => jobs.get(job)?.ended);
const idOf = (job: number) => world.master.loop.peek(({ jobs }) => jobs.get(job)?.id);

test("a lone job costs one batch and one turn, and its `recorded` waits for the next order", async () => {
  const { loop, memory } = world.master;
  await report(await enqueue());
  const before = loop.durableIndex;
  // Each turn asks this once.
  const turns = vi.spyOn(memory, "mayDispatch");
  for (let i = 0; i < 10; i++) await report(await enqueue());
  expect([loop.durableIndex - before, turns.mock.calls.length]).toEqual([10, 10]);
  expect(recordedWaits).toEqual(Array.from({ length: 10 }, () => 250));
});

test("an outcome that finds no other batch is committed on its own", async () => {
  const [first, second] = [await enqueue(), await enqueue()];
  await report(first);
  world.clock.pass(limits.outcomeDelayMs - 1);
  await report(second);
  expect([endOf(first), endOf(second)]).toEqual(["", ""]);
  world.clock.pass(1);
  await settled();
  expect([endOf(first), endOf(second)]).toEqual(["succeeded", "succeeded"]);
});

test("the delay may end while another batch is in flight", async () => {
  const job = await enqueue();
  const append = world.journal.append.bind(world.journal);
  vi.spyOn(world.journal, "append").mockImplementationOnce(async (...batch) => {
    await report(job);
    world.clock.pass(limits.outcomeDelayMs);
    await settled();
    return append(...batch);
  });
  await enqueue();
  expect(endOf(job)).toBe("succeeded");
});

const drain = { kind: "drain", worker: 1, deadlineMs: 0, exit: true, undo: false } as const;

test.each<[string, (job: number) => unknown]>([
  ["a client", (job) => world.master.hub.listen(job, {})],
  ["a ready task", async () => [await enqueue(), await enqueue()]],
  ["a dependent job", (job) => enqueue({ after: [idOf(job)] })],
  ["a drain", () => propose(world.master, drain)],
  [
    "a hook",
    async () => {
      const body = JSON.stringify({ on: ["job.succeeded"], task: "mail" });
      expect((await world.call("PUT", "/v1/hooks/done", { body })).status).toBeLessThan(300);
    },
  ],
])("an outcome is committed immediately if %s waits for it", async (_, wait) => {
  const job = await enqueue();
  await wait(job);
  await report(job);
  expect([endOf(job), recordedWaits]).toEqual(["succeeded", [5]]);
});

test("a failure, a job with a unique name and a submitted job are committed immediately", async () => {
  await report(await enqueue(), endReasons.error.code);
  await report(await enqueue({ unique: "nightly" }));
  await world.submit([1]);
  await report(3);
  expect([1, 2, 3].map(endOf)).toEqual(["failed", "succeeded", "succeeded"]);
  expect(recordedWaits).toEqual([5, 5, 5]);
});

test.each([false, true])(
  "an outcome is committed immediately if a job waits for its concurrency key (hold: %s)",
  async (hold) => {
    const concurrency = { key: "account", limit: 1, hold };
    const job = await enqueue({ concurrency });
    await enqueue({ concurrency });
    await report(job);
    expect(endOf(job)).toBe("succeeded");
  },
);

test.each([
  ["a rate", { key: "other", limit: 100, rate: "1/1h" }],
  ["another key", { key: "other", limit: 1 }],
])("a lone job costs one batch beside a backlog that waits for %s", async (_, concurrency) => {
  for (let i = 0; i < 5; i++) await enqueue({ concurrency });
  const { loop } = world.master;
  const before = loop.durableIndex;
  for (let i = 0; i < 10; i++) await report(await enqueue());
  expect(loop.durableIndex - before).toBe(10);
});

test("the outcome of a workflow, or of a job whose key nothing waits for, shares a commit", async () => {
  const job = await enqueue({ concurrency: { key: "account", limit: 1, hold: true } });
  const add = [{ type: "value", name: "a", value: "1" }];
  const pass = taskTokenOf({ job, task: 0, attempt: 1 });
  await world.post("/v1/attempt/steps", { after: 0, request: 1, add }, pass);
  await report(job);
  expect(endOf(job)).toBe("");
});

test("a lingering attempt's poll ends when a job begins to wait for its key", async () => {
  const concurrency = { key: "account", limit: 1 };
  const pass = taskTokenOf({ job: await enqueue({ concurrency }), task: 0, attempt: 1 });
  const add = [{ type: "sleep", name: "nap", ms: 4_000 }];
  const began = await world.post("/v1/attempt/steps", { after: 0, request: 1, add }, pass);
  expect(began.json["mayLinger"]).toBe(true);
  let polled: Record<string, unknown> | undefined;
  const path = "/v1/attempt/steps?wait=20000";
  void world.post(path, { after: 1, mayLinger: true }, pass).then(({ json }) => (polled = json));
  await enqueue({ concurrency });
  await expect.poll(() => (world.clock.pass(25), polled)).toEqual({ records: [], holdsUp: false });
});

test("an attempt that reads its steps does not end the delay", async () => {
  const [job, flow] = [await enqueue(), await enqueue()];
  await report(job);
  const pass = taskTokenOf({ job: flow, task: 0, attempt: 1 });
  const { json } = await world.post("/v1/attempt/steps", { after: 0 }, pass);
  expect([json["records"], endOf(job)]).toEqual([[], ""]);
});

test("a read sees the outcomes that arrived before it", async () => {
  const job = await enqueue();
  await report(job);
  expect(await readState(world.master, ({ jobs }) => jobs.get(job)?.ended)).toBe("succeeded");
});

test("a client that begins to wait ends the delay", async () => {
  const job = await enqueue();
  await report(job);
  const end = new Promise((resolve) => {
    world.master.hub.listen(job, { onEnd: (_at, state) => resolve(state) });
  });
  expect(await end).toBe("succeeded");
});

test("a leader commits the delayed outcomes before it hands over", async () => {
  const job = await enqueue();
  await report(job);
  expect(await new Promise((resolve) => world.master.loop.resign(null, resolve))).toBe(true);
  expect(endOf(job)).toBe("succeeded");
});

test("a step that has succeeded costs one turn", async () => {
  const pass = taskTokenOf({ job: await enqueue(), task: 0, attempt: 1 });
  const turns = vi.spyOn(world.master.memory, "mayDispatch");
  const add = [{ type: "value", name: "a", value: "1" }];
  const body = JSON.stringify({ after: 0, request: 1, add });
  await world.call("POST", "/v1/attempt/steps", { ...pass, body });
  await settled();
  expect(turns).toHaveBeenCalledTimes(1);
});

test("a first order is fresh, unless it is resent", async () => {
  await enqueue();
  const [term, manifest] = [world.master.loop.peek((state) => state.term), manifestOf(["mail"])];
  say({
    kind: "register",
    term,
    position: null,
    info,
    manifest,
    held: [],
    started: [],
    recorded: 0,
    reports: [],
  });
  await expect.poll(() => fresh).toEqual([true, false]);
});

test("the order of a second attempt is not fresh", async () => {
  await report(await enqueue(), endReasons.drained.code);
  await expect.poll(() => fresh).toEqual([true, false]);
});

test("the order of a task that has received an event is not fresh", async () => {
  const path = `/v1/tasks/mail/jobs/${await enqueue({ delay: "1h" })}`;
  await world.post(`${path}/events/paid`, { value: 1 });
  await world.call("PATCH", path, { body: '{"at":"now"}' });
  await expect.poll(() => fresh).toEqual([false]);
});
