import { once } from "node:events";
import { createServer, type ServerOptions } from "node:http";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { HandClock } from "../hand-clock.fixture.ts";
import { silentLog } from "../log.ts";
import { certificateFor, fixedServerName, newKey } from "../tls/certificate.ts";
import { SharedPort } from "./shared-port.ts";

const key = newKey();
const certificate = certificateFor(key);
const host = "127.0.0.1";
const trust = { host, ca: certificate, servername: fixedServerName };
const patient = { timeout: 60_000 };

/** The server responds with the length of the body. It never responds to /wait. */
async function open({ max = 100, ...limits }: ServerOptions & { max?: number } = {}) {
  const served: Socket[] = [];
  const http = createServer({ keepAliveTimeout: 600_000, ...limits }, (request, response) => {
    served.push(request.socket);
    const respond = (body: string) => request.url === "/wait" || response.end(`got ${body.length}`);
    text(request).then(respond, () => {});
  });
  http.maxConnections = max;
  const clock = new HandClock();
  const shared = new SharedPort({
    http,
    tls: { key, certificate },
    clock,
    log: silentLog,
    silentMs: 10_000,
  });
  const { port } = await shared.listen(host, 0);
  onTestFinished(() => shared.close().then(() => void http.close()));
  const ready = async (socket: Socket, event: string) => {
    onTestFinished(() => void socket.destroy());
    await once(socket, event);
    return socket.on("error", () => {}).resume();
  };
  const plain = (more = {}) => ready(connect({ host, port, ...more }), "connect");
  const secure = (more = {}) => ready(connectTls({ ...trust, port, ...more }), "secureConnect");
  return { http, shared, clock, served, plain, secure };
}

async function ask(socket: Socket, body = ""): Promise<string> {
  socket.write(`PUT / HTTP/1.1\r\nhost: x\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
  return String(await once(socket, "data"));
}

const closed = (sockets: readonly Socket[]) =>
  expect.poll(() => sockets.filter((one) => !one.destroyed).length, patient).toBe(0);

describe.each(["plain", "secure"] as const)("a %s connection", (kind) => {
  test("loses no byte of a large first request, and is read by native code", async () => {
    const port = await open();
    expect(await ask(await port[kind](), "x".repeat(3_000_000))).toMatch(/got 3000000$/);
    // Node shows only in private fields whether bytes pass through JavaScript. A wrapped stream has
    // no TCP options.
    const handle = kind === "plain" ? "_handle" : "_handle._parent";
    expect(port.served[0]).toHaveProperty(`${handle}.setNoDelay`);
    expect(port.served[0]).toHaveProperty("parser._consumed", true);
  });

  test("is subject to the HTTP server's timeouts", async () => {
    const port = await open({ requestTimeout: 500, connectionsCheckingInterval: 50 });
    const socket = await port[kind]();
    socket.write("PUT / HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\nhalf");
    expect(String(await once(socket, "data"))).toMatch(/^HTTP\/1.1 408/);
  });

  test("that stays half open after a refusal is closed", async () => {
    const port = await open();
    const socket = await port[kind]({ allowHalfOpen: true });
    socket.write("GET / HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n");
    const [, refused] = (await once(port.http, "upgrade")) as [unknown, Socket];
    await once(refused.end("no"), "finish");
    port.clock.pass(10_000);
    await closed([refused]);
  });
});

test("TLS 1.2 is refused, also after the certificate for browsers has changed", async () => {
  const { secure, shared } = await open();
  const refusal = { code: "ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION" };
  await expect(secure({ maxVersion: "TLSv1.2" })).rejects.toMatchObject(refusal);
  shared.present({ key, certificate });
  await expect(secure({ maxVersion: "TLSv1.2" })).rejects.toMatchObject(refusal);
});

test("a connection without a request is closed after 10 s, wherever it stalls", async () => {
  const { plain, secure, clock } = await open();
  const silent = [await plain(), await plain(), await plain(), await secure()] as const;
  silent[1].write(Buffer.of(0x16, 3, 1));
  silent[2].write("GET / HT");
  const speaking = [await plain(), await secure()];
  const allAnswered = async () => {
    for (const socket of speaking) expect(await ask(socket)).toMatch(/got 0$/);
  };
  await allAnswered();
  clock.pass(9_999);
  await nextTurn();
  await allAnswered();
  expect(silent.filter((one) => one.destroyed)).toEqual([]);
  clock.pass(1);
  await closed(silent);
  await allAnswered();
});

test.skipIf(process.platform !== "linux")(
  "on a full port, silent connections displace only their own address's (needs Linux)",
  async () => {
    const { plain, secure } = await open({ max: 10 });
    const slow = await plain();
    const flood: Socket[] = [];
    for (let i = 0; i < 30; i++) flood.push(await plain({ localAddress: "127.0.0.2" }));
    expect(await ask(await secure())).toMatch(/got 0$/);
    await closed(flood.slice(0, 22));
    expect(await ask(slow)).toMatch(/got 0$/);
    expect(flood.filter((one) => !one.destroyed)).toHaveLength(8);
  },
);

test("a full port refuses a connection, and frees only idle ones for its retry", async () => {
  const { plain, secure, served } = await open({ max: 2 });
  const [busy, idle] = [await secure(), await secure()];
  busy.write("GET /wait HTTP/1.1\r\nhost: x\r\n\r\n");
  await ask(idle);
  await expect.poll(() => served.length, patient).toBe(2);
  await closed([await plain(), idle]);
  expect(await ask(await plain())).toMatch(/got 0$/);
  expect(busy.destroyed).toBe(false);
});

test("closing the port ends its connections, and frees its number", async () => {
  const { plain, secure, shared } = await open();
  const sockets = [await plain(), await secure(), await secure()] as const;
  await ask(sockets[2]);
  await shared.close();
  await closed(sockets);
  await expect(plain()).rejects.toMatchObject({ code: "ECONNREFUSED" });
});
