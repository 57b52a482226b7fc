import { once } from "node:events";
import { connect, createServer, Server, type Socket } from "node:net";
import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { listenOn } from "./listen-on.ts";

const host = "127.0.0.1";
const burst = 32;

/** Keeps the event loop busy and the backlog full, until one iteration has accepted a whole burst. */
async function saturated() {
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
  while (most < burst && accepted.length < 3_000) {
    while (clients.length < accepted.length + 2 * burst) dial();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    const before = accepted.length;
    await nextIteration();
    most = Math.max(most, accepted.length - before);
  }
  await expect.poll(() => accepted.length).toBe(clients.length);
  return { server, port, accepted, most, dial, disconnect };
}

test("a saturated server accepts many connections in one iteration of the event loop", async () => {
  expect((await saturated()).most).toBeGreaterThanOrEqual(burst);
});

test("the process that duplicates the descriptor exits", async () => {
  await saturated();
  await expect.poll(() => process.getActiveResourcesInfo()).not.toContain("ProcessWrap");
});

test("a server that accepts in bursts keeps its connection limit", async () => {
  const { server, accepted, dial } = await saturated();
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
  const next = createServer();
  onTestFinished(() => void next.close());
  await expect.poll(() => listenOn(next, host, port)).toMatchObject({ port });
  disconnect();
  await closed;
});
