import { expect, test } from "vitest";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Standby } from "../peers/peers.ts";
import { AbsentMasters, type AbsencesOptions } from "./absences.ts";

const masterOf = (id: string) => ({ id, incarnation: "1", addresses: [], levels: featureLevels });

function leaderOf(ids: readonly string[], excuseOf?: AbsencesOptions["excuseOf"]) {
  const [cluster, clock] = [new Cluster(), new HandClock()];
  for (const id of ["own", ...ids]) cluster.ask({ kind: "joinMaster", ...masterOf(id) });
  const loop: AbsencesOptions["loop"] = {
    leads: true,
    peek: (select) => select(cluster.state),
    request: (request) => void cluster.ask(request),
    time: () => cluster.time,
  };
  const live: Standby[] = [];
  void new AbsentMasters({ clock, loop, own: "own", live: () => live, excuseOf });
  const mastersAfter = (ms: number) => {
    cluster.time += ms;
    clock.pass(ms);
    return [...cluster.state.masters.keys()].slice(1);
  };
  return { cluster, live, mastersAfter };
}

test("on lasting machines, a master is forgotten after ten minutes, and a lost worker stays", () => {
  const { cluster, mastersAfter } = leaderOf(["away"]);
  cluster.lose(cluster.worker("lost"));
  expect(mastersAfter(limits.masterForgottenMs)).toEqual(["away"]);
  expect([mastersAfter(20_000), cluster.state.workers.size]).toEqual([[], 1]);
});

test("a disposable master is forgotten at once if it was stopped, and after a minute if it is silent", () => {
  const { live, mastersAfter } = leaderOf(["stopped", "silent"], (id) =>
    id === "stopped" ? id : undefined,
  );
  expect(mastersAfter(500)).toEqual(["silent"]);
  expect(mastersAfter(limits.vanishedMs - 1_000)).toEqual(["silent"]);
  expect(mastersAfter(1_000)).toEqual([]);
  const progress = { applied: 0, watermark: 0, snapshot: 0, doubts: 0 };
  live.push({ ...masterOf("silent"), ...progress, version: "", clockMs: 0 });
  expect(mastersAfter(500)).toEqual(["silent"]);
});

test("masters do not pile up when no leader lasts a minute", () => {
  const ids = Array.from({ length: 100 }, (_, i) => `m${i}`);
  expect(leaderOf(ids, () => undefined).mastersAfter(500)).toEqual(ids.slice(-8));
});

test("thousands of vanished workers are forgotten, but not one that has joined or holds a last copy", () => {
  const { cluster, mastersAfter } = leaderOf([], () => undefined);
  const token = { hash: "h", name: "joined", role: "worker", invitation: false } as const;
  cluster.ask({ kind: "makeToken", actor: { name: "token" }, ...token });
  const pods = Array.from({ length: 2_000 }, (_, i) => `pod-${i}`);
  for (const id of ["joined", ...pods, "holder"]) cluster.lose(cluster.worker(id));
  const { workerNumbers } = cluster.state;
  cluster.blobs = {
    ...cluster.blobs,
    holdsLast: (worker) => worker === workerNumbers.get("holder"),
  };
  mastersAfter(1_000);
  expect(workerNumbers.has("pod-1999")).toBe(true);
  mastersAfter(limits.vanishedMs);
  expect([...workerNumbers.keys()]).toEqual(["joined", "holder"]);
});
