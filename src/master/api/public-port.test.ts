// The public port of real masters. test/browser/public-port.test.ts puts nginx and real clients in front of it.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { request, type IncomingMessage } from "node:http";
import { decode, encode } from "@msgpack/msgpack";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { freePort } from "../../lib/port/free-ports.fixture.ts";
import { hashOfSecret } from "../../lib/tls/certificate.ts";
import { workerIdPrefix } from "../../protocol/access/app-scope.ts";
import { formatToken } from "../../protocol/access/token.ts";
import {
  protocolVersion,
  sessionPath,
  type Frame,
  type SentMessage,
} from "../../protocol/messages.ts";
import { peerPath } from "../../protocol/routes.ts";
import { linkPath } from "../../protocol/routes/link.ts";
import { listening, newFolder, patient } from "../listening.fixture.ts";
import type { MasterOptions } from "../master.ts";

const publicUrl = "https://jobs.example";
const worker = { id: `${workerIdPrefix("shop")}1`, version: "0.9.0", incarnation: "ab12" };
type Headers = Record<string, string>;

async function start(folder: string, more: Partial<MasterOptions> = {}) {
  const proxyPort = await freePort();
  const master = await listening(folder, { id: "a", proxyPort, publicUrl, ...more });
  await master.shows("/readyz", /^ready/);
  const tokenOf = async (name: string, terms: object, pin?: string) => {
    const secret = randomBytes(16);
    const body = { hash: hashOfSecret(secret), name, ...terms };
    const { status, text } = await master.call("/v1/tokens", { body });
    expect(status, text).toBe(201);
    return { authorization: `Bearer ${formatToken({ secret, pin })}` };
  };
  return { ...master, tokenOf, at: `http://127.0.0.1:${proxyPort}` };
}

async function upgrade(url: string, headers: Headers) {
  const socket = new WebSocket(url, { headers }).on("error", () => {});
  onTestFinished(() => socket.terminate());
  const response = await new Promise<IncomingMessage>((resolve) => {
    socket.on("upgrade", resolve).on("unexpected-response", (_, refusal) => resolve(refusal));
  });
  return { socket, status: response.statusCode, headers: response.headers };
}

async function session(at: string, headers: Headers) {
  const { socket } = await upgrade(at + sessionPath, headers);
  const received: SentMessage[] = [];
  let frames = 0;
  const send = (...messages: object[]) => socket.send(encode([++frames, 0, messages]));
  socket.on("message", (data: Buffer) => {
    received.push(...(decode(data) as Frame<SentMessage>)[2]);
    send();
  });
  const closed = once(socket, "close");
  send({
    kind: "hello",
    protocol: [1, protocolVersion],
    journalId: null,
    position: null,
    term: 0,
    ...worker,
  });
  await expect.poll(() => received.map(({ kind }) => kind), patient).toContain("lead");
  return { send, received, closed };
}

test("the public port admits only revocable tokens without a pin, and sessions only of apps", async () => {
  const { call, at, tokenOf, token } = await start(newFolder());
  const refused = [
    ["the cluster's own token", { authorization: `Bearer ${token}` }],
    ["the cluster's own token", { authorization: `bEARER   ${token}` }],
    ["a token with a pin", await tokenOf("blog", { role: "app" }, "ab".repeat(16))],
    ["a worker", await tokenOf("w1", { role: "worker" })],
    ["a gateway", await tokenOf("gw", { role: "gateway" })],
    ["an invitation", await tokenOf("ana", { role: "admin", invitation: true })],
  ] as const;
  for (const [what, headers] of refused) {
    const { text } = await call("/v1/whoami", { at, headers });
    expect(text).toContain(`public port does not accept ${what}`);
    for (const path of [sessionPath, linkPath, peerPath])
      expect((await upgrade(at + path, headers)).status, `${what} at ${path}`).toBe(403);
  }
  const headers = await tokenOf("olga", { role: "admin" });
  expect((await upgrade(at + sessionPath, headers)).status).toBe(403);
  expect((await call("/v1/gateways", { at, headers })).json["key"]).toBe("");
  expect((await call("/v1/gateways", { headers })).json["key"]).toMatch(/./);
  expect((await call(sessionPath, { at, headers })).text).toContain("Enable WebSockets");
});

test("a request that outlasts its token gets a response, so that the router keeps using the master", async () => {
  const { call, at, tokenOf } = await start(newFolder());
  const token = await tokenOf("web", { role: "producer" });
  const headers = { ...token, "content-type": "application/json", expect: "100-continue" };
  const upload = request(`${at}/v1/enqueue`, { method: "POST", headers }).on("error", () => {});
  await once(upload, "continue");
  const [[response]] = await Promise.all([
    once(upload, "response"),
    call("/v1/tokens/web", { method: "DELETE" }),
  ]);
  expect(response.statusCode).toBe(502);
});

test("an app's session learns no address, and cannot register a general worker", async () => {
  const { at, tokenOf } = await start(newFolder());
  const { send, received, closed } = await session(at, await tokenOf("shop", { role: "app" }));
  expect(received[0]).toMatchObject({ kind: "welcome", masters: [] });
  expect(received[0]).not.toHaveProperty("pin");
  const machine = { hostname: "web", pid: 1, node: "v20", platform: "linux-x64", address: "" };
  const place = { pool: "default", namespace: "default", by: "worker" };
  const info = {
    ...worker,
    ...machine,
    ...place,
    protocol: protocolVersion,
    amounts: {},
    labels: {},
  };
  const { term } = received.find((message) => message.kind === "lead") ?? {};
  send({
    kind: "register",
    term,
    position: null,
    info,
    held: [],
    started: [],
    recorded: 0,
    reports: [],
  });
  await closed;
  expect(received.at(-1)).toMatchObject({ kind: "refuse", code: "forbidden" });
});

test("the dashboard is not a foreign page if the router rewrites Host", async () => {
  const { call, at, tokenOf } = await start(newFolder());
  const viewer = await tokenOf("vera", { role: "viewer" });
  const from = (origin: string) =>
    call("/v1/login-codes", { at, headers: { ...viewer, origin }, body: {} });
  expect((await from(publicUrl)).json["url"]).toContain(`${publicUrl}/login#`);
  expect((await from("https://other.example")).json["code"]).toBe("forbidden_origin");
});

test("a standby forwards a session, which ends with the term, as streams do", async () => {
  const folder = newFolder();
  const leader = await start(folder);
  const app = await leader.tokenOf("shop", { role: "app" });
  const headers = await leader.tokenOf("olga", { role: "admin" });
  const { at, call } = await start(folder, { id: "b" });
  const key = async () => (await call("/v1/gateways", { at, headers })).json["key"];
  await expect.poll(key, patient).toBe("");
  const { received, closed } = await session(at, app);
  expect(received[0]).toMatchObject({ master: { id: "a" }, masters: [] });
  const events = await fetch(`${leader.at}/v1/events`, {
    headers: { ...headers, accept: "text/event-stream" },
  });
  await leader.call("/v1/masters/step-down", { body: {} });
  expect(String(await closed)).toBe("1001,it is no longer the leader");
  await events.text();
});

test("a standby that cannot reach the leader asks for a resend on another connection, until it leads", async () => {
  const folder = newFolder();
  const advertise = `http://127.0.0.1:${await freePort()}`;
  const leader = await start(folder, { listen: undefined, advertise });
  const headers = await leader.tokenOf("shop", { role: "app" });
  const { at } = await start(folder, { id: "b", listen: undefined });
  const resend = { "skein-resend": "1", connection: "close" };
  const response = await fetch(`${at}/v1/jobs`, { headers });
  expect(Object.fromEntries(response.headers)).toMatchObject(resend);
  const problem = await response.json();
  expect(problem).toMatchObject({ status: 503, code: "not_leading" });
  expect(problem).not.toHaveProperty("leader");
  for (const path of [sessionPath, linkPath])
    expect(await upgrade(at + path, headers)).toMatchObject({ status: 503, headers: resend });
  expect((await fetch(`${at}/v1/jobs`)).status).toBe(401);
  await leader.stop();
  await expect
    .poll(async () => (await upgrade(at + sessionPath, headers)).status, patient)
    .toBe(101);
});

test("a proxy port without a public URL tells a worker what is missing", async () => {
  const { call, at, tokenOf } = await start(newFolder(), { publicUrl: undefined });
  const headers = await tokenOf("shop", { role: "app" });
  for (const path of [sessionPath, `${sessionPath}/public`])
    expect((await upgrade(at + path, headers)).status).toBe(404);
  expect((await call(sessionPath, { at, headers })).json).toMatchObject({
    detail: "This is a master's proxy port, which serves only clients.",
    hint: expect.stringContaining("--public-url"),
  });
});
