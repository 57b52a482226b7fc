// A gateway's start, its heartbeats and its end.

import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { describe, expect, it } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { HandClock } from "../lib/hand-clock.fixture.ts";
import { createLog } from "../lib/log.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { gatewayPort, gatewayReadyPath } from "../protocol/services/calls.ts";
import { ask, echo, gatewayFor, head, httpReplica, RawClient, until } from "./gateway.fixture.ts";

const ready = async (port: number) => (await ask(port, { path: gatewayReadyPath })).status;
const get = head("GET / HTTP/1.1", "Host: localhost");

/** A replica that answers only when the test does. */
async function holding() {
  const held: ServerResponse[] = [];
  return { held, ...(await httpReplica((_request, response) => held.push(response))) };
}

describe("a gateway that starts", () => {
  it("takes the next port if the default is in use, but not if the port was named", async () => {
    const first = await gatewayFor([], { port: undefined });
    const second = await gatewayFor([], { port: undefined });
    expect(first.port).toBeGreaterThanOrEqual(gatewayPort);
    expect(second.port).not.toBe(first.port);
    await expect(gatewayFor([], { port: first.port })).rejects.toThrow(
      `Port ${first.port} on 127.0.0.1 is in use.`,
    );
  });

  it("is not ready before its first table, and holds calls for it", async () => {
    const { port, leader } = await gatewayFor([], { clock: new HandClock() });
    const early = ask(port);
    expect(await ready(port)).toBe(503);
    await leader.publish({ replicas: [(await httpReplica(echo)).local] });
    expect([(await early).status, await ready(port)]).toEqual([200, 200]);
  });
});

describe("a gateway speaks to the leader at once", () => {
  async function quiet(...services: Parameters<typeof gatewayFor>[0]) {
    const started = await gatewayFor([]);
    started.leader.holdsForEver = true;
    await started.leader.publish(...services);
    return started;
  }

  it("when a call waits for a sleeping service", async () => {
    const { port, leader } = await quiet({ replicas: [], wakes: true });
    new RawClient(port).send(get);
    await until(() => expect(leader.last?.services["web"]?.waiting).toBe(1));
  });

  it("when the last call leaves a replica that is no longer in the table", async () => {
    const replica = await holding();
    const { port, leader } = await quiet({ replicas: [replica.local] });
    const call = ask(port);
    await until(() => expect(replica.held).toHaveLength(1));
    await leader.publish({ replicas: [] });
    expect(leader.last?.calls).toEqual({ "1.0.1": 1 });
    replica.held[0]?.end("done");
    expect((await call).body).toBe("done");
    await until(() => expect(leader.last?.calls).toEqual({}));
  });
});

describe("a gateway without a leader", () => {
  it("passes calls on, says so once, and takes the next leader's table", async () => {
    const lines: string[] = [];
    const log = createLog({ write: (line) => lines.push(JSON.parse(line).msg) });
    const replica = await httpReplica(echo);
    const { port, leader } = await gatewayFor([{ replicas: [replica.local] }], { log });
    leader.error = new SkeinError("unreachable", "No master answers.");
    await until(() => expect(lines).toHaveLength(1));
    expect([(await ask(port)).status, await ready(port)]).toEqual([200, 200]);
    leader.error = undefined;
    await leader.publish();
    expect((await ask(port)).status).toBe(404);
    expect(lines).toEqual([
      "failed to fetch the routing table; retrying",
      "connection to the leader restored",
    ]);
  });

  it("ends if its token has ended", async () => {
    const { gateway, leader } = await gatewayFor([{ replicas: [] }]);
    leader.error = new SkeinError("unauthorized", "The token was ended.", { ended: true });
    expect(await gateway.closed).toBe(leader.error);
  });
});

describe("a gateway that is told to stop", () => {
  it("turns balancers away, finishes its calls, and says that it has gone", async () => {
    const replica = await holding();
    new WebSocketServer({ server: replica.server }).on("error", () => {});
    const { gateway, leader, port } = await gatewayFor([{ replicas: [replica.local] }]);
    const socket = new WebSocket(`ws://127.0.0.1:${port}/`);
    await once(socket, "open");
    const client = new RawClient(port, get);
    await until(() => expect(replica.held).toHaveLength(1));
    const ends = Promise.all([gateway.drain(), once(socket, "close")]);
    await until(() => expect(leader.last?.state).toBe("stopping"));
    expect(await ready(port)).toBe(503);
    replica.held[0]?.end("done");
    expect(await client.closed).toMatch(/Connection: close.*done/s);
    await ends;
    const services = { web: { calls: 0, sockets: 0, outcomes: { ok: 2 } } };
    expect(leader.last).toMatchObject({ state: "gone", services });
    await until(() => expect(replica.sockets.size).toBe(0));
  });

  it("cuts off the calls that are left after gatewayDrainMs", async () => {
    const clock = new HandClock();
    const replica = await holding();
    const { gateway, leader, port } = await gatewayFor([{ replicas: [replica.local] }], { clock });
    const timely = ask(port);
    await until(() => expect(replica.held).toHaveLength(1));
    const client = new RawClient(port, get);
    await until(() => expect(replica.held).toHaveLength(2));
    const drained = gateway.drain();
    await until(() => expect(leader.last?.state).toBe("stopping"));
    clock.pass(limits.gatewayDrainMs - 1);
    replica.held[0]?.end();
    expect([(await timely).status, client.socket.destroyed]).toEqual([200, false]);
    clock.pass(1);
    await Promise.all([drained, client.closed]);
    expect([leader.last?.state, leader.last?.calls]).toEqual(["gone", {}]);
  });
});
