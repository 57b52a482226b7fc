// What callers make of a router that responds in the place of the real API.

import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import type { IncomingHttpHeaders, RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { getGlobalDispatcher, MockAgent, setGlobalDispatcher } from "undici";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { LeaderWatch } from "../src/cli/tunnel/leader-watch.ts";
import { createClient, type Transport } from "../src/client/index.ts";
import { manifestOf } from "../src/core/apps/apps.fixture.ts";
import { Dialer } from "../src/lib/tls/dialer.ts";
import { version } from "../src/lib/version.ts";
import { handshake } from "../src/link/handshake.ts";
import { httpTransport } from "../src/link/http-transport.ts";
import { ApiWorld } from "../src/master/api/api-world.fixture.ts";
import { holder } from "../src/master/api/tokens/holders.fixture.ts";
import { getFromPeer } from "../src/master/masters/peers/peer-http.ts";
import { peerDial } from "../src/master/masters/peers/peer-link.ts";
import { PeerClient } from "../src/payloads/transfer/peer-client.ts";
import { createProducer } from "../src/producer/index.ts";
import { masterHeaders, problemText, served } from "../src/protocol/responses.fixture.ts";
import { ForeignResponse } from "../src/protocol/responses.ts";

let world: ApiWorld;
let token: string;
beforeAll(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 1_000 }, manifestOf(["echo"]));
  token = (await holder(world, "admin", "ana")).text;
});
afterAll(async () => {
  world.api.server.closeAllConnections();
  await world[Symbol.asyncDispose]();
});

async function router(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const toMaster: RequestListener = (request, response) => {
  const { method, url: path, headers } = request;
  const onward = forward({ host: "127.0.0.1", port: world.port, method, path, headers }, (sent) =>
    sent.pipe(response.writeHead(sent.statusCode ?? 502, sent.headers)),
  );
  request.pipe(onward.on("error", () => response.destroy()));
};

/** A transport as an application writes it, which passes on only the status, the headers and the body. */
function transportOver(send: typeof fetch): Transport {
  return async ({ url, method, headers, body, stream }) => {
    const given = stream ? await buffer(stream) : (body ?? null);
    const sent = given instanceof Uint8Array ? new Uint8Array(given) : given;
    // fetch adds the length of a buffer itself, and some versions of undici reject a second one.
    const { "content-length": _, ...rest } = headers;
    const response = await send(url, { method, headers: rest, body: sent, redirect: "manual" });
    const bytes = new Uint8Array(await response.arrayBuffer());
    return {
      status: response.status,
      header: (name) => response.headers.get(name) ?? undefined,
      body: Readable.from([bytes]),
      bytes: async () => bytes,
      text: async () => new TextDecoder().decode(bytes),
    };
  };
}

const transports = [undefined, transportOver(fetch), httpTransport];
const json = { "content-type": "application/json" };
const pages = [
  ["a redirect", 302, { location: "/v1/version" }, ""],
  ["a page", 200, { "content-type": "text/html" }, "<html>Back soon.</html>"],
  ["a JSON page", 200, json, '{"items":[{"created":false}]}'],
  ["an empty response", 204, {}, ""],
  ["a login gate", 401, { "content-type": "application/problem+json" }, '{"code":"unauthorized"}'],
  ["a missing instance", 404, json, '{"type":"about:blank","code":"not_found"}'],
  ["a truncated error", 409, { ...json, "skein-index": "1" }, '{"type":"urn:skein:error:conf'],
] as const;

test.for(pages)("every kind of call outlasts %s", async ([name, status, headers, body]) => {
  let requests = 0;
  const url = await router((request, response) => {
    if (requests++ % 2 === 0) response.writeHead(status, headers).end(body);
    else toMaster(request, response);
  });
  const enqueued = await createProducer({ url, token }).enqueue("echo", 1, { id: name });
  expect(enqueued).toMatchObject({ id: name, created: true });
  for (const transport of transports) {
    const client = createClient({ masters: [url], token, transport });
    expect(await client.job(enqueued.jobId)).toMatchObject({ callerId: name });
    const bytes = Uint8Array.from(Buffer.from(name));
    const { hash } = await client.upload({
      size: bytes.length,
      async *open() {
        yield bytes;
      },
    });
    expect(await client.payload(hash)).toEqual(bytes);
    const chunks: Uint8Array[] = [];
    for await (const chunk of client.payloadStream(hash)) chunks.push(chunk);
    expect(Buffer.concat(chunks).toString()).toBe(name);
  }
});

test.for(pages)("no master or tunnel takes %s for a master", async ([, status, headers, body]) => {
  const url = await router((_, response) => response.writeHead(status, headers).end(body));
  const access = { token, dialer: new Dialer() };
  await expect(getFromPeer(url, "/v1/status", access)).rejects.toThrow(ForeignResponse);
  // A refusal would keep the standby out of all elections.
  const dial = peerDial({ ...access, log: world.master.log });
  const first = await new Promise((resolve) =>
    dial(url, { opened() {}, received: resolve, ended: resolve }),
  );
  expect(first).toMatchObject({ how: "failed" });
  const { dialer } = access;
  const watch = new LeaderWatch(url, { given: [], dialer, listMasters: async () => [], say() {} });
  expect(await watch.poll(new AbortController().signal)).toBe(false);
});

test("the tunnel leaves a page for the leader", async () => {
  const page = await router((_, response) => response.end("Back soon"));
  const leader = `http://127.0.0.1:${world.port}`;
  const options = { given: [leader], dialer: new Dialer(), listMasters: async () => [], say() {} };
  const watch = new LeaderWatch(page, options);
  await watch.poll(new AbortController().signal);
  expect(watch.address).toBe(leader);
});

test("a 404 from another server does not mean that a worker has no copy of a blob", async () => {
  const address = await router((_, response) => response.writeHead(404).end());
  using client = new PeerClient();
  const read = client.read({ id: "w1", address, grant: "any" }, "0".repeat(64));
  await expect(read).rejects.toThrow(ForeignResponse);
});

test("a page that stays is reported with its title, also for a read of the past", async () => {
  const url = await router((_, response) => response.end("<title>Back soon</title>"));
  for (const at of [undefined, new Date()]) {
    const client = createClient({ masters: [url], token, retryMs: 0, at });
    await expect(client.status()).rejects.toMatchObject({
      code: "unreachable",
      message: expect.stringContaining("status 200: Back soon"),
      hint: expect.stringContaining("router"),
    });
  }
});

test.for([
  ["a page", 200, { "content-type": "text/html" }],
  ["a login gate", 403, { "content-type": "text/html" }],
  ["a redirect", 302, { location: "/login" }],
  ["a JSON page", 200, json],
  ["a JSON error", 404, json],
] as const)("%s fails although its router adds no header", async ([, status, headers]) => {
  const url = await router((_, response) => {
    response.removeHeader("date");
    response.removeHeader("connection");
    response.writeHead(status, { ...headers, "content-length": 2 }).end("{}");
  });
  for (const transport of transports) {
    const client = createClient({ masters: [url], token, retryMs: 0, transport });
    await expect(client.cancelJob("j1")).rejects.toMatchObject({ code: "unreachable" });
  }
  const job = createProducer({ url, token, callTimeout: 200 }).job("echo", "a");
  await expect(job.cancel()).rejects.toThrow("a proxy or another program sent");
});

const mockedUrl = "http://localhost:7420";

type Mock = (status: number, body: string, own: Record<string, string>) => Transport | undefined;

/** Each makes all requests get this response, and returns the client's transport. */
const mocks: Record<string, Mock> = {
  "a fake transport": (status, body, headers) =>
    transportOver(async () => new Response(body, { status, headers })),
  "a mocked fetch"(status, body, headers) {
    vi.stubGlobal("fetch", async () => new Response(body, { status, headers }));
    onTestFinished(() => void vi.unstubAllGlobals());
  },
  "undici's MockAgent"(status, body, headers) {
    const [before, agent] = [getGlobalDispatcher(), new MockAgent()];
    agent.disableNetConnect();
    const any = { path: /./, method: /./ };
    agent.get(mockedUrl).intercept(any).reply(status, body, { headers }).persist();
    setGlobalDispatcher(agent);
    onTestFinished(() => setGlobalDispatcher(before));
  },
};

test.for(Object.entries(mocks))("%s needs a master's marks", async ([, mock]) => {
  const call = (status: number, body: string, marks = {}) => {
    const transport = mock(status, body, { ...json, ...marks });
    return createClient({ masters: [mockedUrl], token, retryMs: 0, transport })
      .job("j1")
      .catch(({ code }) => code);
  };
  expect(await call(200, '{"id":"j1"}')).toBe("unreachable");
  expect(await call(409, '{"code":"conflict"}')).toBe("unreachable");
  expect(await call(200, '{"id":"j1"}', masterHeaders)).toEqual({ id: "j1" });
  expect(await call(409, problemText("conflict"))).toBe("conflict");
});

test("a producer accepts a mocked fetch that has a master's marks", async () => {
  vi.stubGlobal("fetch", async () => served({ items: [{ id: "a", created: true }] }));
  onTestFinished(() => void vi.unstubAllGlobals());
  const enqueued = await createProducer({ url: mockedUrl, token }).enqueue("echo");
  expect(enqueued).toMatchObject({ id: "a", created: true });
});

test("a proxy that decodes %2F is named as the cause", async () => {
  const url = await router((request, response) => {
    request.url = request.url?.replaceAll("%2F", "/");
    toMaster(request, response);
  });
  const job = createProducer({ url, token }).job("echo", "a/b");
  const client = createClient({ masters: [url], token });
  const streams = [job.stream(), client.namedStream("echo", "a/b")];
  for (const call of [() => job.view(), ...streams.map((stream) => () => stream.next())]) {
    await expect(call()).rejects.toMatchObject({
      code: "bad_request",
      message: expect.stringContaining("decoded %2F"),
    });
  }
});

test("every transport sends the package's version, and only fetch accepts gzip", async () => {
  const seen: IncomingHttpHeaders[] = [];
  const url = await router(({ headers }, response) => {
    seen.push(headers);
    response.writeHead(413).end();
  });
  await Promise.allSettled([
    createProducer({ url, token }).enqueue("echo"),
    createClient({ masters: [url], token }).version(),
  ]);
  await Promise.allSettled([
    createClient({ masters: [url], token, transport: httpTransport }).version(),
    handshake(url, `Bearer ${token}`, { signal: new AbortController().signal, onSocket() {} }),
  ]);
  const own = { "user-agent": `skein/${version}`, "accept-encoding": "identity" };
  const fetched = { ...own, "accept-encoding": expect.stringContaining("gzip") };
  expect(seen).toMatchObject([fetched, fetched, own, own]);
});

test("a master names its version, so that no caller has to ask for it", async () => {
  const paths: (string | undefined)[] = [];
  const url = await router((request, response) => {
    paths.push(request.url);
    toMaster(request, response);
  });
  await createClient({ masters: [url], token }).status();
  await createProducer({ url, token }).enqueue("echo");
  expect(paths).toEqual(["/v1/status", "/v1/enqueue"]);
});
