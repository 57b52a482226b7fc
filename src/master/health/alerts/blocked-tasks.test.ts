import { afterEach, beforeEach, expect, test } from "vitest";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import {
  endName,
  holder,
  taskTokenOf,
  replicaOf,
  submitAs,
} from "../../api/tokens/holders.fixture.ts";
import type { Holder } from "../../api/tokens/holders.fixture.ts";

let world: ApiWorld;
let owner: Holder;
let job: string;
let pass: Holder;
beforeEach(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 4_000, memory: 4_096_000 });
  owner = await holder(world, "submitter", "ci");
  job = await submitAs(world, owner);
  const running = () => [...world.master.loop.peek(({ jobs }) => jobs.values())][0];
  await expect.poll(() => running()?.attempts).toBe(1);
  pass = taskTokenOf({ job: running()?.number ?? 0, task: 0, attempt: 1 });
});
afterEach(() => world[Symbol.asyncDispose]());

const keep = async (who: Holder) =>
  (await world.call("PUT", "/v1/data/a", { ...who, body: "1" })).json;
const save = async () =>
  (await world.call("PUT", "/v1/attempt/saves/1?as=line", { ...pass, body: "1" })).json;
const verdict = async () => (await world.get("/v1/status")).json["verdict"];

test("on a full disk the calls of a task wait, and those of a person or a replica fail", async () => {
  const replica = await replicaOf(world, "ci");
  world.usage.share = 1;
  expect(await save()).toMatchObject({ code: "journal_full", waits: true });
  expect(await keep(pass)).toMatchObject({ code: "journal_full", waits: true });
  for (const other of [owner, replica.pass]) {
    const refusal = await keep(other);
    expect([refusal["code"], refusal["waits"]]).toEqual(["journal_full", undefined]);
  }
  world.usage.share = 0;
  expect(await save()).toEqual({ step: 1 });
});

test("a task may use the reserve that submits leave, but a person or a replica may not", async () => {
  const replica = await replicaOf(world, "ci");
  world.usage.share = 0.85;
  expect(await save()).toEqual({ step: 1 });
  expect(await keep(pass)).not.toHaveProperty("code");
  expect(await submitAs(world, pass)).toMatch(/^\w{16}$/);
  for (const other of [owner, replica.pass])
    expect(await keep(other)).toMatchObject({ code: "journal_full" });
});

test("a task whose owner has no token waits for a new one, and the status says so", async () => {
  await endName(world, "ci");
  expect(await save()).toMatchObject({ code: "unauthorized", waits: true });
  expect(await verdict()).toMatch(
    /is temporarily rejecting calls from task \w+\/0 .*skein token create ci/,
  );
  expect((await world.get(`/v1/jobs/${job}/tasks/0/why`)).json["verdict"]).toContain(
    "its call to the cluster is blocked",
  );
  await holder(world, "submitter", "ci");
  expect(await save()).toEqual({ step: 1 });
});

test("a task that is cancelled waits no longer", async () => {
  await endName(world, "ci");
  await save();
  await world.post(`/v1/jobs/${job}/cancel`, {});
  expect(await save()).toMatchObject({ code: "unauthorized", ended: true });
  expect(await verdict()).not.toContain("is temporarily rejecting calls");
});
