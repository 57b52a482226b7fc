import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { digestOf } from "../../../core/digest.ts";
import { mayPack } from "../../../core/packing/packable.ts";
import type { State } from "../../../core/state.ts";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import { limits } from "../../../protocol/limits.ts";
import { checkSubscriptions } from "../../health/alerts/check-topics.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import { deploy, jobsIn, publish, stopWorker, subscriber } from "./topics.fixture.ts";
import { tasksIn, unsubscribe } from "./topics.fixture.ts";

let world: ApiWorld;

beforeEach(async () => void (world = await ApiWorld.open()));
afterEach(() => world[Symbol.asyncDispose]());

const bill = subscriber("bill", { queue: "money" });
const listed = async () => (await world.get("/v1/subscriptions")).json["items"];

describe("a subscription", () => {
  test("is journaled once, however often workers register with it", async () => {
    await deploy(world, [bill]);
    const first = await listed();
    await world.pass(1_000);
    await deploy(world, [bill]);
    expect(first).toMatchObject([{ topic: "paid", task: "bill", app: "shop", state: "active" }]);
    expect(await listed()).toEqual(first);
    const { text } = await world.get("/v1/events?filter=kind:topic.changed");
    expect(text.match(/The subscription of task bill to topic paid began/g)).toHaveLength(1);
    expect((await world.get("/metrics")).text).toContain(
      'skein_subscription{topic="paid",task="bill",state="active"} 1',
    );
  });

  test("outlasts its worker, its version and its app, and its jobs wait", async () => {
    await deploy(world, [bill]);
    const worker = await deploy(world, ["other"]);
    expect(await publish(world, { id: 1 })).toBe("created");
    await stopWorker(world, worker);
    expect((await world.call("DELETE", "/v1/apps/shop")).status).toBe(200);
    expect(await publish(world, { id: 2 })).toBe("created");
    const waiting = { ended: "", spec: { task: "bill", queue: "money", code: { app: "shop" } } };
    expect(jobsIn(world)).toMatchObject([waiting, waiting]);
    expect(await listed()).toMatchObject([{ state: "absent", unfinished: 2 }]);
    const arePackable = (state: State) => jobsIn(world).map((job) => mayPack(state, job));
    expect(world.master.loop.peek(arePackable)).toEqual([true, true]);
    const { id = "" } = jobsIn(world).at(-1) ?? {};
    const why = await world.get(`/v1/jobs/${id}/tasks/0/why`);
    expect(why.text).toContain("until you run `skein topic unsubscribe paid bill`");
    const back = await world.register("w2", { cpu: 4_000 }, manifestOf([bill]));
    await expect.poll(() => world.assigned(back, id)).toHaveLength(1);
  });

  test("that a deploy no longer declares still gets jobs by the new policy, and is reported", async () => {
    await deploy(world, [bill]);
    await deploy(world, [{ name: "bill", queue: "new" }]);
    await publish(world);
    expect(jobsIn(world)).toMatchObject([{ spec: { queue: "new" } }]);
    expect(await listed()).toMatchObject([{ state: "undeclared" }]);
    expect(world.master.loop.peek(checkSubscriptions)).toMatchObject([
      { hint: "skein topic unsubscribe paid bill" },
    ]);
  });

  test("cannot be removed while a worker declares it, and begins again with such a worker", async () => {
    const old = await world.register("old", { cpu: 1 }, manifestOf([bill], "old"));
    await deploy(world, ["bill"]);
    await publish(world);
    expect((await unsubscribe(world, "bill")).text).toContain("in version old of app shop");
    await stopWorker(world, old);
    expect((await unsubscribe(world, "bill")).status).toBe(200);
    expect((await unsubscribe(world, "bill")).status).toBe(404);
    expect(await publish(world, { id: 8 })).toMatch(/^no_subscribers/);
    await deploy(world, [bill]);
    expect(await publish(world, { id: 8 })).toBe("created");
    expect(tasksIn(world)).toEqual(["bill", "bill"]);
  });

  test("is in snapshots and in the digest, and so is a former one", async () => {
    const { loop } = world.master;
    await deploy(world, [bill, subscriber("index")]);
    await deploy(world, [bill]);
    await unsubscribe(world, "index");
    const copy = decodeState(structuredClone(loop.peek(encodeState)));
    expect(copy.topics).toEqual(loop.peek(({ topics }) => topics));
    expect(digestOf(copy)).toBe(loop.peek(digestOf));
    copy.topics.clear();
    expect(digestOf(copy)).not.toBe(loop.peek(digestOf));
  });

  test("beyond the limit of a topic refuses its worker", async () => {
    const all = Array.from({ length: limits.subscribersMax }, (_, n) => subscriber(`t${n}`));
    await deploy(world, all);
    await expect(deploy(world, [bill])).rejects.toThrow("at most 100 subscribers");
    expect(await publish(world)).toBe("created");
    expect(tasksIn(world)).toHaveLength(limits.subscribersMax);
  });

  test("refuses its worker below feature level 12, and so does a message", async () => {
    world.master.loop.peek((state) => void (state.featureLevel = 11));
    await expect(deploy(world, [bill])).rejects.toMatchObject({ code: "not_yet" });
    expect(await publish(world)).toMatch(/^not_yet/);
  });
});

test("topics without subscribers make room for new ones, and no others do", async () => {
  const all = Array.from({ length: limits.topicsMax }, (_, n) =>
    subscriber(`t${n}`, { subscribe: n === 0 ? "paid" : `topic${n}` }),
  );
  await deploy(world, all);
  const next = [subscriber("next", { subscribe: "next" })];
  await expect(deploy(world, next)).rejects.toThrow("At most 1000 topics");
  await deploy(world, ["t0"]);
  await unsubscribe(world, "t0");
  await deploy(world, next);
  const names = world.master.loop.peek(({ topics }) => [...topics.keys()]);
  expect([names.length, names[0], names.at(-1)]).toEqual([limits.topicsMax, "topic1", "next"]);
});
