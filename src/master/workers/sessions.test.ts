import { expect, test, vi } from "vitest";
import { positionOf } from "../../core/masters/elections.ts";
import {
  protocolVersion,
  type SentMessage,
  type WorkerMessage,
  type WorkerRegister,
} from "../../protocol/messages.ts";
import { prepareLabel } from "../../protocol/model.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { ApiWorld, workerInfo } from "../api/api-world.fixture.ts";
import { hashLayers } from "../api/jobs/environment.ts";

/** Sends the registration of worker w1, and does not wait for it. */
function register({ master: { sessions, loop } }: ApiWorld, held: WorkerRegister["held"] = []) {
  const labels = { [prepareLabel.name]: prepareLabel.value };
  const info = { ...workerInfo("w1", { cpu: 1_000 }), labels };
  const sent: SentMessage[] = [];
  const send = (messages: readonly SentMessage[]) => void sent.push(...messages);
  const connection = { remote: "127.0.0.1:1", send, close() {} };
  const say = (message: WorkerMessage) => sessions.received(connection, message);
  sessions.opened(connection);
  say({
    ...info,
    kind: "hello",
    protocol: [1, protocolVersion],
    journalId: null,
    position: null,
    term: 0,
  });
  const term = loop.peek((state) => state.term);
  say({
    kind: "register",
    term,
    position: loop.peek(positionOf) ?? null,
    info,
    held,
    started: [],
    recorded: 0,
    reports: [],
  });
  return { connection, say, sent };
}

/** Registers worker w1, and returns a function that speaks for it. */
async function join(world: ApiWorld) {
  const { sessions, loop } = world.master;
  const { say } = register(world);
  await expect.poll(() => loop.peek((state) => sessions.isConnected(state, 1))).toBe(true);
  return say;
}

test("a worker that leaves before its registration is durable is gone, not lost", async () => {
  await using world = await ApiWorld.open();
  const { sessions, loop } = world.master;
  const { connection, say } = register(world);
  say({ kind: "goodbye", reason: "its application stopped it" });
  sessions.closed(connection, "the connection was closed");
  await expect.poll(() => loop.peek(({ workers }) => workers.get(1)?.state)).toBe("gone");
});

test("an acknowledgement names the jobs that could not take a report's files", async () => {
  await using world = await ApiWorld.open();
  await world.submit([1]);
  const held = [1, 8].map((job) => ({ job, first: 0, count: 1, attempt: 1 }));
  const { say, sent } = register(world, held);
  const retired = (wanted: string) =>
    sent.filter(({ kind }) => kind === wanted).map((one) => "retired" in one && one.retired);
  await expect.poll(() => retired("verdict")).toEqual([[8]]);
  const end = { task: 0, attempt: 9, code: 0, micros: 1, logBytes: 0, value: Buffer.from("1") };
  const block = (job: number) => ({
    job,
    bytes: encodeOutcomes([end]),
    payloads: ["a".repeat(64)],
  });
  say({ kind: "report", n: 1, blocks: [block(1), block(9)], returned: [] });
  say({ kind: "report", n: 2, blocks: [], returned: [] });
  await expect.poll(() => retired("recorded")).toEqual([[9], false]);
});

test("the facts of a report count toward the size of its batch", async () => {
  await using world = await ApiWorld.open();
  const say = await join(world);
  const request = vi.spyOn(world.master.loop, "request");
  const cache = { key: { code: "c".repeat(64), input: "1".repeat(64) } };
  const facts = Array.from({ length: 100 }, (_, task) => ({ task, attempt: 1, cache }));
  const end = { code: 0, micros: 1, logBytes: 0, value: Buffer.from("1") };
  const bytes = encodeOutcomes(facts.map((one) => ({ ...one, ...end })));
  say({ kind: "report", n: 1, blocks: [{ job: 1, bytes, facts }], returned: [] });
  expect(request.mock.calls[0]?.[1]).toBeGreaterThan(JSON.stringify(facts).length);
});

test("why names the layer that a worker builds, and where the output is", async () => {
  await using world = await ApiWorld.open();
  const say = await join(world);
  const layers = ["files", "conda", "python"].map((name) => ({ name, files: [] }));
  const job = await world.submit([1], {}, { environment: { layers } });
  const preparing = [{ hash: hashLayers({ layers }).layers[1]?.hash ?? "", ms: 1_200_000 }];
  const load = { slotsBusy: 0, slots: 1, spoolBytes: 0, memoryFreeMiB: 1, diskFreeBytes: 1 };
  say({ kind: "progress", started: [], tasks: [], load: { ...load, preparing } });
  const { text } = await world.get(`/v1/jobs/${job}/tasks/0/why`);
  expect(text).toMatch(/Worker w1 has been preparing its environment for 2\d min/);
  expect(text).toContain(
    `(conda, layer 2 of 3). The output is in \`skein logs ${job.slice(0, 8)}/0\`.`,
  );
});
