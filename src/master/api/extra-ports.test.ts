// The proxy port of real masters, and the ports of a master that is still starting.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { request as send, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { silentLog } from "../../lib/log.ts";
import { freePort } from "../../lib/port/free-ports.fixture.ts";
import { planListening } from "../../lib/port/listen-options.ts";
import { hashOfSecret } from "../../lib/tls/certificate.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { formatToken } from "../../protocol/access/token.ts";
import { limits } from "../../protocol/limits.ts";
import { linkMessage, linkPath } from "../../protocol/routes/link.ts";
import { listening, newFolder, patient } from "../listening.fixture.ts";
import { ExtraPorts } from "./extra-ports.ts";

const job = { spec: { task: "t", code: { kind: "command", argv: ["true"] } }, inputs: [1] };
const page = { host: "skein.example", origin: "https://skein.example" };

async function proxied(folder: string, id: string) {
  const proxyPort = await freePort();
  const master = await listening(folder, { id, proxyPort });
  await master.shows("/readyz", /^ready/);
  return { ...master, proxyPort, at: `http://127.0.0.1:${proxyPort}` };
}

async function pair() {
  const folder = newFolder();
  const leader = await proxied(folder, "a");
  const tokenOf = async (name: string, role: string, pin?: string) => {
    const secret = randomBytes(16);
    const body = { hash: hashOfSecret(secret), name, role };
    expect((await leader.call("/v1/tokens", { body })).status).toBe(201);
    return { authorization: `Bearer ${formatToken({ secret, pin })}` };
  };
  const headers = await tokenOf("web", "submitter");
  return { leader, standby: await proxied(folder, "b"), tokenOf, headers };
}

test("every port of a master serves a request that offers h2c as HTTP/1.1", async () => {
  const { leader, standby, headers: own } = await pair();
  const offer = { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c", "http2-settings": "AA" };
  const headers = { ...own, ...offer, "content-type": "application/json" };
  for (const at of [leader.url.replace("https:", "http:"), leader.at, standby.at]) {
    const request = send(`${at}/v1/jobs`, { method: "POST", headers }).end(JSON.stringify(job));
    const [response] = (await once(request, "response")) as [IncomingMessage];
    expect(response.statusCode, await text(response)).toBe(201);
  }
});

describe("the proxy port", () => {
  test("admits only tokens for a proxy, under any Host, and says how to make one", async () => {
    const { leader, standby, tokenOf, headers } = await pair();
    const others = [
      ["the cluster's own token", {}],
      ["a token with a pin", await tokenOf("olga", "admin", "ab".repeat(16))],
      ["a worker", await tokenOf("w1", "worker")],
    ] as const;
    for (const { call, at } of [leader, standby]) {
      const ask = (more: object) => call("/v1/whoami", { at, headers: { ...page, ...more } });
      expect((await ask(headers)).json["name"]).toBe("web");
      expect((await ask({ authorization: undefined })).status).toBe(401);
      expect((await ask({ ...headers, origin: "https://other.example" })).status).toBe(403);
      for (const [what, other] of others) {
        expect((await ask(other)).json).toMatchObject({
          detail: expect.stringContaining(`does not accept ${what}`),
          hint: expect.stringContaining("--via URL"),
        });
      }
    }
    const claimed = { ...page, ...headers, "skein-forwarded": "1" };
    expect((await leader.call("/v1/whoami", { at: leader.url, headers: claimed })).status).toBe(
      421,
    );
  });

  test("of the leader accepts links under the same rules, and no other upgrade", async () => {
    const { leader, standby, tokenOf, headers } = await pair();
    const upgraded = async (at: string, path: string, by: Record<string, string>) => {
      const socket = new WebSocket(at + path, { headers: { host: page.host, ...by } });
      const status = await new Promise((resolve) => {
        socket.on("error", () => {}).on("open", () => resolve(101));
        socket.on("unexpected-response", (_, response) => resolve(response.statusCode));
      });
      onTestFinished(() => socket.terminate());
      return { socket, status };
    };
    const pinned = await tokenOf("olga", "admin", "ab".repeat(16));
    const tries = await Promise.all([
      upgraded(leader.at, linkPath, headers),
      upgraded(leader.at, linkPath, pinned),
      upgraded(standby.at, linkPath, headers),
      upgraded(leader.at, "/v1/session", headers),
      upgraded(leader.at, "/v1/whoami", headers),
    ]);
    expect(tries.map(({ status }) => status)).toEqual([101, 403, 503, 404, 200]);
    const [{ socket }] = tries;
    socket.send(linkMessage({ id: 1, path: "/v1/enqueue", headers: pinned }, '{"jobs":[]}'));
    expect(String(await once(socket, "message"))).toContain("does not accept a token with a pin");
  });

  test("logs a browser in at any master, but not with the code of another kind of token", async () => {
    const { leader, standby, headers } = await pair();
    const { call, at } = standby;
    const browser = { ...page, authorization: undefined };
    const logIn = ({ json: { code } }: { json: Record<string, unknown> }) =>
      call("/v1/login", { at, headers: browser, body: { code } });
    const login = await logIn(await call("/v1/login-codes", { at: leader.at, headers, body: {} }));
    const cookie = String(login.headers["set-cookie"]);
    expect(cookie).toContain("; Secure");
    const session = { ...browser, cookie, "skein-page": String(login.json["key"]) };
    expect((await call("/v1/whoami", { at, headers: session })).json["name"]).toBe("web");

    const own = await logIn(await leader.call("/v1/login-codes", { body: {} }));
    expect([own.status, own.json["detail"]]).toEqual([403, expect.stringContaining("--via")]);
  });

  test("of a standby forwards changes and streams, and goes on when the leader stops", async () => {
    const { leader, standby, headers } = await pair();
    const { call, at } = standby;
    expect(await (await fetch(`${at}/leaderz`)).text()).toBe("standby\n");
    const accept = "text/event-stream";
    const asked = send(`${at}/v1/events`, { headers: { ...headers, accept } }).end();
    const [stream] = (await once(asked, "response")) as [IncomingMessage];
    let seen = "";
    stream.on("data", (piece) => (seen += String(piece))).on("error", () => {});
    const submit = () => call("/v1/jobs", { at, headers, body: job });
    const { status, json } = await submit();
    expect(status).toBe(201);
    await expect.poll(() => seen, patient).toContain(json["id"]);

    const emitted = await fetch(`${at}/v1/jobs/${String(json["id"])}/tasks/0/stream`, { headers });
    expect(emitted.headers.get("x-accel-buffering")).toBe("no");
    await call(`/v1/jobs/${String(json["id"])}/cancel`, { at, headers, body: {} });
    expect(await emitted.text()).toMatch(
      /event: tick.*event: end\ndata: {"state":"cancelled","error":{"name":"cancelled","message":"it was cancelled"}}/s,
    );

    await leader.stop();
    await expect.poll(() => stream.closed, patient).toBe(true);
    expect((await submit()).status).toBe(201);
  });

  test("of a standby refuses a stream past its limit, and still forwards other requests", async () => {
    const { standby, headers } = await pair();
    const { call, at } = standby;
    const { forwardedStreamsMax } = limits;
    Object.assign(limits, { forwardedStreamsMax: 1 });
    onTestFinished(() => void Object.assign(limits, { forwardedStreamsMax }));
    const path = `/v1/jobs/${String((await call("/v1/jobs", { at, headers, body: job })).json["id"])}`;
    const open = () => fetch(`${at}${path}/tasks/0/stream`, { headers });
    const first = await open();
    expect(first.status).toBe(200);
    expect(await (await open()).json()).toMatchObject({
      code: "unreachable",
      detail: expect.stringContaining("already forwarding its limit of 1"),
    });
    expect((await call(`${path}/cancel`, { at, headers, body: {} })).status).toBe(200);
    expect(await first.text()).toContain("event: end");
  });

  test("of a standby forwards an upload that asks first, and a refusal before its end", async () => {
    const { standby, headers, tokenOf } = await pair();
    const upload = (more: object) =>
      send(`${standby.at}/v1/payloads`, { method: "POST", headers: { ...more } });
    const asking = upload({ ...headers, expect: "100-continue" });
    await once(asking, "continue");
    const [stored] = await once(asking.end(randomBytes(200_000)), "response");
    expect(JSON.parse(await text(stored))).toMatchObject({ size: 200_000 });

    const endless = upload(await tokenOf("board", "viewer")).on("error", () => {});
    endless.write("the first bytes");
    const [refused] = await once(endless, "response");
    expect(await text(refused)).toContain("only a submitter can upload");
    endless.destroy();
  });

  test("forwards only once, also if the leader's address leads back to the standby", async () => {
    const [folder, port, proxyPort] = [newFolder(), await freePort(), await freePort()];
    const advertise = `http://127.0.0.1:${port}`;
    const leader = await listening(folder, { id: "a", listen: undefined, advertise });
    const secret = randomBytes(16);
    const body = { hash: hashOfSecret(secret), name: "web", role: "submitter" };
    await leader.call("/v1/tokens", { body });
    const { call } = await listening(folder, { id: "b", listen: undefined, port, proxyPort });
    const headers = { authorization: `Bearer ${formatToken({ secret, pin: undefined })}` };
    const at = `http://127.0.0.1:${proxyPort}`;
    const { json } = await call("/v1/jobs", { at, headers, body: job });
    expect([json["code"], json["leader"]]).toEqual(["not_leading", undefined]);
  });

  test("must be free, and differ from the master's own", async () => {
    const { proxyPort } = await proxied(newFolder(), "a");
    await expect(listening(newFolder(), { proxyPort })).rejects.toMatchObject({
      hint: expect.stringContaining("--proxy-port"),
    });
    await expect(listening(newFolder(), { proxyPort, port: proxyPort })).rejects.toThrow("both");
  });
});

test.for([undefined, "127.0.0.1"])(
  "a master that starts answers only probes, and looks absent to others (listen: %s)",
  async (listen) => {
    const [port, proxyPort] = [await freePort(), await freePort()];
    const plan = await planListening({ listen, port }, silentLog);
    const ports = new ExtraPorts(plan, proxyPort, silentLog);
    onTestFinished(() => ports[Symbol.asyncDispose]());
    await ports.openEarly();
    const get = async (at: number, path: string) => {
      const response = await fetch(`http://127.0.0.1:${at}${path}`);
      return `${response.status} ${await response.text()}`;
    };
    for (const at of [port, proxyPort]) {
      expect(await get(at, "/livez")).toBe("200 alive\n");
      expect(await get(at, "/readyz")).toBe("503 unready\n");
    }
    expect(await get(proxyPort, "/v1/status")).toMatch(/^503.*still starting/);
    await expect(get(port, "/v1/status")).rejects.toThrow("fetch failed");
    if (!listen) return;
    const pinned = new Dialer({ pin: "ab".repeat(16) }).dial(new URL(`https://${listen}:${port}`));
    await expect(pinned).rejects.toMatchObject({ code: "ECONNRESET" });
  },
);

test("the public port of a master that starts asks for a resend, and for no delay", async () => {
  const port = await freePort();
  const plan = await planListening({ port: 0 }, silentLog);
  await using ports = new ExtraPorts(plan, port, silentLog, "https://jobs.example");
  await ports.openEarly();
  const { headers } = await fetch(`http://127.0.0.1:${port}/v1/status`);
  expect([headers.get("skein-resend"), headers.get("retry-after")]).toEqual(["1", null]);
});
