import { hash } from "node:crypto";
import { describe, expect, test, vi } from "vitest";
import { MemoryStore } from "../../../journal/memory.ts";
import { checkGrant, workerKey } from "../../../payloads/transfer/grants.ts";
import { endReasons } from "../../../protocol/model.ts";
import { gatewaysSchema, tableSchema } from "../../../protocol/services/gateway-views.ts";
import { serviceChangedSchema } from "../../../protocol/services/service-views.ts";
import { seal, unseal } from "../../access/sealing.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { load } from "../../controllers/services/services.fixture.ts";
import { ApiWorld, settled, token } from "../api-world.fixture.ts";
import { holder, said } from "../tokens/holders.fixture.ts";
import { addWorker, becomeReady, end, FakeGateway } from "./service-world.fixture.ts";
import { patch, replicas, server } from "./service-world.fixture.ts";

const keyed = (key: string) => ({ headers: { "idempotency-key": key } });
const other = { code: { kind: "command" as const, argv: ["node", "other.js"] } };
const untilReplica = (world: ApiWorld, state: string) =>
  vi.waitFor(() => expect(replicas(world).map((one) => one.state)).toContain(state), 10_000);

async function running(change: object = {}): Promise<ApiWorld> {
  const world = await ApiWorld.open();
  await addWorker(world);
  await patch(world, "web", { ...server, ...change });
  await becomeReady(world);
  return world;
}

test("a list with ?wait is held until there is a service", async () => {
  await using world = await ApiWorld.open();
  const watch = vi.spyOn(world.master.services, "watch");
  const listed = world.get("/v1/services?wait=60000");
  await vi.waitFor(() => expect(watch).toHaveBeenCalled(), 10_000);
  await patch(world, "web", server);
  expect((await listed).json).toMatchObject({ items: [{ name: "web" }] });
});

describe("a deploy", () => {
  test("answers at once without ?wait, and shows the service as it is", async () => {
    await using world = await ApiWorld.open();
    await addWorker(world);
    const { json } = await patch(world, "web", {
      ...server,
      routes: ["API.localhost/v1/", "/", "/"],
    });
    expect(serviceChangedSchema.parse(json)).toMatchObject({
      state: "starting",
      routes: ["api.localhost/v1", "/"],
      versions: [{ number: 1, state: "next", command: "node server.js" }],
      replicaList: [{ version: 1, task: 0, state: "starting", worker: "w1", calls: 0 }],
      version: 1,
      changed: true,
      done: false,
    });
  });

  test("is done when its replicas are ready and the live gateways have confirmed them", async () => {
    await using world = await ApiWorld.open();
    await addWorker(world);
    const gateway = new FakeGateway(world);
    await patch(world, "web", server);
    await becomeReady(world);
    await gateway.heartbeat();
    expect(gateway.table?.services[0]?.replicas).toHaveLength(1);
    expect((await patch(world, "web?for=1", {})).json).toMatchObject({ done: false });
    const waiting = patch(world, "web?for=1&wait=60000", {});
    await gateway.catchUp();
    expect((await waiting).json).toMatchObject({ state: "ready", changed: false, done: true });
  });

  test("waits for its replicas, and changes nothing the second time", async () => {
    await using world = await ApiWorld.open();
    await addWorker(world);
    const waiting = patch(world, "web?wait=60000", { ...server, env: { A: "1" } });
    await untilReplica(world, "starting");
    await becomeReady(world);
    expect((await waiting).json).toMatchObject({ version: 1, changed: true, done: true });
    const again = await patch(world, "web", { ...server, env: { A: "1" } });
    expect(again.json).toMatchObject({ version: 1, changed: false, done: true });
  });

  test("that does not start fails with the replica's last words", async () => {
    await using world = await running();
    const waiting = patch(world, "web?wait=60000", other);
    await untilReplica(world, "starting");
    await end(world, "starting", endReasons.notReady.code, "it listens on port 3000");
    const { status, json } = await waiting;
    expect([status, json["code"]]).toEqual([409, "start_failed"]);
    expect(json["detail"]).toMatch(/web v2 did not start: .*port 3000.* v1 is still running/);
    expect((await world.get("/v1/services/web")).json).toMatchObject({
      versions: [{ state: "failed" }, { state: "current" }],
    });
  });

  test("that is repeated after a newer one says that it was replaced, and undoes nothing", async () => {
    await using world = await running();
    await patch(world, "web", other, keyed("ana"));
    const repeated = await patch(world, "web", other, keyed("ana"));
    expect(repeated.json).toMatchObject({ version: 2, changed: true });
    await patch(world, "web", { restart: true });
    const late = await patch(world, "web", other, keyed("ana"));
    expect(said(late)).toContain("web v2 has been replaced. The target is now v3.");
    expect((await world.get("/v1/services/web")).json).toMatchObject({ next: 3 });
    expect((await patch(world, "web", server, keyed("ana"))).json["code"]).toBe("key_reused");
  });

  test("of new routes is not an error, although the only version has failed", async () => {
    await using world = await ApiWorld.open();
    await addWorker(world);
    await patch(world, "web", server);
    await end(world, "starting", endReasons.notReady.code);
    const { json } = await patch(world, "web?wait=60000", { routes: ["/"] });
    expect(json).toMatchObject({ state: "failed", routes: ["/"], done: false });
  });

  test("stops waiting when the master stops leading, and says that it is not done", async () => {
    await using world = await ApiWorld.open();
    const waiting = patch(world, "web?wait=60000", server);
    await untilReplica(world, "waiting");
    world.master.loop.resign(null, () => {});
    expect((await waiting).json).toMatchObject({ version: 1, done: false });
  });

  test("needs its bundle and its files, and keeps them", async () => {
    await using world = await ApiWorld.open();
    const [bundle = "", tar = ""] = ["code", "files"].map((text) => hash("sha256", text));
    const module = { code: { kind: "function", bundle } };
    const files = [{ hash: tar, size: 5, encoding: "tar", name: "." }];
    const folder = { code: { ...server.code, files } };
    expect((await patch(world, "web", module)).json["code"]).toBe("payload_missing");
    expect((await patch(world, "web", folder)).json["code"]).toBe("payload_missing");
    for (const body of ["code", "files"]) {
      const type = "application/octet-stream";
      await world.call("PUT", `/v1/payloads/${hash("sha256", body)}`, { body, type });
    }
    expect((await patch(world, "web", module)).status).toBe(200);
    expect((await patch(world, "web", folder)).status).toBe(200);
    const uses = world.master.loop.peek(({ payloads }) =>
      [bundle, tar].map((one) => payloads.get(one)?.uses),
    );
    expect(uses).toEqual([1, 1]);
  });

  test.each([
    ["cafe", server, "job id prefix"],
    ["My_App", server, "lower-case"],
    ["web", { ...server, routes: ["localhost:80"] }, "port"],
    ["web", { code: { ...server.code, stdin: "input" } }, "command cannot have input"],
    ["web", { code: { ...server.code, env: { "A=B": "" } } }, '"A=B"'],
    ["web", { ...server, env: { A: "a\0b" } }, '"A" cannot be passed'],
    ["web", { replicas: { min: 1, max: 2 } }, "There are no services."],
    ["web?for=1", server, "only waits"],
  ])("to %s of %j is refused, and leaves nothing", async (path, change, why) => {
    await using world = await ApiWorld.open();
    expect(said(await patch(world, path, change))).toContain(why);
    expect((await world.get("/v1/services")).json).toEqual({ items: [] });
  });
});

test("an unknown name is answered with the names that there are", async () => {
  await using world = await running();
  for (const answer of [
    await world.get("/v1/services/wbe"),
    await world.get("/v1/services/wbe/why"),
    await world.call("DELETE", "/v1/services/wbe"),
  ]) {
    expect([answer.status, answer.json["code"]]).toEqual([404, "unknown_service"]);
    expect(answer.json["detail"]).toBe(
      'No service or function is named "wbe". Available services: web.',
    );
  }
});

test("a removal waits until the replicas have stopped, and may be repeated", async () => {
  await using world = await running();
  const remove = () => world.call("DELETE", "/v1/services/web?wait=60000", keyed("once"));
  const waiting = remove();
  await untilReplica(world, "stopping");
  expect((await world.get("/v1/services/web")).json).toMatchObject({ state: "removing" });
  await end(world, "stopping");
  expect((await waiting).json).toEqual({ name: "web", done: true });
  await patch(world, "web", server);
  expect((await remove()).json).toEqual({ name: "web", done: true });
  expect((await world.get("/v1/services/web")).json).toMatchObject({ state: "starting" });
});

describe("secrets", () => {
  test("are in no answer and not in the journal, and their sealed form is in no answer", async () => {
    const store = new MemoryStore();
    await using world = await ApiWorld.open({}, "m1", store);
    await addWorker(world);
    const change = { code: { ...server.code, env: { B: "hunter2" } }, env: { A: "hunter2" } };
    const texts = [(await patch(world, "web", change, keyed("k"))).text];
    await becomeReady(world);
    const { job } = replicas(world)[0] ?? expect.unreachable();
    const params: Record<string, string> = { job: job.id, service: "web", worker: "w1", task: "0" };
    for (const route of world.api.routes.filter((one) => /^GET (?!\/v1\/peer)/.test(one))) {
      if (/outcomes|results|logs|\/tasks\/.*\/stream/.test(route)) continue; // These streams end only with the job.
      const path = route.slice(4).replace(/\/:(\w+)/g, (_, key: string) => `/${params[key]}`);
      texts.push((await world.get(path)).text);
    }
    texts.push((await new FakeGateway(world).heartbeat()).text);
    expect(texts[0]).toContain('"env":["A","B"]');
    expect(texts.filter((text) => /hunter2|sealed1/.test(text))).toEqual([]);
    const batches = await world.journal.readAfter(0);
    const journal = Buffer.concat([batches].flat().map((one) => Object(one).encoded)).toString();
    expect(journal).toContain(seal(token, "B", "hunter2"));
    expect(journal).not.toContain("hunter2");
    expect(journal).not.toContain(hash("sha256", JSON.stringify(change)));
    expect(unseal(token, "A", job.spec.serves?.env["A"] ?? "")).toBe("hunter2");
  });

  test("that another token has sealed are named by why and by the status", async () => {
    await using world = await running({ env: { KEPT: "1" } });
    const env = { DB: seal("the token before the restore", "DB", "x") };
    const who = { by: "token", anyOwner: true, key: null, namespace: "default" };
    const id = "f".repeat(16);
    await propose(world.master, { kind: "setService", name: "web", id, change: { env }, ...who });
    const { json } = await world.get("/v1/services/web/why");
    expect(json["reasons"]).toContainEqual(expect.stringContaining("until you set DB again"));
    expect(json["change"]).toContainEqual(
      expect.objectContaining({ command: "skein service set web --env DB" }),
    );
    expect((await world.get("/v1/status")).json["verdict"]).toContain("until you set DB again");
    await patch(world, "web", { env: { DB: "x" } });
    expect((await world.get("/v1/services/web/why")).text).not.toContain("DB");
  });
});

describe("a gateway", () => {
  test("gets a table whose grants open the workers' ports to it", async () => {
    await using world = await running({ routes: ["/"] });
    const { json } = await new FakeGateway(world).heartbeat();
    const table = tableSchema.parse(json["table"]);
    const key = workerKey(token, "w1", "aaaaaaaaaaaaaaaa");
    expect(checkGrant(key, table.workers[0]?.grant ?? "", Infinity)).toEqual({
      to: "g1",
      what: "calls",
    });
    expect(table.key).toBe((await world.get("/v1/gateways")).json["key"]);
    expect(table.key).not.toContain(token);
  });

  test("is listed for those who wait, as soon as it has confirmed the table", async () => {
    await using world = await running();
    const waiting = world.get("/v1/gateways?wait=60000");
    await settled();
    await new FakeGateway(world).catchUp();
    expect(gatewaysSchema.parse((await waiting).json).items).toMatchObject([
      { id: "g1", localUrl: "http://127.0.0.1:7480", url: null, pin: null, upToDate: true },
    ]);
  });

  test.each([
    [
      { listens: "pinned", pin: "p" },
      { url: "https://127.0.0.1:7480", pin: "p" },
    ],
    [
      { listens: "trusted", pin: "p", advertise: "a.example:443" },
      { url: "https://a.example:443", pin: null },
    ],
    [{ listens: "trusted", advertise: "fd00::1" }, { url: "https://[fd00::1]:7480" }],
  ] as const)("that says %j is listed with %j", async (heartbeat, listed) => {
    await using world = await ApiWorld.open();
    await new FakeGateway(world).heartbeat(heartbeat);
    expect((await world.get("/v1/gateways")).json["items"]).toMatchObject([listed]);
  });

  test.each(["a.example/path", "user@a.example", "a.example:99999"])(
    "cannot advertise %s",
    async (advertise) => {
      await using world = await ApiWorld.open();
      const answer = await new FakeGateway(world).heartbeat({ listens: "pinned", advertise });
      expect(said(answer)).toContain("neither HOST nor HOST:PORT");
    },
  );

  test("cannot speak for another one", async () => {
    await using world = await ApiWorld.open();
    const g1 = await holder(world, "gateway", "g1");
    expect((await new FakeGateway(world, "g1").heartbeat({}, g1)).status).toBe(200);
    expect(said(await new FakeGateway(world, "g2").heartbeat({}, g1))).toContain(
      "not valid for gateway g2",
    );
    const shared = await holder(world, "gateway", "all", { shared: true });
    expect((await new FakeGateway(world, "g2").heartbeat({}, shared)).status).toBe(200);
    expect((await new FakeGateway(world, "g1").heartbeat({}, shared)).status).toBe(403);
  });

  test("is sent to the leader by a standby, which shows services without their calls", async () => {
    const store = new MemoryStore();
    await using leader = await ApiWorld.open({}, "m1", store);
    await patch(leader, "web", server);
    await using standby = await ApiWorld.open({}, "m2", store);
    expect((await new FakeGateway(standby).heartbeat()).json["code"]).toBe("not_leading");
    expect((await standby.get("/v1/gateways")).json["code"]).toBe("not_leading");
    expect((await patch(standby, "web?for=1", {})).json["code"]).toBe("not_leading");
    expect((await standby.get("/v1/services")).json["items"]).toMatchObject([{ calls: null }]);
  });

  test("has its calls in the metrics", async () => {
    await using world = await running();
    const gateway = new FakeGateway(world);
    await gateway.catchUp();
    const web = load({ waiting: 2, outcomes: { ok: 7, full: 1 }, buckets: [0, 0, 7], sumMs: 5 });
    await gateway.heartbeat({ services: { web } });
    expect((await world.get("/metrics")).text.split("\n")).toEqual(
      expect.arrayContaining([
        'skein_calls_total{service="web",outcome="ok"} 7',
        'skein_calls_total{service="web",outcome="full"} 1',
        'skein_call_seconds_bucket{service="web",le="0.0005"} 0',
        'skein_call_seconds_bucket{service="web",le="0.001"} 7',
        'skein_call_seconds_sum{service="web"} 0.005',
        'skein_calls_waiting{service="web"} 2',
        'skein_replicas{service="web",state="ready"} 1',
        'skein_replicas_wanted{service="web"} 1',
        "skein_gateways 1",
      ]),
    );
  });
});
