import { expect, test, vi } from "vitest";
import { protocolVersion, type WorkerMessage } from "../../protocol/messages.ts";
import { prepareLabel } from "../../protocol/model.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { ApiWorld, workerInfo } from "../api/api-world.fixture.ts";
import { hashLayers } from "../api/jobs/environment.ts";

/** Sends the registration of worker w1, and does not wait for it. */
function register({ master: { sessions, loop } }: ApiWorld) {
  const labels = { [prepareLabel.name]: prepareLabel.value };
  const info = { ...workerInfo("w1", { cpu: 1_000 }), labels };
  const connection = { remote: "127.0.0.1:1", send() {}, close() {} };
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
    position: null,
    info,
    held: [],
    started: [],
    recorded: 0,
    reports: [],
  });
  return { connection, say };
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
