// A whole master journals what its status shows, and the timeline has it.

import { afterEach, beforeEach, expect, test } from "vitest";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import { z } from "zod";
import { overviewSchema } from "../../../protocol/chart-views.ts";
import { eventSchema } from "../../../protocol/views.ts";
import { ApiWorld } from "../api-world.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

const pass = (seconds: number) => world.pass(seconds * 1_000);

async function alertEvents() {
  const { items } = z
    .object({ items: z.array(eventSchema) })
    .parse((await world.get("/v1/events")).json);
  return items.filter(({ trouble }) => trouble).toReversed();
}

const overview = async () => overviewSchema.parse((await world.get("/v1/overview")).json);

test("a full journal is bad and a paused queue only a warning, and both get into the timeline", async () => {
  await world.register();
  await world.call("PATCH", "/v1/queues/film", {
    body: '{"paused":true,"pausedReason":"license"}',
  });
  await world.submit([1, 2], {}, { queue: "film" });
  expect((await overview()).level).toBe("warn");
  world.usage.share = 0.9999;
  await pass(1);
  expect((await overview()).level).toBe("bad");
  await pass(24);
  world.usage.share = 0;
  await pass(62);
  const events = await alertEvents();
  const ofDisk = events.filter(({ trouble }) => trouble?.name === "DiskFull");
  expect(ofDisk).toMatchObject([
    { kind: "trouble.began", level: "bad", master: "m1", trouble: { about: "m1", until: null } },
    { kind: "trouble.ended", level: "info", trouble: { since: ofDisk[0]?.trouble?.since } },
  ]);
  expect(ofDisk[1]?.text).toMatch(
    /^Resolved after 24 s: The \w+ of m1 is 99 % full, so no task starts/,
  );
  expect(events.filter(({ queue }) => queue === "film")).toMatchObject([
    {
      level: "warn",
      text: expect.stringMatching(/^Queue film was paused at .*: "license"\. 2 tasks wait$/),
    },
  ]);
});

test("the status tells of a missing master only once it has been away for longer than a restart", async () => {
  const other = { id: "m2", incarnation: "1", addresses: [], levels: featureLevels } as const;
  world.master.loop.request({ kind: "joinMaster", ...other }, 64, () => {});
  await pass(10);
  expect((await overview()).verdict).toMatch(/^Healthy/);
  await pass(15);
  expect((await overview()).attention).toEqual([
    {
      level: "warn",
      text: "Master m2 is down: the leader cannot reach it. No standby remains.",
      hint: "skein master list",
      link: "/masters",
    },
  ]);
});
