import { once } from "node:events";
import { createServer, type RequestListener, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { silentLog as log } from "../../lib/log.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { MasterHttp } from "./master-http.ts";

async function serve(answer: RequestListener): Promise<string> {
  const server = createServer((request, response) =>
    answer(request, response.setHeader("skein-index", "0")),
  ).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("a request that is still connecting to a dead leader goes to its successor", async () => {
  const [dead, next] = [await serve(() => {}), await serve((_, response) => response.end("here"))];
  let leader = dead;
  const dialer = new Dialer();
  const dial = dialer.dial.bind(dialer);
  dialer.dial = (target, signal) => {
    if (target.port !== new URL(dead).port) return dial(target, signal);
    leader = next;
    return new Promise((_, reject) =>
      signal?.addEventListener("abort", () => reject(new Error("closed"))),
    );
  };
  const urls = { leader: () => leader, all: () => [leader] };
  await using http = new MasterHttp({ urls, token: "token", dialer, log });
  const answer = await http.request({ method: "GET", path: "/" }, (body) => body.text());
  expect(answer).toEqual({ kind: "ok", value: "here" });
});

test.for([200, 204, 302, 400, 404])(
  "a router's %i neither stores nor loses a payload",
  async (status) => {
    const seen: string[] = [];
    const url = await serve(({ method = "" }, response) => {
      if (seen.push(method) % 2 === 0) return void response.end("here");
      response.removeHeader("skein-index");
      response.writeHead(status).end("<html>");
    });
    const urls = { leader: () => url, all: () => [url] };
    await using http = new MasterHttp({ urls, token: "token", dialer: new Dialer(), log });
    for (const method of ["PUT", "GET"] as const) {
      const answer = await http.request({ method, path: "/" }, (body) => body.text());
      expect(answer).toEqual({ kind: "ok", value: "here" });
    }
    const head = await http.request({ method: "HEAD", path: "/" }, (body) => body.text());
    expect([head.kind, seen]).toEqual(["gone", ["PUT", "PUT", "GET", "GET", "HEAD"]]);
  },
);

test("requests advance with each part of a body, and not with failures", async () => {
  const responses: ServerResponse[] = [];
  const url = await serve((_, response) => responses.push(response));
  const urls = { leader: () => url, all: () => [url] };
  await using http = new MasterHttp({ urls, token: "token", dialer: new Dialer(), log });
  const answer = http.request({ method: "GET", path: "/" }, (body) => body.text());
  await expect.poll(() => responses.length).toBe(1);
  responses[0]?.writeHead(500).end("broken");
  await expect.poll(() => responses.length).toBe(2);
  expect(http.advances).toBe(0);
  responses[1]?.write("half");
  await expect.poll(() => http.advances).toBe(4);
  responses[1]?.end();
  await answer;

  const before = http.advances;
  const bytes = new Uint8Array(2 ** 20);
  const put = { method: "PUT", path: "/", bytes: bytes.length, body: () => bytes } as const;
  const stored = http.request(put, (body) => body.text());
  await expect.poll(() => responses.length).toBe(3);
  expect(http.advances).toBeGreaterThan(before);
  responses[2]?.req.resume().on("end", () => responses[2]?.end());
  await stored;
});
