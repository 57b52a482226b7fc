// A real gateway before the real port of a worker that it takes for another machine.

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { tableOf } from "../src/gateway/balancing/tables.fixture.ts";
import { ask, echo, FakeLeader, httpReplica, until } from "../src/gateway/gateway.fixture.ts";
import { closedPort, head, RawClient, rawReplica } from "../src/gateway/gateway.fixture.ts";
import { startGateway } from "../src/gateway/gateway.ts";
import { dialThroughWorker } from "../src/gateway/through-worker.ts";
import { networkId } from "../src/lib/network-id.ts";
import { makeGrant, workerKey } from "../src/payloads/transfer/grants.ts";
import { startNode } from "../src/payloads/transfer/peers.fixture.ts";
import type { TableWorker } from "../src/protocol/services/gateway-views.ts";
import { Forwarder } from "../src/worker/forwarding/forwarder.ts";

const { signal } = new AbortController();

/** Starts a worker's port with one replica, whose id is that of task `task` in a test's table. */
async function workerWith(local: string, { task = 0, connectionsMax = 100 } = {}) {
  const forwarder = new Forwarder(connectionsMax);
  const { peer, key, die } = await startNode({ tls: true, upgrades: forwarder });
  const id = `1.${task}.1`;
  forwarder.set(id, local);
  const grant = makeGrant(key, { to: "g1", what: "calls" });
  const place = { via: peer.address, pin: peer.pin ?? "", grant };
  return { forwarder, key, die, id, worker: { id: `w${task}`, network: "elsewhere", ...place } };
}

async function gatewayBefore(workers: readonly TableWorker[], local = closedPort) {
  const leader = new FakeLeader();
  leader.table = { ...tableOf(1, [{ replicas: workers.map(() => local) }]), workers: [...workers] };
  const gateway = await startGateway({ id: "g1", port: 0, client: leader });
  onTestFinished(() => gateway.stop());
  await gateway.ready;
  return gateway;
}

test("a large body passes both ways", async () => {
  const { worker } = await workerWith((await httpReplica(echo)).local);
  const { port } = await gatewayBefore([worker]);
  const body = "0123456789".repeat(500_000);
  const answer = await ask(port, { method: "POST", body });
  expect(answer.json()["body"] === body).toBe(true);
});

test("a WebSocket passes, and closes at the replica when its client goes", async () => {
  const replica = await httpReplica(echo);
  new WebSocketServer({ server: replica.server }).on("connection", (socket) =>
    socket.on("message", (data) => socket.send(data)),
  );
  const { port } = await gatewayBefore([(await workerWith(replica.local)).worker]);
  const socket = new WebSocket(`ws://127.0.0.1:${port}/`);
  await once(socket, "open");
  socket.send("hello");
  expect(String((await once(socket, "message"))[0])).toBe("hello");
  socket.terminate();
  await until(() => expect(replica.sockets.size).toBe(0));
});

test("a response that its replica breaks off arrives as broken, and not as complete", async () => {
  const replica = await httpReplica((_, response) => response.write("half", () => replica.kill()));
  const { port } = await gatewayBefore([(await workerWith(replica.local)).worker]);
  await expect(ask(port)).rejects.toThrow("aborted");
});

test("a response arrives although the replica closes in the middle of a large upload", async () => {
  const refusal = head("HTTP/1.1 413 Too Large", "Content-Length: 0");
  const replica = await rawReplica((socket) => socket.write(refusal, () => socket.destroy()));
  const { port } = await gatewayBefore([(await workerWith(replica.local)).worker]);
  const upload = head("POST / HTTP/1.1", "Host: localhost", "Content-Length: 4000000");
  for (let n = 0; n < 10; n++) {
    const client = new RawClient(port, upload + "x".repeat(4e6));
    await client.gets("\r\n");
    expect(client.received).toMatch(/^HTTP\/1.1 413 /);
  }
});

test("a POST that a worker refuses goes to another replica, since it has reached none", async () => {
  const live = await httpReplica(echo);
  const ended = await workerWith(live.local, { task: 1 });
  ended.forwarder.set(ended.id, undefined);
  const all = [await workerWith(closedPort), ended, await workerWith(live.local, { task: 2 })];
  const { port } = await gatewayBefore(all.map(({ worker }) => worker));
  for (let n = 0; n < 10; n++) {
    const { json } = await ask(port, { method: "POST", body: "once" });
    expect(json()).toEqual(expect.objectContaining({ body: "once" }));
  }
});

test("a gateway that cannot see a module's socket on its own machine uses the port", async () => {
  const folder = mkdtempSync(join(tmpdir(), "skein-forward-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { worker } = await workerWith((await httpReplica(echo, join(folder, "seen"))).local);
  const { port } = await gatewayBefore([{ ...worker, network: networkId() }], join(folder, "not"));
  expect((await ask(port)).status).toBe(200);
});

test("only a grant for calls at this worker process opens a replica, and only by its id", async () => {
  const replica = await httpReplica(echo);
  let connections = 0;
  replica.server.on("connection", () => connections++);
  const { worker, key, id } = await workerWith(replica.local);
  const grants = {
    "rejected the grant": [
      "",
      makeGrant(workerKey("token", "other", 1), { to: "g1", what: "calls" }),
    ],
    "responded with status 403": [
      makeGrant(key, { to: "g1", what: "data" }),
      makeGrant(key, { to: "g1", what: "store" }),
    ],
  };
  for (const [words, refused] of Object.entries(grants)) {
    for (const grant of refused) {
      await expect(dialThroughWorker({ ...worker, grant }, id, signal)).rejects.toThrow(words);
    }
  }
  for (const other of [replica.local, "1.0.2", ""]) {
    await expect(dialThroughWorker(worker, other, signal)).rejects.toThrow("no longer runs");
  }
  const pin = "0f".repeat(16);
  await expect(dialThroughWorker({ ...worker, pin }, id, signal)).rejects.toThrow("have the key");
  (await dialThroughWorker(worker, id, signal)).destroy();
  await until(() => expect(connections).toBe(1));
});

test("a worker forwards a limited number of connections, and closes them with its port", async () => {
  const replica = await httpReplica(echo);
  const { worker, id, die } = await workerWith(replica.local, { connectionsMax: 1 });
  const first = await dialThroughWorker(worker, id, signal);
  await expect(dialThroughWorker(worker, id, signal)).rejects.toThrow("too many");
  first.destroy();
  const second = await until(() => dialThroughWorker(worker, id, signal));
  await Promise.all([once(second.resume(), "close"), die()]);
  await until(() => expect(replica.sockets.size).toBe(0));
});
