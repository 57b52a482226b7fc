import { randomBytes } from "node:crypto";
import { getEventListeners, once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { collect } from "../client/transport.ts";
import { Dialer } from "../lib/tls/dialer.ts";
import { dialMs } from "../lib/tls/opening.ts";
import { openMs } from "./link.ts";
import { nodeTransport } from "./node-transport.ts";

async function serve(answer: (response: ServerResponse) => unknown, dialer = new Dialer()) {
  const server = createServer(
    (_request, response) => void answer(response.setHeader("skein-index", "0")),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const { transport, close } = nodeTransport(dialer);
  onTestFinished(() => {
    close();
    server.close().closeAllConnections();
  });
  const get = (signal?: AbortSignal, silenceMs = 60_000) =>
    transport({ method: "GET", url, headers: {}, body: undefined, signal, silenceMs });
  return { get, close, server };
}

/** Opens a response whose body has begun and does not end by itself. */
async function unfinished(signal?: AbortSignal) {
  const { get, close, server } = await serve((response) => response.write("half"));
  const [response, [, served]] = await Promise.all([get(signal), once(server, "request")]);
  return { response, served: served as ServerResponse, close };
}

test.each([0, 10, 1_000_000])("a body of %i characters is whole, however it is read", async (n) => {
  const text = randomBytes(n / 2)
    .toString("hex")
    .replaceAll("a", "€");
  const { get } = await serve((response) => response.end(text));
  const { signal } = new AbortController();
  const decoder = new TextDecoder();
  expect(await (await get(signal)).text()).toBe(text);
  expect(decoder.decode(await collect((await get(signal)).body))).toBe(text);
  const bytes = await (await get(signal)).bytes();
  expect(decoder.decode(bytes)).toBe(text);
  expect(bytes.buffer.byteLength).toBe(bytes.length);
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("a large body is whole if the server closes the connection after it", async () => {
  const { get } = await serve((response) =>
    response.setHeader("connection", "close").end(Buffer.alloc(1_000_000)),
  );
  expect((await collect((await get()).body)).length).toBe(1_000_000);
});

test("an informational response is skipped", async () => {
  const { get } = await serve((response) => {
    response.writeProcessing();
    response.writeHead(201, { twice: ["a", "b"] }).end();
  });
  const response = await get();
  expect([response.status, response.header("twice")]).toEqual([201, "a"]);
});

test.each(["text", "chunks"])("a body that is cut off fails when read as %s", async (how) => {
  const { response, served } = await unfinished();
  served.destroy();
  await expect(how === "text" ? response.text() : collect(response.body)).rejects.toThrow(/closed/);
});

test("a reader that stops early closes the connection", async () => {
  const { response, served } = await unfinished();
  for await (const _ of response.body) break;
  await once(served, "close");
  expect(served.writableEnded).toBe(false);
});

test("an abort fails a waiting reader and closes the connection", async () => {
  const controller = new AbortController();
  const { response, served } = await unfinished(controller.signal);
  const text = response.text();
  controller.abort(new Error("enough"));
  await Promise.all([expect(text).rejects.toThrow("enough"), once(served, "close")]);
});

test("an abort fails a request whose connection is still opening", async () => {
  const dialer = Object.assign(new Dialer(), { dial: () => new Promise(() => {}) });
  const { get } = await serve(() => {}, dialer);
  const controller = new AbortController();
  const response = get(controller.signal);
  controller.abort(new Error("enough"));
  await expect(response).rejects.toThrow("enough");
});

test("closing the transport fails a waiting reader", async () => {
  const { response, close } = await unfinished();
  const text = response.text();
  close();
  await expect(text).rejects.toThrow("the connections were closed");
});

test("a silent server times out", async () => {
  const { get } = await serve(() => {});
  await expect(get(undefined, 1)).rejects.toThrow("no data received for 1 ms");
});

test("a link gets as long to open as any other connection", () => {
  expect(openMs).toBe(dialMs);
});
