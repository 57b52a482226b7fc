import { describe, expect, test } from "vitest";
import type { JobSpec } from "../../protocol/model.ts";
import { fieldNames, jobFields } from "../../protocol/model/job-fields.ts";
import { Cluster, lines, plainSpec } from "../cluster.fixture.ts";
import type { Entry } from "../entry.ts";
import { decide, openTurn, type Request } from "../machine.ts";
import { emit } from "../turn.ts";
import { featureLevels, lowestLevelCap } from "./feature-level.ts";
import { canRead, entryLevel, entryLevels, specLevel, specVersion } from "./level-table.ts";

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
  [{ perSlot: 200 }, 7, 5],
  [{ code: { kind: "app", app: "shop" } }, 7, 5],
  [{ tenant: "acme" }, 7, 5],
  [{ onFailure: "ask" }, 5, 4],
  [{ concurrency: { key: "k", limit: 1 } }, 1, 1],
  [{ concurrency: { key: "k", limit: 1, rate: { count: 1, perMs: 1_000 } } }, 5, 4],
])("a spec with %j needs level %i, and version %i of jobCreated", (fields, level, v) => {
  const spec = { ...plainSpec, ...fields };
  expect([specLevel(spec), specVersion("jobCreated", spec)]).toEqual([level, v]);
});

test("a job's origin is no part of its kind", () => {
  const cluster = new Cluster();
  for (const seed of ["a", "b"]) cluster.submit({ spec: { origin: { seed } } });
  expect(cluster.state.kinds.byKey.size).toBe(1);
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

describe("the fields of the newest level", () => {
  const samples = {
    uses: [{ limit: { name: "openai", concurrency: 1 } }],
    batch: { size: 10, waitMs: 100 },
    batchKey: "k",
  } satisfies Partial<JobSpec>;
  const fields = Object.entries(samples).map(([name, value]) => [name, { [name]: value }] as const);

  function setSchedule(cluster: Cluster, spec: JobSpec) {
    const timing = { kind: "every", everyMs: 60_000 } as const;
    const rules = { missed: "last", overlap: "allow", fingerprint: "f" } as const;
    const settings = { timing, ...rules, spec, input: lines(1) };
    const calendar = { after: () => 0, latest: () => 0, text: String };
    const who = { by: spec.by, anyOwner: true, key: null };
    return cluster.ask({ kind: "setSchedule", name: "s", settings, calendar, ...who });
  }

  test("all have a sample here", () => {
    const newest = fieldNames().filter((name) => {
      const { level } = jobFields[name];
      return typeof level === "number" && level > lowestLevelCap;
    });
    expect(newest).toEqual(Object.keys(samples));
  });

  test.each(fields)("%s is refused in a submit and a schedule at the level before", (_, spec) => {
    const cluster = clusterAt(lowestLevelCap);
    const answers = [cluster.trySubmit({ spec }), setSchedule(cluster, { ...plainSpec, ...spec })];
    expect(answers).toMatchObject([{ code: "not_yet" }, { code: "not_yet" }]);
  });

  test.each(fields)("%s gives its level to the entries that carry it", (name, spec) => {
    const carriers: Entry[] = [];
    const cluster = clusterAt(featureLevels[1]);
    const ask = <R extends Request>(request: R) => {
      const turn = openTurn(cluster.state, 1, cluster.time, cluster.state.wall);
      const answer = decide(turn, request);
      carriers.push(...turn.entries.filter((one) => JSON.stringify(one).includes(`"${name}":`)));
      return answer;
    };
    cluster.ask = ask;
    cluster.trySubmit({ spec });
    setSchedule(cluster, { ...plainSpec, ...spec });
    expect(carriers.map(entryLevel)).toEqual([featureLevels[1], featureLevels[1]]);
  });
});

test("this build reads only the kinds and versions of the table", () => {
  const entries = [
    { kind: "partAdded", v: 2 },
    { kind: "partAdded", v: 99 },
    { kind: "constructor", v: 1 },
  ];
  expect(entries.map(canRead)).toEqual([true, false, false]);
});
