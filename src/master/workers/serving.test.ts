import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import { present } from "../../core/invariants.ts";
import type { WorkerPort } from "../../protocol/messages.ts";
import { ApiWorld } from "../api/api-world.fixture.ts";
import { addWorker, end, patch, replicas, server } from "../api/services/service-world.fixture.ts";
import type { Endpoint } from "../blobs/blob-ports.ts";
import { describeJob } from "./orders.ts";
import { ServingReplicas } from "./serving.ts";
import type { SessionsPorts, WorkerSession } from "./session-ports.ts";

let world: ApiWorld;
let clock: HandClock;
let serving: ServingReplicas;
let session: WorkerSession;
let probes: ((found: Endpoint | Error) => void)[];
let requests: number;

const replica = () => present(replicas(world)[0], "the replica");
const key = () => ({ job: replica().job.number, task: 0, attempt: replica().attempt });
const local = "127.0.0.1:20000";

beforeEach(async () => {
  world = await ApiWorld.open();
  const worker = await addWorker(world);
  await patch(world, "web", { ...server, env: { A: "1", B: "2" } });
  await vi.waitUntil(() => replicas(world)[0]?.state === "starting", 30_000);
  [clock, probes, requests] = [new HandClock(0), [], 0];
  const { loop } = world.master;
  const request: typeof loop.request = (...all) => {
    requests++;
    loop.request(...all);
  };
  const probe: SessionsPorts["probe"] = (_, done) => void probes.push(done);
  const counted = { peek: loop.peek.bind(loop), request };
  serving = new ServingReplicas({ clock, log: silentLog, loop: counted, probe }, () => true);
  const connection = { remote: "10.0.0.7:5", send: () => {}, close: () => {} };
  const { incarnation = "" } = replica().worker?.info ?? {};
  session = {
    connection,
    token: undefined,
    hello: null,
    worker,
    incarnation,
    phase: "active",
    early: [],
    heardAt: 0,
  };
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
  const { serves, unopened } = describeJob(replica().job, (name) =>
    name === "A" ? "1" : undefined,
  );
  expect([serves?.env, unopened]).toEqual([{ A: "1" }, ["B"]]);
});
