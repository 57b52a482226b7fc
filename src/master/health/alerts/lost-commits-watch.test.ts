import { expect, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { protocolVersion, type SentMessage } from "../../../protocol/messages.ts";
import { ApiWorld, commandSpec, workerInfo } from "../../api/api-world.fixture.ts";
import { holder } from "../../api/tokens/holders.fixture.ts";
import { propose } from "../../deciding/loop/propose.ts";

const openIn = ({ master }: ApiWorld) => master.loop.peek((state) => [...state.alerts.values()]);

/** Says hello as a worker that has followed an unknown leader. Resolves to the open alerts at its refusal. */
function greet(world: ApiWorld, journalId: string | null = world.journal.journalId) {
  return new Promise((resolve) => {
    const send = (messages: readonly SentMessage[]) => {
      if (messages.some(({ kind }) => kind === "refuse")) resolve(openIn(world));
    };
    const connection = { remote: "127.0.0.1:1", send, close() {} };
    const position = { term: 1, incarnation: "ffff", index: 99 };
    const protocol = [protocolVersion, protocolVersion] as const;
    const hello = { kind: "hello", protocol, journalId, position, term: 0 } as const;
    world.master.sessions.opened(connection);
    world.master.sessions.received(connection, { ...workerInfo("w1", {}), ...hello });
  });
}

/** The header of a producer that has seen this leader far beyond its last batch. */
async function aheadOf(world: ApiWorld) {
  const { headers } = await world.get("/v1/version");
  const position = String(headers["skein-position"]).replace(/\d+$/, "9999");
  return { "skein-witness": `${position}.${String(headers["skein-election"])}` };
}

const resign = ({ master }: ApiWorld) => new Promise((done) => master.loop.resign(null, done));

async function electAgain(world: ApiWorld): Promise<void> {
  await resign(world);
  world.master.loop.campaign();
  await propose(world.master, { kind: "awaitLead" });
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

test("a worker of another cluster cannot report a loss", async () => {
  await using world = await ApiWorld.open();
  expect([await greet(world, "other"), await greet(world, null)]).toEqual([[], []]);
});

test("a loss that an older leader has ended is reopened", async () => {
  await using world = await ApiWorld.open();
  await greet(world);
  for (const alert of openIn(world))
    await propose(world.master, { kind: "setAlert", alert, until: 1 });
  expect(openIn(world)).toEqual([]);
  await world.pass(2_000);
  expect(openIn(world)).toMatchObject([{ name: "BatchesLost", facts: { witness: "worker w1" } }]);
});

test("a producer is a witness if its submit waits for the election", async () => {
  await using world = await ApiWorld.open();
  const { loop } = world.master;
  const headers = await aheadOf(world);
  await resign(world);
  const submit = world.post("/v1/jobs", { spec: commandSpec, inputs: [1] }, { headers });
  await expect.poll(() => loop.inboxBytes).toBeGreaterThan(0);
  loop.campaign();
  expect((await submit).status).toBe(201);
  await expect.poll(() => openIn(world)).toMatchObject([{ facts: { witness: "a producer" } }]);
});

test("a viewer cannot report a loss", async () => {
  await using world = await ApiWorld.open();
  const viewer = await holder(world, "viewer", "vera");
  const ahead = await aheadOf(world);
  const seen = { "skein-seen": ahead["skein-witness"].split(".", 3).join(".") };
  await electAgain(world);
  const ask = (headers: object) =>
    world.get("/v1/status", { headers: { ...viewer.headers, ...headers } });
  expect((await ask(ahead)).status).toBe(200);
  expect((await ask(seen)).json).toMatchObject({ code: "older_copy" });
  await world.submit([1]);
  expect(openIn(world)).toEqual([]);
});

test("many losses crowd out neither other alerts nor other problems", async () => {
  await using world = await ApiWorld.open();
  for (let n = 0; n < limits.alertsMax; n++) {
    const headers = await aheadOf(world);
    await electAgain(world);
    await world.get("/v1/version", { headers });
  }
  await expect.poll(() => openIn(world)).toHaveLength(limits.alertsMax);
  expect((await world.get("/v1/overview")).json["attention"]).toHaveLength(3);
  world.usage.share = 0.9;
  await world.pass(120_000);
  expect(openIn(world).filter(({ name }) => name !== "BatchesLost")).not.toEqual([]);
});

test("a turn that throws is not shown as durable, because a client would then report it as lost", async () => {
  await using world = await ApiWorld.open();
  const { loop, identity } = world.master;
  const before = loop.durableIndex;
  const faulty = {
    kind: "acknowledgeLoss",
    get batch(): number {
      throw new Error("a bug");
    },
  } as const;
  loop.request({ kind: "joinMaster", ...identity, id: "m2", addresses: [] }, 256, () => {});
  const indexes = await new Promise((resolve) =>
    loop.request(faulty, 256, () => resolve([loop.peek(({ index }) => index), loop.durableIndex])),
  );
  expect(indexes).toEqual([before + 1, before]);
});
