import { expect, test } from "vitest";
import type { Labels } from "../../protocol/model.ts";
import { replicaEnvironment } from "./environment.ts";
import { replicaJob } from "./replica-job.fixture.ts";

function environmentWith(env: Labels): Promise<Labels> {
  const replica = { job: replicaJob(7, { env }), task: 2, attempt: 3, port: 8000 };
  return replicaEnvironment(replica, async ({ job, task, attempt }) => ({
    SKEIN_URL: "tunnel",
    SKEIN_TOKEN: `pass of ${job}.${task}.${attempt}`,
  }));
}

test("a replica gets the task token of its own attempt", async () => {
  const expected = { SKEIN_URL: "tunnel", SKEIN_TOKEN: "pass of 7.2.3", COLOR: "blue" };
  expect(await environmentWith({ COLOR: "blue" })).toMatchObject(expected);
});

test.each(["SKEIN_URL", "SKEIN_TOKEN"])(
  "with its own %s it gets neither of the two",
  async (name) => {
    const { SKEIN_URL, SKEIN_TOKEN } = await environmentWith({ [name]: "own" });
    expect([SKEIN_URL, SKEIN_TOKEN].filter(Boolean)).toEqual(["own"]);
  },
);

test("HOST is loopback unless the service sets it", async () => {
  expect(await environmentWith({})).toMatchObject({ HOST: "127.0.0.1" });
  expect(await environmentWith({ HOST: "shop.example" })).toMatchObject({ HOST: "shop.example" });
});
