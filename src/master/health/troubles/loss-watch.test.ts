import { expect, test } from "vitest";
import { protocolVersion, type SentMessage } from "../../../protocol/messages.ts";
import { ApiWorld, workerInfo } from "../../api/api-world.fixture.ts";
import { propose } from "../../deciding/loop/propose.ts";

const openIn = ({ master }: ApiWorld) => master.loop.peek((state) => [...state.troubles.values()]);

/** Says hello as a worker that has followed an unknown leader. Resolves to the open troubles at its refusal. */
function greet(world: ApiWorld, journalId: string | null = world.journal.journalId) {
  return new Promise((resolve) => {
    const send = (messages: readonly SentMessage[]) => {
      if (messages.some(({ kind }) => kind === "refuse")) resolve(openIn(world));
    };
    const connection = { remote: "127.0.0.1:1", send, close() {} };
    const position = { term: 1, incarnation: "ffff", index: 99 };
    const hello = { kind: "hello", protocol: [1, protocolVersion], journalId, position } as const;
    world.master.sessions.opened(connection);
    world.master.sessions.received(connection, { ...workerInfo("w1", {}), ...hello });
  });
}

test("a worker is refused only once its loss is recorded, and the loss lasts until it is acknowledged", async () => {
  await using world = await ApiWorld.open();
  const loss = { name: "BatchesLost", about: "1", facts: { witness: "worker w1" } };
  expect(await greet(world)).toMatchObject([loss]);
  await world.pass(150_000);
  expect(openIn(world)).toMatchObject([loss]);
  expect((await world.get("/v1/overview")).json).toMatchObject({
    level: "bad",
    attention: [{ loss: 1 }],
  });
  expect((await world.get("/v1/incidents")).json).toMatchObject({
    items: [{ until: null, findings: [{ kind: "BatchesLost", about: ["1"] }] }],
  });

  expect((await world.post("/v1/losses/2/acknowledge")).status).toBe(404);
  expect((await world.post("/v1/losses/1/acknowledge")).json).toEqual({ batch: 1, done: true });
  expect(await greet(world)).toEqual([]);
  await world.pass(20_000);
  expect(openIn(world)).toEqual([]);
});

test("a worker of another cluster is no witness", async () => {
  await using world = await ApiWorld.open();
  expect([await greet(world, "other"), await greet(world, null)]).toEqual([[], []]);
});

test("a loss that an older leader has ended is reopened", async () => {
  await using world = await ApiWorld.open();
  await greet(world);
  for (const trouble of openIn(world))
    await propose(world.master, { kind: "setTrouble", trouble, until: 1 });
  expect(openIn(world)).toEqual([]);
  await world.pass(2_000);
  expect(openIn(world)).toMatchObject([{ name: "BatchesLost", facts: { witness: "worker w1" } }]);
});
