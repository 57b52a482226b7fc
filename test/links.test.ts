// Producers and attempts use links against the real API, through a relay that damages them.

import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import { Socket, type AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { Agent, getGlobalDispatcher, interceptors, Pool, setGlobalDispatcher } from "undici";
import type { Dispatcher } from "undici";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { WebSocketServer } from "ws";
import { createClient } from "../src/client/client.ts";
import { namedJobsOf } from "../src/client/named/over-client.ts";
import { manifestOf } from "../src/core/apps/apps.fixture.ts";
import { systemClock } from "../src/lib/clock.ts";
import { proxiedHeader } from "../src/lib/http/request.ts";
import { SharedPort } from "../src/lib/port/shared-port.ts";
import { certificateFor, newKey, pinOf } from "../src/lib/tls/certificate.ts";
import { Dialer } from "../src/lib/tls/dialer.ts";
import { unpinnedSockets } from "../src/lib/tls/opening.ts";
import { heartbeatMs, LinkPool, type LinkRequest } from "../src/link/link-pool.ts";
import { Link } from "../src/link/link.ts";
import { nodeTransport } from "../src/link/node-transport.ts";
import { openRequestsMax } from "../src/master/api/link/link-server.ts";
import { ApiWorld, token as ownToken } from "../src/master/api/api-world.fixture.ts";
import { running, succeed, w1 } from "../src/master/api/jobs/flow-world.fixture.ts";
import { endName, holder, skipAhead, stall } from "../src/master/api/tokens/holders.fixture.ts";
import { waiting } from "../src/master/api/tokens/holders.fixture.ts";
import type { Producer } from "../src/producer/index.ts";
import { createProducer } from "../src/producer/node.ts";
import { SkeinError } from "../src/protocol/errors.ts";
import {
  idleMs,
  pulsedLinesType,
  pulseHeader,
  pulseMs,
} from "../src/protocol/headers/own-headers.ts";
import { served } from "../src/protocol/responses.fixture.ts";
import { linkHeader, unusedMsMax } from "../src/protocol/routes/link.ts";
import { StepLink } from "../src/sdk/flows/step-link.ts";
import { AttemptTransports } from "../src/worker/hosted/attempt-transports.ts";
import { Random } from "./simulator/random.ts";
import { LinkRelay } from "./tools/link-relay.ts";

let world: ApiWorld;
let relay: LinkRelay;
let place: { url: string; token: string };
let overHttp: number;

beforeEach(async () => {
  world = await ApiWorld.open();
  // As the real archive's filter does, this spares a new id the lookup.
  vi.spyOn(world.archive, "mayHave").mockReturnValue(false);
  await world.register("w1", { cpu: 4_000_000 }, manifestOf(["echo"]));
  relay = await LinkRelay.open(() => world.port);
  const { text: token } = await holder(world, "producer", "web");
  place = { url: `http://127.0.0.1:${relay.port}`, token };
  overHttp = 0;
  world.api.server.on("request", () => overHttp++);
});
afterEach(async () => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
  relay[Symbol.dispose]();
  await world[Symbol.asyncDispose]();
});

type Jobs = Pick<Producer, "enqueue" | "enqueueMany" | "job">;

const upTo = (count: number) => Array.from({ length: count }, (_, i) => `n${i}`);
const nextTurn = () => new Promise((resolve) => setImmediate(resolve));
const created = () =>
  world.master.loop
    .peek(({ jobs }) => [...jobs.values()].map(({ callerId }) => callerId))
    .filter((id) => id.startsWith("n"));

function enqueueRequest(onSent: (id: number) => void = () => {}): LinkRequest {
  const headers = { authorization: `Bearer ${place.token}` };
  const body = '{"jobs":[{"task":"echo"}]}';
  return {
    path: "/v1/enqueue",
    headers,
    body,
    signal: undefined,
    order: { after: undefined, onSent },
  };
}

const noOwner = { clockMs: 0, onChange() {}, onResponse() {} };

function openPool(): LinkPool {
  const pool = new LinkPool(place.url);
  onTestFinished(() => pool.close());
  pool.offered();
  return pool;
}

/** Counts those of one pool, because the producers of earlier tests live on, and their links may close at any time. */
function closedLinksOf(pool: LinkPool): () => number {
  const changed = vi.spyOn(pool, "onChange");
  return () => {
    const links = new Set(changed.mock.calls.map(([link]) => link));
    return [...links].filter(({ state }) => state === "closed").length;
  };
}

/** Repeats a call until it has bypassed HTTP. */
async function untilLinked(call: () => Promise<unknown>): Promise<void> {
  await vi.waitUntil(async () => {
    const before = overHttp;
    await call();
    return overHttp === before;
  }, waiting);
  overHttp = 0;
}

async function linked<T extends Jobs>(jobs: T): Promise<T> {
  await untilLinked(() => jobs.enqueue("echo"));
  return jobs;
}

const senders: Record<string, () => Jobs> = {
  "a producer": () => createProducer(place),
  "a hosted worker": () => {
    const { transport } = nodeTransport(new Dialer(), 4);
    return namedJobsOf(createClient({ masters: [place.url], token: place.token, transport }));
  },
};

test.for(Object.entries(senders))(
  "%s sends enqueues without HTTP, and without waiting for earlier responses",
  async ([, create]) => {
    const jobs = await linked(create());
    const append = stall(world, "append");
    const proposed = vi.spyOn(world.master.loop, "request");
    const calls = [];
    for (const id of upTo(3)) {
      calls.push(jobs.enqueue("echo", "é", { id }));
      await expect.poll(() => proposed, { interval: 1 }).toHaveBeenCalledTimes(calls.length);
    }
    append.release();
    await Promise.all(calls);
    expect([created(), overHttp, relay.seen.upgrades]).toEqual([upTo(3), 0, 1]);
  },
);

test.for(Object.entries(senders))(
  "the jobs of %s are created once and in order, although frames are cut",
  async ([name, create]) => {
    const [jobs, random] = [await linked(create()), new Random(name)];
    relay.cutAt = (length) => (random.chance(0.1) ? random.between(1, length - 1) : undefined);
    const calls: Promise<unknown>[] = [];
    while (relay.seen.cuts < 8) {
      calls.push(jobs.enqueue("echo", 1, { id: `n${calls.length}` }));
      await (calls.length % 6 === 0 ? calls.at(-1) : nextTurn());
    }
    await Promise.all(calls);
    expect(created()).toEqual(upTo(calls.length));
  },
);

test.for(Object.entries(senders))(
  "%s reads and changes a job without HTTP, and a cancel takes one batch",
  async ([, create]) => {
    const jobs = await linked(create());
    const { jobId } = await jobs.enqueue("echo", 1, { id: "a/é?", delay: "1h" });
    const job = jobs.job("echo", "a/é?");
    await job.change({ priority: 3 });
    expect(await job.send("paid", 1)).toBe("accepted");
    expect(await job.view()).toMatchObject({ id: jobId, priority: 3 });
    const proposed = vi.spyOn(world.master.loop, "request");
    expect(await job.cancel()).toMatchObject({ state: "cancelled" });
    expect([proposed.mock.calls.length, overHttp]).toEqual([1, 0]);
  },
);

test("a master of 0.11.0 gets the token in every request, and the calls about one job over HTTP", async () => {
  vi.spyOn(world.api.links, "header").mockReturnValue(`${linkHeader}: direct`);
  const jobs = await linked(createProducer(place));
  await jobs.enqueue("echo", 1, { id: "a" });
  await jobs.job("echo", "a").view();
  expect([overHttp, relay.seen.upgrades]).toEqual([1, 1]);
  expect(relay.tokens).toEqual([place.token, place.token]);
});

const waitedFor = () => world.master.hub.size;

test.for(Object.entries(senders))(
  "%s waits for results without HTTP, and the master forgets the waits that it abandons",
  async ([, create]) => {
    const jobs = await linked(create());
    const ids = upTo(1_200);
    await jobs.enqueueMany(
      ids.map((id) => ({ task: "echo", input: 1, id, delay: "1h" })),
      { callTimeout: "1m" },
    );
    const stop = new AbortController();
    const abandoned = ids.map((id) =>
      jobs.job("echo", id).result({ signal: stop.signal }).catch(String),
    );
    await expect.poll(waitedFor, waiting).toBe(ids.length);
    const { jobId } = await jobs.enqueue("echo", "é", { id: "a" });
    const result = jobs.job("echo", "a").result();
    await expect.poll(waitedFor, waiting).toBe(ids.length + 1);
    await world.work(w1, jobId);
    expect([await result, await jobs.job("echo", "a").result()]).toEqual(["é", "é"]);
    stop.abort(new Error("enough"));
    expect(new Set(await Promise.all(abandoned))).toEqual(new Set(["Error: enough"]));
    await expect.poll(waitedFor, waiting).toBe(0);
    expect([overHttp, relay.seen.upgrades]).toEqual([0, 1]);
    await expect(jobs.job("echo", "missing").result()).rejects.toMatchObject({ code: "not_found" });
  },
);

const interruptions: Record<string, () => unknown> = {
  "is cut inside the result": () => (relay.cutAt = (length) => length - 1),
  drains: () => world.api.links.close(),
};

test.for(Object.entries(interruptions))("a wait outlasts a link that %s", async ([, interrupt]) => {
  const { jobId } = await createProducer(place).enqueue("echo", 1, { id: "a" });
  const all = [];
  for (const create of Object.values(senders)) all.push(await linked(create()));
  const listen = vi.spyOn(world.master.hub, "listen");
  const results = all.map((jobs) => jobs.job("echo", "a").result());
  await expect.poll(() => listen, waiting).toHaveBeenCalledTimes(2);
  expect(overHttp).toBe(0);
  await interrupt();
  await succeed(world, jobId);
  expect(await Promise.all(results)).toEqual([1, 1]);
});

test("any number of waits share the link, and leave room on it for enqueues", async () => {
  const { jobId } = await createProducer(place).enqueue("echo", 1, { id: "a" });
  const jobs = await linked(createProducer(place));
  const listen = vi.spyOn(world.master.hub, "listen");
  const ids = upTo(openRequestsMax + 100);
  const options = { callTimeout: "1m" } as const;
  const results = ids.map(() => createProducer(place).job("echo", "a").result(options));
  await expect.poll(() => listen.mock.calls.length, waiting).toBeGreaterThanOrEqual(ids.length);
  await jobs.enqueue("echo");
  expect(overHttp).toBe(0);
  await succeed(world, jobId);
  expect(new Set(await Promise.all(results))).toEqual(new Set([1]));
});

test("a process that only awaits results gets a link", async () => {
  await world.post("/v1/enqueue", { jobs: [{ task: "echo", id: "a", delay: "1h" }] });
  const job = createProducer(place).job("echo", "a");
  await untilLinked(() => job.result({ timeout: 0 }).catch(String));
  expect(relay.paths).toContain("/v1/jobs:wait");
});

/** A hosted worker that has registered through the relay, and the client of one of its attempts. */
async function hostedAttempt() {
  const { json } = await world.post("/v1/enqueue", { jobs: [{ task: "echo" }] });
  const [jobId = ""] = (json["items"] as { jobId: string }[]).map((item) => item.jobId);
  const token = (await running(world, jobId)).headers["authorization"]?.split(" ")[1] ?? "";
  const transports = new AttemptTransports();
  transports.leadTo({ url: place.url, pin: undefined });
  onTestFinished(() => transports.leadTo(undefined));
  overHttp = 0;
  return createClient({ masters: [place.url], token, transport: transports.for(token) });
}

test("producers, worker.jobs, steps and their long polls share one connection", async () => {
  const attempt = await hostedAttempt();
  const step = { type: "value", name: "a", value: "1" } as const;
  const poll = attempt.attemptSteps({ after: 0, wait: 20_000 });
  await expect.poll(waitedFor, waiting).toBe(1);
  for (const create of Object.values(senders)) await create().enqueue("echo");
  await attempt.attemptSteps({ after: 0, request: 1, add: [step] });
  expect((await poll).records).toEqual([step]);
  expect([overHttp, relay.seen.connections]).toEqual([0, 1]);
});

test("the master forgets a long poll that its attempt abandons", async () => {
  const [attempt, stop] = [await hostedAttempt(), new AbortController()];
  const poll = attempt.attemptSteps({ after: 0, wait: 20_000 }, { signal: stop.signal });
  await expect.poll(waitedFor, waiting).toBe(1);
  stop.abort(new Error("enough"));
  await expect(poll).rejects.toThrow("enough");
  await expect.poll(waitedFor, waiting).toBe(0);
});

test("closing one client fails only its own requests on the link", async () => {
  const { transport, close } = nodeTransport(new Dialer());
  const closing = namedJobsOf(
    createClient({ masters: [place.url], token: place.token, transport }),
  );
  const [, other] = [await linked(closing), await hostedAttempt()];
  const poll = other.attemptSteps({ after: 0, wait: 20_000 });
  await closing.enqueue("echo", 1, { id: "a", delay: "1h" });
  const result = closing.job("echo", "a").result({ callTimeout: 200 });
  await expect.poll(waitedFor, waiting).toBe(2);
  close();
  await expect(result).rejects.toMatchObject({ code: "unreachable" });
  await other.attemptSteps({
    after: 0,
    request: 1,
    add: [{ type: "value", name: "a", value: "1" }],
  });
  expect([(await poll).records.length, relay.seen.upgrades]).toEqual([1, 1]);
});

test("closing the last client leaves a producer its link", async () => {
  const jobs = await linked(createProducer(place));
  const { transport, close } = nodeTransport(new Dialer());
  const client = createClient({ masters: [place.url], token: place.token, transport });
  await namedJobsOf(client).enqueue("echo");
  close();
  await jobs.enqueue("echo");
  expect([overHttp, relay.seen.upgrades]).toEqual([0, 1]);
});

test("revoking the token that opened a link fails only the calls with that token", async () => {
  const revoked = await linked(createProducer(place));
  const { text: token } = await holder(world, "producer", "api");
  const other = createProducer({ ...place, token });
  const { jobId } = await other.enqueue("echo", 1, { id: "a" });
  const result = other.job("echo", "a").result();
  await expect.poll(waitedFor, waiting).toBe(1);
  await endName(world, "web");
  await expect(revoked.enqueue("echo")).rejects.toMatchObject({ code: "unauthorized" });
  await succeed(world, jobId);
  expect(await result).toBe(1);
  await linked(other);
  await expect(revoked.enqueue("echo")).rejects.toMatchObject({ code: "unauthorized" });
});

test("the small values of parallel steps are uploaded in one request, and downloaded in one", async () => {
  const { jobId } = await createProducer(place).enqueue("echo");
  const token = (await running(world, jobId)).headers["authorization"]?.split(" ")[1] ?? "";
  const over = new AbortController().signal;
  const access = { url: place.url, token, over, onGivenUp() {}, hasPut: vi.fn(), readPut: vi.fn() };
  const link = await StepLink.open({ ...access, patience: undefined }, over);
  const paths: string[] = [];
  world.api.server.on("request", ({ url = "" }) => paths.push(url.replace(/\?.*/, "")));
  const jsons = upTo(20).map((name) => JSON.stringify(`${name} é`));
  const lines = await Promise.all(jsons.map((json) => link.store(json, "step")));
  const hashes = lines.map((line): string => JSON.parse(line.slice(1)).stored.hash);
  const found = await link.loadSmall([...hashes, "0".repeat(64)]);
  expect([...found]).toEqual(hashes.map((hash, n) => [hash, jsons[n]]));
  expect(paths).toEqual(["/v1/payloads:small", "/v1/payloads:small"]);
});

test("an attempt skips its first read only just after a fresh order", async () => {
  const { jobId } = await createProducer(place).enqueue("echo");
  const token = (await running(world, jobId)).headers["authorization"]?.split(" ")[1] ?? "";
  await succeed(world, jobId);
  const [now, over] = [Date.now(), new AbortController().signal];
  vi.spyOn(Date, "now").mockReturnValue(now);
  const access = { url: place.url, token, over, onGivenUp() {}, hasPut: vi.fn(), readPut: vi.fn() };
  const reads = [now - 5, now - 1_000, now + 1_000, undefined].map(async (freshWall) => {
    const link = await StepLink.open({ ...access, freshWall, patience: undefined }, over);
    return link.exchange({ after: 0 }).then(
      () => "skipped",
      ({ code }: SkeinError) => code,
    );
  });
  expect(await Promise.all(reads)).toEqual(["skipped", ...upTo(3).map(() => "unauthorized")]);
});

test("jobs behind a rejected request keep their order", async () => {
  const jobs = await linked(createProducer(place));
  let fail: (error: Error) => void = () => {};
  const lookup = new Promise<never>((_, reject) => (fail = reject));
  vi.spyOn(world.archive, "mayHave").mockReturnValueOnce(true);
  vi.spyOn(world.archive, "callerJobs").mockReturnValueOnce(lookup);
  const calls = [];
  for (const id of upTo(6)) {
    calls.push(jobs.enqueue("echo", 1, { id }));
    await nextTurn();
  }
  await expect.poll(() => world.archive.callerJobs).toHaveBeenCalled();
  fail(new Error("the disk failed"));
  await Promise.all(calls);
  expect(created()).toEqual(upTo(6));
});

test("once fetch is loaded, a single enqueue opens no link, and with SKEIN_LINK=0 none does", async () => {
  await createProducer(place).enqueue("echo");
  vi.stubEnv("SKEIN_LINK", "0");
  const jobs = createProducer(place);
  for (const id of upTo(5)) await jobs.enqueue("echo", 1, { id });
  expect([overHttp, relay.seen.upgrades]).toEqual([6, 0]);
});

test("producers that are created per request share one link", async () => {
  await untilLinked(() => createProducer(place).enqueue("echo"));
  for (const id of upTo(5)) await createProducer(place).enqueue("echo", 1, { id });
  expect([overHttp, relay.seen.upgrades]).toEqual([0, 1]);
});

function useDispatcher(dispatcher: Dispatcher): void {
  const before = getGlobalDispatcher();
  setGlobalDispatcher(dispatcher);
  onTestFinished(() => setGlobalDispatcher(before));
}

const customizations: Record<string, () => unknown> = {
  "a dispatcher of its own": () => useDispatcher(new (class Proxying extends Agent {})()),
  "TLS options": () => useDispatcher(new Agent({ connect: { minVersion: "TLSv1.3" } })),
  "an interceptor": () => useDispatcher(new Agent().compose(interceptors.retry())),
  "a factory of its own": () => useDispatcher(new Agent({ factory: (origin) => new Pool(origin) })),
  "a replacement": () => vi.stubGlobal("fetch", fetch.bind(globalThis)),
};

test.for(Object.entries(customizations))(
  "a producer does not bypass a fetch that has %s",
  async ([, customize]) => {
    const jobs = await linked(createProducer(place));
    customize();
    for (const id of upTo(3)) await jobs.enqueue("echo", 1, { id });
    expect(overHttp).toBe(3);
  },
);

test("a producer does not bypass a mock of fetch to reach a real cluster", async () => {
  vi.stubGlobal("fetch", async () => served({ items: [{ created: true }] }));
  const jobs = createProducer(place);
  for (const id of upTo(3)) await jobs.enqueue("echo", 1, { id });
  expect([created(), relay.seen.connections]).toEqual([[], 0]);
});

test("a link carries a token only when it differs from that of the previous request", async () => {
  const jobs = await linked(createProducer(place));
  const { text: token } = await holder(world, "viewer", "reports");
  const viewer = createProducer({ ...place, token });
  const sent = vi.spyOn(Link.prototype, "request");
  relay.tokens.length = 0;
  for (const id of upTo(2)) await jobs.enqueue("echo", 1, { id });
  for (const _ of upTo(2))
    await expect(viewer.enqueue("echo")).rejects.toMatchObject({ code: "forbidden" });
  await jobs.enqueue("echo");
  expect([sent.mock.calls.length, relay.tokens]).toEqual([5, [token, place.token]]);
});

test("a load balancer that keeps choosing standbys does not put the link off for long", async () => {
  const [links, start] = [new LinkPool(place.url), performance.now()];
  onTestFinished(() => links.close());
  const now = vi.spyOn(performance, "now");
  const refusal = vi.spyOn(world.api.links, "refusal");
  refusal.mockReturnValue(new SkeinError("not_leading", "This is a standby."));
  const closed = closedLinksOf(links);
  for (let tries = 1; tries <= 8; tries++) {
    now.mockReturnValue(start + 2_001 * tries);
    links.offered();
    void links.send(enqueueRequest());
    await expect.poll(closed, { interval: 1 }).toBe(tries);
  }
});

test("a link responds to a close frame with the same status", async () => {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  onTestFinished(() => server.close());
  await once(server, "listening");
  const link = new Link(
    noOwner,
    `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    "Bearer a",
  );
  const [socket] = await once(server, "connection");
  await vi.waitUntil(() => link.state === "open", waiting);
  socket.close(4_001);
  const [status] = await once(socket, "close");
  expect([status, link.state]).toEqual([4_001, "closed"]);
});

test.for([
  ["has no head", "{}"],
  ["is too long", Buffer.alloc(16 * 1024 * 1024 + 1)],
] as const)("a link closes at a response that %s", async ([, response]) => {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  onTestFinished(() => server.close());
  server.on("connection", (socket) => socket.on("error", () => {}).send(response));
  await once(server, "listening");
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const error = await new Promise((resolve) => {
    const onChange = (link: Link, cause?: Error) => link.state === "closed" && resolve(cause);
    void new Link({ ...noOwner, onChange }, origin, "Bearer a");
  });
  expect(error).toMatchObject({ message: "the response is malformed" });
});

test("a request does not follow one that is in flight to another address", async () => {
  const [one, other] = [openPool(), openPool()];
  await Promise.all([one.send(enqueueRequest()), other.send(enqueueRequest())]);
  let after = 0;
  const first = one.send(enqueueRequest((sent) => (after = sent)));
  const next = { ...enqueueRequest(), order: { after, onSent() {} } };
  const [refused, accepted] = [other.send(next), one.send(next)];
  await expect(refused).rejects.toMatchObject({ code: "overloaded" });
  expect([(await first)?.status, (await accepted)?.status]).toEqual([200, 200]);
});

test("a channel resends its open messages in order on the next link, and then over HTTP", async () => {
  const jobs = await linked(createProducer({ ...place, callTimeout: "1m" }));
  const [resume, sent] = [relay.pause(), vi.spyOn(Link.prototype, "request")];
  const calls = [];
  for (const id of upTo(3)) {
    calls.push(jobs.enqueue("echo", 1, { id }));
    await nextTurn();
  }
  expect(sent).toHaveBeenCalledTimes(3);
  relay.cutAt = () => (relay.seen.cuts === 0 ? 1 : undefined);
  resume();
  await Promise.all(calls);
  expect([created(), relay.seen.upgrades, overHttp]).toEqual([upTo(3), 2, 0]);
  relay.cutAt = () => 1;
  await jobs.enqueue("echo", 1, { id: "n3" });
  expect([created(), overHttp]).toEqual([upTo(4), 1]);
});

test.for(["rejects", "swallows"] as const)(
  "behind a proxy that %s links, enqueues use HTTP, and the upgrade is not tried for each",
  async (mode) => {
    relay.mode = mode;
    const jobs = createProducer(place);
    vi.spyOn(performance, "now").mockReturnValue(performance.now());
    for (const id of upTo(20)) await jobs.enqueue("echo", 1, { id });
    // One request waits for the stuck dial, and is therefore sent twice.
    const requests = mode === "swallows" ? 21 : 20;
    expect([created(), overHttp, relay.seen.upgrades]).toEqual([upTo(20), requests, 1]);
  },
);

test("a link that falls silent is replaced", async () => {
  const jobs = await linked(createProducer({ ...place, callTimeout: "1m" }));
  relay.mode = "swallows";
  world.api.server.once("upgrade", () => (relay.mode = "passes"));
  const first = jobs.enqueue("echo", 1, { id: "n0" });
  await nextTurn();
  await Promise.all([first, jobs.enqueue("echo", 1, { id: "n1" })]);
  expect([created(), relay.seen.upgrades, overHttp]).toEqual([upTo(2), 2, 0]);
});

/** Enqueues through separate producers. `overdue` resolves when each would have been duplicated. */
function slowly(count: number) {
  const producers = upTo(count).map(() => createProducer({ ...place, callTimeout: "1m" }));
  const calls = Promise.all(producers.map((jobs, i) => jobs.enqueue("echo", 1, { id: `n${i}` })));
  return { calls, overdue: sleep(1_800) };
}

test("a slow journal costs no connection and no duplicate", async () => {
  await linked(createProducer(place));
  const [{ connections }, append] = [relay.seen, stall(world, "append")];
  const proposed = vi.spyOn(world.master.loop, "request");
  const { calls, overdue } = slowly(20);
  await overdue;
  expect([proposed.mock.calls.length, relay.seen.connections]).toEqual([20, connections]);
  append.release();
  await calls;
});

test("a paused master costs one connection, and its link stays in use", async () => {
  const jobs = await linked(createProducer(place));
  const [{ connections }, resume] = [relay.seen, relay.pause()];
  const { calls, overdue } = slowly(20);
  await overdue;
  resume();
  await calls;
  await jobs.enqueue("echo");
  expect([created().length, relay.seen.connections, overHttp]).toEqual([20, connections + 1, 0]);
});

test.for(Object.entries(senders))(
  "a call of %s outlasts a link that dies while its dials back off",
  async ([, create]) => {
    const jobs = await linked(create());
    vi.spyOn(Math, "random").mockReturnValue(0.99);
    const [{ connections }, resume] = [relay.seen, relay.pause()];
    const slow = jobs.enqueue("echo");
    await expect.poll(() => relay.seen.connections, waiting).toBe(connections + 1);
    resume();
    await slow;
    relay.silenceAll();
    await jobs.enqueue("echo", 1, { id: "n0", callTimeout: "3s" });
    expect([created(), overHttp]).toEqual([upTo(1), 0]);
  },
);

test.for(Object.entries(senders))(
  "%s gives up an unanswered connect that no call needs, which would delay the exit",
  async ([, create]) => {
    await create().enqueue("echo");
    const connect = vi.spyOn(Socket.prototype, "connect");
    const socket = await new Promise<Socket>((resolve) => {
      connect.mockImplementation(function (this: Socket) {
        resolve(Object.assign(this, { connecting: true }));
        return this;
      });
    });
    await expect.poll(() => socket.errored?.message, waiting).toMatch(/aborted|no longer needed/);
  },
);

test("behind a router, a call outlasts a dead link and a dead replacement", async () => {
  vi.spyOn(world.api.links, "header").mockReturnValue(`${linkHeader}: proxied`);
  const jobs = await linked(createProducer(place));
  relay.mode = "swallows";
  for (const id of upTo(3)) await jobs.enqueue("echo", 1, { id });
  expect([created(), relay.seen.upgrades]).toEqual([upTo(3), 2]);
});

test("requests wait for a link that is slow to open, and silence costs one more dial", async () => {
  await linked(createProducer(place));
  skipAhead(2 * heartbeatMs);
  const [{ connections }, resume] = [relay.seen, relay.pause()];
  const { calls, overdue } = slowly(20);
  await overdue;
  resume();
  await calls;
  expect([created().length, relay.seen.connections, overHttp]).toEqual([20, connections + 2, 0]);
});

test("a result arrives although its link falls silent during the wait", async () => {
  const jobs = await linked(createProducer({ ...place, callTimeout: "1m" }));
  const { jobId } = await jobs.enqueue("echo", 1, { id: "n0" });
  const { chunks } = relay.seen;
  const result = jobs
    .job("echo", "n0")
    .result()
    .catch((error: unknown) => error);
  // These are the request and the first line of its response.
  await expect.poll(() => relay.seen.chunks).toBeGreaterThanOrEqual(chunks + 2);
  relay.mode = "swallows";
  await world.post(`/v1/jobs/${jobId}/cancel`, {});
  expect(await result).toMatchObject({ code: "task_failed" });
});

test("a wait gets heartbeats on a link, and over HTTP only if it accepts them", async () => {
  const { jobId } = await createProducer(place).enqueue("echo", 1, { id: "a" });
  const [path, body] = ["/v1/jobs:wait?wait=25000", '{"jobs":[{"task":"echo","id":"a"}]}'];
  const headers = { authorization: `Bearer ${place.token}`, "content-type": "application/json" };
  const first = await openPool().send({ path, headers, body, signal: undefined });
  const accepting = (accept: string) =>
    fetch(place.url + path, { method: "POST", headers: { ...headers, accept }, body });
  const [pulsed, plain] = [await accepting(pulsedLinesType), await accepting("*/*")];
  world.clock.pass(pulseMs);
  expect((await first?.next)?.text).toBe(" ");
  await succeed(world, jobId);
  expect([pulsed, plain].map((one) => one.headers.has(pulseHeader))).toEqual([true, false]);
  expect(await pulsed.text()).toContain("\n ");
  expect(await plain.text()).not.toContain("\n ");
});

test("a link is not trusted after a long pause, as in a thawed function", async () => {
  const jobs = await linked(createProducer(place));
  relay.silenceAll();
  skipAhead(2 * heartbeatMs);
  const send = vi.spyOn(Link.prototype, "request");
  await jobs.enqueue("echo");
  expect([overHttp, relay.seen.upgrades, send.mock.calls.length]).toEqual([0, 2, 1]);
});

test("heartbeats keep an idle link open at both ends, until it has been unused for an hour", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const pool = openPool();
  const closed = closedLinksOf(pool);
  await pool.send(enqueueRequest());
  for (let heartbeats = 0; heartbeats < 10; heartbeats++) {
    const { pings } = relay.seen;
    while (relay.seen.pings < pings + 2 && closed() === 0) {
      if (relay.seen.pings === pings) vi.advanceTimersToNextTimer();
      await sleep(5);
    }
    world.clock.pass(heartbeatMs);
  }
  expect([(await pool.send(enqueueRequest()))?.status, relay.seen.upgrades]).toEqual([200, 1]);
  vi.advanceTimersByTime(unusedMsMax + heartbeatMs);
  expect(closed()).toBe(1);
});

test("a revoked token fails with its reason", async () => {
  const jobs = await linked(createProducer(place));
  await endName(world, "web");
  await expect(jobs.enqueue("echo")).rejects.toMatchObject({ code: "unauthorized" });
});

test("steps travel on a link, and one whose response is cut is recorded once", async () => {
  const { jobId } = await createProducer(place).enqueue("echo");
  const token = (await running(world, jobId)).headers["authorization"]?.split(" ")[1];
  const { transport, close } = nodeTransport(new Dialer());
  onTestFinished(close);
  const client = createClient({ masters: [place.url], token, transport });
  await untilLinked(() => client.attemptSteps({ after: 0 }));
  const steps = upTo(4).map((name) => ({ type: "value", name, value: "1" }) as const);
  for (const [after, step] of steps.entries()) {
    if (after === 3) relay.cutAt = (length, from) => (from === "master" ? length - 1 : undefined);
    await client.attemptSteps({ after, request: after + 1, add: [step] });
  }
  // The response to the resend is cut too.
  expect([overHttp, relay.seen.cuts]).toEqual([1, 2]);
  expect((await client.attemptSteps({ after: 0, wait: 0 })).records).toEqual(steps);
});

/** Serves the API over TLS, behind a relay that sees only the connections. */
async function overTls() {
  const key = newKey();
  const { server } = world.api;
  const options = { http: server, silentMs: 5_000, clock: systemClock, log: world.master.log };
  const shared = new SharedPort({ ...options, tls: { key, certificate: certificateFor(key) } });
  const { port } = await shared.listen("127.0.0.1", 0);
  const front = await LinkRelay.open(() => port);
  onTestFinished(async () => {
    front[Symbol.dispose]();
    await shared.close();
  });
  return { key, server, front, origin: `https://127.0.0.1:${front.port}` };
}

test("only the first enqueue of a quiet instance costs TLS handshakes", async () => {
  const { key, server, front, origin } = await overTls();
  const { transport, close } = nodeTransport(new Dialer({ pin: pinOf(key) }));
  onTestFinished(close);
  const jobs = namedJobsOf(createClient({ masters: [origin], token: ownToken, transport }));
  await Promise.all([once(server, "upgrade"), jobs.enqueue("echo")]);
  const { connections } = front.seen;
  await jobs.enqueue("echo");
  await sleep(idleMs + 200);
  await jobs.enqueue("echo");
  expect([front.seen.connections - connections, overHttp]).toEqual([0, 1]);
});

test("over TLS, a link opens only to the owner of the pinned key", async () => {
  const { key, server, origin } = await overTls();
  let upgrades = 0;
  server.on("upgrade", () => upgrades++);
  const stateWith = async (pin: string | undefined) => {
    const dialer = new Dialer({ pin });
    const connect = pin === undefined ? undefined : (target: URL) => dialer.dial(target);
    const link = new Link(noOwner, origin, `Bearer ${ownToken}`, connect);
    await vi.waitUntil(() => link.state !== "opening", waiting);
    const { state } = link;
    link.close();
    return state;
  };
  const pins = [pinOf(key), pinOf(newKey()), undefined];
  expect(await Promise.all(pins.map(stateWith))).toEqual(["open", "closed", "closed"]);
  expect(upgrades).toBe(1);
});

test("a link does not redial with the cluster's own token once its address has become a proxy", async () => {
  const tokens: unknown[] = [];
  const note = ({ headers }: IncomingMessage) => tokens.push(headers.authorization);
  const proxy = createServer((_, response) => response.setHeader(proxiedHeader, "1").end());
  proxy.on("request", note).on("upgrade", (request) => void request.socket.destroy());
  await once(proxy.on("upgrade", note).listen(0, "127.0.0.1"), "listening");
  let { port } = world;
  const sockets: Socket[] = [];
  // Only a certificate authority vouches for these connections, as for a master with --cert.
  const dial: Dialer["dial"] = async (_, signal) => {
    const socket = await new Dialer().dial(new URL(`http://127.0.0.1:${port}`), signal);
    unpinnedSockets.add(socket);
    sockets.push(socket);
    return socket;
  };
  const { transport, close } = nodeTransport(Object.assign(new Dialer(), { dial }));
  onTestFinished(() => {
    close();
    proxy.close().closeAllConnections();
  });
  const client = createClient({ masters: [place.url], token: ownToken, transport });
  const jobs = await linked(namedJobsOf(client));
  port = (proxy.address() as AddressInfo).port;
  const open = sockets.filter(({ closed }) => !closed);
  await Promise.all(open.map((socket) => once(socket.destroy(), "close")));
  await expect(jobs.enqueue("echo")).rejects.toMatchObject({ code: "forbidden" });
  expect(new Set(tokens)).toEqual(new Set([undefined]));
});
