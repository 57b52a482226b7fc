import { expect, test } from "vitest";
import { Random } from "../simulator/random.ts";
import { CloudModel } from "./cloud-model.ts";

test("after any faults no machine exists twice, none is left over, and all work is done", () => {
  const met = new Set<string>();
  for (let seed = 0; seed < 200; seed++) {
    const model = new CloudModel(new Random(`cloud/${seed}`));
    expect(() => model.run(45, "rough"), `seed ${seed}`).not.toThrow();
    expect(() => model.run(120, "calm"), `seed ${seed}`).not.toThrow();
    const { jobs, finished, workers } = model.cluster.state;
    const names = [...model.machines.keys()].map((machine) => `gpu-test-${machine}`);
    const found = { seed, jobs: jobs.size - finished.size, machines: names.length };
    expect(found).toEqual({ seed, jobs: 0, machines: model.min });
    const known = [...workers.values()].map(({ info, state }) => `${info.id} ${state}`);
    expect(known.toSorted()).toEqual(names.map((name) => `${name} active`).toSorted());
    for (const what of model.met) met.add(what);
  }
  expect(met.size).toBe(12);
});
