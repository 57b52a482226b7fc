// Requests that visit more packed jobs than one turn reads.

import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { lines, plainSpec } from "../../../core/cluster.fixture.ts";
import { command } from "../../../core/flows/flows.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import { packAll, stateOf } from "./backlog.fixture.ts";

const jobs = 17_000;
let world: ApiWorld;

beforeAll(async () => {
  world = await ApiWorld.open();
  // The archive in memory is too slow for this many jobs, and these requests find them in the state.
  vi.spyOn(world.archive, "add").mockReturnValue();
  const usual = { open: false, key: null, parts: [lines(1)], strictQueues: false };
  const submit = (n: number) => {
    const spec = { ...plainSpec, ...command, tenant: n % 1_000 === 0 ? "few" : "many" };
    const id = n.toString(16).padStart(16, "0");
    return propose(world.master, { kind: "submit", id, spec, archived: new Map(), ...usual }, 100);
  };
  for (let first = 0; first < jobs; first += 1_000)
    await Promise.all(Array.from({ length: 1_000 }, (_, n) => submit(first + n)));
  packAll(stateOf(world));
});
afterAll(() => world[Symbol.asyncDispose]());

const everyThousandth = Array.from({ length: jobs / 1_000 }, (_, i) => 1_000 * i + 1);

test.each([
  ["created", everyThousandth],
  ["-created", everyThousandth.toReversed()],
])("a list sorted by %s has each match once", async (sort, numbers) => {
  const { json } = await world.get(`/v1/jobs?sort=${sort}&filter=state:ready+!tenant:many`);
  expect(json).toMatchObject({
    total: numbers.length,
    items: numbers.map((number) => ({ number })),
  });
});

test("a count includes each job once", async () => {
  const { json } = await world.get("/v1/jobs:counts?phases=true&filter=state:ready+!tenant:few");
  const total = jobs - everyThousandth.length;
  expect(json).toMatchObject({ total, states: { waiting: total }, phases: { ready: total } });
});

test("a bulk change of too many jobs needs a limit", async () => {
  const { bulkJobsMax } = limits;
  onTestFinished(() => void Object.assign(limits, { bulkJobsMax }));
  const cancel = async (more: object) =>
    (await world.post("/v1/jobs:cancel", { filter: "queue:q", ...more })).json;
  Object.assign(limits, { bulkJobsMax: jobs });
  expect(await cancel({ dryRun: true })).toMatchObject({ matched: jobs });
  Object.assign(limits, { bulkJobsMax: jobs - 1 });
  expect(await cancel({})).toMatchObject({ code: "too_large" });
  expect(stateOf(world).finished.size).toBe(0);
  expect(await cancel({ dryRun: true, limit: 10 })).toMatchObject({ matched: 10, next: jobs - 10 });
  const release = await world.post("/v1/jobs:release", { filter: "queue:q" });
  expect(release.json).toMatchObject({ matched: 0 });
});
