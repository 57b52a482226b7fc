import { once } from "node:events";
import { createReadStream } from "node:fs";
import { createServer, type RequestListener, type ServerResponse } from "node:http";
import { connect, type AddressInfo, type Socket } from "node:net";
import { PassThrough, Readable } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { delay } from "../abort.ts";
import { Dialer } from "../tls/dialer.ts";
import { endpointOf, unpinnedSockets, whenConnected } from "../tls/opening.ts";
import { HttpPool } from "./pool.ts";
import { InvalidRequest, type HttpRequest } from "./request.ts";

const idleMs = 600_000;

/** By default the pool has one connection, so that a request which keeps it blocks the next. */
async function poolTo(listener: RequestListener, connectionsMax = 1) {
  const server = createServer({ keepAliveTimeout: idleMs }, listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const sockets: Socket[] = [];
  const dial: Dialer["dial"] = async (target, signal) => {
    const socket = await new Dialer().dial(target, signal);
    sockets.push(socket);
    return socket;
  };
  const pool = new HttpPool({ dial }, { connectionsMax, idleMs });
  onTestFinished(() => {
    pool.destroy();
    server.close().closeAllConnections();
  });
  const send = (more: Partial<HttpRequest> = {}) =>
    pool.request({ origin, path: "/", method: "PUT", ...more });
  const text = async (more?: Partial<HttpRequest>) => (await send(more)).body.text();
  return { pool, send, text, sockets, server };
}

const echo: RequestListener = (request, response) => void request.pipe(response);
/** The short timeout begins with the response. Before that, a pause of this process would make the server silent. */
const impatient = { silenceMsIn: { body: 100 } };
const megabyte = Buffer.alloc(1_048_576);

test("a body that fails while its request waits for a connection fails only that request", async () => {
  const { send } = await poolTo(() => {});
  send().catch(() => {});
  const body = createReadStream(`${import.meta.filename}.missing`);
  await expect(send({ body })).rejects.toMatchObject({ code: "ENOENT" });
});

test("a request that is aborted before it is sent closes its body", async () => {
  const { send } = await poolTo(() => {});
  send().catch(() => {});
  const [early, waiting] = [new PassThrough(), new PassThrough()];
  const controller = new AbortController();
  const sent = send({ body: waiting, signal: controller.signal });
  controller.abort(new Error("enough"));
  await expect(sent).rejects.toThrow("enough");
  await expect(send({ body: early, signal: controller.signal })).rejects.toThrow("enough");
  expect([early.destroyed, waiting.destroyed]).toEqual([true, true]);
});

test("an upload that is refused before its end frees its connection", async () => {
  const { send } = await poolTo((_, response) => void response.writeHead(503).end("full"));
  const body = new Readable({ read: () => void body.push(megabyte) });
  expect(await (await send({ body })).body.text()).toBe("full");
  expect((await send()).statusCode).toBe(503);
  expect(body.destroyed).toBe(true);
});

test("a master that is silent fails the request, before and during its response", async () => {
  const { send } = await poolTo(({ url }, response) => url === "/half" && response.write("a"));
  await expect(send({ silenceMs: 50 })).rejects.toMatchObject({ wasOpen: true });
  const half = send({ path: "/half", ...impatient }).then(({ body }) => body.text());
  await expect(half).rejects.toMatchObject({ wasOpen: true });
});

test("a slow reader pauses the connection, and gets all bytes", async () => {
  const { send, sockets } = await poolTo((_, response) => void response.end(megabyte));
  const { body } = await send(impatient);
  await delay(150);
  expect(sockets[0]?.bytesRead).toBeLessThan(megabyte.length / 2);
  expect(await body.bytes()).toHaveLength(megabyte.length);
});

test("a small response that is not read frees its connection, and outlives the pool", async () => {
  const { pool, send, text } = await poolTo(echo);
  const { body } = await send({ body: "grüße" });
  expect(await text({ body: "b" })).toBe("b");
  pool.destroy();
  expect(await body.text()).toBe("grüße");
});

test("data that arrives while the event loop is blocked is not a timeout", async () => {
  let held: ServerResponse | undefined;
  const { send } = await poolTo((_, response) => void (held = response).write("a"));
  const { body } = await send(impatient);
  held?.end("b");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 150);
  expect(await body.text()).toBe("ab");
});

test("a source may be slow, yield empty chunks and reuse its buffer", async () => {
  const { text } = await poolTo(echo);
  async function* body() {
    const buffer = Buffer.alloc(megabyte.length);
    await delay(150);
    for (const letter of "abcd") yield* [buffer.fill(letter), Buffer.alloc(0)];
  }
  const echoed = await text({ body: body(), silenceMsIn: { upload: 100 } });
  expect([echoed.length, /^a+b+c+d+$/.test(echoed)]).toEqual([4 * megabyte.length, true]);
});

test.for<Partial<HttpRequest>>([
  { method: "GET /" },
  { path: "/ HTTP/1.1\r\nx: y" },
  { path: "/\u010a" },
  { headers: { "a: b\r\nc": "d" } },
  { headers: { authorization: "secret\r\nx: y" } },
  { headers: { a: ["b", "\u010d\u010a"] } },
  { headers: { "content-length": "1" }, body: "ab" },
])("the request %j is not sent", async (request) => {
  const { send, sockets } = await poolTo(echo);
  const sent = send(request);
  await expect(sent).rejects.toThrow(InvalidRequest);
  await expect(sent).rejects.not.toThrow("secret");
  expect(sockets).toEqual([]);
});

test.for(["1", "3"])("a stream of 2 bytes fails if it has declared %s", async (length) => {
  const { send } = await poolTo(() => {});
  const request = { headers: { "content-length": length }, body: Readable.from(["ab"]) };
  await expect(send(request)).rejects.toThrow(InvalidRequest);
});

test("bytes after a response do not reach the next request", async () => {
  const head = "HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n";
  const { text, sockets } = await poolTo(({ socket }) => void socket.write(`${head}a${head}b`));
  expect([await text(), await text(), sockets.length]).toEqual(["a", "a", 2]);
});

test("destroying a stream that was never read closes the connection", async () => {
  const { send, sockets } = await poolTo((_, response) => void response.write("a"));
  await once((await send()).body.stream().destroy(), "close");
  expect(sockets[0]?.destroyed).toBe(true);
});

test.for(["a renewal", "a fresh request"])(
  "%s bypasses a request that hangs, which may still finish",
  async (how) => {
    const { pool, text, server } = await poolTo(
      ({ url }, response) => url === "/" && response.end("new"),
    );
    const slow = text({ path: "/held" });
    const [, held] = await once(server, "request");
    if (how === "a renewal") pool.renew();
    expect(await text({ fresh: how !== "a renewal" })).toBe("new");
    held.end("old");
    expect(await slow).toBe("old");
  },
);

test.for(["a freeze", "a lost connection", "a fresh request"])(
  "idle connections are reused until %s",
  async (cause) => {
    const { text, sockets } = await poolTo(
      ({ url }, response) => void (url === "/" ? response.end() : response.destroy()),
      2,
    );
    await Promise.all([text(), text(), text()]);
    await text();
    using now = vi.spyOn(Date, "now");
    if (cause === "a freeze") now.mockReturnValue(Date.now() + idleMs);
    if (cause === "a lost connection")
      await expect(text({ path: "/cut" })).rejects.toMatchObject({ wasReused: true });
    await text({ fresh: cause === "a fresh request" });
    expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, true, false]);
  },
);

test("a request that a standby refuses is resent, and leaves a connection that is tied to it", async () => {
  let tied: Socket | undefined;
  const { text, sockets } = await poolTo((request, response) => {
    if (request.socket !== (tied ??= request.socket)) return echo(request, response);
    response.writeHead(503, { "skein-resend": "1" }).end();
  });
  expect(await text({ body: "hello" })).toBe("hello");
  expect(sockets).toHaveLength(2);
});

test("resends are limited, and a stream gets none", async () => {
  let requests = 0;
  const { text } = await poolTo((_, response) => {
    response.writeHead(503, { "skein-resend": "1" }).end(String(++requests));
  });
  expect(await text({ body: Readable.from(["a"]) })).toBe("1");
  expect(await text()).toBe("12");
});

test.for([
  ["has succeeded", 200, {}],
  ["is a call to a service", 503, { onSend: () => {} }],
] as const)("a relayed header does not repeat a request that %s", async ([, status, more]) => {
  let requests = 0;
  const { text } = await poolTo((_, response) => {
    response.writeHead(status, { "skein-resend": "1" }).end(String(++requests));
  });
  expect(await text(more)).toBe("1");
});

const proxied = { "skein-proxied": "1" };

test.for([
  ["is sent to a master", [204, 401], {}, "sent", 1],
  ["passes a proxy that closes each connection", [204, 401], { connection: "close" }, "sent", 2],
  ["passes a proxy that demands a token", [403, 403], {}, "sent", 1],
  ["passes a proxy that hides the login routes", [404, 401], {}, "sent", 1],
  ["is not sent to a port behind a proxy", [204, 401], proxied, "forbidden", 1],
  ["is not sent while only the proxy responds", [404, 404], {}, "retryable", 1],
  ["is not sent to a placeholder page", [200, 200], {}, "retryable", 1],
] as const)(
  "without a pin, the cluster's own token %s",
  async ([, [post, get], headers, expected, dials]) => {
    const seen: string[] = [];
    const { text, sockets } = await poolTo(({ method, headers: { authorization } }, response) => {
      if (authorization) seen.push(authorization);
      if (method === "PUT") response.end("sent");
      else response.writeHead(method === "POST" ? post : get, headers).end();
    });
    await text();
    for (const socket of sockets) unpinnedSockets.add(socket);
    const outcome = text({ headers: { authorization: "Bearer own" } });
    expect(await outcome.catch(({ code = "retryable" }) => code)).toBe(expected);
    expect(seen).toEqual(expected === "sent" ? ["Bearer own"] : []);
    expect(sockets).toHaveLength(dials);
  },
);

/** Each dial waits until the test settles it, as with a master that is too busy for handshakes. */
async function poolOfSlowDials() {
  const { server } = await poolTo(echo);
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const dials: { open: () => void; fail: (error: Error) => void }[] = [];
  const dial: Dialer["dial"] = async (target) => {
    await new Promise<void>((open, fail) => dials.push({ open, fail }));
    return new Dialer().dial(target);
  };
  const pool = new HttpPool({ dial }, { idleMs });
  onTestFinished(() => pool.destroy());
  const send = (more: Partial<HttpRequest> = {}) =>
    pool.request({ origin, path: "/", method: "PUT", ...more }).then(
      ({ statusCode }) => statusCode,
      (error: Error) => error.message,
    );
  return { pool, dials, send };
}

test("a connect that its host does not accept lasts only while a request is awaited", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const socket = connect({ host: "localhost", port: 1, lookup() {} });
  const dial: Dialer["dial"] = (target, signal, _, onSocket) =>
    whenConnected(socket, "connect", { ...endpointOf(target, signal), onSocket });
  const pool = new HttpPool({ dial }, { idleMs, connectionsMax: 1 });
  const request = { origin: "http://localhost:1", method: "GET", path: "/" };
  for (const caller of [new AbortController(), new AbortController()]) {
    const sent = pool.request({ ...request, signal: caller.signal });
    await vi.advanceTimersByTimeAsync(1_500);
    expect(socket.destroyed).toBe(false);
    caller.abort(new Error("enough"));
    await expect(sent).rejects.toThrow("enough");
  }
  await vi.advanceTimersByTimeAsync(100);
  expect(socket.destroyed).toBe(true);
});

test.each([false, true])("abandoned requests cause few handshakes (fresh: %s)", async (fresh) => {
  const { pool, dials, send } = await poolOfSlowDials();
  for (let n = 0; n < 100; n++) {
    const controller = new AbortController();
    const sent = send({ fresh, signal: controller.signal });
    await nextTurn();
    controller.abort();
    await sent;
  }
  for (const { open } of dials) open();
  await vi.waitUntil(() => !pool.isBusy, 10_000);
  expect(dials).toHaveLength(fresh ? 1 : 8);
});

test("all requests after a silence wait for one new connection, even if its request is abandoned", async () => {
  const { text, sockets, server } = await poolTo(
    ({ url }, response) => url === "/" && response.end(),
  );
  await text();
  const controller = new AbortController();
  const abandoned = text({ path: "/held", fresh: true, signal: controller.signal });
  const [, held] = await once(server, "request");
  controller.abort(new Error("enough"));
  await expect(abandoned).rejects.toThrow("enough");
  const next = text({ fresh: true });
  await text();
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([false, false]);
  held.end();
  await next;
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, false]);
});

test("requests that wait to connect time out with the dial before them, and later ones share one dial", async () => {
  const { dials, send } = await poolOfSlowDials();
  const sent = Array.from({ length: 100 }, () => send());
  await nextTurn();
  expect(dials).toHaveLength(8);
  const timeout = Object.assign(new Error("no response"), { code: "ETIMEDOUT" });
  for (const { fail } of dials.splice(0)) fail(timeout);
  expect(new Set(await Promise.all(sent))).toEqual(new Set(["no response"]));
  const later = [send(), send()];
  await nextTurn();
  expect(dials).toHaveLength(1);
  dials[0]?.open();
  expect(await later[0]).toBe(200);
});

test("a handshake that is reset fails only its own request", async () => {
  const { dials, send } = await poolOfSlowDials();
  const [first, ...others] = Array.from({ length: 9 }, () => send());
  await nextTurn();
  dials[0]?.fail(Object.assign(new Error("reset"), { code: "ECONNRESET" }));
  expect(await first).toBe("reset");
  await expect.poll(() => dials).toHaveLength(9);
  for (const { open } of dials) open();
  expect(new Set(await Promise.all(others))).toEqual(new Set([200]));
});

test("the limit on handshakes does not limit open connections", async () => {
  const { send, sockets } = await poolTo((_, response) => void response.write("a"), Infinity);
  await Promise.all(Array.from({ length: 30 }, () => send()));
  expect(sockets).toHaveLength(30);
});
