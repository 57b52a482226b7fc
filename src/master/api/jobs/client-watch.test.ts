import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import { ApiWorld, commandSpec, settled } from "../api-world.fixture.ts";
import { ClientWatch } from "./client-watch.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

describe("the client of an open job", () => {
  /** Creates a ClientWatch with a fake clock. */
  function watch() {
    let now = 0;
    let fire = () => {};
    const clock = {
      now: () => now,
      wall: () => 0,
      after: (_delay: number, next: () => void) => {
        fire = next;
        return () => {};
      },
    };
    const made = new ClientWatch({ master: world.master, clock, silenceMs: 1_000 });
    const pass = async (ms: number) => {
      now += ms;
      fire();
      await settled();
    };
    return { watch: made, pass };
  }
  const stateOf = async (job: string) => (await world.get(`/v1/jobs/${job}`)).json["state"];

  test("that falls silent has its job cancelled, or closed if it asked for that", async () => {
    const { pass } = watch();
    const closing = await world.submit([], { open: true }, { ifClientGone: "close" });
    const cancelling = await world.submit([], { open: true });
    await pass(100);
    await pass(900);
    expect([await stateOf(closing), await stateOf(cancelling)]).toEqual(["open", "open"]);
    await pass(100);
    expect([await stateOf(closing), await stateOf(cancelling)]).toEqual(["succeeded", "cancelled"]);
  });

  test("that falls silent leaves a mark on its job, which a snapshot keeps", async () => {
    const { pass } = watch();
    const silent = await world.submit([1], { open: true }, { ifClientGone: "close" });
    const whole = await world.submit([1]);
    await pass(100);
    await pass(1_000);
    expect((await world.get(`/v1/jobs/${silent}`)).json).toMatchObject({ closedBySilence: true });
    expect((await world.get(`/v1/jobs/${whole}`)).json).not.toHaveProperty("closedBySilence");
    const restored = world.master.loop.peek((state) => decodeState(encodeState(state)));
    expect(restored.jobs.get(restored.jobNumbers.get(silent) ?? 0)?.closedBySilence).toBe(true);
  });

  test("may ask for the cancellation in the query, which its key does not compare", async () => {
    const { pass } = watch();
    const body = { spec: { ...commandSpec, ifClientGone: "close" }, open: true, key: "night" };
    const id = String((await world.post("/v1/jobs?ifClientGone=cancel", body)).json["id"]);
    expect((await world.post("/v1/jobs", body)).json).toMatchObject({ id, isNew: false });
    await pass(100);
    await pass(1_000);
    expect(await stateOf(id)).toBe("cancelled");
  });

  test("that was a drill has its tokens ended, too", async () => {
    const { pass } = watch();
    const [id, hashes] = ["d".repeat(16), ["1".repeat(64), "2".repeat(64)]];
    await world.call("PUT", `/v1/drills/${id}`, {
      body: JSON.stringify({ argv: ["true"], hashes }),
    });
    const tokens = async () => (await world.get("/v1/tokens")).json["items"];
    expect(await tokens()).toHaveLength(2);
    await pass(100);
    await pass(1_000);
    expect([await stateOf(id), await tokens()]).toEqual(["cancelled", []]);
  });

  test("that speaks, or has a stream open, keeps it", async () => {
    const { watch: made, pass } = watch();
    const job = await world.submit([], { open: true });
    const number = world.master.loop.peek((state) => state.jobNumbers.get(job) ?? 0);
    await pass(100);
    await pass(900);
    made.touch(number);
    await pass(900);
    const release = made.hold(number);
    await pass(5_000);
    expect(await stateOf(job)).toBe("open");
    release();
    await pass(900);
    expect(await stateOf(job)).toBe("open");
    await pass(200);
    expect(await stateOf(job)).toBe("cancelled");
  });
});
