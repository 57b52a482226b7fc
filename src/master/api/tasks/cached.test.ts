import { hash } from "node:crypto";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { CacheAnswer } from "../../../protocol/compute/cache-routes.ts";
import { computeLabel, endReasons } from "../../../protocol/model.ts";
import type { OutcomeItem } from "../../../protocol/outcome-block.ts";
import { ApiWorld, commandSpec, workerInfo } from "../api-world.fixture.ts";
import { holder, submitAs, type Holder } from "../tokens/holders.fixture.ts";
import { propose } from "../../deciding/loop/propose.ts";

let world: ApiWorld;
let worker: number;
let ana: Holder;
beforeEach(async () => {
  world = await ApiWorld.open();
  ana = await holder(world, "submitter", "ana");
  const labels = { [computeLabel.name]: computeLabel.value };
  const info = { ...workerInfo("w1", { cpu: 8_000 }), labels };
  const request = { kind: "register", info, otherAnswers: false, started: [] } as const;
  ({ worker } = await propose(world.master, request));
});
afterEach(() => world[Symbol.asyncDispose]());

const hour = 3_600_000;
const spec = { ...commandSpec, cache: { ageMs: hour } };

/** Submits a job, and plays its worker. */
async function begin({ by = ana, code = "c" } = {}) {
  const id = await submitAs(world, by, { spec });
  await expect.poll(() => world.assigned(worker, id).length).toBe(1);
  const job = world.master.loop.peek(({ jobNumbers }) => jobNumbers.get(id) ?? 0);
  const key = { code: code.repeat(64), input: "1".repeat(64) };
  const ask = async (attempt = 1, who?: Holder): Promise<CacheAnswer> => {
    const attempts = [{ job, task: 0, attempt, key }];
    return JSON.parse((await world.post("/v1/cache:find", { attempts }, who)).text).answers[0];
  };
  const answer = await ask();
  const end = async (item: Partial<OutcomeItem> = {}) => {
    const cache = "miss" in answer ? { key, ...answer } : { key, origin: answer.origin };
    await world.report(worker, id, [
      { task: 0, value: Buffer.from("7"), facts: { cache }, ...item },
    ]);
    return (await world.get(`/v1/jobs/${id}/tasks/0/why`)).text;
  };
  return { id, job, answer, ask, end };
}

async function ended(item?: Partial<OutcomeItem>) {
  const job = await begin();
  return { ...job, why: await job.end(item) };
}

test("a hit names its origin, and is no measured run", async () => {
  const first = await ended();
  const { answer, why, job } = await ended({ micros: 0 });
  expect(answer).toMatchObject({ origin: { job: first.id }, value: btoa("7") });
  expect(why).toContain("It reused the result");
  const runs = world.master.loop.peek(({ jobs }) => jobs.get(job));
  expect([runs?.runCount, runs?.kind.runCount]).toEqual([0, 1]);
});

test("a miss names the job that had other code", async () => {
  const { id } = await ended();
  const why = await (await begin({ code: "d" })).end();
  expect(why).toMatch(RegExp(`job ${id.slice(0, 4)}\\w* used different ones`));
});

test("a result is reused until it is older than the job's cache age", async () => {
  await ended();
  world.clock.skipWall(hour - 1_000);
  expect((await ended()).why).toContain("It reused the result");
  world.clock.skipWall(2_000);
  expect((await ended()).why).toContain("older than --cache-age");
});

test("a hit does not make a result younger", async () => {
  await ended();
  const hit = await begin();
  world.clock.skipWall(2 * hour);
  await hit.end();
  expect((await ended()).why).toContain("older than --cache-age");
});

test("a failure is not cached, whatever its worker says", async () => {
  await ended({ code: endReasons.exit.code });
  expect((await begin()).answer).toEqual({ miss: { why: "input" } });
});

test("submitters share nothing, and a worker asks only for its own attempts", async () => {
  await ended();
  const by = await holder(world, "submitter", "bo");
  expect((await begin({ by })).answer).toEqual({ miss: { why: "input" } });
  const { ask } = await begin();
  const [w1, w2] = [await holder(world, "worker", "w1"), await holder(world, "worker", "w2")];
  expect(await ask(1, w1)).toHaveProperty("origin");
  expect(await ask(2, w1)).toHaveProperty("miss");
  expect(await ask(1, w2)).toHaveProperty("miss");
});

test("a file that goes between a hit and its record makes the next attempt compute", async () => {
  const file = hash("sha256", "file");
  await world.master.payloads.put(file, Buffer.from("file"), { maxBytes: 4, bytes: 4 });
  await ended({ payloads: [file] });
  const { id, answer, ask, end } = await begin();
  expect(answer).toMatchObject({ payloads: [file] });
  await world.master.payloads.delete([file]);
  await end({ payloads: [file] });
  await expect.poll(() => ask(2)).toMatchObject({ miss: { why: "files" } });
  const { json } = await world.get(`/v1/jobs/${id}/tasks/0`);
  expect(json["attempts"]).toMatchObject([{ reason: "result_lost", charged: false }, {}]);
  expect(await (await begin()).end()).toContain("were lost, freed or unreachable");
});

test("the API refuses a cached gang", async () => {
  const { text } = await world.post("/v1/jobs", { spec: { ...spec, gang: true }, inputs: [1, 2] });
  expect(text).toContain("cannot be used with a gang");
});
