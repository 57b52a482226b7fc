// Calls over real connections when replicas or clients fail, stall or flood.

import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { request as httpRequest, type IncomingMessage, type ServerResponse } from "node:http";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { describe, expect, it, onTestFinished } from "vitest";
import { HandClock } from "../lib/hand-clock.fixture.ts";
import { silentLog } from "../lib/log.ts";
import { limits } from "../protocol/limits.ts";
import { Replica } from "./balancing/call.ts";
import { serviceOf, versionOf } from "./balancing/tables.fixture.ts";
import { Connections } from "./connections.ts";
import { ask, closedPort, echo, gatewayFor, head, httpReplica } from "./gateway.fixture.ts";
import { RawClient, rawReplica, until, type Echoed } from "./gateway.fixture.ts";
import { whenConnected } from "../lib/tls/opening.ts";

const post = (length: number, path = "/") =>
  head(`POST ${path} HTTP/1.1`, "Host: localhost", `Content-Length: ${length}`);
const get = head("GET / HTTP/1.1", "Host: localhost");

function socketPath(): string {
  const dir = mkdtempSync(join(tmpdir(), "skein-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return join(dir, "socket");
}

/** Runs `hook` whenever a server of this process, such as the gateway, is about to handle a request. */
function beforeRequests(hook: (request: IncomingMessage) => void): void {
  // Node documents this message.
  const listener = (message: unknown) => hook((message as { request: IncomingMessage }).request);
  subscribe("http.server.request.start", listener);
  onTestFinished(() => void unsubscribe("http.server.request.start", listener));
}

/** The first replica gets each call first, because the second is only the last resort until `heal`. */
async function withSpare(first: string) {
  const spare = await httpReplica(echo);
  const started = await gatewayFor([{ replicas: [first, { local: spare.local, state: "sick" }] }]);
  return {
    ...started,
    spare,
    heal: () => started.leader.publish({ replicas: [first, spare.local] }),
  };
}

describe("a call goes to another replica with its whole body", () => {
  it("if the first one's port is closed", async () => {
    const { port } = await withSpare(closedPort);
    const body = "x".repeat(500_000);
    expect((await ask(port, { method: "POST", body })).json<Echoed>().body).toBe(body);
  });

  it("if the first one refuses it", async () => {
    let refusals = 0;
    const full = await httpReplica((_request, response) => {
      refusals++;
      response.writeHead(503, { "Skein-Refused": "full" }).end();
    });
    const { port, heal } = await withSpare(full.local);
    const headers = { "transfer-encoding": "chunked" };
    const call = ask(port, { method: "POST", headers, body: "hi" });
    await until(() => expect(refusals).toBeGreaterThan(0));
    await heal();
    expect((await call).json<Echoed>().body).toBe("hi");
  });

  it("if the first one ends while the upload goes on, and the call is repeatable", async () => {
    let got = "";
    const dying = await rawReplica((_socket, piece) => (got += piece));
    const { port, heal } = await withSpare(dying.local);
    const unsafe = new RawClient(port, `${post(4)}ab`);
    const safe = new RawClient(port, `${post(4).replace("POST", "PUT")}cd`);
    await until(() =>
      expect([got.includes("\r\nab"), got.includes("\r\ncd")]).toEqual([true, true]),
    );
    await heal();
    dying.kill();
    await unsafe.gets("web/0 exited while handling this POST");
    safe.send("ef");
    await safe.gets('"body":"cdef"');
  });

  it("if the table calls the first one silent", async () => {
    const cut = await rawReplica(() => {});
    const { port, leader, spare } = await withSpare(cut.local);
    const call = ask(port, { method: "PUT", body: "hi" });
    await until(() => expect(cut.sockets.size).toBe(1));
    await leader.publish({ replicas: [{ local: cut.local, state: "silent" }, spare.local] });
    expect((await call).json<Echoed>().body).toBe("hi");
    await until(() => expect(cut.sockets.size).toBe(0));
  });
});

describe("a kept connection", () => {
  it.each(["a port", "a Unix socket"])("to %s that has just closed costs no POST", async (kind) => {
    const bodies: string[] = [];
    const replica = await httpReplica(
      (request, response) =>
        request.on("data", (body) => bodies.push(String(body))).on("end", () => response.end()),
      kind === "a port" ? undefined : socketPath(),
    );
    const { port } = await gatewayFor([{ replicas: [replica.local] }], { clock: new HandClock() });
    // The replica closes in the gateway's own turn, so the gateway cannot have seen it.
    beforeRequests(({ socket }) => {
      if (socket.localPort === port) for (const kept of replica.sockets) kept.destroy();
    });
    for (const body of ["1", "2", "", "x".repeat(70_000)]) {
      expect((await ask(port, { method: "POST", body })).status).toBe(200);
    }
    expect(bodies.join("")).toBe(`12${"x".repeat(70_000)}`);
  });

  it("carries the next call, and closes after a second without one", async () => {
    const clock = new HandClock();
    const replica = await httpReplica(echo);
    replica.server.keepAliveTimeout = 0;
    const { port } = await gatewayFor([{ replicas: [replica.local] }], { clock });
    let connections = 0;
    replica.server.on("connection", () => connections++);
    for (const method of ["GET", "POST", "PUT"])
      await ask(port, { method, body: method === "GET" ? "" : "a" });
    expect(connections).toBe(1);
    clock.pass(1_250);
    await until(() => expect(replica.sockets.size).toBe(0));
  });

  it("that does not open within a second is given up", async () => {
    const clock = new HandClock();
    const dial = (_: unknown, signal: AbortSignal) =>
      whenConnected(new Socket(), "connect", { host: "", port: 0, name: "", signal });
    const [entry] = serviceOf({ replicas: [""] }).replicas;
    const replica = entry && new Replica({ entry, version: versionOf(), worker: undefined });
    const warnings: unknown[] = [];
    const log = { ...silentLog, warn: (_: string, fields: unknown) => warnings.push(fields) };
    const opening =
      replica && new Connections({ dial }, clock, log).open(replica, 0, new AbortController());
    clock.pass(1_000);
    expect(await opening).toBeUndefined();
    expect(warnings).toMatchObject([{ reason: "no reply in 1000 ms" }]);
  });
});

describe("a side that stalls", () => {
  async function stalling(listener: (request: IncomingMessage, response: ServerResponse) => void) {
    const clock = new HandClock();
    const replica = await httpReplica(listener);
    const version = { concurrency: 2, timeoutMs: 5_000 };
    const started = await gatewayFor([{ replicas: [replica.local], version }], { clock });
    /** Lets the gateway's time pass until the assertions hold. */
    const later = (check: () => unknown) => until(() => (clock.pass(1_000), check()));
    return { ...started, replica, clock, later };
  }

  it.each([
    ["answers", get],
    ["reads", post(1e9) + "x".repeat(30e6)],
  ])("gives a 504 if it is a replica that never %s", async (_, request) => {
    const { port, replica, later } = await stalling(() => {});
    const client = new RawClient(port, request);
    await once(replica.server, "request");
    await later(() =>
      expect(client.received).toMatch(/^HTTP\/1.1 504 .*web\/0 did not start responding/s),
    );
  });

  it("gives a 408 if it is a client with half a body, and others are served meanwhile", async () => {
    const { port, replica, clock, later } = await stalling(echo);
    const client = new RawClient(port, `${post(10)}half`);
    await until(() => expect(replica.sockets.size).toBe(1));
    clock.pass(50_000);
    expect((await ask(port)).status).toBe(200);
    expect(client.received).toBe("");
    await later(() => expect(client.received).toMatch(/^HTTP\/1.1 408 /));
    await later(() => expect(replica.sockets.size).toBe(0));
  });

  it("loses its place if it is a client that never reads", async () => {
    const { port, replica, later } = await stalling((_request, response) =>
      endless().pipe(response),
    );
    new RawClient(port, get).socket.pause();
    await until(() => expect(replica.sockets.size).toBe(1));
    await until(() => expect([...replica.sockets][0]?.bytesWritten).toBeGreaterThan(0));
    await later(() => expect(replica.sockets.size).toBe(0));
  });

  it("is cut off if it is a client whose refused body has no end", async () => {
    const { port, later } = await stalling(echo);
    const client = new RawClient(port, post(1e12).replace("localhost", "unknown.example"));
    endless().pipe(client.socket);
    await client.gets("wrong_host");
    await later(() => expect(client.socket.destroyed).toBe(true));
  });

  it("gets a 408 if it is a client whose headers trickle in, or that says nothing", async () => {
    const { port } = await stalling(echo);
    const [trickling, mute] = [new RawClient(port, "GET / HTTP/1.1\r\nA: "), new RawClient(port)];
    const timer = setInterval(() => trickling.received || trickling.send("b"), 700);
    const slow = new RawClient(port, "GET / HTTP/1.1\r\nhost: localhost\r\n");
    // Node enforces this timeout by the real clock, so the margin allows for a busy machine.
    setTimeout(() => slow.send("connection: close\r\n\r\n"), limits.callHeadMs / 2);
    const responses = await Promise.all([trickling.closed, mute.closed]);
    clearInterval(timer);
    for (const response of responses) expect(response).toMatch(/^HTTP\/1.1 408 .*within 10 s/s);
    expect(await slow.closed).toMatch(/^HTTP\/1.1 200 /);
  });
});

function endless(): Readable {
  const block = Buffer.alloc(65_536);
  return new Readable({
    read(): void {
      this.push(block);
    },
  });
}

describe("what a client can make the gateway hold", () => {
  it("is at most 256 KiB each way, however large the bodies are and however slow the reader", async () => {
    const replica = await httpReplica((request, response) => request.pipe(response));
    const { port } = await gatewayFor([{ replicas: [replica.local] }]);
    // The first request is the one that the gateway gets, and the last socket is the one that it opens.
    const [requests, sockets]: [IncomingMessage[], Socket[]] = [[], []];
    beforeRequests((request) => requests.push(request));
    const note = (message: unknown) => sockets.push((message as { socket: Socket }).socket);
    subscribe("net.client.socket", note);
    onTestFinished(() => void unsubscribe("net.client.socket", note));
    const block = randomBytes(1_000_003);
    const [sent, got] = [createHash("sha1"), createHash("sha1")];
    const blocks = Array.from({ length: 50 }, () => (sent.update(block), block));
    const call = httpRequest({ host: "127.0.0.1", port, method: "POST", agent: false });
    Readable.from(blocks).pipe(call);
    const held = { up: 0, down: 0 };
    const measure = () => {
      const [incoming, toReplica] = [requests[0], sockets.at(-1)];
      const up = (incoming?.readableLength ?? NaN) + (toReplica?.writableLength ?? NaN);
      const down = (toReplica?.readableLength ?? NaN) + (incoming?.socket.writableLength ?? NaN);
      [held.up, held.down] = [Math.max(held.up, up), Math.max(held.down, down)];
      return Math.min(held.up, held.down);
    };
    const [response] = await once(call, "response");
    // Nothing is read until both ways are jammed. Otherwise the kernel's buffers may hold all that waits.
    await until(() => expect(measure()).toBeGreaterThan(0));
    let pieces = 0;
    for await (const piece of response) {
      got.update(piece);
      if (pieces++ % 20 === 0) await new Promise((resolve) => setTimeout(resolve, 2));
      measure();
    }
    expect(got.digest("hex")).toBe(sent.digest("hex"));
    expect(sockets.at(-1)).not.toBe(call.socket);
    expect(Math.max(held.up, held.down)).toBeLessThanOrEqual(256 * 1_024);
  });

  it("is no flood of requests on one connection", async () => {
    const replica = await rawReplica(() => {});
    const { port, leader } = await gatewayFor([{ replicas: [replica.local] }]);
    await new RawClient(port, get.repeat(5_000)).closed;
    await until(() => expect(leader.last?.services["web"]?.outcomes).toEqual({ gone: 1 }));
  });

  it("is nothing once it has gone, at whatever byte of its request", async () => {
    const replica = await httpReplica(echo);
    const { port, leader } = await gatewayFor([
      { replicas: [replica.local], version: { concurrency: 3 } },
    ]);
    const chunked = head("PUT / HTTP/1.1", "Host: localhost", "Transfer-Encoding: chunked");
    const upgrade = (to: string) =>
      head("GET / HTTP/1.1", "Host: localhost", "Connection: upgrade", `Upgrade: ${to}`);
    const requests = [`${post(3)}abc${get}`, `${chunked}1\r\na\r\nzz\r\n`, upgrade("websocket")];
    requests.push(upgrade("h2c") + upgrade("websocket"));
    for (const request of requests) {
      const clients = Array.from(request, async (_, at) => {
        const { socket, closed } = new RawClient(port);
        await once(socket, "connect");
        const leave = () => (at % 2 === 0 ? socket.end() : socket.resetAndDestroy());
        socket.write(request.slice(0, at + 1), () => setImmediate(leave));
        await closed;
      });
      await Promise.all(clients);
    }
    const { length } = leader.heartbeats;
    await until(() => expect(leader.heartbeats.length).toBeGreaterThan(length));
    await until(() => expect(leader.last?.services["web"]).toMatchObject({ calls: 0, waiting: 0 }));
    await until(() => expect(replica.sockets.size).toBe(0));
    expect((await ask(port)).status).toBe(200);
  });
});
