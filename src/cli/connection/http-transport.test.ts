import { ClientRequest, createServer, type RequestListener } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { once } from "node:events";
import { afterEach, expect, test, vi } from "vitest";
import type { TransportRequest } from "../../client/index.ts";
import { httpTransport } from "./http-transport.ts";

const servers: ReturnType<typeof createServer>[] = [];
afterEach(() => servers.splice(0).forEach((server) => server.close().closeAllConnections()));

async function serve(listener: RequestListener): Promise<TransportRequest> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  servers.push(server);
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/x`;
  const rest = { method: "GET", headers: {}, body: undefined, signal: undefined };
  return { url, silenceMs: 5_000, ...rest };
}

test("sends what it is given, and gives status, fields and body", async () => {
  const request = await serve((asked, answer) => {
    answer.writeHead(201, { "skein-index": "7", "content-type": "text/plain" });
    asked.pipe(answer);
  });
  const sent = { ...request, method: "POST", headers: { "x-a": "b" }, body: "grüße" };
  const answer = await httpTransport(sent);
  expect([answer.status, answer.header("skein-index"), answer.header("none")]).toEqual([
    201,
    "7",
    undefined,
  ]);
  expect(await answer.text()).toBe("grüße");
  expect(await (await httpTransport(sent)).bytes()).toEqual(Buffer.from("grüße"));
});

test("an answer that is cut is an error of its body", async () => {
  const request = await serve((_, answer) => {
    answer.writeHead(200, { "content-length": "100" });
    answer.write("half");
    setImmediate(() => answer.destroy());
  });
  const answer = await httpTransport(request);
  await expect(answer.text()).rejects.toThrow("aborted");
});

test("a master that falls silent is given up, before its answer and inside it", async () => {
  const mute = await serve(() => {});
  await expect(httpTransport({ ...mute, silenceMs: 50 })).rejects.toThrow(
    "no data received for 50 ms",
  );
  const stuck = await serve((_, answer) => void answer.write("begins"));
  using timeouts = vi.spyOn(ClientRequest.prototype, "setTimeout");
  const answer = await httpTransport({ ...stuck, silenceMs: 600_000 });
  // The timeout is shortened only now, because it would race with the headers.
  const { socket } = timeouts.mock.contexts[0] as ClientRequest;
  expect(socket?.timeout).toBe(600_000);
  socket?.setTimeout(50);
  await expect(answer.text()).rejects.toThrow();
});

test("an aborted signal ends the call, and the stream that it has opened", async () => {
  const request = await serve((_, answer) => void answer.write("begins"));
  const stop = new AbortController();
  const answer = await httpTransport({ ...request, signal: stop.signal });
  const read = answer.text();
  stop.abort();
  await expect(read).rejects.toThrow();
  await expect(httpTransport({ ...request, signal: stop.signal })).rejects.toThrow("abort");
});

test("who stops reading closes the connection", async () => {
  const sockets: Socket[] = [];
  const request = await serve(({ socket }, answer) => {
    sockets.push(socket);
    answer.write("one of many");
  });
  const answer = await httpTransport(request);
  const [socket] = sockets;
  const isClosed = socket && once(socket, "close");
  for await (const _ of answer.body) break;
  await isClosed;
});
