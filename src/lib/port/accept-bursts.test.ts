import type { ChildProcess } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { connect, createServer, Server, type Socket } from "node:net";
import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { listenOn } from "./listen-on.ts";

const host = "127.0.0.1";
const burst = 32;

async function listening() {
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
  /** Keeps the event loop busy and the backlog full. Returns the most connections that one iteration accepted. */
  const saturate = async (isEnough: (most: number) => boolean) => {
    let most = 0;
    // Without bursts, this gives up after about a minute.
    while (!isEnough(most) && accepted.length < 3_000) {
      while (clients.length < accepted.length + 2 * burst) dial();
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
      const before = accepted.length;
      await nextIteration();
      most = Math.max(most, accepted.length - before);
    }
    return most;
  };
  return { server, port, accepted, clients, dial, saturate, disconnect };
}

/** A server that has accepted a whole burst in one iteration, and then the rest of its backlog. */
async function saturated() {
  const { saturate, clients, ...rest } = await listening();
  const most = await saturate((seen) => seen >= burst);
  await expect.poll(() => rest.accepted.length).toBe(clients.length);
  return { ...rest, most };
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
  await expectFree(port);
  disconnect();
  await closed;
});

// Otherwise, the port of a killed server would stay open until that process had started.
test("the process that duplicates the descriptor does not hold the port while it starts", async () => {
  const { server, port, saturate } = await listening();
  const next = createServer();
  const rebound = once(next, "listening");
  const rebind = (child: ChildProcess) => {
    // A killed server cannot end its child.
    const kill = vi.spyOn(child, "kill").mockReturnValueOnce(true);
    onTestFinished(() => void kill.call(child));
    server.close();
    next.listen(port, host);
  };
  const onSpawn = (event: unknown) =>
    process.nextTick(rebind, (event as { process: ChildProcess }).process);
  subscribe("child_process", onSpawn);
  onTestFinished(() => {
    unsubscribe("child_process", onSpawn);
    next.close();
  });
  await Promise.all([saturate(() => !server.listening), rebound]);
  expect(next.address()).toMatchObject({ port });
});

// A master closes the listener that answers probes during its start, and immediately listens on the same port.
test("a port is free if its server closes while duplicates are arriving", async () => {
  const { server, port, saturate } = await listening();
  await saturate((most) => most > burst / 4);
  server.close();
  await expectFree(port);
});

async function expectFree(port: number): Promise<void> {
  const next = createServer();
  onTestFinished(() => void next.close());
  expect(await listenOn(next, host, port)).toMatchObject({ port });
}
