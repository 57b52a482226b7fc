import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { acceptMsMax, createDefer } from "./defer.ts";

/** Opens ten connections at once. Each takes `ms` and defers a callback, which notes how many are accepted by then. */
async function burst(ms: number): Promise<{ own: number; accepted: number }[]> {
  const clock = new HandClock();
  const defer = createDefer(clock);
  const fired: { own: number; accepted: number }[] = [];
  let accepted = 0;
  await using server = createServer((socket) => {
    const own = ++accepted;
    socket.end();
    clock.pass(ms);
    defer(() => fired.push({ own, accepted }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo; // It listens on TCP.
  const sockets = Array.from({ length: 10 }, () => connect(port, "127.0.0.1").resume());
  await Promise.all(sockets.map((socket) => once(socket, "close")));
  await expect.poll(() => fired).toHaveLength(10);
  return fired;
}

test("deferred callbacks run in order, after the connections that wait to be accepted", async () => {
  const all = Array.from({ length: 10 }, (_, i) => ({ own: i + 1, accepted: 10 }));
  expect(await burst(0)).toEqual(all);
});

test("a stream of new connections delays a callback only for a limited time", async () => {
  const [first] = await burst(acceptMsMax / 2);
  expect(first).toEqual({ own: 1, accepted: 3 });
});
