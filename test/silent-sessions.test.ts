// A worker's real sessions and a real master, on one manual clock. The simulator's workers end a silent session
// immediately, so only these tests show the master a worker that keeps it open (W4).

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { silentLog } from "../src/lib/log.ts";
import { Dialer } from "../src/lib/tls/dialer.ts";
import { ApiWorld, token, workerInfo } from "../src/master/api/api-world.fixture.ts";
import { limits } from "../src/protocol/limits.ts";
import { MasterConnections } from "../src/worker/sessions/sessions.ts";

/** Stands between the worker and the master. It withholds what the master sends on the connections that it stalls. */
async function networkTo({ port }: ApiWorld) {
  const pairs: { near: Socket; far: Socket }[] = [];
  let stallsNew = false;
  const server = createServer((near) => {
    const far = connect(port, "127.0.0.1");
    for (const socket of [near, far]) socket.setNoDelay().on("error", () => socket.destroy());
    near.pipe(far);
    if (!stallsNew) far.pipe(near);
    pairs.push({ near, far });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    for (const { near, far } of pairs) for (const socket of [near, far]) socket.destroy();
    server.close();
  });
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    stall(includesNew: boolean) {
      stallsNew = includesNew;
      for (const { near, far } of pairs) far.unpipe(near);
    },
    healFirst: () => pairs[0]?.far.pipe(pairs[0].near),
  };
}

async function registered(world: ApiWorld) {
  const network = await networkTo(world);
  const url = `http://${network.address}`;
  const info = { ...workerInfo("w1", { cpu: 1_000 }), address: network.address };
  const told: string[] = [];
  const sessions: MasterConnections = new MasterConnections({
    dialer: new Dialer(),
    masters: [url],
    token,
    identity: { ...info, journalId: null, seen: () => ({ position: null, term: 0 }) },
    // The worker then ignores the master's own address, which would avoid the stall.
    locate: async () => ({ masters: [url], token }),
    hasApp: false,
    clock: world.clock,
    log: silentLog,
    onMessages(session, messages) {
      for (const message of messages) {
        if (message.kind === "verdict" || message.kind === "start")
          told.push(`${message.kind} ${session}`);
        if (message.kind !== "lead") continue;
        const nothing = { position: null, held: [], started: [], recorded: 0, reports: [] };
        sessions.send(session, [{ kind: "register", term: message.term, info, ...nothing }]);
      }
    },
    onClosed: (session) => void told.push(`closed ${session}`),
    onRefused: ({ message }) => void told.push(message),
    onOlderCopy: () => false,
  });
  onTestFinished(() => sessions.stop("the test is over"));
  sessions.start();
  await expect.poll(() => told).toEqual(["verdict 1"]);
  return { network, told };
}

/** A registered worker, whose master has sent it an order just after the network stalled. */
async function orderedInSilence(world: ApiWorld, stallsNew: boolean) {
  const { network, told } = await registered(world);
  network.stall(stallsNew);
  const job = await world.submit([1]);
  await world.pass(limits.suspectAfterMs + 1_500);
  return { network, told, attempts: () => world.assigned(1, job).map(({ attempt }) => attempt) };
}

test("an order that is stuck in a silent session arrives once, through its replacement", async () => {
  await using world = await ApiWorld.open();
  const { network, told, attempts } = await orderedInSilence(world, false);
  const expected = ["verdict 1", "closed 1", "verdict 2", "start 2"];
  await expect.poll(() => told).toEqual(expected);
  network.healFirst();
  await world.pass(2_000);
  expect([told, attempts()]).toEqual([expected, [1]]);
});

test("a silent session that recovers before its replacement delivers its order, and stays", async () => {
  await using world = await ApiWorld.open();
  const { network, told, attempts } = await orderedInSilence(world, true);
  network.healFirst();
  await expect.poll(() => told).toEqual(["verdict 1", "start 1"]);
  await world.pass(limits.lostAfterMs);
  expect([told, attempts()]).toEqual([["verdict 1", "start 1"], [1]]);
});

test("a resting session stays open, and its order is taken back while the network stalls", async () => {
  await using world = await ApiWorld.open();
  const { network, told } = await registered(world);
  await world.pass(5 * limits.restMs + 2_000 - (world.clock.now() % limits.restMs));
  network.stall(true);
  const job = await world.submit([1]);
  await world.pass(limits.wakeMs + 200);
  await expect.poll(() => world.assigned(1, job)).toEqual([]);
  network.healFirst();
  await expect.poll(() => told).toEqual(["verdict 1", "start 1"]);
  expect(world.assigned(1, job)).toMatchObject([{ attempt: 2 }]);
});

test("a resting worker replaces a session whose master has fallen silent", async () => {
  await using world = await ApiWorld.open();
  const { network, told } = await registered(world);
  await world.pass(2 * limits.restMs + 500 - (world.clock.now() % limits.restMs));
  network.stall(false);
  await world.pass(limits.restMs + limits.suspectAfterMs - limits.pingMs);
  await expect.poll(() => told).toEqual(["verdict 1", "closed 1", "verdict 2"]);
});
