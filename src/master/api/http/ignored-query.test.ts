import { expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { ApiWorld } from "../api-world.fixture.ts";

test("a response names the query parameter that its route has ignored", async () => {
  await using world = await ApiWorld.open();
  const job = `/v1/jobs/${await world.submit([1])}`;
  const warningOf = async (...call: Parameters<ApiWorld["call"]>) =>
    (await world.call(...call)).headers["skein-warning"];
  expect(await warningOf("GET", `${job}?wait=0&strong=true`)).toBeUndefined();
  expect(await warningOf("GET", `${job}?wiat=0`)).toContain("Did you mean wait?");
  expect(await warningOf("GET", `${job}/outcomes?follow=0&%E2%82%AC%0A=1`)).toContain(
    '"??" is ignored',
  );
  expect(await warningOf("POST", `${job}/cancel?reason=a`, { body: "{}" })).toContain(
    "in the body",
  );
});

test("an enqueue also has that warning in its body", async () => {
  await using world = await ApiWorld.open();
  await world.register("w1", { cpu: 1_000 }, manifestOf(["remind"]));
  const { json } = await world.post("/v1/enqueue?delay=7d", { jobs: [{ task: "remind" }] });
  expect(json).toMatchObject({
    items: [{ created: true }],
    warning: expect.stringContaining('"delay" is ignored'),
  });
});
