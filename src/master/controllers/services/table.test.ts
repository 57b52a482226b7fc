import { describe, expect, test } from "vitest";
import { endReasons } from "../../../protocol/model.ts";
import { tableSchema } from "../../../protocol/services/gateway-views.ts";
import { Leader } from "./services.fixture.ts";

function serving(count = 1) {
  const leader = new Leader();
  const worker = leader.worker("w1");
  leader.deploy({ replicas: { min: count, max: count }, routes: [{ host: "", path: "/" }] });
  const gateway = leader.gateway();
  const web = () => gateway.catchUp().services[0];
  const states = () => web()?.replicas.map(({ state }) => state);
  return { leader, worker, gateway, web, states };
}

test("a table has each service's routes, versions and replicas, and the way to their workers", () => {
  const { leader, gateway } = serving();
  expect(tableSchema.parse(gateway.catchUp())).toEqual({
    journalId: "test",
    index: leader.cluster.state.index,
    key: "the key",
    services: [
      {
        name: "web",
        routes: [{ host: "", path: "/" }],
        versions: [
          { number: 1, concurrency: 100, timeoutMs: 60_000, startMs: 60_000, functions: [] },
        ],
        replicas: [
          {
            id: "1.0.1",
            task: 0,
            version: 1,
            state: "ready",
            worker: "w1",
            local: "127.0.0.1:9000",
          },
        ],
        replicasMax: 1,
        wakes: false,
        why: "",
      },
    ],
    workers: [
      {
        id: "w1",
        network: "net of w1",
        via: "https://w1:7421",
        pin: "pin",
        grant: "g1 may call w1",
      },
    ],
  });
});

test("jobs, and workers without replicas, make no new table", () => {
  const { leader, worker, gateway } = serving();
  const { index } = gateway.catchUp();
  const job = leader.batch(() => leader.cluster.submit());
  leader.batch(() => leader.cluster.report(worker, job, [{ task: 0 }]));
  const idle = leader.worker("w2");
  leader.batch(() => leader.cluster.lose(idle));
  expect(leader.cluster.state.index).toBe(index + 4);
  expect(gateway.heartbeat()).toEqual({ ok: true, table: null });
});

test("a replica is listed as sick while it is, and no longer once it leaves", () => {
  const { leader, states } = serving(2);
  leader.say(leader.replicas()[0] ?? expect.unreachable(), "sick");
  expect(states()).toEqual(["sick", "ready"]);
  leader.set({ replicas: { min: 1, max: 1 } });
  expect(states()).toEqual(["ready"]);
});

test("the replicas of a silent or lost worker are the last resort, until others are ready", () => {
  const { leader, worker, states, web } = serving();
  const news = { kind: "workerNews", worker, incarnation: "w1-1" } as const;
  leader.ask({ ...news, news: "silent" });
  expect(states()).toEqual(["silent"]);
  leader.ask({ ...news, news: "heard" });
  expect(states()).toEqual(["ready"]);
  const how = { reason: "it was silent", gone: false, silent: true, started: [] };
  leader.ask({ ...news, kind: "loseWorker", ...how });
  expect(leader.cluster.workerOf(worker).state).toBe("lost");
  leader.worker("w2");
  expect(web()?.replicas).toMatchObject([{ state: "silent", worker: "w1" }]);
  leader.say(leader.replicas()[0] ?? expect.unreachable(), "ready");
  expect(web()?.replicas).toMatchObject([{ state: "ready", worker: "w2" }]);
});

test.for([
  ["cordon, silence", "silent"],
  ["silence, cordon", "silent"],
  ["cordon, silence, uncordon", "silent"],
  ["cordon, silence, ping", "ready"],
  ["cordon, silence, registration", "ready"],
  ["cordon, silence, uncordon, ping, cordon", "ready"],
] as const)("after its worker's %s, a replica is listed as %s", ([story, expected]) => {
  const { leader, worker, states } = serving();
  const drain = { kind: "drain", worker, exit: false, deadlineMs: 0 } as const;
  const news = { kind: "workerNews", worker, incarnation: "w1-1" } as const;
  for (const event of story.split(", ")) {
    if (event.endsWith("cordon")) leader.ask({ ...drain, undo: event === "uncordon" });
    else if (event === "registration") leader.worker("w1");
    else leader.ask({ ...news, news: event === "ping" ? "heard" : "silent" });
  }
  expect(states()).toEqual([expected]);
});

test("a service that is being removed is not in the table", () => {
  const { leader, web } = serving();
  leader.ask({ kind: "removeService", name: "web", by: "ana", anyOwner: true, key: null });
  expect(web()).toBeUndefined();
});

describe("calls may wait for a start", () => {
  test("while the service sleeps and wakes up, but not if it may have no replica", () => {
    const { leader, web } = serving();
    leader.set({ replicas: { min: 0, max: 0 } });
    expect(web()).toMatchObject({ wakes: false, why: expect.stringContaining("set to 0") });
    leader.set({ replicas: { min: 0, max: 2 } });
    expect(web()).toMatchObject({ wakes: true, replicas: [] });
    leader.ask({ kind: "scaleService", name: "web", wanted: 1, why: "" });
    expect(web()).toMatchObject({ wakes: true, replicas: [] });
  });

  test("while the old version stops first", () => {
    const { leader, web } = serving();
    leader.set({ stopFirst: true });
    expect(web()).toMatchObject({ wakes: true, replicas: [] });
  });

  test("while a replica starts again, but not during the delay after further ends", () => {
    const { leader, worker, web } = serving();
    const { job } = leader.replicas()[0] ?? expect.unreachable();
    const crash = () =>
      leader.batch(() =>
        leader.cluster.report(worker, job, [{ task: 0, code: endReasons.crashed.code }]),
      );
    crash();
    expect(web()).toMatchObject({ wakes: true, replicas: [] });
    crash();
    expect(web()).toMatchObject({ wakes: false, why: expect.stringContaining("exited 2 times") });
  });
});
