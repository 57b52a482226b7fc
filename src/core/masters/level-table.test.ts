import { expect, test } from "vitest";
import type { JobSpec } from "../../protocol/model.ts";
import { fieldNames, jobFields } from "../../protocol/model/job-fields.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import type { Entry } from "../entry.ts";
import { openTurn } from "../machine.ts";
import { encodeState } from "../snapshot.ts";
import { emit } from "../turn.ts";
import { featureLevels } from "./feature-level.ts";
import { canRead, entryLevels, levelOf } from "./level-table.ts";

function clusterAt(level: number): Cluster {
  const cluster = new Cluster();
  cluster.state.featureLevel = level;
  return cluster;
}

const job = { job: 1, id: "a", open: true, waitsFor: [], pairedWith: [], key: null };

test.each<[Entry, number]>([
  [{ kind: "asked", v: 1, by: "ann", what: "drain", on: "w1" }, 2],
  [{ kind: "keysForgotten", v: 2, clients: [], userKeys: [], rateKeys: [] }, 5],
  [{ kind: "jobCreated", v: 1, ...job, spec: { ...plainSpec, scratch: true } }, 3],
])(
  "an entry that some master cannot read changes nothing, and stops the leader: %#",
  (entry, level) => {
    const { state } = clusterAt(level - 1);
    const turn = openTurn(state, 1, 0, 0);
    expect(() => emit(turn, entry)).toThrow(`needs feature level ${level}`);
    expect([turn.entries, state.index]).toEqual([[], 0]);
  },
);

test.each<[spec: Partial<JobSpec>, level: number, v: number]>([
  [{ scratch: false, gang: false, unique: undefined }, 1, 1],
  [{ scratch: true }, 3, 2],
  [{ scratch: true, gang: true }, 5, 4],
  [{ unique: "u" }, 5, 4],
  [{ perSlot: 200 }, 7, 1],
  [{ code: { kind: "app", app: "shop" } }, 7, 1],
  [{ tenant: "acme" }, 7, 1],
  [{ onFailure: "ask" }, 5, 4],
  [{ concurrency: { key: "k", limit: 1 } }, 1, 1],
  [{ concurrency: { key: "k", limit: 1, rate: { count: 1, perMs: 1_000 } } }, 5, 4],
])("a job with %j is refused below level %i, and has version %i from then on", (spec, level, v) => {
  for (let at = 1; at < level; at++) {
    expect(clusterAt(at).trySubmit({ spec })).toMatchObject({ code: "not_yet" });
  }
  for (let at = level; at <= featureLevels[1]; at++) {
    const cluster = clusterAt(at);
    cluster.submit({ spec, tasks: 2 });
    const withSpec = cluster.entries.find((entry) => "spec" in entry);
    const hasKinds = at >= levelOf("kindAdded");
    expect(withSpec).toMatchObject(
      hasKinds ? { kind: "kindAdded", v: 1 } : { kind: "jobCreated", v },
    );
    expect(encodeState(cluster.state)).toMatchObject({ version: hasKinds ? 7 : level });
  }
});

test("a job with an origin needs level 8, and its origin is no part of its kind", () => {
  const spec = { origin: { seed: "a" } };
  expect(clusterAt(7).trySubmit({ spec })).toMatchObject({ code: "not_yet" });
  const cluster = clusterAt(8);
  cluster.submit({ spec });
  cluster.submit({ spec: { origin: { seed: "b" } } });
  expect(cluster.state.kinds.byKey.size).toBe(1);
  expect(encodeState(cluster.state)).toMatchObject({ version: 8 });
});

test("this build reads every level that it writes", () => {
  const levels = Object.values(entryLevels).flatMap((versions) => Object.values(versions));
  expect(Math.max(...levels)).toBeLessThanOrEqual(featureLevels[1]);
});

test("some version of kindAdded can hold each field of a kind", () => {
  const newest = Math.max(...Object.values(entryLevels.kindAdded));
  const tooNew = fieldNames({ scope: "kind" }).filter((name) => {
    const { level } = jobFields[name];
    return typeof level === "number" && level > newest;
  });
  expect(tooNew).toEqual([]);
});

test("this build reads only the kinds and versions of the table", () => {
  const entries = [
    { kind: "partAdded", v: 2 },
    { kind: "partAdded", v: 99 },
    { kind: "constructor", v: 1 },
  ];
  expect(entries.map(canRead)).toEqual([true, false, false]);
});
