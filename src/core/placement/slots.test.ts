import { expect, test } from "vitest";
import { Cluster } from "../cluster.fixture.ts";
import { pastLevel, appsLevel } from "../masters/feature-level.ts";
import { outlook } from "../explain/outlook.ts";
import { FlowCluster, needs } from "../flows/flows.fixture.ts";
import { openTurn } from "../machine.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { emit } from "../turn.ts";

const small = needs({ cpu: 10 });

function limited(slotsMax: number, level = appsLevel) {
  const cluster = new FlowCluster();
  cluster.state.featureLevel = level;
  const worker = cluster.worker("w1", { cpu: 2_000 }, { slotsMax, protocol: 99 });
  return { cluster, worker };
}

test("the change that why names lets every waiting task run", () => {
  const { cluster } = limited(32);
  const job = cluster.submit({ tasks: 70, spec: small });
  const { change, forecast } = outlook(cluster.state, job, 69, cluster.time);
  expect(change).toEqual([{ kind: "slotsMax", worker: "w1", to: 70 }]);
  expect(forecast?.ms).toBeNull();
  cluster.worker("w1", { cpu: 2_000 }, { slotsMax: 70, incarnation: "again" });
  expect(cluster.letters(job)).toBe("a".repeat(70));
});

test("a snapshot keeps the limit and its use", () => {
  const { cluster, worker } = limited(2);
  cluster.child(cluster.submit({ tasks: 5, spec: small }), { spec: { delayMs: 1e9 } });
  const copy = new Cluster(decodeState(encodeState(cluster.state)));
  expect(copy.workerOf(worker)).toMatchObject({ slotsMax: 2, slotsUsed: 2, activeCount: 3 });
});

test("a parent that sleeps leaves the only slot to its child", () => {
  const { cluster } = limited(1);
  expect(cluster.letters(cluster.child(cluster.submit()))).toBe("a");
});

test("a gang spreads over as many workers as their limits demand", () => {
  const { cluster } = limited(2);
  const gang = cluster.submit({ tasks: 3, spec: { ...small, gang: true } });
  expect(cluster.why(gang)).toContain("all workers together can fit only 2");
  cluster.worker("w2", { cpu: 2_000 }, { slotsMax: 2, protocol: 99 });
  expect(cluster.letters(gang)).toBe("aaa");
});

test("the limit holds from the moment at which no master would count otherwise", () => {
  const { cluster } = limited(2, pastLevel);
  expect(cluster.letters(cluster.submit({ tasks: 3, spec: small }))).toBe("aaa");
  const turn = openTurn(cluster.state, 1, cluster.time, cluster.state.wall);
  emit(turn, { kind: "featureLevel", v: 1, level: appsLevel });
  expect(cluster.letters(cluster.submit({ spec: small }))).toBe("r");
});
