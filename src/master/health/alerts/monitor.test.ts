// When alerts are journaled, with which times and words, and what happens if the journal or the leader fails.

import { beforeEach, describe, expect, test, vi } from "vitest";
import { createDigestMemory, digest, touchAll } from "../../../core/digest.ts";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import type { State } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { recordedByLeader } from "./check-leader.ts";
import { checkStandbys } from "./check-standbys.ts";
import { raise } from "./raise.ts";
import { WatchedCluster } from "./watched-cluster.fixture.ts";

let cluster: WatchedCluster;
beforeEach(() => {
  cluster = new WatchedCluster();
  cluster.run(100);
});

const facts = { isJournal: false, refusesSubmits: true };
const fullDisk = (percent = 91, about = "m1") =>
  raise("DiskFull", `The disk is ${percent} % full.`, { about, level: "bad", facts });

function fullFor(seconds: number, percent?: number): void {
  cluster.own = [fullDisk(percent)];
  cluster.run(seconds);
  cluster.own = [];
}

const texts = () => cluster.written.map(({ text }) => text);

describe("the checks of an idle master", () => {
  beforeEach(() => {
    cluster.sleeps = true;
  });

  function checksIn(seconds: number): number {
    const before = cluster.checks;
    cluster.clock.pass(seconds * 1_000);
    return cluster.checks - before;
  }

  test("run every 5 s, and in the second after a change of the state", () => {
    expect(checksIn(60)).toBe(12);
    checksIn(1);
    cluster.workers(1);
    expect([checksIn(1), checksIn(4)]).toEqual([1, 0]);
  });

  test.for([0, 1, 2, 3, 4])(
    "record a condition outside the state within its delay, if it begins %i s after a poll",
    (offset) => {
      checksIn(5 + offset);
      cluster.own = [fullDisk()];
      checksIn(6);
      expect(cluster.story).toEqual([]);
      checksIn(5);
      expect(cluster.story).toEqual(["DiskFull m1 since 106"]);
    },
  );

  test("time a condition of the state from the change that causes it", () => {
    checksIn(8);
    cluster.render(1);
    checksIn(20);
    expect(cluster.story).toEqual([]);
    checksIn(1);
    expect(cluster.story).toEqual(["NoWorker since 109"]);
  });

  test("stay awake until an alert has ended", () => {
    fullFor(20);
    expect(checksIn(59)).toBe(59);
    checksIn(2);
    expect([cluster.state.alerts.size, checksIn(10)]).toEqual([0, 2]);
  });
});

describe("an alert", () => {
  test("is journaled when it has lasted, and with its last numbers when it has been gone for a minute", () => {
    fullFor(10);
    expect(cluster.story).toEqual([]);
    fullFor(1);
    expect(cluster.story).toEqual(["DiskFull m1 since 101"]);
    fullFor(19, 95);
    cluster.run(59);
    expect(cluster.state.alerts.size).toBe(1);
    cluster.run(100);
    expect(cluster.story).toEqual(["DiskFull m1 since 101", "DiskFull m1 101 to 130"]);
    expect(texts()).toEqual(["The disk is 91 % full.", "The disk is 95 % full."]);
    expect(cluster.state.alerts.size).toBe(0);
  });

  test("is known to have stopped long before its end is journaled, unless it returns", () => {
    const stoppedAt = () => cluster.watch.stoppedAt({ name: "DiskFull", about: "m1" });
    fullFor(30);
    cluster.run(1);
    expect(stoppedAt()).toBeUndefined();
    cluster.run(3);
    const [open] = cluster.state.alerts.values();
    expect(stoppedAt()).toBe((open?.since ?? 0) + 29_000);
    fullFor(1);
    expect(stoppedAt()).toBeUndefined();
  });

  test("is not shown by a standby once the leader has stopped finding it, unless it returns", () => {
    const shown = () => recordedByLeader(cluster.state, "m2", [], cluster.watch.stopped).length;
    fullFor(30);
    expect(shown()).toBe(1);
    cluster.run(4);
    expect([cluster.state.alerts.size, shown()]).toEqual([1, 0]);
    fullFor(1);
    expect(shown()).toBe(1);
  });

  test("is found after a poll has failed, which ends no master and is logged once", () => {
    const logged: string[] = [];
    cluster.onLog = (line) => void logged.push(line);
    const readName = vi.fn(() => {
      throw new Error("a bug");
    });
    cluster.own = [Object.defineProperty(fullDisk(), "name", { get: readName })];
    cluster.run(5);
    expect(readName).toHaveBeenCalledTimes(5);
    expect(logged).toEqual([expect.stringContaining("a bug")]);
    fullFor(11);
    expect(cluster.story).toEqual(["DiskFull m1 since 106"]);
  });

  test("that comes and goes makes two entries", () => {
    for (let i = 0; i < 20; i++) {
      fullFor(15);
      cluster.run(45);
    }
    cluster.run(60);
    expect(cluster.story).toEqual(["DiskFull m1 since 101", "DiskFull m1 101 to 1255"]);
  });

  test("does not add up short moments", () => {
    for (let i = 0; i < 20; i++) {
      fullFor(5);
      cluster.run(5);
    }
    expect(cluster.story).toEqual([]);
  });

  test("is part of the digest and the snapshot only while it is open", () => {
    const digestOf = (state: State) => {
      touchAll(state);
      return digest(state, createDigestMemory());
    };
    fullFor(20);
    const plain = encodeState(cluster.state);
    const loaded = decodeState(plain);
    expect(loaded.alerts).toEqual(cluster.state.alerts);
    expect(digestOf(loaded)).toBe(digestOf(cluster.state));
    loaded.alerts.clear();
    expect(digestOf(loaded)).not.toBe(digestOf(cluster.state));
    expect(encodeState(loaded)).not.toHaveProperty("alerts");
  });

  test("has its facts in the journal and in snapshots", () => {
    fullFor(20);
    cluster.run(70);
    fullFor(20);
    const written = cluster.written.map((entry) => [entry.v, entry.facts]);
    expect(written).toEqual([
      [2, facts],
      [2, facts],
      [2, facts],
    ]);
    const plain = encodeState(cluster.state);
    expect([...decodeState(plain).alerts.values()]).toMatchObject([{ facts }]);
  });

  test("of many workers leaves room for others, and long texts are cut", () => {
    for (const worker of cluster.workers(100)) cluster.unhealthy.set(worker, "x".repeat(5_000));
    cluster.run(30);
    fullFor(30);
    expect(cluster.story).toHaveLength(pastLimits.alertsEachMax + 1);
    expect(cluster.story.at(-1)).toBe("DiskFull m1 since 131");
    expect(texts()[0]).toHaveLength(pastLimits.alertTextMax);
  });

  test("waits for a place when the state holds as many as it may", () => {
    for (let i = 0; i <= limits.alertsMax; i++) {
      const alert = {
        name: "Newer",
        about: `${i}`,
        level: "bad",
        text: "",
        hint: null,
        since: 1,
      } as const;
      expect(cluster.ask({ kind: "setAlert", alert, until: null }).ok).toBe(i < limits.alertsMax);
    }
    fullFor(30);
    cluster.run(120);
    expect(cluster.story.slice(-2)).toEqual(["DiskFull m1 since 101", "DiskFull m1 101 to 130"]);
  });
});

describe("if the journal cannot take the entry (X12)", () => {
  test("it follows with the right times, even if the alert is over by then", () => {
    cluster.journal = "refuses";
    fullFor(300);
    cluster.run(300);
    expect(cluster.requests).toBeLessThan(50);
    cluster.journal = "works";
    cluster.run(20);
    expect(cluster.story).toEqual(["DiskFull m1 since 101", "DiskFull m1 101 to 400"]);
  });

  test("an entry that was stored without a confirmation is not written twice", () => {
    cluster.journal = "does not confirm";
    fullFor(60);
    cluster.run(300);
    expect(cluster.story).toEqual(["DiskFull m1 since 101", "DiskFull m1 101 to 160"]);
  });

  test("a standby offers its alert until a leader has recorded it", () => {
    cluster.leads = false;
    fullFor(30);
    cluster.run(200);
    const alerts = cluster.watch.offered();
    expect(cluster.requests).toBe(0);
    expect(alerts).toMatchObject([{ name: "DiskFull", firstMs: 229_000, lastMs: 200_000 }]);

    const leader = new WatchedCluster();
    leader.run(329);
    leader.live = [leader.standby("m2", { troubles: alerts })];
    leader.run(1);
    leader.live = [leader.standby("m2")];
    leader.run(2);
    expect(leader.story).toEqual(["DiskFull m2 since 101", "DiskFull m2 101 to 130"]);

    const [began] = leader.written;
    if (began) cluster.ask({ kind: "setAlert", alert: { ...began, about: "m1" }, until: null });
    cluster.run(1);
    expect(cluster.watch.offered()).toEqual([]);
  });
});

describe("a new leader", () => {
  test("continues an alert that it sees too", () => {
    fullFor(30);
    cluster.restart(5_000);
    fullFor(100);
    cluster.run(100);
    expect(cluster.story).toEqual(["DiskFull m1 since 101", "DiskFull m1 101 to 235"]);
  });

  test("ends one that it never sees, with the time of its election", () => {
    fullFor(30);
    cluster.restart(70_000);
    cluster.run(100);
    expect(cluster.story).toEqual(["DiskFull m1 since 101", "DiskFull m1 101 to 200"]);
  });

  test("knows within seconds that one which it never sees has stopped", () => {
    fullFor(30);
    cluster.restart(70_000);
    cluster.run(5);
    const stoppedAt = cluster.watch.stoppedAt({ name: "DiskFull", about: "m1" });
    expect(stoppedAt).toBe(cluster.state.leader?.electedWall);
  });

  test("keeps a failing worker's alert open until that worker has ended attempts again", () => {
    cluster.workers(3);
    cluster.render(200);
    cluster.behaviour = (worker) => (worker === "w3" ? "fails" : "succeeds");
    cluster.run(30);
    cluster.restart();
    cluster.behaviour = () => "runs";
    cluster.run(300);
    expect(cluster.story).toEqual(["WorkerFailing w3 since 101"]);
    expect(cluster.watch.stoppedAt({ name: "WorkerFailing", about: "w3" })).toBeUndefined();
    cluster.behaviour = () => "succeeds";
    cluster.run(5);
    expect(cluster.story.at(-1)).toBe("WorkerFailing w3 101 to 431");
  });

  test("keeps the alert of a master open while that master cannot speak", () => {
    cluster.standby("m2");
    cluster.own = [fullDisk(91, "m2")];
    cluster.run(15);
    cluster.own = [];
    cluster.restart();
    cluster.run(200);
    expect([...cluster.state.alerts.keys()]).toEqual(["DiskFull m2", "MasterAway m2"]);
  });
});

describe("within half a minute the leader records", () => {
  test("that tasks have no worker", () => {
    cluster.render(3);
    cluster.run(30);
    expect(texts()).toEqual(['No worker is active, and 3 tasks wait. Start one: "skein worker".']);
  });

  test("that no worker is large enough", () => {
    cluster.workers(1);
    cluster.render(3, "a", { needs: { amounts: { gpu: 2_000 }, required: {}, preferred: {} } });
    cluster.run(30);
    expect(cluster.story).toEqual(["NothingFits render since 101"]);
    expect(texts()[0]).toMatch(/^3 tasks of job .* cannot start: .* no gpu \(2 needed\)\.$/);
  });

  test("who paused a queue and why, which a restart does not lose", () => {
    cluster.workers(1);
    cluster.state.pin = "a cluster with a key keeps an audit";
    const pause = { paused: true, pausedReason: "license server", actor: { name: "ana" } };
    cluster.ask({
      kind: "setQueue",
      name: "q",
      namespace: "",
      by: "ana",
      settings: {},
      ...pause,
    });
    cluster.render(4);
    cluster.run(30);
    cluster.restart();
    cluster.render(1);
    cluster.run(5);
    cluster.setQueue({}, false);
    cluster.run(70);
    const said = 'ana paused queue q at 22:15:01 UTC: "license server".';
    expect(texts()).toEqual([`${said} 4 tasks wait.`, `${said} 5 tasks wait.`]);
    expect(cluster.written[0]).toMatchObject({ level: "warn", hint: "skein queue resume q" });
  });

  test("that one worker is silent", () => {
    const [first = 0] = cluster.workers(2);
    cluster.news(first, "silent");
    cluster.run(12);
    expect(cluster.story).toEqual(["WorkerSilent w1 since 101"]);
  });

  test("where many workers fell silent, and keeps their greatest number", () => {
    cluster.workers(6);
    const ids = ["b1", "b2", "b3", "b4"];
    const silent = ids.map((id) => cluster.worker(id, { cpu: 1 }, { labels: { zone: "b" } }));
    for (const worker of silent) cluster.news(worker, "silent");
    cluster.run(30);
    for (const worker of silent) cluster.run(1, () => cluster.news(worker, "heard"));
    cluster.run(70);
    const text =
      "4 of 10 workers stopped responding at the same time, all in zone b: b1, b2, b3, b4.";
    expect(texts()).toEqual([text, text]);
  });

  test("that a standby has died", () => {
    cluster.standby("m2");
    cluster.run(30);
    expect(texts()).toEqual([
      "Master m2 is down: the leader cannot reach it. No other master stands by.",
    ]);
  });

  test.each([
    [[5_000, 0], "m2's clock is 5 s ahead of m1's clock."],
    [[5_000, 5_020], "m1's clock is 5 s behind the other masters' clocks."],
  ])("whose clock is off, if the standbys' differ by %j ms", (offsets, text) => {
    cluster.live = offsets.map((clockMs, i) => cluster.standby(`m${i + 2}`, { clockMs }));
    cluster.run(30);
    expect(texts()).toEqual([`${text} Synchronize all clocks with NTP.`]);
  });
});

test("where masters are replaced under new ids, the warning about a dead one says that it clears", () => {
  const cluster = new WatchedCluster();
  cluster.standby("m2");
  const [alert] = checkStandbys(cluster.state, [], () => undefined, { areReplaceable: true });
  expect(alert?.text).toContain("One master is running. If m2 was replaced, no action is needed");
  expect(alert?.recordAs?.[0]?.text).toMatch(/No other master stands by\.$/);
});
