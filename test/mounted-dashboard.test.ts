// A mounted dashboard in front of a master in this process. Its worker has the cluster's own token, which is an admin's.
// test/browser/mount.test.ts has the page, and the real frameworks.

import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { fastify } from "fastify";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { token as ownToken } from "../src/master/api/api-world.fixture.ts";
import { listed, viewOf } from "../src/master/api/jobs/flow-world.fixture.ts";
import { bankManifest, enqueue, openShop } from "../src/master/api/tokens/app-role.fixture.ts";
import type { Shop } from "../src/master/api/tokens/app-role.fixture.ts";
import { holder, stateOf, waiting } from "../src/master/api/tokens/holders.fixture.ts";
import { SkeinError, toProblem } from "../src/protocol/errors.ts";
import { endReasons } from "../src/protocol/model.ts";
import { noRouteText } from "../src/protocol/responses.ts";
import { routes, type RouteName } from "../src/protocol/routes.ts";
import { createWorker, type DashboardOptions } from "../src/worker/hosted/index.ts";
import type { HostedWorkerOptions, MountedDashboard } from "../src/worker/hosted/index.ts";

const page = "http://shop.test/admin/jobs";
const admit = { authorize: () => true };

let shop: Shop;
let writable: MountedDashboard;
/** A failed job of the app "bank". */
let foreign: string;

beforeAll(async () => {
  shop = await openShop();
  writable = mount({ ...admit, readOnly: false });
  const { world } = shop;
  const worker = await world.register("w1", { cpu: 4_000 }, bankManifest);
  foreign = await enqueue(world, { task: "pay", tenant: "acme", retry: { attempts: 1 } });
  await vi.waitUntil(() => world.assigned(worker, foreign).length > 0, waiting);
  const value = Buffer.from(JSON.stringify({ name: "Error", message: "the bank's secret" }));
  await world.report(worker, foreign, [{ code: endReasons.error.code, value }]);
  await vi.waitUntil(async () => (await viewOf(world, foreign)).state === "failed", waiting);
});
afterAll(() => shop[Symbol.asyncDispose]());

function mount(options: DashboardOptions, more: Partial<HostedWorkerOptions> = {}) {
  const url = `http://127.0.0.1:${shop.world.port}`;
  return createWorker({ app: "shop", url, token: ownToken, ...more }).dashboard(options);
}

interface Sent {
  readonly body?: object | undefined;
  readonly headers?: Record<string, string>;
  readonly to?: MountedDashboard;
}

const apiQuery = (target: string) => `?api=${encodeURIComponent(target)}`;

/** Calls the API as the page does. */
async function call(method: string, target: string, { body, headers, to = writable }: Sent = {}) {
  const sent = { method, headers: { "skein-mounted": "1", ...headers } };
  const text = body && { body: JSON.stringify(body) };
  const response = await to.GET(new Request(page + apiQuery(target), { ...sent, ...text }));
  const said = await response.text();
  expect(said + JSON.stringify([...response.headers])).not.toContain(ownToken);
  return { status: response.status, headers: response.headers, text: said };
}

const delayed = () => enqueue(shop.world, { task: "order", delay: "1h" });

async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe("every route of the master", () => {
  const reads = "jobs jobCounts jobErrors job jobUse jobLogs errors steps tasks task why logs";
  const changes = `retryJob cancelJob changeJob deleteJob sendEvent retryTask cancelTask
    retryJobs cancelJobs releaseJobs`;
  const bodies: Partial<Record<RouteName, object>> = {
    changeJob: { priority: 1 },
    retryJobs: { filter: "queue:none" },
    cancelJobs: { filter: "queue:none" },
  };
  const pathTo = (path: string, job: string) =>
    path.replace(/\/:(\w+)/g, (_, key: string) => `/${key === "job" ? job : 0}`);

  /** The routes that a master has responded to. It must not have refused any of them for a lack of rights. */
  async function reached(to: MountedDashboard): Promise<string[]> {
    const names = new Map(Object.entries(routes).map(([k, v]) => [`${v.method} ${v.path}`, k]));
    const found: string[] = [];
    // This list also has the routes outside the table, such as /metrics.
    for (const route of new Set([...names.keys(), ...shop.world.api.routes])) {
      const [method = "", path = ""] = route.split(" ");
      const name = names.get(route) ?? route;
      const target = pathTo(path, path.includes(":job") ? await delayed() : "");
      const body = bodies[name as RouteName];
      const { status, headers, text } = await call(method, target, { to, body });
      if (!headers.has("skein-index")) expect([403, 404], `${route}: ${text}`).toContain(status);
      else if (status !== 403) found.push(name);
      else expect.fail(`${route}: ${text}`);
    }
    return found.toSorted();
  }

  test("is closed, except for the reads of the job screens", async () => {
    expect(await reached(mount(admit))).toEqual(reads.split(" ").toSorted());
  });

  test("and with readOnly: false, for the changes of jobs", async () => {
    expect(await reached(writable)).toEqual(`${reads} ${changes}`.split(/\s+/).toSorted());
  });

  test("refuses another app's job, by its id or a prefix, and a job of no app", async () => {
    const command = await shop.world.submit([1], {}, { task: "order", delayMs: 3_600_000 });
    const before = stateOf(shop.world);
    for (const name of `${reads} ${changes}`.split(/\s+/) as RouteName[]) {
      const { method, path } = routes[name];
      for (const job of path.includes(":job") ? [foreign, foreign.slice(0, 8), command] : []) {
        const { text } = await call(method, pathTo(path, job), { body: bodies[name] });
        expect(text, name).toContain("does not belong to app shop");
      }
    }
    expect(stateOf(shop.world)).toEqual(before);
  });
});

describe("the confinement to the app", () => {
  test.each([
    "",
    "app:bank",
    "-app:shop",
    "app:shop,bank",
    "tenant:acme",
    "task:pay",
    '" app:bank',
  ])("holds for the filter %j", async (filter) => {
    const later = await enqueue(shop.world, { task: "pay", tenant: "acme", delay: "1h" });
    const query = `?filter=${encodeURIComponent(filter)}`;
    const body = { filter: `${filter} state:failed,waiting`, dryRun: true };
    const responses = [
      await call("GET", `/v1/jobs${query}&preview=true`),
      await call("GET", `/v1/jobs:errors${query}`),
      await call("POST", "/v1/jobs:retry", { body }),
      await call("POST", "/v1/jobs:cancel", { body }),
    ];
    for (const { text } of responses)
      expect(text).not.toMatch(new RegExp(`${foreign}|${later}|secret`));
    expect((await call("GET", `/v1/jobs:counts${query}`)).text).not.toMatch(/"failed":[1-9]/);
  });

  test("holds for a filter with an ambiguous prefix", async () => {
    // Two of 17 ids begin with the same digit.
    const pay = () => enqueue(shop.world, { task: "pay", delay: "1h" });
    const digits = (await Promise.all(Array.from({ length: 17 }, pay))).map((id) => id.charAt(0));
    const shared = digits.find((digit, place) => digits.indexOf(digit) !== place) ?? "";
    for (const filter of [`parent:${shared}`, `undoOf:${shared}`]) {
      const responses = [
        await call("GET", `/v1/jobs?filter=${filter}`),
        await call("GET", `/v1/jobs:errors?filter=${filter}`),
        await call("POST", "/v1/jobs:cancel", { body: { filter, dryRun: true } }),
      ];
      for (const { text } of responses) expect(text).toContain("it matches several jobs");
    }
  });

  test("holds for a bulk retry by ids, and for past states", async () => {
    const { text } = await call("POST", "/v1/jobs:retry", { body: { ids: [foreign] } });
    expect(JSON.parse(text)).toMatchObject({ done: 0, items: [{ code: "forbidden" }] });
    for (const target of [
      "/v1/jobs?at=2020-01-01T00:00:00Z",
      "/v1/jobs?%61t=1",
      `/v1/jobs/${shop.job}/tasks/0/why?waited=true`,
    ])
      expect((await call("GET", target)).status, target).toBe(403);
  });

  test.each([
    "/v1/jobs/../tokens",
    "/v1/jobs/..",
    "/v1/jobs/%2e%2e",
    "/v1/jobs/JOB%2Fgraph",
    "/v1/jobs/JOB%252Fgraph",
    "/v1/jobs/JOB/",
    "/v1/jobs/%",
    "/v1/jobs#/x",
    "/v1//jobs",
    "//v1/jobs",
    "v1/jobs",
    "/v1/mounted/v1/jobs",
    "/v1/jobs/JOB/events/..%2F..%2F..%2F..%2F..%2Ftokens",
    "/v1/jobs/JOB/events/%2e%2e",
    "",
  ])("holds for the path %j", async (target) => {
    for (const method of ["GET", "POST"]) {
      const { status, headers } = await call(method, target.replace("JOB", shop.job));
      expect([status, headers.has("skein-index")]).toEqual([404, false]);
    }
  });

  test.each([
    "/v1/tokens",
    "/../../metrics",
    "/assets/../../tokens",
    "/assets/%2e%2e",
    "/index.html",
  ])("holds for the file %j", async (file) => {
    const response = await writable.GET(new Request(`${page}?file=${encodeURIComponent(file)}`));
    expect(response.status).toBe(404);
  });

  test("does not lend an app's rights to a weaker token, or to another app's", async () => {
    for (const who of [await holder(shop.world, "operator", "olga"), shop.bank]) {
      const { status, text } = await call("GET", "/v1/jobs", {
        to: mount(admit, { token: who.text }),
      });
      expect([status, text]).toEqual([403, expect.stringContaining("needs a token of that app")]);
    }
  });

  test("lasts through a slow request with the cluster's own token", async () => {
    const job = await delayed();
    const headers = { "skein-app": "shop" };
    const held = shop.world.get(`/v1/mounted/v1/jobs/${job}?wait=1000`, { headers });
    expect((await shop.world.expire(1_000, held)).json).toHaveProperty("id", job);
  });
});

test("the audit names the worker's token", async () => {
  const { world } = shop;
  const tokens = { ":app:shop": shop.token, ana: await holder(world, "admin", "ana") };
  for (const [name, { text: token }] of Object.entries(tokens)) {
    const [job, to] = [await delayed(), mount({ ...admit, readOnly: false }, { token })];
    expect((await call("POST", `/v1/jobs/${job}/cancel`, { to })).status).toBe(200);
    await expect
      .poll(async () => JSON.stringify(await listed(world, "/v1/events", `by:"${name}"`)))
      .toContain(job);
  }
});

test("streams and long polls are refused", async () => {
  for (const rest of ["?wait=1000", "/tasks/0/logs?follow=1", "/tasks/0/logs?%66ollow=%31"])
    expect((await call("GET", `/v1/jobs/${shop.job}${rest}`)).text).toContain("does not forward");
});

test("a read cannot record or withdraw a wait in the name of another job", async () => {
  const waiter = await delayed();
  for (const value of ["true", "false"]) {
    const target = `/v1/jobs/${shop.job}?waiter=${waiter}&waiting=${value}`;
    expect((await call("GET", target, { to: mount(admit) })).text).toContain("does not forward");
  }
});

describe("authorize", () => {
  const everyKind = [page, `${page}?file=/favicon.svg`, page + apiQuery("/v1/jobs")];
  const get = (to: MountedDashboard, url: string) =>
    to.GET(new Request(url, { headers: { "skein-mounted": "1" } }));

  test.each([
    [undefined, "needs the option authorize"],
    [{}, "needs the option authorize"],
    [{ authorize: true }, "needs the option authorize"],
    [{ ...admit, readOnly: "false" }, "readOnly must be true or false"],
    [{ ...admit, readOnly: null }, "not a boolean"],
    [{ ...admit, readonly: false }, "Unknown option readonly"],
  ])("is required, among valid options: %j", (options, text) => {
    expect(() => mount(options as DashboardOptions)).toThrow(text);
  });

  test.each([false, undefined, 1, "true", { isAdmin: true }])(
    "does not admit with %j",
    async (value) => {
      for (const authorize of [() => value, async () => value]) {
        const to = mount({ authorize } as DashboardOptions);
        for (const url of everyKind) expect((await get(to, url)).status).toBe(403);
      }
    },
  );

  test("runs for each request, and may be asynchronous", async () => {
    const authorize = vi.fn(async (_request: unknown) => true);
    const to = mount({ authorize });
    for (const url of everyKind) expect((await get(to, url)).status).toBe(200);
    expect(authorize.mock.calls).toEqual(everyKind.map(() => [expect.any(Request)]));
  });

  test("compiles with and without a type for its parameter", async () => {
    const untyped = mount({ authorize: (request) => request.method === "GET" });
    const typed = mount({ authorize: (request: Request) => request.method === "GET" });
    for (const to of [untyped, typed]) expect((await get(to, page)).status).toBe(200);
  });

  test("passes what it throws to the framework, and never lets Express continue", async () => {
    const to = mount({ authorize: () => Promise.reject("route") });
    await expect(get(to, page)).rejects.toBe("route");
    const url = await listen((request, response) =>
      to(request, response, (error) => response.end(String(error instanceof Error))),
    );
    expect(await (await fetch(url)).text()).toBe("true");
  });
});

test.each([
  [{ "skein-mounted": "" }, 403],
  [{ "sec-fetch-site": "cross-site" }, 403],
  [{ "sec-fetch-site": "same-site" }, 403],
  [{ origin: "http://evil.test", "x-forwarded-host": "evil.test" }, 403],
  [{ origin: "http://shop.test:8080" }, 403],
  [{ origin: "null" }, 403],
  [{ origin: "http://shop.test" }, 200],
  [{ origin: "https://public.test", "sec-fetch-site": "same-origin" }, 200],
])("a change with the headers %j gets status %i", async (headers, status) => {
  const job = await delayed();
  expect((await call("POST", `/v1/jobs/${job}/cancel`, { headers })).status).toBe(status);
  expect((await viewOf(shop.world, job)).state === "cancelled").toBe(status === 200);
});

test("the page keeps the master's security headers, and no shared cache may store anything", async () => {
  const [own, mounted] = [await shop.world.get("/jobs"), await writable.GET(new Request(page))];
  const names = Object.keys(own.headers).filter((name) => /policy|^x-/.test(name));
  expect(names).toHaveLength(6);
  for (const name of names) expect(mounted.headers.get(name), name).toBe(own.headers[name]);
  const html = await mounted.text();
  expect(html).toContain('data-mount="read-write"');
  const script = await writable.GET(new Request(page + /src="(.*?)"/.exec(html)?.[1]));
  const caching = [mounted, await call("GET", "/v1/jobs"), await call("GET", "/v1/tokens"), script];
  expect(caching.map(({ headers }) => headers.get("cache-control"))).toEqual([
    ...Array<string>(3).fill("private, no-store"),
    "private, max-age=31536000, immutable",
  ]);
});

test("no credentials cross in either direction", async () => {
  const url = await listen((request, response) => {
    const headers = { "skein-index": 1, "set-cookie": "a=b", "access-control-allow-origin": "*" };
    const { authorization, ...others } = request.headers;
    const isOwn = authorization === `Bearer ${ownToken}`;
    response.writeHead(200, headers).end(JSON.stringify({ isOwn, ...others }));
  });
  const names = ["cookie", "authorization", "skein-app", "idempotency-key", "x-forwarded-for"];
  const headers = Object.fromEntries(names.map((name) => [name, "private"]));
  const to = mount({ ...admit, readOnly: false }, { url });
  const response = await call("POST", "/v1/jobs/abcd/cancel", { headers, to });
  expect(JSON.parse(response.text)).toMatchObject({ isOwn: true, "skein-app": "shop" });
  expect(response.text).not.toContain("private");
  expect([...response.headers.keys()].join()).not.toMatch(/cookie|access-control/);
});

describe("a request's body", () => {
  const send = async (url: string, body: string, type = "application/json") => {
    const job = await delayed();
    const headers = { "skein-mounted": "1", "content-type": type };
    const target = apiQuery(`/v1/jobs/${job}/events/a%2Fb`);
    const response = await fetch(url + target, { method: "POST", headers, body });
    return response.ok ? (await shop.world.get(`/v1/jobs/${job}/steps`)).text : response.text();
  };
  const long = '{"value":12345678901234567891}';

  test("arrives unchanged through Fastify, whatever its type", async () => {
    const app = fastify().register(writable.fastify, { prefix: "/jobs" });
    onTestFinished(() => app.close());
    const url = await app.listen({ host: "127.0.0.1", port: 0 });
    for (const type of ["application/json", "application/octet-stream"])
      expect(await send(`${url}/jobs`, long, type)).toContain("12345678901234567891");
    expect(await send(`${url}/jobs/`, " ".repeat(2_000_000))).toContain("too_large");
  });

  test("is taken from a parser that has consumed it, unless that may have changed it", async () => {
    const url = await listen((request, response) => {
      void json(request).then((body) =>
        writable(Object.assign(request, { body }), response, () => {}),
      );
    });
    expect(await send(url, '{"value":"paid"}')).toContain("paid");
    expect(await send(url, long)).toContain("may have rounded");
  });
});

describe("the mount", () => {
  test("fails closed if the master has no such route", async () => {
    const paths: (string | undefined)[] = [];
    const url = await listen((request, response) => {
      paths.push(request.url);
      const error = new SkeinError("not_found", `${noRouteText} GET ${request.url}.`);
      response.writeHead(404).end(JSON.stringify(toProblem(error)));
    });
    const to = mount(admit, { url });
    expect((await to.GET(new Request(page))).status).toBe(404);
    expect((await call("GET", "/v1/jobs", { to })).status).toBe(404);
    expect(paths).toEqual(["/v1/mounted/read-only", "/v1/mounted/v1/jobs"]);
  });

  test("fails over to another master, and reports an outage", async () => {
    const dead = await listen((request) => request.destroy());
    const url = `${dead},http://127.0.0.1:${shop.world.port}`;
    expect((await call("GET", "/v1/jobs", { to: mount(admit, { url }) })).status).toBe(200);
    const { status, text } = await call("GET", "/v1/jobs", { to: mount(admit, { url: dead }) });
    expect([status, JSON.parse(text).code]).toEqual([503, "unreachable"]);
  });

  test("reports a rejected token without a 401, and works after the worker has closed", async () => {
    const refused = await call("GET", "/v1/jobs", { to: mount(admit, { token: "wrong" }) });
    expect([refused.status, refused.text]).toEqual([
      403,
      expect.stringContaining("worker's token"),
    ]);
    const url = `http://127.0.0.1:${shop.world.port}`;
    const worker = createWorker({ app: "shop", url, token: shop.token.text });
    await worker.close();
    expect(
      (await call("GET", "/v1/jobs?limit=500", { to: worker.dashboard(admit) })).text,
    ).toContain(shop.job);
  });
});
