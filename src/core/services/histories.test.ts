// Random histories of deploys, scaling, drains and crashes. Each must keep the state's accounts, replay to the
// same digest, and settle once it is left alone.

import { describe, expect, it } from "vitest";
import { assertState, digestOf } from "../../../test/simulator/check-state.ts";
import { Random } from "../../../test/simulator/random.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { fitCount } from "../accounting.ts";
import { present } from "../invariants.ts";
import { isSuitable } from "../placement/filters.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { needsRoom, servesOf, stays, targetOf } from "./replicas.ts";
import { command, ServiceCluster } from "./services.fixture.ts";
import { rollbackTarget } from "./status.ts";

const seeds = Number(process.env["SKEIN_HISTORIES"] ?? 200);
const names = ["web", "api"];

function act(cluster: ServiceCluster, random: Random, step: number): void {
  const below = (count: number) => Math.floor(random.float() * count);
  const pick = <T>(items: readonly T[]) => items[below(items.length)];
  const oneOf = <T>(items: readonly T[]) => present(pick(items), "item");
  const name = oneOf(names);
  const service = cluster.state.services.get(name);
  const running = pick(cluster.replicas(name).filter(({ worker }) => worker));
  const worker = pick([...cluster.state.workers.values()].filter(({ lostTime }) => lostTime === 0));
  const count = below(7);
  const actions = [
    () => cluster.set({ code: command(`${step}`), stopFirst: below(6) === 0 }, name),
    () => cluster.set({ needs: { amounts: { memory: (1 + below(3)) * 256_000 } } }, name),
    () => cluster.set({ replicas: { min: count, max: count } }, name),
    () => service && cluster.set({ version: rollbackTarget(service) ?? 1 }, name),
    () => running && cluster.end(running, oneOf([endReasons.exit, endReasons.notReady]).code),
    () => running && cluster.say(running, "sick"),
    () => worker && cluster.lose(worker.number),
    () => worker && cluster.drain(worker.number, below(2) === 0),
    () => cluster.host(`w${step}`, 1 + below(6), { labels: { zone: oneOf(["a", "b", "c"]) } }),
    () => cluster.wait(oneOf([100, 1_000, 31_000, 61_000])),
    () => (cluster.state = decodeState(encodeState(cluster.state))),
    () => below(4) === 0 && cluster.ask({ kind: "removeService", name, ...anybody }),
    ...Array.from({ length: 10 }, () => () => cluster.step(name)),
  ];
  oneOf(actions)();
}

const anybody = { by: "test", anyOwner: true, key: null };

function check(cluster: ServiceCluster): void {
  assertState(cluster.state);
  for (const name of names) {
    const running = cluster.replicas(name).filter(({ worker }) => worker);
    const alone = running.find(({ job }) => servesOf(job).stopFirst);
    const beside = running.filter(({ job }) => alone && job !== alone.job);
    if (beside.length > 0) throw new Error(`two versions run: ${cluster.summary(name)}`);
  }
}

function leaveAlone(cluster: ServiceCluster): void {
  for (let round = 0; round < 8; round++) {
    for (const name of names) {
      const sick = cluster.replicas(name).filter((one) => /sick|replacing/.test(one.state));
      for (const replica of sick) cluster.say(replica, "ready");
      cluster.settle(name, () => check(cluster));
    }
    cluster.wait(round === 3 ? limits.versionRoomMs : limits.versionProvenMs);
  }
}

/** Only a lack of room excuses a service from having exactly the wanted replicas, all of one version. */
function expectSettled(cluster: ServiceCluster, name: string): void {
  const service = cluster.state.services.get(name);
  if (!service) return;
  const all = cluster.replicas(name);
  const { wanted } = service.record.replicas;
  expect(service.record).toMatchObject({ next: 0, removed: false });
  const target = targetOf(service);
  const own = all.filter((one) => one.version === target?.number && stays(one));
  const waits = own.find(needsRoom);
  if (!waits) {
    expect(all.map(({ state }) => state)).toEqual(Array(target ? wanted : 0).fill("ready"));
    expect(own).toHaveLength(all.length);
    return;
  }
  const free = [...cluster.state.workers.values()].filter(
    (one) => isSuitable(cluster.state, waits.job, one) && fitCount(one, waits.job, 1) > 0,
  );
  expect(free).toEqual([]);
  const { verdict, reasons } = cluster.explained(name);
  expect([verdict, ...reasons].join(" ")).toMatch(
    /is waiting for capacity|No worker|scaled to zero/,
  );
}

describe("a random history", () => {
  it(`settles, for each of ${seeds} seeds`, () => {
    for (let seed = 1; seed <= seeds; seed++) {
      const random = new Random(`${seed}`);
      const cluster = new ServiceCluster();
      try {
        cluster.host("first", 6);
        for (let step = 0; step < 120; step++) {
          act(cluster, random, step);
          check(cluster);
        }
        leaveAlone(cluster);
        for (const name of names) expectSettled(cluster, name);
        cluster.wait(1_000);
        expect(cluster.entries).toEqual([]);
        const copy = decodeState(encodeState(cluster.state));
        expect(digestOf(copy)).toBe(digestOf(cluster.state));
      } catch (cause) {
        const summaries = names.map((name) => `${name}: ${cluster.summary(name)}`).join("; ");
        throw new Error(`seed ${seed}: ${summaries}`, { cause });
      }
    }
  });
});
