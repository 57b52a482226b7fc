import { expect, test } from "vitest";
import { onEveryTick } from "../../lib/deadline.ts";
import { limits } from "../../protocol/limits.ts";
import { protocolVersion, type SentMessage } from "../../protocol/messages.ts";
import { ApiWorld, workerInfo } from "../api/api-world.fixture.ts";

/** A registered worker that responds to every frame of the master, unless it is frozen. */
async function connect(world: ApiWorld, id: string, { mayRest = true, isPublic = false } = {}) {
  const { sessions, loop } = world.master;
  const info = workerInfo(id, { cpu: 4_000 });
  const told: string[] = [];
  let isFrozen = false;
  const respond = () => void (isFrozen || sessions.heard(connection));
  const connection = {
    remote: "127.0.0.1:1",
    ...(isPublic && { isPublic: true as const }),
    send(messages: readonly SentMessage[]) {
      told.push(...messages.map(({ kind }) => kind));
      queueMicrotask(respond);
    },
    close: () => void told.push("closed"),
  };
  sessions.opened(connection);
  onEveryTick(world.clock, limits.pingMs, () => {
    if (sessions.rests(connection)) return;
    told.push("ping");
    respond();
  });
  const seen = { journalId: null, position: null, term: 0 };
  const protocol = [protocolVersion, protocolVersion] as const;
  const hello = { ...info, ...seen, protocol, ...(mayRest && { mayRest: true as const }) };
  sessions.received(connection, { ...hello, kind: "hello" });
  const nothing = { position: null, held: [], started: [], recorded: 0, reports: [] };
  const term = loop.peek((state) => state.term);
  sessions.received(connection, { kind: "register", term, info, ...nothing });
  await expect.poll(() => told).toContain("verdict");
  const number = loop.peek(({ workerNumbers }) => workerNumbers.get(id) ?? 0);
  return {
    told,
    number,
    state: () => loop.peek(({ workers }) => workers.get(number)?.state),
    freeze: () => void (isFrozen = true),
    thaw() {
      isFrozen = false;
      respond();
    },
    disconnect: () => sessions.closed(connection, "reset"),
  };
}

/** Advances to `ms` after the start of a period of rest. */
function passUntil(world: ApiWorld, ms: number): Promise<void> {
  return world.pass(2 * limits.restMs - (world.clock.now() % limits.restMs) + ms);
}

test.each([
  ["an idle worker is asked once per period", {}, "rest", 5],
  ["one behind a router is asked as often as it would ping", { isPublic: true }, "rest", 20],
  ["one of the previous release gets pings", { mayRest: false }, "ping", 20],
])("%s", async (_name, options, kind, count) => {
  await using world = await ApiWorld.open();
  const worker = await connect(world, "w1", options);
  await passUntil(world, 500);
  worker.told.length = 0;
  await world.pass(5 * limits.restMs);
  expect(worker.told).toEqual(Array.from({ length: count }, () => kind));
  expect(worker.state()).toBe("active");
});

test.each([
  [500, ["run"]],
  [2_500, ["wake", "run"]],
])("an order %i ms into a rest arrives as %j, and ends the rest", async (ms, told) => {
  await using world = await ApiWorld.open();
  const worker = await connect(world, "w1");
  await passUntil(world, ms);
  worker.told.length = 0;
  await world.submit([1]);
  await world.pass(2_000);
  expect(worker.told).toEqual([...told, "ping", "ping"]);
});

test("an order moves past any number of frozen workers within 2 s, and they never get it", async () => {
  await using world = await ApiWorld.open();
  const frozen = [];
  for (const id of ["w1", "w2", "w3", "w4"]) frozen.push(await connect(world, id));
  await passUntil(world, 1_500);
  for (const worker of frozen) worker.freeze();
  const job = await world.submit([1]);
  const healthy = await connect(world, "w5");
  await world.pass(1_900);
  expect(world.assigned(healthy.number, job)).toHaveLength(1);
  expect(healthy.told).toContain("run");
  expect(frozen.map((worker) => worker.state())).toEqual(frozen.map(() => "suspect"));
  for (const worker of frozen) worker.thaw();
  await world.pass(1_000);
  expect(frozen.map((worker) => worker.state())).toEqual(frozen.map(() => "active"));
  expect(frozen.flatMap(({ told }) => told)).not.toContain("run");
});

test("a cancel stays behind its withheld order", async () => {
  await using world = await ApiWorld.open();
  const worker = await connect(world, "w1");
  await passUntil(world, 2_000);
  worker.freeze();
  worker.told.length = 0;
  const job = await world.submit([1]);
  await world.post(`/v1/jobs/${job}/cancel`, {});
  await world.pass(500);
  expect(worker.told).toEqual(["wake"]);
  worker.thaw();
  expect(worker.told).toEqual(["wake", "run", "cancel"]);
});

test("a withheld order is taken back as soon as its session closes", async () => {
  await using world = await ApiWorld.open();
  const worker = await connect(world, "w1");
  await passUntil(world, 2_000);
  worker.freeze();
  const job = await world.submit([1]);
  expect(world.assigned(worker.number, job)).toHaveLength(1);
  worker.disconnect();
  await expect.poll(() => world.assigned(worker.number, job)).toEqual([]);
});

test("a stall of the master takes no order back", async () => {
  await using world = await ApiWorld.open();
  const worker = await connect(world, "w1");
  await passUntil(world, 2_000);
  worker.freeze();
  await world.submit([1]);
  world.clock.jump(2 * limits.wakeMs);
  worker.thaw();
  expect(worker.told.at(-1)).toBe("run");
});

test("a frozen worker is suspect and lost even if no order comes", async () => {
  await using world = await ApiWorld.open();
  const worker = await connect(world, "w1");
  await passUntil(world, 0);
  worker.freeze();
  const excusedMs = limits.restMs - limits.pingMs;
  await world.pass(excusedMs + limits.suspectAfterMs + 250);
  expect(worker.state()).toBe("suspect");
  await world.pass(limits.lostAfterMs - limits.suspectAfterMs + 250);
  expect(worker.state()).toBe("lost");
});
