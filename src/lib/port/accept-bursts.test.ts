import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { connect, createServer, Server, type Socket } from "node:net";
import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { listenOn } from "./listen-on.ts";

const host = "127.0.0.1";
const burst = 32;

/** Keeps the event loop busy and the backlog full, by default until one iteration has accepted a whole burst. */
async function saturated(isEnough = (most: number) => most >= burst) {
  const accepted: Socket[] = [];
  const server = createServer((socket) => accepted.push(socket.on("error", () => {})));
  const { port } = await listenOn(server, host, 0);
  const clients: Socket[] = [];
  const dial = () => clients.push(connect({ host, port }).on("error", () => {}));
  const disconnect = () => [...clients, ...accepted].forEach((socket) => socket.destroy());
  onTestFinished(() => {
    disconnect();
    server.close();
  });
  let most = 0;
  // Without bursts, this gives up after about a minute.
  while (!isEnough(most) && accepted.length < 3_000) {
    while (clients.length < accepted.length + 2 * burst) dial();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    const before = accepted.length;
    await nextIteration();
    most = Math.max(most, accepted.length - before);
  }
  const drained = () => expect.poll(() => accepted.length).toBe(clients.length);
  return { server, port, accepted, most, dial, drained, disconnect };
}

test("a saturated server accepts many connections in one iteration of the event loop", async () => {
  expect((await saturated()).most).toBeGreaterThanOrEqual(burst);
});

test("the process that duplicates the descriptor exits", async () => {
  await saturated();
  await expect.poll(() => process.getActiveResourcesInfo()).not.toContain("ProcessWrap");
});

test("a server that accepts in bursts keeps its connection limit", async () => {
  const { server, accepted, dial, drained } = await saturated();
  await drained();
  server.maxConnections = accepted.length;
  let dropped = 0;
  server.on("drop", () => dropped++);
  for (let n = 0; n < burst; n++) dial();
  await expect.poll(() => dropped).toBe(burst);
});

test("a server that accepts in bursts frees its port before its connections end", async () => {
  const { server, port, disconnect } = await saturated();
  // A gateway stops accepting in this way.
  const closed = once(Server.prototype.close.call(server), "close");
  await expectFree(port);
  disconnect();
  await closed;
});

// A master closes the listener that answers probes during its start, and immediately listens on the same port.
test("a port is free if its server closes while the process that duplicates the descriptor starts", async () => {
  let hasSpawned = false;
  const onSpawn = () => (hasSpawned = true);
  subscribe("child_process", onSpawn);
  onTestFinished(() => void unsubscribe("child_process", onSpawn));
  const { server, port } = await saturated(() => hasSpawned);
  expect(hasSpawned).toBe(true);
  server.close();
  await expectFree(port);
});

test("a port is free if its server closes while duplicates are arriving", async () => {
  const { server, port } = await saturated((most) => most > burst / 4);
  server.close();
  await expectFree(port);
});

async function expectFree(port: number): Promise<void> {
  const next = createServer();
  onTestFinished(() => void next.close());
  expect(await listenOn(next, host, port)).toMatchObject({ port });
}
