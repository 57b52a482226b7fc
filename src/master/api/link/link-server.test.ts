// The master's side of a link, driven by a plain WebSocket client.

import { once } from "node:events";
import { WebSocket } from "ws";
import * as fc from "fast-check";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { MemoryStore } from "../../../journal/memory.ts";
import { limits } from "../../../protocol/limits.ts";
import { linkMessage, linkPath, type ResponseHead } from "../../../protocol/routes/link.ts";
import { ApiWorld, settled } from "../api-world.fixture.ts";
import { markProxied } from "../http/proxied.ts";
import { running, succeed } from "../jobs/flow-world.fixture.ts";
import { bearing, endName, holder, stall } from "../tokens/holders.fixture.ts";
import { unknownToken, upgrade, waiting, type Holder } from "../tokens/holders.fixture.ts";
import { openRequestsMax } from "./link-server.ts";

let store: MemoryStore;
let world: ApiWorld;
let web: Holder;

beforeEach(async () => {
  store = new MemoryStore();
  world = await ApiWorld.open({}, "m1", store);
  // As the real archive's filter does, this spares a new id the lookup.
  vi.spyOn(world.archive, "mayHave").mockReturnValue(false);
  await world.register("w1", { cpu: 4_000 }, manifestOf(["order"]));
  web = await holder(world, "producer", "web");
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

type Response = ResponseHead & { readonly json: Record<string, unknown> };
type Sending = {
  readonly by?: Holder;
  readonly after?: number;
  readonly path?: string;
  readonly method?: string;
  readonly sameToken?: true;
};

async function open(opener = web) {
  const { socket } = await upgrade(world, linkPath, opener);
  const takers = new Map<number, (response: Response) => void>();
  socket.on("message", (message: Buffer) => {
    const [head, json] = message
      .toString()
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    takers.get(head.id)?.({ ...head, json });
  });
  const send = (
    body: unknown,
    { by = opener, after, path = "/v1/enqueue", method, sameToken }: Sending = {},
  ) => {
    const id = takers.size + 1;
    const text = typeof body === "string" ? body : JSON.stringify(body);
    const headers = sameToken ? {} : by.headers;
    socket.send(linkMessage({ id, method, path, headers, sameToken, after }, text));
    return new Promise<Response>((resolve) => takers.set(id, resolve));
  };
  /** Resolves when the master has read all that was sent. */
  const read = async () => {
    socket.ping();
    await once(socket, "pong");
    await settled();
  };
  return { socket, send, read, closed: once(socket, "close").then(([code]) => code) };
}

test("JSON that would not fit the heap is refused before it is parsed, and the link stays open", async () => {
  vi.spyOn(world.master.memory, "parsedBytesMax", "get").mockReturnValue(2 ** 20);
  const { send } = await open();
  const input = Array(50_000).fill({});
  expect((await send({ jobs: [{ task: "order", input }] })).json["code"]).toBe("too_large");
  expect((await send({ jobs: [{ task: "order", input: 1 }] })).status).toBe(200);
});

const order = (id: string) => ({ jobs: [{ task: "order", id }] });
const created = () =>
  world.master.loop.peek(({ jobs }) => [...jobs.values()].map(({ callerId }) => callerId));
const refusals = () => world.logged.filter(({ message }) => message === "request rejected");

test("sameToken stands for the token of the previous request, and never for the one that opened the link", async () => {
  const [{ send }, api] = [await open(), await holder(world, "producer", "api")];
  const statusOf = async (sending: Sending) => (await send(order("a"), sending)).status;
  const same = () => statusOf({ sameToken: true });
  expect(await same()).toBe(401);
  expect([await statusOf({ by: api }), await same()]).toEqual([200, 200]);
  expect([await statusOf({ by: { ...api, headers: {} } }), await same()]).toEqual([401, 401]);
  expect(await statusOf({ by: api })).toBe(200);
  await endName(world, "api");
  expect([await same(), await statusOf({ by: web }), await same()]).toEqual([401, 200, 200]);
});

/** Makes the lookup of one id in the archive wait. */
function slowLookup(id: string) {
  const gate = { release() {}, fail() {} };
  const released = new Promise<null[]>((resolve, reject) => {
    gate.release = () => resolve([null]);
    gate.fail = () => reject(new Error("the disk failed"));
  });
  vi.spyOn(world.master.archive, "mayHave").mockImplementation((caller) => caller.id === id);
  vi.spyOn(world.archive, "callerJobs").mockReturnValue(released);
  return gate;
}

test("a request gets the same response, log line and metric as over HTTP", async () => {
  const { send } = await open();
  await send(order("known"));
  const [viewer, app] = [await holder(world, "viewer", "vic"), await holder(world, "app", "other")];
  const steps = "/v1/attempt/steps";
  const cases: [body: string, by: Holder, path?: string][] = [
    [JSON.stringify(order("known")), web],
    ["{", web],
    ['{"jobs":[{"task":"nobody"}]}', web],
    [JSON.stringify(order("a")), viewer],
    [JSON.stringify(order("a")), unknownToken()],
    [JSON.stringify(order("a")), app],
    [JSON.stringify(order("a")), { ...web, headers: { ...web.headers, "skein-seen": "9.a.999" } }],
    ['{"after":0}', web, steps],
  ];
  const outcome = ({ status, json }: Pick<Response, "status" | "json">) => {
    const logged = refusals().map(({ fields }) => [fields["what"], fields["by"], fields["why"]]);
    world.logged.length = 0;
    return {
      status,
      json: { ...json, instance: "" },
      logged,
      counted: answered.mock.lastCall?.slice(0, 3),
    };
  };
  const answered = vi.spyOn(world.master.metrics, "answered");
  for (const [body, by, path = "/v1/enqueue"] of cases) {
    const linked = outcome(await send(body, { by, path }));
    expect(linked).toEqual(outcome(await world.call("POST", path, { ...by, body })));
  }
  expect(created()).toEqual(["known"]);
});

test.each([
  ["counts", "/v1/jobs:counts", "phases=true"],
  ["short lists", "/v1/jobs", "values=true&limit=20"],
])(
  "a queue's %s are the same as over HTTP, and an app sees only its own jobs",
  async (_what, route, query) => {
    const { send } = await open();
    await send(order("a"));
    const [viewer, app] = [
      await holder(world, "viewer", "vic"),
      await holder(world, "app", "other"),
    ];
    const cases: [filter: string, by: Holder, status: number, total?: number][] = [
      ["task:order", viewer, 200, 1],
      ["task:order", app, 200, 0],
      ["task:order", web, 403],
      ["task:order", unknownToken(), 401],
      ["colour:red", viewer, 400],
    ];
    for (const [filter, by, status, total] of cases) {
      const path = `${route}?strong=true&filter=${filter}&${query}&atLeast=1`;
      const linked = await send("", { by, method: "GET", path });
      const plain = await world.call("GET", path, by);
      expect([linked.status, plain.status, linked.json["total"]]).toEqual([status, status, total]);
      if (status === 200) expect(linked.json).toEqual(plain.json);
    }
  },
);

test("an app sees a retired job only if it is its own", async () => {
  const { send } = await open();
  await send(order("a"));
  const { json } = await world.post("/v1/tasks/order/jobs/a/cancel", {});
  world.retire(String(json["id"]));
  vi.spyOn(world.archive, "mayHave").mockReturnValue(true);
  const read = async (app: unknown) => {
    const by = await holder(world, "app", String(app));
    return (await send("", { by, method: "GET", path: "/v1/tasks/order/jobs/a?strong=true" }))
      .status;
  };
  expect([await read(json["app"]), await read("other")]).toEqual([200, 403]);
});

test("a read or a change of one job gets the same response as over HTTP", async () => {
  const { send } = await open();
  await send(order("a/é"));
  const [viewer, app] = [await holder(world, "viewer", "vic"), await holder(world, "app", "other")];
  const path = `/v1/tasks/order/jobs/${encodeURIComponent("a/é")}`;
  const cases: [method: string, path: string, body: string, by: Holder, status: number][] = [
    ["GET", `${path}?strong=true&atLeast=1`, "", viewer, 200],
    ["GET", `${path}?strong=true`, "", unknownToken(), 401],
    ["GET", `${path}?strong=true`, "", app, 403],
    ["GET", "/v1/tasks/order/jobs/missing?strong=true", "", web, 404],
    ["GET", "/v1/tasks/order/jobs/%E0?strong=true", "", web, 400],
    ["PATCH", path, '{"colour":1}', web, 422],
    ["POST", `${path}/events/paid`, "{}", viewer, 403],
    ["POST", `${path}/cancel`, "{}", viewer, 403],
    ["POST", `${path}/cancel`, "{}", app, 403],
    ["POST", `${path}/cancel`, "{}", web, 200],
  ];
  for (const [method, to, body, by, status] of cases) {
    const linked = await send(body, { by, method, path: to });
    const plain = await world.call(method, to, { ...by, ...(body && { body }) });
    expect([to, linked.status, linked.json["code"]]).toEqual([to, status, plain.json["code"]]);
    expect([plain.status, plain.json["id"]]).toEqual([status, linked.json["id"]]);
  }
});

test("a master with a successor shows no job, and calls none missing", async () => {
  const { send } = await open();
  await send(order("a"));
  const { journal } = world.master;
  const head = await journal.head();
  vi.spyOn(journal, "head").mockResolvedValue({ ...head, term: head.term + 1 });
  for (const id of ["a", "missing"]) {
    const path = `/v1/tasks/order/jobs/${id}?strong=true`;
    expect((await send("", { method: "GET", path })).json["code"]).toBe("not_leading");
  }
});

test("a body above its route's limit is rejected, and a message above the socket's closes the link", async () => {
  const { send, closed } = await open();
  const { json } = await send(" ".repeat(limits.groupBytesMax + 1), {
    path: "/v1/jobs:wait?wait=1",
  });
  expect(json).toMatchObject({ code: "too_large" });
  void send(" ".repeat(limits.frameBytesMax));
  expect(await closed).toBe(1009);
});

test("a damaged message gets a response or closes its link, and breaks nothing", async () => {
  const head = { id: 1, path: "/v1/enqueue", headers: web.headers };
  const fields = fc.dictionary(fc.constantFrom("id", "path", "headers", "after"), fc.jsonValue());
  const damaged = fc.tuple(fc.nat(), fc.uint8Array({ maxLength: 3 }), fc.nat(3));
  const messages = fc.oneof(
    fc.uint8Array(),
    fc.tuple(fields, fc.json()).map(([some, body]) => linkMessage({ ...head, ...some }, body)),
    damaged.map(([place, bytes, removed]) => {
      const good = Buffer.from(linkMessage(head, JSON.stringify(order("a"))));
      const at = place % good.length;
      return Buffer.concat([good.subarray(0, at), bytes, good.subarray(at + removed)]);
    }),
  );
  const ends = new Set<unknown>();
  const property = fc.property(messages, async (message) => {
    const { socket } = await upgrade(world, linkPath, web);
    socket.send(message);
    const [end] = await Promise.race([once(socket, "message"), once(socket, "close")]);
    ends.add(typeof end === "number" ? end : JSON.parse(String(end).split("\n")[0] ?? "").status);
    socket.terminate();
  });
  await fc.assert(property, { seed: 1, numRuns: 150 });
  expect([200, 400, 401, 422, 1008]).toEqual(expect.arrayContaining([...ends]));
  expect([...ends]).toEqual(expect.arrayContaining([200, 400, 401, 1008]));
  expect(world.logged.filter(({ level }) => level === "error")).toEqual([]);
});

test("a request waits for an earlier one's lookup, but not for its append", async () => {
  const { send, read } = await open();
  const lookup = slowLookup("a");
  const sent = [send(order("a")), send(order("b"), { after: 1 })];
  await read();
  expect(created()).toEqual([]);
  const append = stall(world, "append");
  const proposed = vi.spyOn(world.master.loop, "request");
  lookup.release();
  await expect.poll(() => proposed).toHaveBeenCalledTimes(2);
  append.release();
  await Promise.all(sent);
  expect(created()).toEqual(["a", "b"]);
});

test("requests behind a rejected one are rejected too, until one begins a new sequence", async () => {
  const { send, read } = await open();
  const lookup = slowLookup("a");
  const early = [send(order("a")), send(order("b"), { after: 1 })];
  await read();
  lookup.fail();
  const all = [...(await Promise.all(early)), await send(order("c"), { after: 2 })];
  expect(all.map(({ json }) => json["code"])).toEqual(["stalled", "overloaded", "overloaded"]);
  await Promise.all([send(order("d")), send(order("e"), { after: 4 })]);
  expect(created()).toEqual(["d", "e"]);
});

test("a link with too many open requests is not read until some have ended", async () => {
  const { send } = await open();
  const append = stall(world, "append");
  const proposed = vi.spyOn(world.master.loop, "request");
  const padding = " ".repeat(1_000);
  const sent = Array.from({ length: openRequestsMax + 300 }, (_, i) =>
    send(JSON.stringify(order(`j${i}`)) + padding),
  );
  await vi.waitUntil(() => proposed.mock.calls.length >= openRequestsMax, waiting);
  await settled(20);
  // The chunk that fills the link may hold some more.
  expect(proposed.mock.calls.length).toBeLessThan(openRequestsMax + 150);
  append.release();
  expect(new Set((await Promise.all(sent)).map(({ status }) => status))).toEqual(new Set([200]));
});

test("revoking a token cuts its link, and drops the requests that have not begun", async () => {
  const [{ send, read, closed }, other] = [
    await open(),
    await open(await holder(world, "producer", "api")),
  ];
  const lookup = slowLookup("a");
  void send(order("a"));
  void send(order("b"), { after: 1 });
  await read();
  await endName(world, "web");
  await closed;
  lookup.release();
  expect((await other.send(order("c"), { by: web })).status).toBe(401);
  expect((await other.send(order("d"))).status).toBe(200);
  expect(created()).not.toContain("b");
});

test("a token that expires gets no further request through", async () => {
  const { send } = await open(await holder(world, "producer", "short", { forMs: 60_000 }));
  expect((await send(order("a"))).status).toBe(200);
  world.clock.skipWall(120_000);
  expect((await send(order("b"))).status).toBe(401);
});

test("a link outlives the task token that opened it, but a remembered task token ends with its attempt", async () => {
  const { json } = await world.post("/v1/enqueue", {
    jobs: [{ task: "order" }, { task: "order" }],
  });
  const [one = "", two = ""] = (json["items"] as { jobId: string }[]).map(({ jobId }) => jobId);
  const [first, second] = [await running(world, one), await running(world, two)];
  const { send } = await open(first);
  const statusOf = async (by: Holder) =>
    (await send({ after: 0 }, { by, path: "/v1/attempt/steps" })).status;
  const forged = bearing(
    unknownToken().text + /\..*/.exec(second.headers["authorization"] ?? "")?.[0],
  );
  expect(await statusOf(first)).toBe(200);
  await succeed(world, one);
  const statuses = [];
  for (const by of [first, second, forged, forged]) statuses.push(await statusOf(by));
  expect(statuses).toEqual([401, 200, 401, 401]);
});

test("a task token that has just ended opens no link, and only a forged one is logged", async () => {
  const { json } = await world.post("/v1/enqueue", order("a"));
  const [job = ""] = (json["items"] as { jobId: string }[]).map(({ jobId }) => jobId);
  const pass = await running(world, job);
  await world.call("POST", "/v1/attempt/steps", { ...pass, body: '{"after":0}' });
  await succeed(world, job);
  expect((await upgrade(world, linkPath, pass)).json).toMatchObject({ code: "unauthorized" });
  expect(refusals()).toEqual([]);
  const forged = bearing(
    unknownToken().text + /\..*/.exec(pass.headers["authorization"] ?? "")?.[0],
  );
  await upgrade(world, linkPath, forged);
  expect(refusals()).toHaveLength(1);
});

test("a web page gets no link, and neither does the client of a standby", async () => {
  const page = { ...web, headers: { ...web.headers, origin: "https://example.com" } };
  expect((await upgrade(world, linkPath, page)).json).toMatchObject({ code: "forbidden_origin" });
  await using standby = await ApiWorld.open({}, "m2", store);
  expect((await upgrade(standby, linkPath, web)).json).toMatchObject({ code: "not_leading" });
});

test("behind a router, a leader without a lease opens no link, and defers its pongs", async () => {
  world.api.server.prependListener("upgrade", (request) => markProxied(request, "proxy"));
  const { socket, send } = await open();
  const age = vi.spyOn(world.master.leadership, "newsAgeMs").mockReturnValue(limits.leaseMs + 1);
  const onPong = vi.fn();
  socket.on("pong", onPong).ping();
  await send("{");
  expect((await upgrade(world, linkPath, web)).json).toMatchObject({ code: "not_leading" });
  expect(onPong).not.toHaveBeenCalled();
  age.mockReturnValue(0);
  world.clock.pass(1_000);
  await expect.poll(() => onPong).toHaveBeenCalledOnce();
});

test("a master that stops responds to the requests that it has begun, and begins no others", async () => {
  const { send, read, closed } = await open();
  const append = stall(world, "append");
  const begun = send(order("a"));
  await read();
  const closing = world.api.links.close();
  expect((await send(order("b"))).json).toMatchObject({ code: "unreachable" });
  append.release();
  await closing;
  expect([(await begun).status, await closed, created()]).toEqual([200, 1001, ["a"]]);
});

test("an enqueue is answered before its batch is archived", async () => {
  const { send } = await open();
  await send(order("a"));
  const [sent, archived] = [vi.spyOn(WebSocket.prototype, "send"), vi.spyOn(world.archive, "add")];
  await send(order("b"));
  const [, response] = sent.mock.invocationCallOrder;
  expect(response).toBeLessThan(archived.mock.invocationCallOrder[0] ?? 0);
  expect((await send(order("b"))).json["items"]).toMatchObject([{ created: false }]);
});

test("a remembered token is refused once it is revoked, even on the link of another", async () => {
  const { send } = await open(await holder(world, "producer", "api"));
  for (const id of ["a", "b"]) expect((await send(order(id), { by: web })).status).toBe(200);
  await endName(world, "web");
  expect((await send(order("c"), { by: web })).status).toBe(401);
});

test("a wait ends with its own token, and an app cannot wait for another's job", async () => {
  const { socket, send } = await open(await holder(world, "producer", "api"));
  const path = "/v1/jobs:wait?wait=25000";
  await send(order("a"));
  expect(await send(order("a"), { by: web, path })).toMatchObject({ more: true });
  const last = once(socket, "message");
  await endName(world, "web");
  expect(String(await last)).toMatch(/^{"id":2,.*"streams":true}\n/);
  await send(order("a"), { by: await holder(world, "app", "other"), path });
  expect(world.master.hub.size).toBe(0);
});
