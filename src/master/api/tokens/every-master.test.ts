// The first use and the end of a token, at a leader and at a standby that may lag.

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { MemoryStore } from "../../../journal/memory.ts";
import { limits } from "../../../protocol/limits.ts";
import { encodeOutcomes } from "../../../protocol/outcome-block.ts";
import { ApiWorld, fullItem, settled, token } from "../api-world.fixture.ts";
import { checkMs } from "../http/token-requests.ts";
import { browserOf, endName, holder, sessionOf, stall } from "./holders.fixture.ts";
import { unknownToken, upgrade, type Holder } from "./holders.fixture.ts";

/** The auth checks' waits for the journal. */
const waits = () => leader.clock.pending(limits.tokenCheckMs);

async function timeOut(count: number): Promise<void> {
  await expect.poll(waits).toBe(count);
  await leader.pass(limits.tokenCheckMs);
}

let leader: ApiWorld;
let standby: ApiWorld;
beforeEach(async () => {
  const store = new MemoryStore();
  leader = await ApiWorld.open({}, "m1", store);
  standby = await ApiWorld.open({}, "m2", store);
});
afterEach(async () => {
  for (const world of [standby, leader]) await world[Symbol.asyncDispose]();
});

async function expireTokens(): Promise<void> {
  leader.clock.skipWall(3_600_000);
  await leader.pass(1_000);
}

const statusAt = async (world: ApiWorld, who?: Holder) =>
  (await world.get("/v1/version", who)).status;

describe("the first use of a token", () => {
  test("waits until a lagging standby has read the journal", async () => {
    const reads = stall(standby, "readAfter");
    const w1 = await holder(leader, "worker", "w1");
    const answers = Promise.all([statusAt(standby, w1), upgrade(standby, "/v1/session", w1)]);
    await expect.poll(waits).toBe(3);
    reads.release();
    expect(await answers).toMatchObject([200, { status: 101 }]);
  });

  test("shares one read with all that wait, but not a read that began earlier", async () => {
    const heads = stall(standby, "head");
    const early = standby.get("/v1/version", unknownToken());
    await expect.poll(() => heads.calls).toBe(1);
    const later = Array.from({ length: 30 }, () => statusAt(standby, unknownToken()));
    await expect.poll(waits).toBe(32);
    heads.release();
    expect(new Set(await Promise.all(later))).toEqual(new Set([401]));
    expect(heads.calls).toBe(2);
    expect((await early).json).not.toHaveProperty("ended");
  });

  test("gets 503 while the journal is silent, and known tokens go on", async () => {
    const ana = await holder(leader, "viewer", "ana");
    expect(await statusAt(standby, ana)).toBe(200);
    const reads = stall(standby, "readAfter");
    const bob = await holder(leader, "viewer", "bob");
    const answer = standby.get("/v1/version", bob);
    await timeOut(2);
    expect(await answer).toMatchObject({ status: 503, headers: { "retry-after": "1" } });
    expect([await statusAt(standby, ana), await statusAt(standby)]).toEqual([200, 200]);
    reads.release();
    expect(await statusAt(standby, bob)).toBe(200);
  });

  test("gets 503 if the journal fails, even at a leader, which may have been deposed", async () => {
    const fail = () => Promise.reject(new Error("the engine is down"));
    standby.journal.readAfter = fail;
    leader.journal.head = fail;
    expect(await statusAt(standby, await holder(leader, "viewer", "ana"))).toBe(503);
    expect(await statusAt(leader, unknownToken())).toBe(503);
  });

  test("is the only one that waits, and the cluster's own token never does", async () => {
    const knock = (headers: object) =>
      leader.api.checkAuth({ method: "GET", headers: { host: "localhost", ...headers } } as never);
    expect(knock({ authorization: `Bearer ${token}` })).toBeUndefined();
    const { headers } = await holder(leader, "viewer", "ana");
    await knock(headers);
    expect(knock(headers)).toBeUndefined();
  });

  test("opens nothing before the token is durable", async () => {
    const appends = stall(leader, "append");
    const w1 = unknownToken();
    const made = leader.post("/v1/tokens", { hash: w1.hash, name: "w1", role: "worker" });
    await expect.poll(() => appends.calls).toBe(1);
    const answer = upgrade(leader, "/v1/session", w1);
    await timeOut(1);
    expect((await answer).status).toBe(503);
    appends.release();
    await made;
  });
});

describe("the end of a token", () => {
  test.each(["an admin", "its date"])(
    "by %s cuts its streams and long polls on every master",
    async (by) => {
      const job = await leader.submit([1]);
      const ana = await holder(leader, "viewer", "ana", { forMs: 3_600_000 });
      const bob = await holder(leader, "viewer", "bob");
      const waiting = ["?wait=300000", "/outcomes?follow=1", "/results?follow=1"];
      const paths = [...waiting.map((rest) => `/v1/jobs/${job}${rest}`), "/v1/events"];
      const hers = [];
      for (const world of [leader, standby]) {
        for (const who of [ana, await browserOf(world, ana)]) {
          for (const path of paths) hers.push((await hold(world, path, who)).ending);
        }
      }
      const his = await hold(standby, `/v1/jobs/${job}?wait=300000`, bob);
      if (by === "an admin") await endName(leader, "ana");
      else await expireTokens();
      expect(new Set(await Promise.all(hers))).toEqual(new Set(["cut"]));
      expect((await standby.get("/v1/jobs", ana)).json).toMatchObject({ status: 401, ended: true });
      await leader.post(`/v1/jobs/${job}/cancel`);
      expect(await his.ending).toBe(200);
    },
  );

  test.each(["an admin", "its date"])("by %s cuts its sessions on every master", async (by) => {
    const w1 = await holder(leader, "worker", "w1", { forMs: 3_600_000 });
    const sessions = [await sessionOf(leader, w1, "w1"), await sessionOf(standby, w1, "w1")];
    await sessionOf(leader, await holder(leader, "worker", "w2"), "w2");
    if (by === "its date") await expireTokens();
    else {
      for (const session of sessions) session.fallSilent();
      await endName(leader, "w1");
    }
    for (const { closed } of sessions) expect(await closed).toBe("its token is no longer valid");
    expect((await upgrade(standby, "/v1/session", w1)).json).toMatchObject({
      status: 401,
      ended: true,
    });
    expect((await leader.get("/v1/workers/w2")).json["connected"]).toBe(true);
  });

  test("before a worker's last report makes that task run again", async () => {
    const session = await sessionOf(leader, await holder(leader, "worker", "w1"), "w1");
    const job = await leader.submit([1]);
    await expect.poll(() => session.told.some(({ kind }) => kind === "start")).toBe(true);
    session.socket.pause();
    await endName(leader, "w1");
    const blocks = [{ job: 1, bytes: encodeOutcomes([fullItem({})]) }];
    session.say({ kind: "report", n: 1, blocks, returned: [] });
    session.socket.resume();
    await session.closed;
    const other = await leader.register("w2");
    await expect.poll(() => leader.assigned(other, job)).toMatchObject([{ task: 0, attempt: 2 }]);
  });

  test("is not told before it is durable, because a worker would stop for good", async () => {
    const w1 = await holder(leader, "worker", "w1");
    const { socket } = await sessionOf(leader, w1, "w1");
    const appends = stall(leader, "append");
    const ended = endName(leader, "w1");
    await expect.poll(() => appends.calls).toBe(1);
    const answer = upgrade(leader, "/v1/session", w1);
    await timeOut(1);
    expect([(await answer).status, socket.readyState]).toEqual([503, socket.OPEN]);
    appends.release();
    await ended;
  });

  test("is late at a master that is cut off, which answers reads with their age", async () => {
    const ana = await holder(leader, "viewer", "ana");
    expect(await statusAt(standby, ana)).toBe(200);
    const reads = stall(standby, "readAfter");
    await endName(leader, "ana");
    standby.others.newsAgeMs = 9_000;
    expect(await standby.get("/v1/jobs", ana)).toMatchObject({
      status: 200,
      headers: { "skein-age-ms": "9000" },
    });
    reads.release();
    await expect.poll(() => statusAt(standby, ana)).toBe(401);
  });
});

test.each(["a named token", "the cluster's own token"])(
  "a logout cuts the requests of its session on every master, and leaves the other sessions of %s",
  async (kind) => {
    const own = { hash: "", headers: { authorization: `Bearer ${token}` } };
    const who = kind === "a named token" ? await holder(leader, "viewer", "ana") : own;
    const [leaving, staying] = [await browserOf(leader, who), await browserOf(leader, who)];
    const held = [];
    for (const world of [leader, standby])
      held.push((await hold(world, "/v1/events", leaving)).ending);
    expect((await leader.call("POST", "/v1/logout", leaving)).status).toBe(200);
    await expect.poll(() => statusAt(standby, leaving)).toBe(401);
    await leader.pass(checkMs);
    expect(await Promise.all(held)).toEqual(["cut", "cut"]);
    expect((await leader.get("/v1/whoami", leaving)).json).toMatchObject({
      status: 401,
      ended: true,
    });
    expect([await statusAt(leader, staying), await statusAt(standby, staying)]).toEqual([200, 200]);
  },
);

test("/leaderz needs no token, and is 200 only on a leader with a fresh lease", async () => {
  const probe = (world: ApiWorld) =>
    world.get("/leaderz", { headers: { authorization: undefined } });
  expect(await probe(leader)).toMatchObject({ status: 200, text: "leader\n" });
  expect(await probe(standby)).toMatchObject({ status: 503, text: "standby\n" });
  leader.master.leadership.newsAgeMs = () => limits.leaseMs + 1;
  expect((await probe(leader)).status).toBe(503);
  const w1 = await holder(leader, "worker", "w1");
  expect((await leader.get("/leaderz?verbose", w1)).text).toBe("standby\n");
});

/** Starts a request that stays open, and returns once the master has it. */
async function hold(world: ApiWorld, path: string, who: Holder) {
  const accept = path === "/v1/events" ? "text/event-stream" : "*/*";
  const arrived = new Promise((resolve) => world.api.server.once("request", resolve));
  const ending = world.get(path, { headers: { ...who.headers, accept } }).then(
    ({ status }) => status,
    () => "cut",
  );
  await arrived;
  await settled();
  return { ending };
}
