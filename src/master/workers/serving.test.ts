import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import { present } from "../../core/invariants.ts";
import type { WorkerPort } from "../../protocol/messages.ts";
import { ApiWorld } from "../api/api-world.fixture.ts";
import { addWorker, end, patch, replicas, server } from "../api/services/service-world.fixture.ts";
import type { Endpoint } from "../data/blobs/blob-ports.ts";
import type { ReplicaWork } from "./busy-replicas.ts";
import { startMessages } from "./orders.fixture.ts";
import { describeKind } from "./orders.ts";
import { ServingReplicas } from "./serving.ts";
import type { SessionsPorts, WorkerSession } from "./session-ports.ts";

let world: ApiWorld;
let clock: HandClock;
let serving: ServingReplicas;
let session: WorkerSession;
let probes: ((found: Endpoint | Error) => void)[];
let requests: number;
let work: ReplicaWork;

const replica = () => present(replicas(world)[0], "the replica");
const key = () => ({ job: replica().job.number, task: 0, attempt: replica().attempt });
const local = "127.0.0.1:20000";

beforeEach(async () => {
  world = await ApiWorld.open();
  const worker = await addWorker(world);
  await patch(world, "web", {
    ...server,
    env: { A: "1", B: "2" },
    routes: ["/", "a.test", "a.test/b"],
  });
  await vi.waitUntil(() => replicas(world)[0]?.state === "starting", 30_000);
  [clock, probes, requests] = [new HandClock(0), [], 0];
  const { loop } = world.master;
  const request: typeof loop.request = (...all) => {
    requests++;
    loop.request(...all);
  };
  const probe: SessionsPorts["probe"] = (_, done) => void probes.push(done);
  const counted = { peek: loop.peek.bind(loop), request };
  const ports = { clock, log: silentLog, loop: counted, probe, workAt: () => work };
  serving = new ServingReplicas(ports, () => true);
  const connection = { remote: "10.0.0.7:5", send: () => {}, close: () => {} };
  const { incarnation = "" } = replica().worker?.info ?? {};
  session = {
    connection,
    token: undefined,
    hello: null,
    worker,
    incarnation,
    phase: "active",
  } as unknown as WorkerSession; // The checks read no other fields.
});
afterEach(() => world[Symbol.asyncDispose]());

function say(state: "ready" | "sick", port: WorkerPort = { port: 7421, pin: "p" }): void {
  serving.take(session, {
    kind: "serving",
    port,
    replicas: [{ ...key(), state, local, functions: [] }],
  });
}

async function recorded(state: string, via: string, pin: string): Promise<void> {
  const expected = { state, place: { local, via, pin } };
  await vi.waitFor(() => expect(replica().record).toMatchObject(expected), 30_000);
}

test("a replica is ready once its worker's port is checked, and the core hears only what differs", async () => {
  say("ready");
  expect(requests).toBe(0);
  probes[0]?.({ address: "https://10.0.0.7:7421" });
  await recorded("ready", "https://10.0.0.7:7421", "p");
  say("ready");
  clock.pass(60_000);
  expect([requests, probes.length]).toEqual([1, 1]);
  say("sick");
  await recorded("sick", "https://10.0.0.7:7421", "p");
  say("sick", { port: 7422, pin: "q" });
  probes[1]?.({ address: "https://10.0.0.7:7422" });
  await recorded("sick", "https://10.0.0.7:7422", "q");
});

test("a port that does not answer delays a replica only briefly, and is checked again", async () => {
  say("ready");
  clock.pass(2_000);
  await recorded("ready", "", "");
  probes[0]?.(new Error("no answer"));
  clock.pass(1_000);
  probes[1]?.({ address: "https://10.0.0.7:7421" });
  await recorded("ready", "https://10.0.0.7:7421", "p");
});

test("a new leader that cannot reach the port keeps the way that is known", async () => {
  say("ready");
  probes[0]?.({ address: "https://10.0.0.7:7421" });
  await recorded("ready", "https://10.0.0.7:7421", "p");
  serving.forget(session);
  say("sick");
  probes[1]?.(new Error("no answer"));
  await recorded("sick", "https://10.0.0.7:7421", "p");
});

describe("a replica whose checks get no answer", () => {
  const timeoutMs = 60_000;

  async function becomesLate(hasCalls: boolean): Promise<void> {
    const said = { ...key(), local, functions: [] };
    serving.take(session, { kind: "serving", replicas: [{ ...said, state: "ready" }] });
    await recorded("ready", "", "");
    work = { hasCalls, isProgressing: false };
    serving.take(session, { kind: "serving", replicas: [{ ...said, state: "sick", late: true }] });
  }

  /** Requests are decided in order, so the answer to a later one shows that the earlier ones are. */
  async function stateAfter(ms: number): Promise<string> {
    clock.pass(ms);
    await new Promise((done) =>
      world.master.loop.request({ kind: "replicasIdle", replicas: [] }, 1, done),
    );
    return replica().state;
  }

  test("is sick at once if it has no call, and a later call does not heal it", async () => {
    await becomesLate(false);
    expect(await stateAfter(0)).toBe("sick");
    work = { hasCalls: true, isProgressing: true };
    serving.forget(session);
    const replicas = [{ ...key(), local, functions: [], state: "sick", late: true } as const];
    serving.take(session, { kind: "serving", replicas });
    expect(await stateAfter(5_000)).toBe("sick");
  });

  test("stays ready for the timeout if it has a call, and no longer although calls keep coming", async () => {
    await becomesLate(true);
    expect(await stateAfter(timeoutMs - 1_000)).toBe("ready");
    expect(await stateAfter(1_000)).toBe("sick");
  });

  test("stays ready for as long as slow calls make progress", async () => {
    await becomesLate(true);
    work = { hasCalls: true, isProgressing: true };
    expect(await stateAfter(3 * timeoutMs)).toBe("ready");
    work = { hasCalls: true, isProgressing: false };
    expect(await stateAfter(timeoutMs)).toBe("sick");
  });
});

test("an order names the hosts of the routes", () => {
  const range = { job: key().job, first: 0, count: 1, attempt: 1, fence: 1 };
  const [order] = world.master.loop.peek((state) => startMessages(state, [range]));
  expect(order?.jobs[0]?.hosts).toEqual(["a.test"]);
});

test("the cores of a replica count only from its own worker, while fresh, and for that attempt", async () => {
  const load = { ...key(), cpu: 1_500 };
  serving.takeLoads(session.worker + 1, [load]);
  expect(serving.coresOf(load.job, 0)).toBeUndefined();
  serving.takeLoads(session.worker, [load]);
  expect(serving.coresOf(load.job, 0)).toBe(1.5);
  clock.pass(6_000);
  expect(serving.coresOf(load.job, 0)).toBeUndefined();
  serving.takeLoads(session.worker, [load]);
  await end(world, "starting");
  expect(serving.coresOf(load.job, 0)).toBeUndefined();
});

test("an order has the values that could be opened, and the names of the others", () => {
  const { serves, unopened } = describeKind(replica().job, (name) =>
    name === "A" ? "1" : undefined,
  );
  expect([serves?.env, unopened]).toEqual([{ A: "1" }, ["B"]]);
});
