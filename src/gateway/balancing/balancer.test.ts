import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import type { SkeinError } from "../../protocol/errors.ts";
import { Balancer } from "./balancer.ts";
import { Call, type CallRequest } from "./call.ts";
import { tableOf, versionOf, type ServiceShape } from "./tables.fixture.ts";

interface TestCall {
  readonly call: Call;
  /** The tasks of the replicas that it was sent to. */
  readonly sent: number[];
  recalls: number;
  error?: SkeinError;
}

class World {
  readonly clock = new HandClock();
  readonly balancer: Balancer;
  news = 0;
  #index = 0;

  constructor(...services: readonly ServiceShape[]) {
    let seed = 1;
    const random = () => (seed = (seed * 48_271) % 2_147_483_647) / 2_147_483_647;
    this.balancer = new Balancer({ clock: this.clock, random, onNews: () => this.news++ });
    this.table(...services);
  }

  get load() {
    return this.balancer.report().services["web"];
  }

  table(...services: readonly ServiceShape[]): void {
    this.balancer.take(tableOf(++this.#index, services));
  }

  begin(request: Partial<CallRequest> = {}, hasBody = true): TestCall {
    const usual = { service: "web", fn: undefined, method: "GET", hasIdempotencyKey: false };
    const call = new Call(
      { ...usual, isInsider: true, ...request },
      {
        send: ({ listing }) => {
          one.sent.push(listing.entry.task);
          this.balancer.waitFor(call, "replica");
        },
        recall: () => one.recalls++,
        fail: (error) => (one.error = error),
        hasBody: () => hasBody,
      },
    );
    const one: TestCall = { call, sent: [], recalls: 0 };
    this.balancer.begin(call);
    return one;
  }

  many(count: number, request: Partial<CallRequest> = {}): TestCall[] {
    return Array.from({ length: count }, () => this.begin(request));
  }

  answer({ call }: TestCall, status = 200): void {
    this.balancer.answered(call, status);
    this.balancer.end(call, "complete");
  }

  fail({ call }: TestCall, kind: "unreached" | "refused" | "broken"): void {
    this.balancer.failed(call, { kind });
  }
}

const replicas = (count: number) => Array.from({ length: count }, () => ({}));
const post = { method: "POST" };
const at = (calls: readonly TestCall[], task: number) =>
  calls.filter(({ sent }) => sent[0] === task);

describe("a table", () => {
  it("is ignored if it is older, unless it is of another journal or of a rewound one", () => {
    const { balancer } = new World();
    expect(balancer.take(tableOf(9, []))).toBe(true);
    expect(balancer.take(tableOf(8, []))).toBe(false);
    expect(balancer.report().have).toBe(9);
    expect(balancer.take({ ...tableOf(5, []), rewound: true })).toBe(true);
    expect(balancer.take({ ...tableOf(2, []), journalId: "other" })).toBe(true);
    expect(balancer.report()).toMatchObject({ journalId: "other", have: 2 });
  });

  it("that drops a replica leaves its calls counted, and the last one's end is news", () => {
    const world = new World({ replicas: replicas(1) });
    const calls = world.many(2);
    world.table({ replicas: [{ task: 1 }] });
    expect(world.begin().sent).toEqual([1]);
    expect(world.balancer.report().calls).toEqual({ "1.0.1": 2, "1.1.1": 1 });
    const news = calls.map((one) => (world.answer(one), world.news));
    expect(news).toEqual([0, 1]);
    expect(world.balancer.report().calls).toEqual({ "1.1.1": 1 });
  });

  it("that drops a service fails the waiting calls, and the counters outlive it", () => {
    const world = new World({ replicas: replicas(1), version: { concurrency: 1 } });
    const [running, waiting] = [world.begin(), world.begin()];
    world.table();
    expect(waiting.error?.code).toBe("unknown_service");
    world.answer(running);
    world.table();
    world.table({ replicas: replicas(1) });
    expect(world.load?.outcomes).toEqual({ ok: 1, down: 1 });
  });
});

it("a report names the replicas at which a slow call has just made progress", () => {
  const world = new World({ replicas: replicas(1) });
  const { call } = world.begin();
  const seen = [0, 5_000].map((ms) => {
    world.clock.pass(ms);
    world.balancer.progressed(call);
    return world.balancer.report().progressing;
  });
  world.clock.pass(5_000);
  expect(seen).toEqual([undefined, ["1.0.1"]]);
  expect(world.balancer.report().progressing).toBeUndefined();
});

describe("the choice of a replica", () => {
  it("avoids one whose client has given up on it, until the timeout has passed", () => {
    const world = new World({ replicas: replicas(2) });
    const left = world.begin();
    world.balancer.end(left.call, "gone");
    const goesThere = () => {
      const one = world.begin();
      world.answer(one);
      return one.sent[0] === left.sent[0];
    };
    expect(Array.from({ length: 20 }, goesThere)).not.toContain(true);
    world.clock.pass(60_000);
    expect(Array.from({ length: 20 }, goesThere)).toContain(true);
  });

  it("keeps the replicas' numbers of calls close", () => {
    const world = new World({ replicas: replicas(10) });
    world.many(500);
    expect(Math.max(...Object.values(world.balancer.report().calls))).toBeLessThanOrEqual(53);
  });

  it("avoids one that fails fast, until its errors are old", () => {
    const world = new World({ replicas: replicas(2) });
    const round = () =>
      Array.from({ length: 100 }, () => {
        const one = world.begin();
        world.answer(one, one.sent[0] === 0 ? 500 : 200);
        return one;
      });
    expect(at(round(), 0)).toHaveLength(1);
    world.clock.pass(2_000);
    expect(at(round(), 0)).toHaveLength(1);
  });

  it("takes a sick one only if none is ready, and a silent one last", () => {
    const others = [{ state: "silent" }, { state: "sick" }] as const;
    const world = new World({ replicas: [...others, {}], version: { concurrency: 1 } });
    expect(world.many(2, post).map(({ sent }) => sent)).toEqual([[2], []]);
    world.table({ replicas: others });
    expect(at(world.many(5, post), 1)).toHaveLength(5);
    world.table({ replicas: others.slice(0, 1) });
    expect(world.begin().sent).toEqual([0]);
  });

  it("calls a function only at versions that have it, and lets other calls overtake it", () => {
    const [old, added] = [
      { name: "old", repeatable: false },
      { name: "new", repeatable: false },
    ];
    const versions = [
      versionOf({ number: 2, concurrency: 1, functions: [old, added] }),
      versionOf({ concurrency: 1, functions: [old] }),
    ];
    const world = new World({ versions, replicas: [{}, { version: 2 }] });
    expect(world.many(2, { fn: "new" }).map(({ sent }) => sent)).toEqual([[1], []]);
    const [first, second] = [world.begin({ fn: "old" }), world.begin({ fn: "old" })];
    world.answer(first);
    expect(second.sent).toEqual([0]);
  });

  it("counts WebSockets, although they take no room", () => {
    const world = new World({ replicas: replicas(1), version: { concurrency: 1 } });
    for (let n = 0; n < 6; n++) world.balancer.answered(world.begin().call, 101);
    expect(world.load).toMatchObject({ calls: 0, sockets: 6 });
    world.table({ replicas: replicas(2) });
    expect(at(world.many(6), 1)).toHaveLength(6);
  });
});

describe("the wait queue", () => {
  it("gives replicas to calls in order, and skips one whose client has gone", () => {
    const world = new World({ replicas: replicas(1), version: { concurrency: 1 } });
    const [first, gone, second, third] = [
      world.begin(),
      world.begin(),
      world.begin(),
      world.begin(),
    ];
    world.balancer.end(gone.call, "gone");
    world.answer(first);
    expect([gone.sent, second.sent, third.sent]).toEqual([[], [0], []]);
  });

  it("takes 1,000 calls for 10 s each, and says what would help", () => {
    const world = new World({ replicas: replicas(10) });
    const last = world.many(2_000).at(-1);
    expect(world.begin().error).toMatchObject({
      code: "service_full",
      message: "All 10 replicas of web are handling 100 calls each, and 1,000 more are waiting.",
      hint: expect.stringContaining("skein service set web --replicas 1..20"),
    });
    world.clock.pass(9_900);
    expect(last?.error).toBeUndefined();
    world.clock.pass(200);
    expect(last?.error?.code).toBe("service_full");
    expect(world.load).toMatchObject({ calls: 1_000, waiting: 0, outcomes: { full: 1_001 } });
  });

  it("holds calls while a service wakes, and gives them their 10 s after that", () => {
    const version = { concurrency: 1, startMs: 180_000 };
    const world = new World({ replicas: [], wakes: true, version });
    const [first, second] = [world.begin(), world.begin()];
    expect(world.news).toBe(1);
    world.clock.pass(90_000);
    world.table({ replicas: replicas(1), version });
    world.clock.pass(5_000);
    world.answer(first);
    expect(second.sent).toEqual([0]);
  });

  it("does not hold a call for ever while a replica keeps failing to start", () => {
    const world = new World({ replicas: [], wakes: true });
    const one = world.begin();
    for (let n = 0; n < 20; n++) {
      world.table({ replicas: [], wakes: n % 2 === 0 });
      world.clock.pass(1_000);
    }
    expect(one.error?.code).toBe("service_down");
  });

  it("tells only insiders why a service is down", () => {
    const world = new World({ replicas: [], why: "It ended with `bad password hunter2`." });
    const calls = [world.begin(), world.begin({ isInsider: false })];
    world.clock.pass(10_100);
    expect(calls.map(({ error }) => `${error?.code}: ${error?.message}`)).toEqual([
      "service_down: It ended with `bad password hunter2`.",
      "service_down: web has no replica that can accept this call.",
    ]);
  });
});

describe("a call that fails", () => {
  it.each(["unreached", "refused"] as const)("goes on if it was %s, even as a POST", (kind) => {
    const world = new World({ replicas: replicas(3) });
    const one = world.begin(post);
    for (let n = 0; n < 3; n++) world.fail(one, kind);
    expect(one.sent.toSorted((a, b) => a - b)).toEqual([0, 1, 2]);
    world.clock.pass(100);
    expect(one.sent).toHaveLength(4);
  });

  it("because other gateways fill its replica does not make the whole wait queue try at once", () => {
    const world = new World({ replicas: replicas(1) });
    const refused = world.begin();
    world.fail(refused, "refused");
    const later = Array.from({ length: 10 }, () => world.begin());
    expect(at(later, 0)).toEqual([]);
    world.clock.pass(100);
    expect(at(later, 0).length).toBeGreaterThan(0);
  });

  it.each([
    ["a GET", {}, true, undefined],
    ["a POST with a key", { ...post, hasIdempotencyKey: true }, true, undefined],
    ["a repeatable function", { ...post, fn: "safe" }, true, undefined],
    ["a POST", post, true, /^web\/\d exited while handling this POST. It may have been executed/],
    ["another function", { ...post, fn: "unsafe" }, true, /this call to unsafe. It may have/],
    ["a large PUT", { method: "PUT" }, false, /larger than 64 KiB/],
  ])("is sent again after a break only if it may be: %s", (_, request, hasBody, message) => {
    const functions = ["safe", "unsafe"].map((name) => ({ name, repeatable: name === "safe" }));
    const world = new World({ replicas: replicas(2), version: { functions } });
    const one = world.begin(request, hasBody);
    world.fail(one, "broken");
    expect(one.sent).toHaveLength(message ? 1 : 2);
    expect(one.error?.message).toEqual(message && expect.stringMatching(message));
  });

  it("is sent again only once, and to another worker", () => {
    const shared = Array.from({ length: 9 }, () => ({ worker: "a" }));
    const world = new World({ replicas: shared });
    const one = world.begin();
    world.table({ replicas: [...shared, { worker: "b" }] });
    world.fail(one, "broken");
    world.fail(one, "broken");
    expect([one.sent.slice(1), one.error?.code]).toEqual([[9], "call_broken"]);
  });

  it("is sent again with all the others that a dying replica had", () => {
    const world = new World({ replicas: replicas(2), version: { concurrency: 1_000 } });
    const lost = at(world.many(800), 0);
    for (const one of lost) world.fail(one, "broken");
    expect(lost.map(({ sent }) => sent)).toEqual(lost.map(() => [0, 1]));
  });

  it("is sent again at a rate of one in ten if all calls break", () => {
    const world = new World({ replicas: replicas(2) });
    let resent = 0;
    for (let n = 0; n < 1_000; n++) {
      const one = world.begin();
      world.fail(one, "broken");
      resent += one.sent.length - 1;
      world.answer(one);
    }
    expect(resent).toBeGreaterThanOrEqual(100);
    expect(resent).toBeLessThanOrEqual(112);
  });

  it("is not sent again after a timeout, which a response that has begun does not have", () => {
    const world = new World({ replicas: replicas(1), version: { timeoutMs: 2_000 } });
    const [late, stream] = [world.begin(), world.begin()];
    world.balancer.answered(stream.call, 200);
    world.clock.pass(3_600_000);
    expect([late.sent, late.error?.message]).toEqual([
      [0],
      "web/0 did not start responding within 2 s.",
    ]);
    expect(stream.error).toBeUndefined();
  });

  it("does not time out because the gateway itself was paused", () => {
    const world = new World({ replicas: replicas(1), version: { timeoutMs: 2_000 } });
    const [answered, late] = [world.begin(), world.begin()];
    world.clock.stall(10_000);
    world.clock.pass(0);
    world.answer(answered);
    world.clock.pass(100);
    expect([answered.error, late.error?.code]).toEqual([undefined, "call_timeout"]);
  });
});

describe("a replica that falls silent", () => {
  it("gives up all its repeatable calls that have no response, once another is ready", () => {
    const version = { concurrency: 500 };
    const world = new World({ replicas: replicas(1), version });
    const [stuck, unsafe, begun] = [world.many(300), world.begin(post), world.begin()];
    world.balancer.answered(begun.call, 200);
    world.table({ replicas: [{ state: "silent" }], version });
    expect(stuck[0]?.recalls).toBe(0);
    world.table({ replicas: [{ task: 1 }], version });
    for (const one of stuck) expect([one.recalls, one.sent]).toEqual([1, [0, 1]]);
    expect([unsafe.recalls, begun.recalls]).toEqual([0, 0]);
  });

  it("costs a call its one resend", () => {
    const world = new World({ replicas: replicas(1) });
    const one = world.begin();
    world.table({ replicas: [{ state: "silent" }, { task: 1 }] });
    world.table({ replicas: [{ task: 1, state: "silent" }, { task: 2 }] });
    world.fail(one, "broken");
    expect([one.sent, one.call.state]).toEqual([[0, 1], "ended"]);
  });
});

describe("the breaker", () => {
  it("leaves a replica alone after three failures, for twice as long each time up to 30 s", () => {
    const world = new World({ replicas: replicas(1), wakes: true, version: { startMs: 200_000 } });
    const calls = world.many(20);
    for (const one of calls) world.fail(one, "unreached");
    const pauses: number[] = [];
    for (let waitedMs = 50; pauses.length < 7; waitedMs += 50) {
      world.clock.pass(50);
      const [trial, ...others] = calls.filter(({ call }) => call.state === "sent");
      expect(others).toEqual([]);
      if (!trial) continue;
      pauses.push(waitedMs / 1_000);
      waitedMs = 0;
      if (pauses.length < 7) world.fail(trial, "unreached");
      else world.answer(trial);
    }
    expect(pauses).toEqual([1, 2, 4, 8, 16, 30, 30]);
    expect(world.load).toMatchObject({ calls: 19, waiting: 0 });
  });
});

describe("the counters", () => {
  it("add up the time of calls, and sort responses into buckets", () => {
    const world = new World({ replicas: replicas(1), version: { concurrency: 1 } });
    const [first, second] = [world.begin(), world.begin()];
    world.clock.pass(5);
    world.answer(first);
    world.clock.pass(15);
    world.answer(second, 503);
    expect(world.load).toMatchObject({ busyMs: 25, sumMs: 25, outcomes: { ok: 1, error: 1 } });
    expect(world.load?.buckets.slice(3, 8)).toEqual([0, 1, 0, 1, 0]);
  });

  it("stay true through any history, and every call ends", async () => {
    const step = fc.tuple(fc.nat(11), fc.nat(1_000));
    await fc.assert(fc.property(fc.array(step, { minLength: 200, maxLength: 400 }), playHistory), {
      numRuns: 30,
    });
  });
});

function playHistory(steps: readonly (readonly [number, number])[]): void {
  const states = ["ready", "ready", "sick", "silent"] as const;
  const shapeOf = (bits: number): ServiceShape => ({
    replicas: [0, 1, 2]
      .filter((task) => bits & (1 << task))
      .map((task) => ({ task, state: states[(bits >> (3 + 2 * task)) % 4] ?? "ready" })),
    version: { concurrency: 2 },
  });
  const world = new World(shapeOf(7));
  const calls: TestCall[] = [world.begin()];
  const open = () => calls.filter(({ call }) => call.state !== "ended");
  for (const [kind, n] of steps) {
    const one = open()[n % open().length];
    const isListed = world.balancer.directory?.hasService("web");
    if (kind < 4 && isListed) calls.push(world.begin(n % 2 === 0 ? post : {}));
    else if (kind === 4) world.table(...(n % 20 === 0 ? [] : [shapeOf(n)]));
    else if (kind === 5) world.clock.pass(n);
    else if (!one) continue;
    else if (kind === 6) world.balancer.end(one.call, "gone");
    else if (kind === 7 && one.call.state === "sent") world.answer(one);
    else world.fail(one, kind === 8 ? "broken" : kind === 9 ? "refused" : "unreached");
    const held = Object.values(world.balancer.report().calls);
    const sent = open().filter(({ call }) => call.state === "sent").length;
    expect(Math.max(0, ...held)).toBeLessThanOrEqual(2);
    expect(held.reduce((sum, count) => sum + count, 0)).toBe(sent);
    expect([world.load?.calls, world.load?.waiting]).toEqual([sent, open().length - sent]);
  }
  world.clock.pass(200_000);
  expect(open()).toEqual([]);
  const ended = Object.values(world.load?.outcomes ?? {});
  expect(ended.reduce((sum, count) => sum + count, 0)).toBe(calls.length);
}
