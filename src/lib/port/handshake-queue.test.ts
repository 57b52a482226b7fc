import { once } from "node:events";
import { connect, createServer, Socket, type AddressInfo } from "node:net";
import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { HandshakeQueue } from "./handshake-queue.ts";

/** Returns how many handshakes begin in each iteration of the event loop. */
async function batchesOf(count: number, handshakeMs: number, otherMs: number): Promise<number[]> {
  let [now, begun] = [0, 0];
  const queue = new HandshakeQueue({ now: () => now }, () => {
    now += handshakeMs;
    begun++;
  });
  for (let i = 0; i < count; i++) queue.add(new Socket());
  const batches: number[] = [];
  for (let seen = 0; seen < count; seen = begun) {
    now += otherMs;
    await nextIteration();
    if (begun > seen) batches.push(begun - seen);
  }
  return batches;
}

test("a starved server serves its open connections between any two handshakes", async () => {
  expect(await batchesOf(3, 200, 100)).toEqual([1, 1, 1]);
});

test("a busy server with long iterations begins many handshakes in each", async () => {
  expect(await batchesOf(60, 2, 240)).toEqual([30, 30]);
});

test("no handshake begins for a client that has left", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1").end("hello");
  const [socket] = (await once(server, "connection")) as [Socket];
  const begun: Socket[] = [];
  const queue = new HandshakeQueue({ now: () => 0 }, (one) => begun.push(one));
  await expect.poll(() => socket.readableLength > 0 && client.writableFinished).toBe(true);
  await nextIteration();
  queue.add(socket);
  await expect.poll(() => socket.destroyed).toBe(true);
  expect(begun).toEqual([]);
});
