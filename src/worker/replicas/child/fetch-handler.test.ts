// What a client gets for each kind of response that a module's `fetch` returns.

import { once } from "node:events";
import { createServer, get, type IncomingMessage, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { PassThrough, Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { fetchHandler, type Fetch } from "./fetch-handler.ts";

const { Request, Response: NodeResponse, fetch: nodeFetch } = globalThis;
afterEach(() => {
  Object.assign(globalThis, { Request, Response: NodeResponse, fetch: nodeFetch });
  vi.restoreAllMocks();
});

async function listening(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`; // A TCP server has a port.
}

/** Returns a function that makes a call, and resolves with the head of its response. */
async function serving(fetch: Fetch) {
  const handle = fetchHandler(fetch);
  const url = await listening((req, res) => handle(req, res, () => {}));
  return (headers = {}) => new Promise<IncomingMessage>((done) => get(url, { headers }, done));
}

function stderr(): () => string {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  return () => write.mock.calls.map(([line]) => String(line)).join("");
}

/** A response of a library's own class, whose fields join the cookies when they are iterated. */
function foreign(body: unknown) {
  const cookies = ["a=1", "b=2"];
  const fields = new Map([["set-cookie", cookies.join(", ")]]);
  const headers = Object.assign(fields, { getSetCookie: () => cookies });
  return { status: 201, statusText: "", headers, body };
}

const web = (source: Readable) => Readable.toWeb(source) as ReadableStream; // The two types differ only in name.
const streams: [string, (source: PassThrough) => unknown][] = [
  ["a web stream", (source) => new Response(web(source))],
  ["a stream of Node", (source) => new Response(source as never)],
  ["a stream in Node's own Response", (source) => new NodeResponse(web(source))],
  ["a library's stream", (source) => foreign({ getReader: () => web(source).getReader() })],
  ["a stream of Node in a library's response", foreign],
];

test.each(streams)(
  "%s sends its head before its first piece, and ends with its client",
  async (_, make) => {
    const source = new PassThrough().on("error", () => {});
    const response = await (await serving(() => make(source)))();
    source.write("data: 1\n\n");
    expect(String(await once(response, "data"))).toBe("data: 1\n\n");
    response.destroy();
    await vi.waitUntil(() => source.destroyed, 10_000);
  },
);

test("a response of a library's own class keeps its status, cookies and body", async () => {
  const response = await (await serving(() => foreign(Buffer.from("hi"))))();
  expect(response).toMatchObject({ statusCode: 201, headers: { "set-cookie": ["a=1", "b=2"] } });
  expect(await text(response)).toBe("hi");
});

test.each([null, "no"])("a 403 with the body %s can be returned again", async (body) => {
  let kept: Response | undefined;
  const call = await serving(
    () => (kept ??= new Response(body, { status: 403, headers: { a: "1" } })),
  );
  for (const response of [await call(), await call()]) {
    expect(response).toMatchObject({ statusCode: 403, headers: { a: "1" } });
    expect(await text(response)).toBe(body ?? "");
  }
  expect(kept?.status).toBe(403);
});

test("a stream that is returned again gives 500, and the log says why", async () => {
  const logged = stderr();
  let kept: Response | undefined;
  const call = await serving(() => (kept ??= new Response(web(Readable.from([Buffer.from("a")])))));
  expect(await text(await call())).toBe("a");
  expect((await call()).statusCode).toBe(500);
  expect(logged()).toContain("Create a new Response for each call");
});

test.each<[string, (got: Response) => unknown]>([
  ["as it is", (got) => got],
  ["as a clone", (got) => got.clone()],
  ["copied by middleware", (got) => new Response(got.body, got)],
  ["as text", async (got) => new Response(await got.text(), { headers: got.headers })],
])("what `fetch` has decompressed is not called gzip if it is returned %s", async (_, pass) => {
  const packed = gzipSync("plain");
  const fields = { "content-encoding": "gzip", "content-length": packed.length };
  const upstream = await listening((_req, res) => res.writeHead(200, fields).end(packed));
  const response = await (await serving(async () => pass(await fetch(upstream))))();
  expect([response.headers["content-encoding"], await text(response)]).toEqual([
    undefined,
    "plain",
  ]);
});

test("what a handler has compressed itself is still called gzip", async () => {
  const headers = { "content-encoding": "gzip" };
  const call = await serving(() => new NodeResponse(gzipSync("plain"), { headers }));
  expect((await call()).headers).toMatchObject(headers);
});

test("the log says once that a module cannot take WebSockets", async () => {
  const logged = stderr();
  const call = await serving(() => new Response(null, { status: 426 }));
  for (const _ of [1, 2]) await call({ connection: "Upgrade", upgrade: "websocket" });
  expect(logged().match(/listens on \$PORT/g)).toHaveLength(1);
});
