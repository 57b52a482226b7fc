import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { limits } from "../../protocol/limits.ts";
import { ReplicaPorts } from "./ports.ts";

/** The workers of one machine, which all have the same single port to give. */
async function machine() {
  const dir = mkdtempSync(join(tmpdir(), "skein-ports-"));
  const clock = new HandClock(0);
  const any = new ReplicaPorts(join(dir, "any"), clock);
  const port = await any.take();
  any.close();
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const worker = (name: string) => {
    const ports = new ReplicaPorts(join(dir, name), clock, { first: port, count: 1 });
    onTestFinished(() => ports.close());
    return ports;
  };
  return { clock, port, worker };
}

test("two workers do not get the same port, until it has rested after its replica", async () => {
  const { clock, port, worker } = await machine();
  const [a, b] = [worker("a"), worker("b")];
  expect(await a.take()).toBe(port);
  await expect(b.take()).rejects.toThrow("no port");
  a.release(port);
  clock.pass(limits.portRestMs - 1);
  await expect(a.take()).rejects.toThrow("no port");
  await expect(b.take()).rejects.toThrow("no port");
  clock.pass(1);
  expect(await b.take()).toBe(port);
});

test("a worker that starts again lets the ports of its predecessor rest", async () => {
  const { clock, port, worker } = await machine();
  const first = worker("a");
  await first.take();
  first.close();
  const second = worker("a");
  await expect(second.take()).rejects.toThrow("no port");
  clock.pass(limits.portRestMs);
  expect(await second.take()).toBe(port);
});

test("a port on which something else listens is not given out", async () => {
  const { port, worker } = await machine();
  const server = createServer().listen(port, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  await expect(worker("a").take()).rejects.toThrow("no port");
});
