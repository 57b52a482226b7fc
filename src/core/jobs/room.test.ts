import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import type { LimitDeclaration } from "../../protocol/model/call-limits.ts";
import { lines, masterWithRoom, plainSpec } from "../cluster.fixture.ts";
import { FlowCluster, needs } from "../flows/flows.fixture.ts";
import { bytesOfState, bytesPerWaitingJob, growthBy, memoryUse, shareOf } from "../footprint.ts";
import { holdsStarts } from "../memory-limits.ts";
import type { Refusal } from "../refusal.ts";
import type { Job } from "../state.ts";

const room = 1_000_000;

/** Its only place is taken by a job of the task "campaign". */
function running(spec: Partial<JobSpec> = {}, amounts?: Record<string, number>) {
  const cluster = new FlowCluster();
  cluster.memory = [masterWithRoom(room)];
  cluster.join("w", amounts);
  const sender = cluster.submit({ spec: { task: "campaign", ...spec } });
  return {
    cluster,
    sender,
    share: () => shareOf(memoryUse(cluster.state, cluster.memory)),
    resize: (bytes: number) =>
      (cluster.state.bytes += Math.floor(bytes) - bytesOfState(cluster.state)),
    submit: (own: Partial<JobSpec>) => cluster.trySubmit({ spec: own }),
    enqueue: (own: Partial<JobSpec>) =>
      cluster.tryChild(sender, { spec: own, outlive: true, waits: false }),
  };
}

/** Repeats a request until it is refused. */
function fill(next: (n: number) => { readonly ok: true } | Refusal) {
  for (let accepted = 0; accepted < 10_000; accepted++) {
    const answer = next(accepted);
    if (!answer.ok) return { accepted, code: answer.code };
  }
  throw new Error("nothing was refused");
}

describe("a queue with a small backlog", () => {
  test.each(["submit", "enqueue"] as const)("accepts jobs after another is filled by %s", (how) => {
    const world = running();
    fill(() => world[how]({ queue: "bulk" }));
    expect(world.share()).toBeCloseTo(how === "submit" ? 1 : limits.followUpShare, 2);
    const before = world.share();
    expect(world.submit({ queue: "mail", delayMs: 60_000 }).ok).toBe(true);
    const { accepted, code } = fill(() => world.submit({ queue: "mail" }));
    expect([accepted > 10, code]).toEqual([true, "overloaded"]);
    expect(world.share() - before).toBeLessThan(2 * limits.smallBacklogShare);
    expect(world.submit({ queue: "billing" }).ok).toBe(true);
    expect(world.submit({ queue: "bulk" }).ok).toBe(false);
  });

  test("accepts the jobs of tasks even when new ones have used up their reserve", () => {
    const { submit, enqueue } = running();
    fill((n) => submit({ queue: `q${n}` }));
    expect(enqueue({ queue: "mail" }).ok).toBe(true);
  });
});

test("a task may continue itself in a backlog that other tasks must wait for", () => {
  const { enqueue, share } = running();
  expect(fill(() => enqueue({ task: "mail" })).code).toBe("overloaded");
  expect(share()).toBeCloseTo(limits.followUpShare, 2);
  expect(fill(() => enqueue({ task: "campaign" })).code).toBe("overloaded");
  expect(share()).toBeCloseTo(limits.finishingShare, 2);
});

test("a parent waits for its ready children, and is rejected only if waiting cannot make room", () => {
  const { cluster, sender, share } = running();
  const child = (task: string) => (n: number) =>
    cluster.tryChild(sender, { spec: { task }, tasks: 200, body: `${task}${n}`, waits: false });
  expect(fill(child("render")).code).toBe("overloaded");
  expect(share()).toBeCloseTo(limits.finishingShare, 1);
  expect(fill(child("campaign")).code).toBe("too_large");
  expect(share()).toBeCloseTo(limits.acceptedShare, 1);
});

test("the next stage has room even after hooks or parents have used their share", () => {
  const { cluster, sender, enqueue } = running();
  fill((n) => cluster.tryChild(sender, { spec: { task: "render" }, body: `${n}`, waits: false }));
  expect(enqueue({ task: "mail" }).ok).toBe(true);
});

test("of two tasks that feed each other's large backlogs, one may exceed the share of a fan-out", () => {
  const { cluster, submit, enqueue } = running({ task: "ping", queue: "a" });
  cluster.join("w2");
  const pong = cluster.submit({ spec: { task: "pong", queue: "b" } });
  fill((n) => submit(n % 2 ? { task: "ping", queue: "a" } : { task: "pong", queue: "b" }));
  expect(fill(() => enqueue({ task: "pong", queue: "b" })).code).toBe("overloaded");
  const back = { spec: { task: "ping", queue: "a" }, outlive: true, waits: false };
  expect(cluster.tryChild(pong, back).ok).toBe(true);
});

describe("a full queue", () => {
  const key = { concurrency: { key: "acme", limit: 1 } };
  const ordered = { concurrency: { key: "acme", limit: 1, hold: true } } as const;
  const gpu = needs({ gpu: 1_000 });
  const limited = (limit: LimitDeclaration) => ({ uses: [{ limit }] });
  const [db, api] = [
    limited({ name: "db", concurrency: 1 }),
    limited({ name: "api", rate: { count: 1, perMs: 60_000 } }),
  ];
  const [mail, other] = [{ task: "mail" }, { task: "other", queue: "mail" }];

  /** Its queue `to` is full of one job. */
  function full(own: Partial<JobSpec>, queued: (sender: Job) => Partial<JobSpec>) {
    const world = running(own, { cpu: 1_000, gpu: 1_000 });
    const { queue } = world.cluster.submit({ spec: queued(world.sender) }).spec;
    world.cluster.setQueue({ queuedMax: 1 }, false, queue);
    return { ...world, to: queue };
  }

  test.each<[string, Partial<JobSpec>, Partial<JobSpec>]>([
    ["another queue", {}, other],
    ["its own queue, if that is full of the new job's task", {}, mail],
    ["jobs with another key", key, { ...other, concurrency: { key: "zeta", limit: 1 } }],
  ])("makes a task wait for %s", (_, own, queued) => {
    const { enqueue, to } = full(own, () => queued);
    expect(enqueue({ ...mail, queue: to })).toMatchObject({ code: "queue_full" });
  });

  test.each<[string, Partial<JobSpec>, (sender: Job) => Partial<JobSpec>]>([
    ["are like it", {}, () => ({ task: "campaign" })],
    ["need its key", key, () => ({ ...other, ...key })],
    ["need its ordered key", ordered, () => ({ ...other, ...ordered })],
    ["need its gpu", gpu, () => ({ ...other, ...gpu })],
    ["come after it", {}, ({ id }) => ({ ...other, after: [{ job: id, mode: "all" }] })],
  ])("makes no task wait for jobs that %s", (_, own, queued) => {
    const { submit, enqueue, to } = full(own, queued);
    expect(submit({ ...mail, queue: to })).toMatchObject({ code: "queue_full" });
    expect(enqueue({ ...mail, queue: to }).ok).toBe(true);
  });

  test.each([
    ["concurrency", db, { ok: true }],
    ["rate", api, { code: "queue_full" }],
  ])(
    "makes a task wait for jobs that need its limit, unless it holds them up: %s",
    (_, uses, answer) => {
      const { cluster, enqueue, to } = full(uses, () => ({ ...other, ...uses }));
      cluster.join("idle");
      expect(enqueue({ ...mail, queue: to })).toMatchObject(answer);
    },
  );

  test("makes no child wait for jobs that need its parent's key", () => {
    const { cluster, sender, to } = full(key, () => ({ ...other, ...key }));
    const child = cluster.child(sender, { spec: { task: "render" } });
    const job = { spec: { ...mail, queue: to }, outlive: true, waits: false };
    expect(cluster.tryChild(child, job).ok).toBe(true);
  });

  test("makes no task wait for jobs that come after one that is like it", () => {
    const { cluster, enqueue } = running();
    const { id } = cluster.submit({ spec: { task: "campaign" } });
    cluster.submit({ spec: { ...other, after: [{ job: id, mode: "all" }] } });
    cluster.setQueue({ queuedMax: 1 }, false, other.queue);
    expect(enqueue({ ...mail, queue: other.queue }).ok).toBe(true);
  });

  test("makes no task wait that cannot release its permit", () => {
    const { cluster, enqueue, to } = full({}, () => other);
    cluster.state.featureLevel = 11;
    expect(enqueue({ ...mail, queue: to }).ok).toBe(true);
  });

  test("lets the task through whose wait would close a cycle, for as long as the others wait", () => {
    const cluster = new FlowCluster();
    cluster.join("w", { cpu: 3_000 });
    const submit = (name: string) => cluster.submit({ spec: { task: name, queue: name } });
    const [a, b, c] = [submit("a"), submit("b"), submit("c")];
    for (const name of "abc") cluster.setQueue({ queuedMax: 1 }, false, submit(name).spec.queue);
    const feeds = (sender: Job, name: string) =>
      cluster.tryChild(sender, { spec: { task: name, queue: name }, outlive: true, waits: false })
        .ok;
    const round = () => [feeds(a, "b"), feeds(b, "c"), feeds(c, "a")];
    expect([...round(), ...round()]).toEqual([false, false, true, false, false, true]);
    cluster.wait(60_000);
    expect(feeds(c, "a")).toBe(false);
  });
});

describe("the exact limit", () => {
  type World = ReturnType<typeof running>;
  const growth = growthBy([lines(1)]);
  const overloaded = { code: "overloaded", retryAfter: 5 };
  const mib = 2 ** 20;

  /** Returns the answers to a request that exceeds `bytesMax` by a byte, and to one that just fits. */
  function around(world: World, bytesMax: number, request: (world: World) => object) {
    return [1, 0].map((excess) => {
      world.resize(bytesMax - growth.bytes + excess);
      return request(world);
    });
  }

  test.each([
    ["stateBytesMax", 65_536 * mib, limits.stateBytesMax],
    ["stateCopies", 512 * mib, (512 * mib - limits.masterReserveBytes) / limits.stateCopies],
    ["masterReserveBytes", limits.masterReserveBytes, limits.masterReserveBytes / 16],
  ])("of new jobs follows from %s", (_, bytes, bytesMax) => {
    const world = running();
    world.cluster.memory = [{ master: "m1", bytes, heapBytes: Infinity }];
    expect(around(world, bytesMax, () => world.submit({}))).toMatchObject([
      overloaded,
      { ok: true },
    ]);
  });

  test("of new jobs follows from stateHeapShare", () => {
    const world = running();
    world.cluster.memory = [{ master: "m1", bytes: 512 * mib, heapBytes: room }];
    const offHeap = world.cluster.state.footprint.offHeap + growth.offHeap;
    const answers = around(world, room * limits.stateHeapShare + offHeap, () => world.submit({}));
    expect(answers).toMatchObject([overloaded, { ok: true }]);
  });

  test.each<[keyof typeof limits, (world: World) => object, object]>([
    ["delayedShare", ({ submit }) => submit({ delayMs: 1 }), { ...overloaded, retryAfter: 60 }],
    ["followUpShare", ({ enqueue }) => enqueue({ task: "mail" }), overloaded],
    ["smallQueueShare", ({ submit }) => submit({ queue: "other" }), overloaded],
    ["finishingShare", ({ enqueue }) => enqueue({ task: "campaign" }), overloaded],
    [
      "acceptedShare",
      ({ cluster, sender }) =>
        cluster.tryChild(sender, { spec: { task: "campaign" }, waits: false }),
      { code: "too_large" },
    ],
  ])("of %s is enforced", (limit, request, refusal) => {
    const world = running();
    // These backlogs are not small.
    for (let n = 0; n < 60; n++) world.submit({ task: n % 2 ? "mail" : "campaign" });
    expect(around(world, room * limits[limit], request)).toMatchObject([refusal, { ok: true }]);
  });

  test("of a task's next stage is halfway between finishingShare and acceptedShare", () => {
    const bytesMax = (room * (limits.finishingShare + limits.acceptedShare)) / 2;
    const answers = around(running(), bytesMax, ({ enqueue }) => enqueue({ queue: "other" }));
    expect(answers).toMatchObject([overloaded, { ok: true }]);
  });

  test("of smallBacklogShare ends a queue's use of the reserve", () => {
    const { resize, submit } = running();
    resize(room);
    const small = Math.floor(
      (room * limits.smallBacklogShare) / (bytesPerWaitingJob + growth.bytes),
    );
    expect(fill(() => submit({ queue: "other" }))).toEqual({
      accepted: small + 1,
      code: "overloaded",
    });
  });

  test("of throttleShare holds first attempts back while many jobs back off", () => {
    const { cluster, sender, resize } = running();
    cluster.end(sender);
    const retry = { ...plainSpec.retry, attempts: 2 };
    for (let n = 0; n < 60; n++)
      cluster.end(cluster.submit({ spec: { retry } }), endReasons.error.code);
    const isHeld = (excess: number) => {
      resize(room * limits.throttleShare + excess);
      return holdsStarts(cluster);
    };
    expect([isHeld(0), isHeld(1)]).toEqual([false, true]);
  });
});
