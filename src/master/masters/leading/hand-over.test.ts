import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Master } from "../../wiring/parts.ts";
import type { AnnouncedStandby } from "../peers/presence.ts";
import { handOverIfBypassed, handOverIfCutOff } from "./hand-over.ts";
import { ReachWatch } from "./reach-watch.ts";
import { RouterWatch } from "./router-watch.ts";

type Id = "a" | "b";

/** Two masters that share only the database. The router sends every request to `a`, and the workers reach only `b`. */
function splitCluster(first: Id) {
  const clock = new HandClock();
  const cluster = { leader: first, term: 1, workers: 3, refuses: false, asked: [] as Id[], run };
  const reachOf = (id: Id) => {
    const workers = id === "b" ? cluster.workers : 0;
    return { workers, unserved: id === cluster.leader ? 0 : workers };
  };
  const masterOf = (id: Id) => {
    const loop = {
      leads: true,
      peek: (select: (state: object) => unknown) => select({ term: cluster.term, leader: { id } }),
      request: (_request: unknown, _bytes: number, done: () => void) => done(),
    };
    const stepDown = (to: Id, done: (answer: object) => void) => {
      cluster.asked.push(to);
      if (cluster.refuses) return done({ ok: false });
      cluster.leader = to;
      cluster.term++;
      masters[to].router.reached();
      done({ ok: true });
    };
    const watches = { router: new RouterWatch(clock), reachWatch: new ReachWatch(clock) };
    const sessions = { reach: { count: () => reachOf(id) } };
    const parts = { ...watches, clock, loop, sessions, log: silentLog, leadership: { stepDown } };
    return parts as unknown as Master; // only what a hand-over uses
  };
  const masters: Record<Id, Master> = { a: masterOf("a"), b: masterOf("b") };

  async function run(forMs: number): Promise<void> {
    for (let ms = 0; ms < forMs; ms += limits.peerBeatMs) {
      clock.pass(limits.peerBeatMs);
      const id = cluster.leader === "a" ? "b" : "a";
      const leader = masters[cluster.leader];
      if (id === "a") masters.a.router.refused();
      else masters.a.router.reached();
      const report = { id, doubts: 0, reach: reachOf(id), ...masters[id].router.refusals() };
      const standby = report as AnnouncedStandby; // only what the watches read
      handOverIfCutOff(leader, standby);
      await handOverIfBypassed(leader, [standby]);
    }
  }
  return cluster;
}

test.each([
  ["a", ["b"]],
  ["b", ["a", "b"]],
] as const)(
  "if the router and the workers reach different masters and %s leads, the lead comes to rest with the workers",
  async (first, successors) => {
    const cluster = splitCluster(first);
    await cluster.run(3_600_000);
    expect(cluster.asked).toEqual(successors);
  },
);

test("the router counts again once the workers have stopped", async () => {
  const cluster = splitCluster("a");
  await cluster.run(60_000);
  cluster.workers = 0;
  await cluster.run(60_000);
  expect(cluster.asked).toEqual(["b", "a"]);
});

test("a hand-over that was refused does not lengthen the next wait", async () => {
  const cluster = splitCluster("a");
  cluster.refuses = true;
  await cluster.run(30_000);
  cluster.refuses = false;
  await cluster.run(limits.cutOffMs + 1_000);
  expect(cluster.leader).toBe("b");
});
