// Holders of tokens for API tests: their requests, streams and sockets.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { json } from "node:stream/consumers";
import { decode, encode } from "@msgpack/msgpack";
import { expect, onTestFinished, vi } from "vitest";
import { WebSocket } from "ws";
import { present } from "../../../core/invariants.ts";
import { encodeState } from "../../../core/snapshot.ts";
import { hashOfSecret } from "../../../lib/tls/certificate.ts";
import { workerKey } from "../../../payloads/transfer/grants.ts";
import { makeTaskToken } from "../../../payloads/transfer/task-tokens.ts";
import { newToken, parseToken, type TaskTokenClaims } from "../../../protocol/access/token.ts";
import {
  protocolVersion,
  type Frame,
  type MasterMessage,
  type SentMessage,
} from "../../../protocol/messages.ts";
import { expandRun } from "../../../protocol/run-message.ts";
import { propose } from "../../deciding/loop/propose.ts";
import {
  commandSpec,
  token,
  workerInfo,
  type Answered,
  type ApiWorld,
} from "../api-world.fixture.ts";

/** It has the shape of a request's options, so `world.get(path, ana)` sends Ana's token. */
export interface Holder {
  readonly hash: string;
  readonly headers: Readonly<Record<string, string>>;
}

export function unknownToken(): Holder & { readonly text: string } {
  const text = newToken(undefined);
  const hash = hashOfSecret(present(parseToken(text), "a token").secret);
  return { text, hash, headers: { authorization: `Bearer ${text}` } };
}

export async function holder(world: ApiWorld, role: string, name?: string, more: object = {}) {
  const made = unknownToken();
  const { status, text } = await world.post("/v1/tokens", { hash: made.hash, role, name, ...more });
  if (status !== 201) throw new Error(text);
  return made;
}

export function invitation(world: ApiWorld, role: string, name?: string, more: object = {}) {
  return holder(world, role, name, { invitation: true, ...more });
}

export function bearing(text: string): Holder {
  return { hash: "", headers: { authorization: `Bearer ${text}` } };
}

/** The task token that the worker w1 makes for an attempt. */
export function taskTokenOf(attempt: TaskTokenClaims): Holder {
  const key = workerKey(token, "w1", workerInfo("w1", {}).incarnation);
  return bearing(makeTaskToken(key, attempt, undefined));
}

/** Deploys a service in a name, and waits until its replica is placed on w1, which must have memory. */
export async function replicaOf({ master }: ApiWorld, by: string, name = "web") {
  const id = randomBytes(16).toString("hex");
  const change = { code: { kind: "command", argv: ["serve"], env: {}, stdin: "none" } } as const;
  const common = { name, by, anyOwner: false, key: null, namespace: "default" };
  await propose(master, { kind: "setService", ...common, id, change });
  const job = master.loop.peek(({ jobNumbers }) => present(jobNumbers.get(id), "the version"));
  const placed = () => master.loop.peek(({ jobs }) => jobs.get(job)?.attempts);
  await expect.poll(placed).toBe(1);
  const attempt = { job, task: 0, attempt: 1 };
  return { id, attempt, pass: taskTokenOf(attempt) };
}

export async function browserOf(world: ApiWorld, who: Holder): Promise<Holder> {
  const { code } = (await world.post("/v1/login-codes", {}, who)).json;
  const login = await world.post("/v1/login", { code });
  const cookie = login.headers["set-cookie"]?.[0]?.split(";", 1)[0] ?? "";
  return {
    ...who,
    headers: { authorization: "", cookie, "skein-page": String(login.json["key"]) },
  };
}

export async function submitAs(world: ApiWorld, who: Holder, more: object = {}): Promise<string> {
  const answer = await world.post("/v1/jobs", { spec: commandSpec, inputs: [1], ...more }, who);
  if (answer.status !== 201) throw new Error(answer.text);
  return String(answer.json["id"]);
}

export function endName(world: ApiWorld, name: string, who?: Holder): Promise<Answered> {
  return world.call("DELETE", `/v1/tokens/${name}`, who);
}

/** The status and the sentence of a refusal. */
export function said({ status, json: problem }: Answered): string {
  return `${status} ${String(problem["detail"])}`;
}

/** Everything that a request could change, without what changes as time passes. */
export function stateOf({ master }: ApiWorld): unknown {
  return structuredClone({
    ...(master.loop.peek(encodeState) as object),
    index: 0,
    time: 0,
    wall: 0,
  });
}

/** Sets the wall clock ahead until the test ends. */
export function skipAhead(ms: number): void {
  const now = Date.now.bind(Date);
  const spy = vi.spyOn(Date, "now").mockImplementation(() => now() + ms);
  onTestFinished(() => spy.mockRestore());
}

/** Makes one kind of call to the journal hang until `release`. */
export function stall({ journal }: ApiWorld, call: "append" | "readAfter" | "head") {
  const real = journal[call].bind(journal) as (...values: unknown[]) => Promise<unknown>;
  const gate = { calls: 0, release: () => {} };
  const released = new Promise<void>((resolve) => (gate.release = resolve));
  const held = async (...values: unknown[]) => {
    gate.calls++;
    await released;
    return real(...values);
  };
  Object.assign(journal, { [call]: held });
  return gate;
}

/** Unlike `expect.poll`, `vi.waitUntil` also works in `beforeAll`. */
export const waiting = { timeout: 10_000, interval: 10 };

type Upgrade = { readonly status: number; readonly json: unknown; readonly socket: WebSocket };

export function upgrade({ port }: ApiWorld, path: string, { headers }: Holder): Promise<Upgrade> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}${path}`, { headers });
  return new Promise((resolve, reject) => {
    socket.on("error", reject);
    socket.on("open", () => resolve({ status: 101, json: {}, socket }));
    socket.on("unexpected-response", (_request, response) => {
      const status = response.statusCode ?? 0;
      json(response).then((problem) => resolve({ status, json: problem, socket }), reject);
    });
  });
}

/** Opens a worker's session, and waits until it is refused, registered, or welcomed by a standby. */
export async function sessionOf(
  world: ApiWorld,
  who: Holder,
  id: string,
  registersAs = id,
  more: { readonly info?: object; readonly [field: string]: unknown } = {},
) {
  const { socket } = await upgrade(world, "/v1/session", who);
  const info = { ...workerInfo(registersAs, { cpu: 4_000 }), ...more.info };
  const told: MasterMessage[] = [];
  let sent = 0;
  const say = (...messages: object[]) => socket.send(encode([++sent, 0, messages]));
  const pings = setInterval(say, 100);
  const closed = once(socket, "close")
    .then(([, reason]) => String(reason))
    .finally(() => clearInterval(pings));
  socket.on("message", (data: Buffer) => {
    const [, , messages] = decode(data) as Frame<SentMessage>;
    const texts = { kind: JSON.parse, labels: JSON.parse };
    told.push(...messages.map((one) => (one.kind === "run" ? expandRun(one, texts) : one)));
  });
  const protocol = [protocolVersion, protocolVersion];
  const { incarnation, version } = info;
  const { loop } = world.master;
  const term = loop.peek((state) => state.term);
  say({
    kind: "hello",
    protocol,
    version,
    id,
    incarnation,
    journalId: null,
    position: null,
    term: 0,
  });
  say({
    kind: "register",
    term,
    position: null,
    held: [],
    started: [],
    recorded: 0,
    reports: [],
    ...more,
    info,
  });
  const last = ["refuse", loop.leads ? "verdict" : "welcome"];
  await vi.waitUntil(() => told.some(({ kind }) => last.includes(kind)), waiting);
  return { socket, told, say, closed, fallSilent: () => clearInterval(pings) };
}
