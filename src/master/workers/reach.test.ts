import { expect, test } from "vitest";
import { protocolVersion, type WorkerMessage } from "../../protocol/messages.ts";
import { ApiWorld, workerInfo } from "../api/api-world.fixture.ts";

/** Opens a session that says hello. */
function connect(world: ApiWorld, id: string) {
  const { sessions, loop } = world.master;
  const info = workerInfo(id, { cpu: 1_000 });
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
  return {
    connection,
    register: () =>
      say({
        kind: "register",
        term,
        position: null,
        info,
        held: [],
        started: [],
        recorded: 0,
        reports: [],
      }),
    async pingFor(seconds: number) {
      for (let second = 0; second < seconds; second++) {
        await world.pass(1_000);
        sessions.heard(connection);
      }
    },
  };
}

async function countAfter(world: ApiWorld, ms = 500) {
  await world.pass(ms);
  const { loop, sessions } = world.master;
  const { workers, unserved } = loop.peek((state) => sessions.reach.count(state));
  return `${workers} reach it, ${unserved} unserved`;
}

test("a hello proves only one direction, but a session that stays open counts until it is silent", async () => {
  await using world = await ApiWorld.open();
  const worker = connect(world, "w1");
  expect(await countAfter(world)).toBe("0 reach it, 0 unserved");
  await worker.pingFor(4);
  expect(await countAfter(world)).toBe("1 reach it, 1 unserved");
  expect(await countAfter(world, 3_000)).toBe("0 reach it, 0 unserved");
});

test("a registered worker is served, until the journal shows it as silent or lost", async () => {
  await using world = await ApiWorld.open();
  connect(world, "w1").register();
  expect(await countAfter(world)).toBe("1 reach it, 0 unserved");
  const stateOfWorker = () => world.master.loop.peek(({ workers }) => workers.get(1)?.state);
  // This is how a standby sees it: the session lives, but is not the one that has registered.
  const other = connect(world, "w1");
  await other.pingFor(5);
  expect([stateOfWorker(), await countAfter(world)]).toEqual(["suspect", "1 reach it, 1 unserved"]);
  await other.pingFor(15);
  expect([stateOfWorker(), await countAfter(world)]).toEqual(["lost", "1 reach it, 1 unserved"]);
});

test("a worker that the leader has rejected counts while it waits to reconnect", async () => {
  await using world = await ApiWorld.open();
  const { sessions } = world.master;
  const { connection } = connect(world, "w1");
  sessions.invalid(connection);
  sessions.closed(connection, "rejected");
  expect(await countAfter(world, 30_000)).toBe("1 reach it, 1 unserved");
  expect(await countAfter(world, 20_000)).toBe("0 reach it, 0 unserved");
});

test("an application that waits for its first token counts only while it keeps asking", async () => {
  await using world = await ApiWorld.open();
  const ask = () => world.master.sessions.reach.noteTokenRequest("a".repeat(64));
  ask();
  expect(await countAfter(world, 1_000)).toBe("0 reach it, 0 unserved");
  ask();
  expect(await countAfter(world, 10_000)).toBe("0 reach it, 0 unserved");
  ask();
  expect(await countAfter(world, 10_000)).toBe("1 reach it, 1 unserved");
  expect(await countAfter(world, 10_000)).toBe("0 reach it, 0 unserved");
  ask();
  expect(await countAfter(world)).toBe("0 reach it, 0 unserved");
});
