// Who may change a named job that another name has enqueued.

import { afterEach, beforeEach, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import { running, viewOf } from "../jobs/flow-world.fixture.ts";
import { holder, replicaOf, submitAs, type Holder } from "../tokens/holders.fixture.ts";

const named = "/v1/tasks/order/jobs/7";
let world: ApiWorld;
let ana: Holder;
let id: string;

beforeEach(async () => {
  world = await ApiWorld.open();
  world.master.sessions.stop();
  await world.register("w1", { cpu: 8_000, memory: 8_000_000 }, manifestOf(["order"]));
  ana = await holder(world, "submitter", "ana");
  id = await enqueue(await holder(world, "producer", "web"), { id: "7", delay: "1h" });
});
afterEach(() => world[Symbol.asyncDispose]());

async function enqueue(who: Holder, options: object): Promise<string> {
  const { json } = await world.post("/v1/enqueue", { jobs: [{ task: "order", ...options }] }, who);
  return (json["items"] as { jobId: string }[])[0]?.jobId ?? "";
}

/** Changes, cancels and retries the job at a path, and then deletes it. */
async function tryAll(who: Holder, path: string, job = id): Promise<string[]> {
  const answers = [
    await world.call("PATCH", path, { ...who, body: '{"priority": 1}' }),
    await world.post(`${path}/cancel`, {}, who),
    await world.post(`${path}/retry`, {}, who),
    await world.call("DELETE", `/v1/jobs/${job}`, who),
  ];
  return answers.map(({ status, json }) => (status < 300 ? "done" : String(json["code"])));
}

const all = (answer: string) => Array<string>(4).fill(answer);

test.each([
  ["a replica", async () => (await replicaOf(world, "ana")).pass],
  ["a command", async () => running(world, await submitAs(world, ana))],
])(
  "the pass of %s changes only the named jobs of its name, and sends events to all",
  async (_, get) => {
    const pass = await get();
    for (const path of [named, `/v1/jobs/${id}`]) {
      expect(await tryAll(pass, path)).toEqual(all("forbidden"));
      expect((await world.post(`${path}/events/paid`, {}, pass)).status).toBe(200);
    }
    expect(await viewOf(world, id)).toMatchObject({ state: "waiting", priority: 0 });
    const own = await enqueue(pass, { id: "8", delay: "1h" });
    expect(await tryAll(pass, "/v1/tasks/order/jobs/8", own)).toEqual(all("done"));
  },
);

test.each([
  ["a named job", async (pass: Holder) => pass],
  ["its child", async (pass: Holder) => running(world, await submitAs(world, pass))],
])("the pass of %s changes the named jobs of every name", async (_, get) => {
  const pass = await get(await running(world, await enqueue(ana, {})));
  expect(await tryAll(pass, named)).toEqual(all("done"));
});

test.each(["cancel", "delete"])(
  "a submitter is told of the jobs that a %s by filter leaves to their owners",
  async (verb) => {
    const ask = () => world.post(`/v1/jobs:${verb}`, { filter: "task:order" }, ana);
    const note = expect.stringMatching(/^1 job submitted by another user was skipped.* by its id/);
    expect((await ask()).json).toMatchObject({ matched: 0, note });
    expect(await tryAll(ana, named)).toEqual(all("done"));
    await expect.poll(async () => (await ask()).json["note"]).toBeUndefined();
  },
);
