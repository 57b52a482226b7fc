// What an app's token is limited to, beyond the list of routes in app-routes.test.ts.

import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import { appTaskTokenClaims } from "../../../payloads/transfer/task-tokens.ts";
import { jobIdPattern } from "../../../protocol/ids.ts";
import { encodePiece } from "../../../protocol/log-push.ts";
import { encodeOutcomes, encodeStored, storedBit } from "../../../protocol/outcome-block.ts";
import type { OutcomeItem } from "../../../protocol/outcome-block.ts";
import { fullItem, type ApiWorld } from "../api-world.fixture.ts";
import { viewOf } from "../jobs/flow-world.fixture.ts";
import { bankManifest, enqueue, hostedInfo, hostedOf, openShop } from "./app-role.fixture.ts";
import { refusalOf, runningTaskToken, signedBy, type Shop } from "./app-role.fixture.ts";
import { endName, holder, said, sessionOf, unknownToken, type Holder } from "./holders.fixture.ts";

let shop: Shop;
let world: ApiWorld;

beforeEach(async () => ({ world } = shop = await openShop()));
afterEach(() => shop[Symbol.asyncDispose]());

const child = { task: "order", code: { kind: "app" }, delayMs: 3_600_000 };
const put = (path: string, body: object, who?: Holder) =>
  world.call("PUT", path, { ...who, body: JSON.stringify(body) });

async function report(job: string, item: Partial<OutcomeItem>, more?: object): Promise<void> {
  const { number } = await viewOf(world, job);
  const block = { job: number, bytes: encodeOutcomes([fullItem(item)]), ...more };
  shop.session.say({ kind: "report", n: 1, blocks: [block], returned: [] });
  // The report may wait for a batch to share.
  const isRecorded = () => {
    world.master.loop.hurry();
    return shop.session.told.some(({ kind }) => kind === "recorded");
  };
  await expect.poll(isRecorded).toBe(true);
}

describe("the token", () => {
  test("shows its scope, which a snapshot keeps", async () => {
    const scope = { app: "shop", queues: ["mail", "search-*"] };
    const own = { name: "shop", role: "app", ...scope };
    expect((await world.get("/v1/whoami", shop.token)).json).toMatchObject(own);
    expect((await world.get("/v1/tokens")).json["items"]).toMatchObject([own, { queues: [] }]);
    const { tokens } = decodeState(world.master.loop.peek(encodeState));
    expect(tokens.get(shop.token.hash)?.scope).toEqual(scope);
  });

  test("is refused with terms that do not fit", async () => {
    const create = async (terms: object) =>
      said(
        await world.post("/v1/tokens", { ...{ hash: unknownToken().hash, name: "x" }, ...terms }),
      );
    expect(await create({ role: "producer", app: "shop" })).toMatch(/^400 .* cannot be limited/);
    expect(await create({ role: "app", invitation: true })).toMatch(/^400 An app cannot join/);
    expect(await create({ role: "app", queues: ["a b"] })).toMatch(/a queue name/);
    const wider = { hash: shop.token.hash, name: "shop", role: "app", queues: ["*"] };
    expect(await create(wider)).toMatch(/^409 Another token already has this secret/);
  });

  test("changes only the listed queues", async () => {
    const pause = async (queue: string) =>
      (await world.call("PATCH", `/v1/queues/${queue}`, { ...shop.token, body: '{"paused":true}' }))
        .status;
    const queues = ["mail", "search-eu", "mails", "default"];
    expect(await Promise.all(queues.map(pause))).toEqual([200, 200, 403, 403]);
  });

  test("lists, counts, waits for and deletes only its app's jobs, whoever sent them", async () => {
    const { token } = shop;
    const own = await enqueue(world, { task: "order", delay: "1h" });
    const pay = await enqueue(world, { task: "pay", id: "7" });
    const others = [pay, await world.submit([1], {}, { task: "order" })];
    for (const job of [own, ...others]) await world.post(`/v1/jobs/${job}/cancel`);
    const filter = "queue:default state:cancelled";
    const query = `?filter=${encodeURIComponent(filter)}`;
    expect((await world.get(`/v1/jobs${query}`, token)).json["items"]).toMatchObject([{ id: own }]);
    expect((await world.get("/v1/jobs?filter=app:bank", token)).json["total"]).toBe(0);
    expect((await world.get("/v1/jobs:counts", token)).json["total"]).toBe(2);
    const named = { task: "pay", id: "7" };
    expect((await world.post("/v1/results", { jobs: [named] }, token)).json["items"]).toEqual([
      null,
    ]);
    const { text } = await world.post("/v1/jobs:wait", { jobs: [...others, named] }, token);
    expect(text.match(/"dropped"/g)).toHaveLength(2);
    expect(text).not.toContain("cancelled");
    const deleted = await world.post("/v1/jobs:delete", { filter }, token);
    expect(deleted.json["items"]).toEqual([{ id: own, ok: true }]);
  });

  test("and its task token cannot enqueue, depend on or refer to another's work", async () => {
    const pay = await enqueue(world, { task: "pay", id: "7" });
    for (const who of [shop.token, shop.pass]) {
      expect(await enqueue(world, { task: "pay", id: "7" }, who)).toBe("forbidden");
      expect(await enqueue(world, { task: "order", after: [pay] }, who)).toBe("forbidden");
    }
    const submit = async (head: object, lines: string) => {
      const body = `${JSON.stringify({ spec: child, outlive: true, ...head })}\n${lines}`;
      return world.call("POST", "/v1/jobs", { ...shop.pass, body, type: "application/x-ndjson" });
    };
    const refersTo = (job: string) => `@{"value":{"$skein":0},"refs":[{"job":"${job}"}]}\n`;
    expect((await submit({ spec: { ...child, after: [{ job: pay }] } }, "1\n")).status).toBe(403);
    expect((await submit({}, `1\n${refersTo(pay)}`)).status).toBe(403);
    const open = await submit({ open: true }, refersTo(shop.job));
    expect(open.status).toBe(201);
    const part = { ...shop.pass, body: refersTo(pay), type: "application/x-ndjson" };
    const path = `/v1/jobs/${String(open.json["id"])}/parts/1`;
    expect((await world.call("PUT", path, part)).status).toBe(403);
  });

  test("is told only its own tasks when it misspells one", async () => {
    const { text } = await world.post("/v1/enqueue", { jobs: [{ task: "pax" }] }, shop.token);
    expect(text).toContain("Available tasks: order.");
  });

  test("shares a concurrency key, but cannot change its limits for the jobs of others", async () => {
    const withKey = (task: string, limits: object, who: Holder) =>
      enqueue(world, { task, delay: "1h", concurrency: { key: "db", ...limits } }, who);
    const pay = await withKey("pay", { limit: 1 }, shop.bank);
    expect(await withKey("order", { limit: 9 }, shop.token)).toBe("forbidden");
    expect(await withKey("order", { limit: 1, rate: "1/h" }, shop.pass)).toBe("forbidden");
    expect(await withKey("order", { limit: 1 }, shop.token)).toMatch(jobIdPattern);
    await world.post(`/v1/jobs/${pay}/cancel`);
    expect(await withKey("order", { limit: 9 }, shop.token)).toMatch(jobIdPattern);
  });

  test("and its task token act as the app, so they replace no unique job of a person", async () => {
    const person = await holder(world, "submitter", "shop");
    const spec = { task: "backup", code: { kind: "command", argv: ["true"] }, unique: "u" };
    const { id } = (await world.post("/v1/jobs", { spec, inputs: [1] }, person)).json;
    const sent = await enqueue(world, { task: "order" }, person);
    for (const who of [shop.token, await runningTaskToken(world, shop.session, sent)]) {
      const job = await enqueue(world, { task: "order", unique: "u", overlap: "replace" }, who);
      expect((await viewOf(world, job)).by).toBe(":app:shop");
    }
    expect((await viewOf(world, String(id))).state).toBe("waiting");
  });
});

describe("a payload that somebody else has uploaded", () => {
  const secret = JSON.stringify("the salaries");
  const stored = { hash: hash("sha256", secret), size: secret.length };
  const line = `@${JSON.stringify({ stored })}`;
  const path = `/v1/payloads/${stored.hash}`;
  const upload = (body: string, who?: Holder) =>
    world.call("PUT", path, { ...who, body, type: "application/octet-stream" });
  const submit = (task: string, who?: Holder, payloads = [stored.hash]) => {
    const head = JSON.stringify({ spec: { ...child, task }, payloads });
    const body = `${head}\n${line}\n`;
    return world.call("POST", "/v1/jobs", { ...who, body, type: "application/x-ndjson" });
  };

  beforeEach(() => upload(secret));

  test.each(["used", "unused"])("is missing while %s, even if the app names it", async (use) => {
    if (use === "used") expect((await submit("pay")).status).toBe(201);
    const { token, pass } = shop;
    const step = (type: string) => ({
      after: 0,
      request: 1,
      add: [{ type, name: "s", value: line }],
    });
    const naming = [
      await submit("order", pass),
      await submit("order", pass, []),
      await world.post("/v1/attempt/steps", step("value"), pass),
      await world.post("/v1/attempt/steps", step("error"), pass),
      await world.call("PUT", "/v1/attempt/saves/1?as=line", { ...pass, body: line }),
      await put("/v1/schedules/s", { everyMs: 60_000, task: "order", lines: `${line}\n` }, token),
    ];
    expect(naming.map(({ json }) => json["code"])).toEqual(Array(6).fill("payload_missing"));
    expect((await upload(secret.toUpperCase(), token)).json["code"]).toBe("payload_differs");
    for (const who of [token, pass]) {
      expect((await world.get(path, who)).status).toBe(404);
      expect((await world.get(`/v1/payloads:small?hashes=${stored.hash}`, who)).json).toEqual({
        payloads: [],
      });
      expect((await world.post("/v1/payloads:check", stored, who)).json).toEqual({ stored: null });
    }
    await report(shop.job, {
      code: storedBit,
      value: encodeStored({ ...stored, encoding: "json" }),
    });
    expect((await viewOf(world, shop.job)).state).not.toBe("succeeded");
    expect((await world.get(path, token)).status).toBe(404);
  });

  test("counts as the app's result right after an election, unless a job uses it", async () => {
    const value = encodeStored({ ...stored, encoding: "json" });
    const { number } = await viewOf(world, shop.job);
    const blocks = [{ job: number, bytes: encodeOutcomes([fullItem({ code: storedBit, value })]) }];
    const screened = (afterMs: number) =>
      world.master.loop.peek((state) => {
        const worker = state.workerNumbers.get("shop@a") ?? 0;
        const request = {
          kind: "report",
          worker,
          incarnation: "",
          n: 1,
          blocks,
          returned: [],
        } as const;
        const time = (state.leader?.electedAt ?? 0) + afterMs;
        return world.master.appPayloads.screen({ ...state, term: 2, time }, request);
      });
    expect(screened(5_000)).not.toHaveProperty("gone");
    expect(screened(120_000)).toHaveProperty("gone", [stored.hash]);
    await submit("pay");
    expect(screened(5_000)).toHaveProperty("gone", [stored.hash]);
  });

  test.each([
    ["it uploads the same bytes", () => upload(secret, shop.token)],
    ["somebody gives it to a job of the app", () => submit("order")],
  ])("becomes usable when %s", async (_, act) => {
    await submit("pay");
    await act();
    expect((await world.get(path, shop.pass)).text).toBe(secret);
    expect((await submit("order", shop.pass)).status).toBe(201);
  });
});

describe("a session", () => {
  test("registers only hosted workers of its app, under its own ids", async () => {
    const refusal = async (id: string, more?: object) =>
      refusalOf(await hostedOf(world, shop.token, id, more));
    await world.register("shop@plain");
    for (const id of ["w1", "bank@a", "bank@b", "shop", "shop@plain"])
      expect(await refusal(id)).toMatch(
        /^forbidden: The token of app shop is not valid for worker/,
      );
    expect(await refusal("shop@b", { info: {} })).toMatch(/^forbidden: .* only a worker inside/);
    expect(refusalOf(await sessionOf(world, shop.token, "shop@b"))).toMatch(/only a worker inside/);
    expect(await refusal("shop@b", { manifest: bankManifest })).toMatch(
      /for app shop, not for bank/,
    );
    expect(await refusal("shop@b")).toBeUndefined();
  });

  test("takes the task name of an app that is down only after an operator has removed it", async () => {
    const more = { manifest: manifestOf(["order", "pay"], "v2") };
    const register = async () => refusalOf(await hostedOf(world, shop.token, "shop@b", more));
    await put("/v1/schedules/wages", { everyMs: 86_400_000, task: "pay" }, shop.bank);
    const waiting = await enqueue(world, { task: "pay", id: "7" });
    expect(await register()).toMatch(/^forbidden: Task "pay" belongs to app bank/);
    // The waiting jobs of bank would run this worker's code.
    await expect(world.register("w1", {}, manifestOf(["pay"], "v1", "ops"))).rejects.toThrow(
      "bank",
    );
    expect(said(await world.call("DELETE", "/v1/apps/shop"))).toMatch(/^409 Every version/);
    expect((await world.call("DELETE", "/v1/apps/bank")).json["removed"]).toEqual(["v1"]);
    expect(await register()).toMatch(
      /^forbidden: Task "pay" still has unfinished jobs of app bank/,
    );
    await world.post(`/v1/jobs/${waiting}/cancel`);
    expect(await register()).toBeUndefined();
    const retried = await world.post(`/v1/jobs/${waiting}/retry`, { force: true }, shop.bank);
    expect(said(retried)).toMatch(/^403 .* no longer belongs to app bank/);
    expect(said(await world.post("/v1/schedules/wages/run", {}))).toMatch(
      /no longer belongs to app bank/,
    );
    expect((await world.get("/v1/tasks/pay/jobs/7", shop.token)).status).toBe(404);
  });

  test("cannot shed or borrow a scope, and gets no key that signs for another token", async () => {
    const info = { ...hostedInfo, appToken: shop.bank.hash };
    await hostedOf(world, shop.token, "shop@b", { info });
    const stamps = world.master.loop.peek(({ workers }) =>
      [...workers.values()].map((one) => one.info.appToken),
    );
    expect(stamps).toEqual([shop.bank.hash, shop.token.hash, shop.token.hash]);
    expect(
      (await world.get("/v1/whoami", signedBy(shop.session, appTaskTokenClaims("shop@a")))).status,
    ).toBe(401);
    // It claims the same id and incarnation, but never registers.
    const second = await holder(world, "app", "shop-2", { app: "shop" });
    const twin = await hostedOf(world, second, "shop@a", { manifest: bankManifest });
    const attempt = { job: (await viewOf(world, shop.job)).number, task: 0, attempt: 1 };
    expect((await world.get("/v1/whoami", signedBy(twin, attempt))).status).toBe(401);
  });

  test("cannot claim to have a blob", async () => {
    const term = world.master.loop.peek((state) => state.term);
    const blob = hash("sha256", "the salaries");
    shop.session.say({ kind: "made", term, n: 1, hash: blob, seen: 0, size: 100_000 });
    await report(shop.job, {});
    expect(world.master.blobs.sizeOf(blob)).toBeUndefined();
  });

  test("cannot plant a result in the cache of its job's sender", async () => {
    const key = { code: hash("sha256", "code"), input: hash("sha256", "input") };
    const facts = [{ task: 0, attempt: 1, cache: { key } }];
    await report(shop.job, { value: Buffer.from("1") }, { facts });
    const { state, by } = await viewOf(world, shop.job);
    expect(state).toBe("succeeded");
    expect(await world.master.archive.cached(by, key)).toBeUndefined();
  });

  test("cannot explain why another's job waits", async () => {
    const jobs = [shop.job, await enqueue(world, { task: "pay" })];
    const numbers = await Promise.all(jobs.map(async (id) => (await viewOf(world, id)).number));
    const unstored = numbers.map((job) => ({ job, task: 0, attempt: 1, why: "it is stuck" }));
    const room = { slotsBusy: 0, slots: 0, spoolBytes: 0, memoryFreeMiB: 0, diskFreeBytes: 0 };
    shop.session.say({ kind: "progress", started: [], tasks: [], load: { ...room, unstored } });
    const { loop, sessions } = world.master;
    await expect
      .poll(() => loop.peek((state) => sessions.conditions.unstored(state)))
      .toMatchObject([{ job: numbers[0] }]);
  });

  test("cannot report on another's job, or write to its log", async () => {
    const other = await sessionOf(world, await holder(world, "worker", "w1"), "w1");
    const job = await world.submit([1]);
    await expect.poll(async () => (await viewOf(world, job)).attempts).toBe(1);
    // Any other worker could now claim that the lost attempt has succeeded.
    other.say({ kind: "goodbye", reason: "it is leaving" });
    await other.closed;
    await report(job, { value: Buffer.from("1") });
    expect((await viewOf(world, job)).counts.succeeded).toBe(0);
    const piece = { flags: 0, task: 0, attempt: 1, from: 0, at: 0, bytes: Buffer.from("x") };
    const pieceOf = (id: string) => encodePiece({ ...piece, job: id }, crc32);
    const body = Buffer.concat([pieceOf(job), pieceOf(shop.job)]);
    const push = { ...shop.token, body, type: "application/octet-stream" };
    expect((await world.call("POST", "/v1/worker-logs", push)).json["pieces"]).toBe(1);
  });
});

describe("schedules and revocation", () => {
  const daily = { everyMs: 86_400_000, task: "order" };

  test("a schedule belongs to the app, and runs while it has any token", async () => {
    const second = await holder(world, "app", "shop-2", { app: "shop" });
    await put("/v1/schedules/of-admin", daily);
    expect((await put("/v1/schedules/nightly", daily, shop.token)).json["changed"]).toBe(true);
    expect((await put("/v1/schedules/nightly", daily, second)).json["changed"]).toBe(false);
    expect((await world.get("/v1/schedules", second)).json["items"]).toMatchObject([
      { name: "nightly", by: ":app:shop" },
    ]);
    expect((await put("/v1/schedules/of-admin", daily, second)).status).toBe(403);
    expect((await world.call("DELETE", "/v1/schedules/nightly", shop.bank)).status).toBe(404);
    expect((await endName(world, "shop")).json["schedules"]).toBeUndefined();
    expect((await world.post("/v1/schedules/nightly/run", {})).status).toBe(201);
    expect((await endName(world, "shop-2")).json["schedules"]).toEqual(["nightly"]);
    expect((await world.post("/v1/schedules/nightly/run", {})).text).toContain(
      "--role app --app shop",
    );
  });

  test("two apps can each have a schedule of the same name", async () => {
    const path = "/v1/schedules/nightly";
    const listed = async (who?: Holder) => (await world.get("/v1/schedules", who)).json["items"];
    const ofBank = { name: "nightly", task: "pay" };
    const ofShop = { name: "nightly", task: "order" };
    await put(path, { ...daily, task: "pay" }, shop.bank);
    expect((await put(path, daily, shop.token)).json).toMatchObject({ ...ofShop, changed: true });
    expect(await listed(shop.bank)).toMatchObject([ofBank]);
    expect(await listed(shop.token)).toMatchObject([ofShop]);
    expect(await listed()).toMatchObject([ofBank, { name: "shop@nightly" }]);
    // It must not be created a second time once the plain name is free.
    await world.call("DELETE", path, shop.bank);
    expect((await put(path, daily, shop.token)).json["changed"]).toBe(false);
    await world.call("DELETE", path, shop.token);
    expect(await listed()).toEqual([]);
  });

  test("an app's schedules stay apart if their names are long or look prefixed", async () => {
    const long = "x".repeat(255);
    for (const name of ["a", "b", "c", "shop@c", long])
      await put(`/v1/schedules/${name}`, { ...daily, task: "pay" }, shop.bank);
    const names = ["a", "shop@a", "shop@b", "b", "c", long];
    const declare = async (name: string) =>
      (await put(`/v1/schedules/${name}`, daily, shop.token)).json;
    for (const name of names) expect(await declare(name)).toMatchObject({ name, changed: true });
    const { items } = (await world.get("/v1/schedules", shop.token)).json;
    expect(items).toMatchObject(names.toSorted().map((name) => ({ name })));
    expect((await world.post(`/v1/schedules/shop@${long}/run`, {})).status).toBe(201);
    for (const name of names) {
      expect(await declare(name)).toMatchObject({ name, changed: false });
      await world.call("DELETE", `/v1/schedules/${name}`, shop.token);
    }
    expect((await world.get("/v1/schedules")).json["total"]).toBe(5);
  });

  test("revoking the token ends its session and its task tokens, and frees its jobs", async () => {
    expect((await world.get("/v1/whoami", shop.pass)).json).toMatchObject({ role: "app" });
    await endName(world, "shop");
    expect(await shop.session.closed).toContain("its token is no longer valid");
    expect((await world.get("/v1/whoami", shop.pass)).status).toBe(401);
    expect((await world.get("/v1/whoami", shop.token)).json).toMatchObject({
      ended: true,
      hint: expect.stringContaining("--role app --app shop --queues 'mail,search-*'") as string,
    });
    await hostedOf(world, await holder(world, "app", "shop"), "shop@b");
    await expect.poll(async () => (await viewOf(world, shop.job)).attempts).toBe(2);
  });

  test("a task token ends with its token even if the worker has no session", async () => {
    await endName(world, "shop");
    expect((await world.get("/v1/whoami", shop.pass)).status).toBe(401);
  });
});
