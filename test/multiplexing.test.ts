// The real SDK multiplexes its submits and waits, against the real API.

import { hash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { createClient } from "../src/client/client.ts";
import type { Transport, TransportRequest } from "../src/client/index.ts";
import { SubmitGroups } from "../src/client/submit-groups.ts";
import { Dialer } from "../src/lib/tls/dialer.ts";
import { nodeTransport, type NodeTransport } from "../src/link/node-transport.ts";
import { ApiWorld, commandSpec, token } from "../src/master/api/api-world.fixture.ts";
import { checkMs } from "../src/master/api/http/token-requests.ts";
import { ClientWatch } from "../src/master/api/jobs/client-watch.ts";
import { running, succeed, viewOf, w1 } from "../src/master/api/jobs/flow-world.fixture.ts";
import { taskTokenOf, stall } from "../src/master/api/tokens/holders.fixture.ts";
import { SkeinError, toProblem } from "../src/protocol/errors.ts";
import { limits } from "../src/protocol/limits.ts";
import { openForAttempt } from "../src/sdk/flows/attempt-client.ts";
import { takePollPermit } from "../src/sdk/flows/long-polls.ts";
import { defineCommand, type Task } from "../src/sdk/index.ts";
import { RequestMultiplexer } from "../src/sdk/multiplexing/multiplexer.ts";
import { Skein } from "../src/sdk/skein.ts";

const echo: Task<unknown, unknown> = defineCommand({ name: "echo", argv: ["cat"], stdin: "input" });
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);
const codeOf = (error: SkeinError) => error.code;

let world: ApiWorld;
let node: NodeTransport;
let connections: number;
let sent: TransportRequest[];
beforeEach(async () => {
  world = await ApiWorld.open();
  node = nodeTransport(new Dialer());
  [connections, sent] = [0, []];
  world.api.server.on("connection", () => connections++);
});
afterEach(async () => {
  node.close();
  await world[Symbol.asyncDispose]();
});

const urlOf = ({ port }: ApiWorld) => `http://127.0.0.1:${port}`;
const jobs = () => world.master.loop.peek((state) => [...state.jobs.values()]);
const routeOf = ({ method, url }: TransportRequest) => `${method} ${new URL(url).pathname}`;
const sentTo = (route: string) => sent.filter((request) => routeOf(request) === route);
const waitedFor = () => world.master.hub.size;

/** `instead` may answer a request in place of the master. */
function program(
  instead?: (request: TransportRequest) => ReturnType<Transport> | undefined,
  retryMs?: number,
) {
  const transport: Transport = (request) => {
    sent.push(request);
    return instead?.(request) ?? node.transport(request);
  };
  const client = createClient({ masters: [urlOf(world)], token, transport, retryMs, SubmitGroups });
  new RequestMultiplexer().add({ client });
  return new Skein(client, async () => {});
}

/** Lets each of these jobs return its input. */
async function finish(ids: readonly string[]): Promise<void> {
  await world.register("w1", { cpu: 1_000_000_000 });
  await Promise.all(ids.map((id) => world.work(w1, id)));
}

function refusing(error: SkeinError): ReturnType<Transport> {
  const text = async () => JSON.stringify(toProblem(error));
  return Promise.resolve({ status: error.kind.status, header: () => undefined, text } as never);
}

test("10,000 calls that wait need a few connections, and a submit beside them is answered", async () => {
  const skein = program();
  const runs = upTo(10_000).map((i) => skein.run(echo, i).catch(codeOf));
  await expect.poll(waitedFor, { timeout: 60_000 }).toBe(10_000);
  const { id } = await skein.submit(echo, "beside");
  expect(jobs().at(-1)?.id).toBe(id);
  expect(jobs()).toHaveLength(10_001);
  expect(connections).toBeLessThan(24);
  node.close();
  expect(new Set(await Promise.all(runs))).toEqual(new Set(["unreachable"]));
});

test("each caller of a group gets its own result, and a slow one delays nobody", async () => {
  const skein = program();
  const [slow, ...quick] = upTo(20).map((i) => skein.run(echo, `größe ${i} 🧶`));
  await expect.poll(waitedFor).toBe(20);
  const [first = "", ...others] = jobs().map(({ id }) => id);
  await finish(others);
  expect(await Promise.all(quick)).toEqual(upTo(19).map((i) => `größe ${i + 1} 🧶`));
  await finish([first]);
  expect(await slow).toBe("größe 0 🧶");
  expect(sent.map(routeOf)).toEqual(["POST /v1/jobs:submit"]);
});

test("a group sends each spec once, and a key finds the same job with and without a group", async () => {
  const skein = program();
  const optionsOf = (i: number) => ({
    key: `order-${i}`,
    labels: { order: `${i}` },
    delay: 1_000 + i,
    retry: { attempts: 2 + (i % 2) },
    concurrency: { key: `customer-${i}`, limit: 1 },
    unique: `name-${i}`,
  });
  const together = await Promise.all(upTo(6).map((i) => skein.submit(echo, i, optionsOf(i))));
  expect(JSON.parse(String(sent[0]?.body)).specs).toHaveLength(2);
  for (const [i, { id }] of together.entries()) {
    expect(await skein.submit(echo, i, optionsOf(i))).toMatchObject({ id, isNew: false });
    const own = { labels: { order: `${i}` }, delayMs: 1_000 + i, unique: `name-${i}` };
    expect(await viewOf(world, id)).toMatchObject(own);
  }
  expect(sentTo("POST /v1/jobs")).toHaveLength(6);
});

test("a bad member fails by itself, with the error that it would get alone", async () => {
  const skein = program();
  const bad = [{ "no spaces": "x" }, JSON.parse('{"__proto__":"x"}')];
  const submit = (labels: Record<string, string>) =>
    skein.submit(echo, 1, { labels }).then(
      ({ isNew }) => isNew,
      ({ message }: Error) => message,
    );
  const alone = [await submit(bad[0]), await submit(bad[1])];
  expect(await Promise.all([{ a: "1" }, ...bad, { a: "2" }].map(submit))).toEqual([
    true,
    ...alone,
    true,
  ]);
  expect(jobs()).toHaveLength(2);
});

test("a group whose response is lost creates no job twice", async () => {
  const skein = program((request) => {
    if (sent.length > 1) return undefined;
    return node.transport(request).then(async (response) => {
      await response.text();
      throw new Error("the connection was cut");
    });
  });
  const handles = await Promise.all(upTo(30).map((i) => skein.submit(echo, i)));
  expect(handles.map(({ id }) => id)).toEqual(jobs().map(({ id }) => id));
  expect(sent.map(routeOf)).toEqual(["POST /v1/jobs:submit", "POST /v1/jobs:submit"]);
});

test("a master that does not lead refuses a group as a whole, so that it follows the leader", async () => {
  world.master.loop.stop();
  const body = { specs: [commandSpec], members: [{ base: 0, head: {}, lines: "1\n" }] };
  expect((await world.post("/v1/jobs:submit?wait=0", body)).json["code"]).toBe("not_leading");
});

test("an abort cancels only its own job, before and after the group is answered", async () => {
  const skein = program();
  const [early, late] = [new AbortController(), new AbortController()];
  const journal = stall(world, "append");
  const runs = [early.signal, late.signal, undefined].map((signal, i) =>
    skein.run(echo, i, { signal }).catch(({ message }: Error) => message),
  );
  await expect.poll(() => journal.calls).toBe(1);
  early.abort(new Error("early"));
  journal.release();
  expect(await runs[0]).toBe("early");
  const more = [late.signal, undefined].map((signal) =>
    skein.run(echo, 3, { signal }).catch(String),
  );
  await expect.poll(waitedFor).toBe(4);
  late.abort(new Error("late"));
  expect([await runs[1], await more[0]]).toEqual(["late", "Error: late"]);
  expect(jobs().map(({ ended }) => ended)).toEqual(["cancelled", "cancelled", "", "cancelled", ""]);
  await finish(jobs().map(({ id }) => id));
  expect([await runs[2], await more[1]]).toEqual([2, 3]);
});

test("an abort does not make a neighbour take its own job for an older one", async () => {
  const skein = program();
  const stop = new AbortController();
  const journal = stall(world, "append");
  const aborted = skein.submit(echo, 0, { signal: stop.signal }).catch(String);
  const neighbour = skein.submit(echo, 1, { key: "mine" });
  await expect.poll(() => journal.calls).toBe(1);
  stop.abort(new Error("enough"));
  journal.release();
  expect([await aborted, (await neighbour).isNew]).toEqual(["Error: enough", true]);
});

test("the retry of a group leaves out a member that has aborted", async () => {
  const stop = new AbortController();
  const skein = program(({ url }) => {
    if (!url.includes(":submit")) return refusing(new SkeinError("forbidden", "No."));
    if (stop.signal.aborted) return undefined;
    stop.abort(new Error("enough"));
    return Promise.reject(new Error("the connection was cut"));
  });
  const aborted = skein.submit(echo, 0, { signal: stop.signal }).catch(String);
  const { id } = await skein.submit(echo, 1);
  expect([await aborted, jobs().map((job) => job.id)]).toEqual(["Error: enough", [id]]);
});

test("the own fields of its members do not make a group too large", async () => {
  const skein = program(() => refusing(new SkeinError("forbidden", "No.")));
  const labels = Object.fromEntries(upTo(16).map((i) => [`label${i}`, "語".repeat(250)]));
  await Promise.allSettled(upTo(200).map((i) => skein.submit(echo, i, { labels })));
  const sizes = sentTo("POST /v1/jobs:submit").map(({ body }) => Buffer.byteLength(String(body)));
  expect(sizes.length).toBeGreaterThan(2);
  expect(Math.max(...sizes)).toBeLessThan(limits.groupBytesMax);
});

test("a submit in the queue does not get the error of a group that gives up", async () => {
  const down = Promise.withResolvers<void>();
  const unknown = new SkeinError("outcome_unknown", "It is unknown.");
  const fail = () => down.promise.then(() => refusing(unknown));
  const skein = program(() => (sent.length <= 4 ? fail() : undefined), 0);
  const early: Promise<unknown>[] = [];
  for (const group of upTo(4)) {
    early.push(...upTo(2).map((i) => skein.submit(echo, i).catch(codeOf)));
    await expect.poll(() => sent.length, { interval: 1 }).toBe(group + 1);
  }
  const late = skein.submit(echo, "late");
  await setImmediate();
  down.resolve();
  expect(new Set(await Promise.all(early))).toEqual(new Set(["outcome_unknown"]));
  expect((await late).isNew).toBe(true);
});

test("a wait does not get the error of a request that began before it", async () => {
  const id = await world.submit([1]);
  await finish([id]);
  const cut = Promise.withResolvers<never>();
  const skein = program(() => (sent.length === 1 ? cut.promise : undefined), 0);
  const early = skein.job(id).wait().catch(codeOf);
  await expect.poll(() => sent.length, { interval: 1 }).toBe(1);
  const late = skein.job(id).wait();
  cut.reject(new Error("the connection was cut"));
  expect([await early, (await late).state]).toEqual(["unreachable", "succeeded"]);
});

test("a wait on a dead connection does not use up the time for retries", async () => {
  const id = await world.submit([1]);
  await finish([id]);
  const now = performance.now.bind(performance);
  using clock = vi.spyOn(performance, "now");
  const skein = program(({ silenceMs }) => {
    if (sent.length > 1) return undefined;
    clock.mockImplementation(() => now() + silenceMs);
    return Promise.reject(new Error("no byte"));
  });
  const lines = skein.client.waitJobs({ jobs: [id] }, { waitMs: 25_000 });
  expect((await lines.next()).value?.[0]).toMatchObject({ kind: "opened" });
  await lines.return();
});

test("Prefer: wait does not change the format of a group's answer", async () => {
  const submits = [{ body: `${JSON.stringify({ spec: commandSpec })}\n1\n` }];
  const headers = { prefer: "wait=1" };
  const { json } = await world.post("/v1/jobs:submit", { submits }, { headers });
  expect(json).toMatchObject({ items: [{ job: { tasks: 1 } }] });
});

test("waits that begin one after the other share a connection, and survive when it breaks", async () => {
  const skein = program();
  const results: Promise<unknown>[] = [];
  for (const i of upTo(12)) {
    results.push((await skein.submit(echo, i)).result());
    await expect.poll(waitedFor, { interval: 1 }).toBe(i + 1);
  }
  expect(connections).toBeLessThan(6);
  const [first = "", ...others] = jobs().map(({ id }) => id);
  await finish([first]);
  expect(await results[0]).toBe(0);
  sent = [];
  world.api.server.closeAllConnections();
  await expect.poll(() => sent.length).toBeGreaterThan(0);
  expect(JSON.parse(String(sent[0]?.body)).jobs).toEqual(others);
  await finish(others);
  expect(await Promise.all(results)).toEqual(upTo(12));
});

test("waits that no master takes over keep their own streams, and are not asked for again", async () => {
  const skein = program((request) =>
    node.transport({ ...request, body: String(request.body).replace(/"takeOver":"/, "$&x") }),
  );
  const results: Promise<unknown>[] = [];
  for (const i of upTo(3)) {
    results.push((await skein.submit(echo, i)).result());
    await expect.poll(waitedFor, { interval: 1 }).toBe(i + 1);
  }
  await finish(jobs().map(({ id }) => id));
  expect(await Promise.all(results)).toEqual(upTo(3));
  expect(sentTo("POST /v1/jobs:wait")).toHaveLength(3);
});

test.each([0, 50])("a wait with a timeout of %i ms opens no stream", async (timeout) => {
  const id = await world.submit([1]);
  expect(await program().job(id).wait({ timeout }).catch(codeOf)).toBe("wait_expired");
  expect(new Set(sent.map(routeOf))).toEqual(new Set([`GET /v1/jobs/${id}`]));
});

test("the master stops waiting when the last caller has aborted", async () => {
  const stop = new AbortController();
  const result = (await program().submit(echo, 1)).result({ signal: stop.signal });
  await expect.poll(waitedFor).toBe(1);
  stop.abort(new Error("enough"));
  await expect(result).rejects.toThrow("enough");
  await expect.poll(waitedFor).toBe(0);
  expect(jobs()[0]?.ended).toBe("");
});

test("recent results come from memory, older ones from the archive, and large jobs by their stream", async () => {
  const skein = program();
  const many = upTo(limits.smallJobTasksMax + 1);
  const [small, large] = [await skein.map(echo, [1, 2, 3]), await skein.map(echo, many)];
  await finish([small.id, large.id]);
  using reads = vi.spyOn(world.archive, "blocks");
  expect([await small.results(), reads.mock.calls.length]).toEqual([[1, 2, 3], 0]);
  world.master.hub.missed();
  world.retire(small.id);
  expect([await small.results(), reads.mock.calls.length]).toEqual([[1, 2, 3], 1]);
  expect(await large.results()).toEqual(many);
  expect(sent.slice(2).map(routeOf)).toEqual([
    "POST /v1/jobs:wait",
    "POST /v1/jobs:wait",
    `GET /v1/jobs/${large.id}/outcomes`,
  ]);
  await expect(skein.job("0123456789abcdef").wait()).rejects.toMatchObject({ code: "not_found" });
});

test("a wait shows that the client of an open job is alive", async () => {
  using holds = vi.spyOn(ClientWatch.prototype, "hold");
  const id = await world.submit([], { open: true });
  const { text } = await world.expire(1, world.post("/v1/jobs:wait?wait=1", { jobs: [id] }));
  expect(JSON.parse(text)).toMatchObject({ kind: "opened", tookOver: false });
  expect(holds.mock.calls).toEqual([[jobs()[0]?.number]]);
});

test.each([
  ["blocks them", "not_found"],
  ["limits their size", "too_large"],
] as const)(
  "behind a proxy that %s, groups are tried once, and then each job gets its own request",
  async (_, code) => {
    const skein = program(({ url }) => {
      if (url.includes(":wait")) return refusing(new SkeinError("not_found", "No such route."));
      return url.includes(":submit?") ? refusing(new SkeinError(code, "Refused.")) : undefined;
    });
    const round = () => Promise.all(upTo(3).map((i) => skein.submit(echo, i)));
    const handles = [...(await round()), ...(await round())];
    await finish(handles.map(({ id }) => id));
    for (const [i, handle] of handles.entries()) expect(await handle.result()).toBe(i % 3);
    expect([sentTo("POST /v1/jobs:submit").length, sentTo("POST /v1/jobs:wait").length]).toEqual([
      1, 1,
    ]);
  },
);

/** Opens `ctx.skein` for a task of a job that w1 runs. */
async function attemptOf(job: number, task: number) {
  const over = new AbortController();
  const pass = taskTokenOf({ job, task, attempt: 1 }).headers["authorization"] ?? "";
  const parent = { url: urlOf(world), token: pass.replace("Bearer ", ""), over: over.signal };
  const rest = { awaitsSubmits: over.signal, track: (change: unknown) => change, onGivenUp() {} };
  return { over, skein: await openForAttempt({ ...parent, ...rest, step: () => "." } as never) };
}

test("200 parents in one process share a few connections, and each sleeps for its own child", async () => {
  await world.register("w1", { cpu: 1_000_000_000 });
  const id = await world.submit(upTo(200));
  await running(world, id, 199);
  const { number } = await viewOf(world, id);
  const parents = await Promise.all(upTo(200).map((task) => attemptOf(number, task)));
  connections = 0;
  const results = parents.map(async ({ skein }, i) =>
    i % 2 === 0 ? skein.run(echo, i) : (await (await skein.map(echo, [i])).results())[0],
  );
  await expect.poll(() => jobs()[0]?.flow?.asleepOn.get(w1)).toBe(200);
  expect(connections).toBeLessThan(8);
  const children = jobs().slice(1);
  expect(new Set(children.map(({ spec }) => spec.childOf?.task))).toEqual(new Set(upTo(200)));

  // The others go on when one parent ends.
  parents[199]?.over.abort(new SkeinError("attempt_over", "It was cancelled."));
  await expect(results.pop()).rejects.toMatchObject({ code: "attempt_over" });
  await Promise.all(children.map((child) => world.work(w1, child.id)));
  expect(await Promise.all(results)).toEqual(upTo(199));
});

async function twoAttempts() {
  await world.register("w1", { cpu: 1_000_000_000 });
  const id = await world.submit([1, 2]);
  await running(world, id, 1);
  const { number } = await viewOf(world, id);
  return Promise.all([attemptOf(number, 0), attemptOf(number, 1)]);
}

test("a child is new although the attempt that carries its group has ended", async () => {
  const [carrier, other] = await twoAttempts();
  const journal = stall(world, "append");
  const lost = carrier.skein.submit(echo, 0).catch(codeOf);
  const child = other.skein.submit(echo, 1, { key: "mine" });
  await expect.poll(() => jobs().length).toBe(3);
  carrier.over.abort(new SkeinError("attempt_over", "It was cancelled."));
  journal.release();
  expect([await lost, (await child).isNew]).toEqual(["attempt_over", true]);
});

test("an attempt carries the wait of newer ones until its task token ends, and then another does", async () => {
  const [first, second] = await twoAttempts();
  const passes: unknown[] = [];
  world.api.server.on("request", ({ url, headers }) => {
    if (url?.includes(":wait")) passes.push(headers.authorization);
  });
  const lost = (await first.skein.submit(echo, 0)).result().catch(codeOf);
  await expect.poll(waitedFor, { interval: 1 }).toBe(1);
  const child = await second.skein.submit(echo, 1);
  const result = child.result();
  await expect.poll(waitedFor, { interval: 1 }).toBe(2);
  expect(passes).toEqual([passes[0], passes[0]]);
  first.over.abort(new SkeinError("attempt_over", "It has ended."));
  await succeed(world, jobs()[0]?.id ?? "", 0);
  await world.pass(checkMs);
  await expect.poll(() => new Set(passes).size).toBe(2);
  await world.work(w1, child.id);
  expect([await lost, await result]).toEqual(["attempt_over", 1]);
});

test("a stream that a task has dropped gives its seat back once, when the attempt ends", async () => {
  const freeSeats = () => {
    const taken = upTo(limits.slotConnectionsMax).flatMap(() => takePollPermit() ?? []);
    for (const leave of taken) leave();
    return taken.length;
  };
  const [{ skein, over }] = await twoAttempts();
  const all = freeSeats();
  const { id } = await skein.submit(echo, 1);
  await world.work(w1, id);
  const stream = skein.client.outcomes(id, { follow: true });
  await stream.next();
  expect(freeSeats()).toBe(all - 1);
  over.abort(new SkeinError("attempt_over", "It has ended."));
  expect(freeSeats()).toBe(all);
  await stream.return();
  expect(freeSeats()).toBe(all);
});

test("a member can do no more with its task token than it could alone", async () => {
  await world.register("w1");
  const code = { kind: "function", bundle: hash("sha256", "code") };
  const upload = { body: "code", type: "application/octet-stream" };
  await world.call("PUT", `/v1/payloads/${code.bundle}`, upload);
  const [parent, unrelated] = [await world.submit([1, 2], {}, { code }), await world.submit([1])];
  const [carrier, gone] = [await running(world, parent, 0), await running(world, parent, 1)];
  await succeed(world, parent, 1);
  const pass = gone.headers["authorization"]?.replace("Bearer ", "");
  const members = [pass, token].map((one) => ({ base: 0, head: {}, lines: "1\n", pass: one }));
  const group = await world.post("/v1/jobs:submit", { specs: [commandSpec], members }, carrier);
  const refused = { problem: { code: "unauthorized" } };
  expect(group.json).toMatchObject({ items: [refused, refused] });
  const { text } = await world.post(
    "/v1/jobs:wait",
    { jobs: [unrelated, { job: parent, pass }] },
    carrier,
  );
  const [, ...lines] = text
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  expect(lines).toMatchObject([{ problem: { code: "cannot_wait" } }, refused]);
});
