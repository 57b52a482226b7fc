import { describe, expect, it } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { Labels } from "../../protocol/model.ts";
import { Cluster } from "../cluster.fixture.ts";
import { partitionGuardText } from "../explain/silence.ts";

const b = { zone: "b" };

/** Workers with these labels run one task each. One more worker is elsewhere and has no room. */
function zoneOf(places: readonly Labels[] = [b, b, b]) {
  const cluster = new Cluster();
  cluster.worker("elsewhere", { cpu: 1 }, { labels: { zone: "a" } });
  const register = (life: number) =>
    places.map((labels, n) =>
      cluster.worker(`w${n}`, undefined, { labels, incarnation: `life-${life}` }),
    );
  const workers = register(0);
  const job = cluster.submit({ tasks: places.length });
  const of = (worker: number) => ({
    worker,
    incarnation: cluster.workerOf(worker).info.incarnation,
  });
  const notify = (news: "silent" | "heard", some = workers) => {
    for (const worker of some) cluster.ask({ kind: "workerNews", ...of(worker), news });
  };
  const timeOut = (some = workers) => {
    const how = { reason: "silent", gone: false, silent: true, started: [] };
    for (const worker of some) cluster.ask({ kind: "loseWorker", ...of(worker), ...how });
  };
  const cut = () => {
    notify("silent");
    cluster.wait(limits.lostAfterMs);
    timeOut();
  };
  return { cluster, workers, job, register, notify, timeOut, cut };
}

describe("the partition guard says where the silent workers are", () => {
  const rack = (zone: string, name: string) => ({ region: "eu", zone, rack: name });
  it.each<[string, Labels[]]>([
    [", all in zone b", [b, b, b]],
    [", all in region eu, zone b, rack 1", [rack("b", "1"), rack("b", "1"), rack("b", "1")]],
    [", all in region eu, zone b", [rack("b", "1"), rack("b", "2"), rack("b", "1")]],
    [", all in region eu", [rack("b", "1"), rack("c", "1"), rack("b", "1")]],
    [", 2 in zone c, 1 in zone b", [b, { zone: "c" }, { zone: "c" }]],
    [", 2 in zone b", [b, {}, b]],
    ["", [{}, {}, {}]],
  ])("3 of 4 workers fell silent%s", (where, places) => {
    const { cluster, job, cut } = zoneOf(places);
    cut();
    const text = `3 of 4 workers stopped responding${where}. Their work will not be reassigned until 22:14:36 UTC.`;
    expect(partitionGuardText(cluster.state, cluster.time)).toBe(text);
    expect(cluster.why(job)).toBe(`It is assigned to worker w0, which is not responding. ${text}`);
  });
});

describe("a zone", () => {
  it.each([1, 20, 32, 60])(
    "that is cut off for 30 s three times, %i s apart, loses nothing",
    (s) => {
      const { cluster, job, cut, notify, timeOut } = zoneOf();
      for (let round = 0; round < 3; round++) {
        cut();
        cluster.wait(30_000 - limits.lostAfterMs);
        timeOut();
        notify("heard");
        cluster.ask({ kind: "releasePartitionGuard" });
        cluster.wait(s * 1_000);
      }
      expect([cluster.letters(job), job.attemptsLost]).toEqual(["aaa", 0]);
    },
  );

  it("that is lost after the partition guard three times charges no task", () => {
    const { cluster, job, cut, timeOut, register } = zoneOf();
    for (let round = 0; round < 3; round++) {
      cut();
      cluster.wait(limits.brakeMs);
      timeOut();
      expect(cluster.letters(job)).toBe("rrr");
      register(0);
    }
    expect([job.attemptsLost, job.deaths.size]).toEqual([9, 0]);
  });

  it("that reboots while the partition guard holds charges no task", () => {
    const { job, cut, register } = zoneOf();
    cut();
    register(1);
    expect([job.attemptsLost, job.deaths.size]).toEqual([3, 0]);
  });
});

describe("the release of the partition guard", () => {
  it("lets a single silent worker be lost and charged as usual", () => {
    const { cluster, job, workers, cut, notify, timeOut } = zoneOf();
    cut();
    notify("heard");
    cluster.ask({ kind: "releasePartitionGuard" });
    expect(cluster.effects).toEqual([]);
    timeOut(workers.slice(0, 1));
    expect(job.deaths.size).toBe(1);
  });

  it("is written once, when no worker is silent", () => {
    const { cluster, workers, cut, notify } = zoneOf();
    const written = () => {
      cluster.ask({ kind: "releasePartitionGuard" });
      return cluster.entries.length;
    };
    cut();
    notify("heard", workers.slice(1));
    expect(written()).toBe(0);
    notify("heard");
    expect(partitionGuardText(cluster.state, cluster.time)).toBeUndefined();
    expect([written(), written()]).toEqual([1, 0]);
  });
});
