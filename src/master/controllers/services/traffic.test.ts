import { expect, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import type { ServiceLoad } from "../../../protocol/services/gateway-views.ts";
import { Leader, load } from "./services.fixture.ts";

const web = (more: Partial<ServiceLoad>) => ({ services: { web: load(more) } });

function serving() {
  const leader = new Leader();
  leader.worker("w1");
  leader.deploy();
  const gateway = leader.gateway();
  gateway.catchUp();
  const { clock, services } = leader;
  return { leader, gateway, clock, services, traffic: leader.term.traffic };
}

test("the load is the average number of calls between heartbeats, summed over the live gateways", () => {
  const { leader, gateway, clock, services } = serving();
  const second = leader.gateway("g2");
  second.catchUp();
  clock.pass(1_000);
  gateway.heartbeat(web({ busyMs: 3_000, waiting: 1, sockets: 2 }));
  second.heartbeat(web({ busyMs: 500, sockets: 1 }));
  expect(services.loadOf("web")).toEqual({ calls: 3.5, waiting: 1, sockets: 3, lastCallAt: 1_000 });
  clock.pass(limits.gatewaySilentMs);
  second.heartbeat(web({ busyMs: 500 }));
  expect(services.loadOf("web")).toEqual({ calls: 0, waiting: 0, sockets: 0, lastCallAt: 1_000 });
});

test("heartbeats in quick succession, and one that was delayed, do not look like bursts", () => {
  const { leader, clock, services } = serving();
  const gateway = leader.gateway("g2");
  const heartbeatAfter = (ms: number, uptimeMs: number) => {
    clock.pass(ms);
    gateway.heartbeat({ ...web({ calls: 4, busyMs: 4 * uptimeMs }), uptimeMs });
    return services.loadOf("web").calls;
  };
  const loads = [
    heartbeatAfter(0, 7_000),
    heartbeatAfter(2_500, 8_000),
    heartbeatAfter(600, 10_100),
  ];
  expect([...loads, heartbeatAfter(0, 10_100)]).toEqual([4, 4, 4, 4]);
});

test("a call that began and ended between two heartbeats keeps a service awake", () => {
  const { gateway, clock, services } = serving();
  clock.pass(1_000);
  gateway.heartbeat(web({ outcomes: { ok: 1 } }));
  clock.pass(1_000);
  gateway.heartbeat(web({ outcomes: { ok: 1 } }));
  expect(services.loadOf("web").lastCallAt).toBe(1_000);
});

test("a new leader takes the start of its term for the last call", () => {
  const { leader, clock, services } = serving();
  clock.pass(500_000);
  leader.elect();
  clock.pass(1_000);
  expect(services.loadOf("web").lastCallAt).toBe(500_000);
});

test("a call that waits is announced by its own heartbeat", () => {
  const { leader, gateway } = serving();
  gateway.heartbeat(web({ calls: 5 }));
  expect(leader.waiting).toEqual([]);
  gateway.heartbeat(web({ waiting: 1 }));
  expect(leader.waiting).toEqual(["web"]);
});

test("each call is counted once, whether heartbeats are lost, repeated or late, or counters begin anew", () => {
  const { leader, gateway, traffic } = serving();
  const ok = (count: number, n: number) => ({ ...web({ outcomes: { ok: count } }), n });
  for (const heartbeat of [ok(5, 10), ok(5, 10), ok(20, 13), ok(9, 11), ok(2, 14)])
    gateway.heartbeat(heartbeat);
  // An earlier leader has counted what this gateway says first.
  const known = leader.gateway("g2");
  for (const heartbeat of [ok(1_000, 50), ok(1_001, 51)]) known.heartbeat(heartbeat);
  expect(traffic.totals()).toMatchObject([["web", { outcomes: { ok: 23 } }]]);
});

test("rates and percentiles are of the last ten seconds, and the series has the last quarter of an hour", () => {
  const { gateway, clock, traffic } = serving();
  for (let second = 1; second <= 20; second++) {
    clock.pass(999);
    const outcomes = { ok: 95 * second, error: 2 * second, full: second, gone: 2 * second };
    // Up to 1 ms, and up to 100 ms.
    const buckets = [0, 0, 98, 0, 0, 0, 0, 0, 2].map((count) => count * second);
    gateway.heartbeat(web({ outcomes, buckets }));
    if (second < 20) clock.pass(1);
  }
  const rates = { perSecond: 100, failedPerSecond: 3, p50Ms: 0.755, p99Ms: 75 };
  expect(traffic.callsOf("web")).toMatchObject(rates);
  expect(traffic.seriesOf("web").at(-1)).toEqual({ ...rates, wall: 15_000, replicas: 1 });
  clock.pass(11_000);
  expect(traffic.callsOf("web")).toMatchObject({ perSecond: 0, p50Ms: null, p99Ms: null });
  clock.pass(3_600_000);
  expect(traffic.seriesOf("web")).toHaveLength(180);
});

test("what a gateway says of a service that does not exist is not kept", () => {
  const { gateway, traffic } = serving();
  gateway.heartbeat({ services: { gone: load({ outcomes: { ok: 1 } }) } });
  expect(traffic.totals().map(([name]) => name)).toEqual(["web"]);
});
