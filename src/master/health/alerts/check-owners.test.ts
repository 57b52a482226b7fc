import { afterEach, beforeEach, expect, test } from "vitest";
import { ApiWorld, commandSpec } from "../../api/api-world.fixture.ts";
import { endName, holder, replicaOf, type Holder } from "../../api/tokens/holders.fixture.ts";
import { checkTokens } from "./check-owners.ts";
import { checkSchedules } from "./check-schedules.ts";

let world: ApiWorld;
beforeEach(async () => void (world = await ApiWorld.open()));
afterEach(() => world[Symbol.asyncDispose]());

const day = 86_400_000;
const set = (who?: Holder, everyMs = day) =>
  world.call("PUT", "/v1/schedules/nightly", {
    ...who,
    body: JSON.stringify({ everyMs, spec: commandSpec }),
  });
const ci = (days: number) => holder(world, "submitter", "ci", { forMs: days * day });
const metrics = async () => (await world.get("/metrics")).text;

function alertsIn(days: number): string[] {
  const wall = world.clock.wall() + days * day;
  return world.master.loop
    .peek((state) => [...checkSchedules(state, wall), ...checkTokens(state, wall)])

    .map(({ level, name, about }) => `${level} ${name} ${about}`);
}

test("the last token of a schedule's owner is a warning for a week, and then the schedule has stopped", async () => {
  await set(await ci(90));
  expect(alertsIn(82)).toEqual([]);
  expect(alertsIn(84)).toEqual(["warn TokenEnding ci"]);
  expect(alertsIn(91)).toEqual(["bad ScheduleStopped nightly"]);
  await ci(180);
  expect([...alertsIn(84), ...alertsIn(91)]).toEqual([]);
});

test("a token is no alert if nothing needs it, or only a paused schedule", async () => {
  const owner = await ci(1);
  expect(alertsIn(0)).toEqual([]);
  await set(owner);
  await world.call("PATCH", "/v1/schedules/nightly", { body: JSON.stringify({ paused: true }) });
  expect([...alertsIn(0), ...alertsIn(2)]).toEqual([]);
});

test("the status and the metrics name the token that a service needs, also after its end", async () => {
  await world.register("w1", { cpu: 4_000, memory: 4_096_000 });
  await ci(3);
  await replicaOf(world, "ci");
  expect((await world.get("/v1/status")).text).toMatch(
    /ci's last token expires at \S+Z\. It is needed by service web\./,
  );
  expect(await metrics()).toMatch(/skein_token_left_seconds\{owner="ci"\} 25\d{4}/);
  await endName(world, "ci");
  expect(alertsIn(0)).toEqual(["warn TokenEnding ci"]);
  expect(await metrics()).toContain('skein_token_left_seconds{owner="ci"} 0');
});

test("a schedule whose run was refused is bad until its owner has a new token", async () => {
  await set(await ci(90), 1_000);
  await endName(world, "ci");
  const skipped = () => world.master.loop.peek((state) => state.schedules.get("nightly")?.skipped);
  await world.pass(2_000);
  expect(skipped()).toMatchObject({ kind: "refused" });
  expect((await world.get("/v1/overview")).json["attention"]).toContainEqual(
    expect.objectContaining({ level: "bad", hint: "skein token create ci" }),
  );
  expect(await metrics()).toContain('skein_schedules{state="refused"} 1');
  expect((await world.get("/v1/schedules")).json["items"]).toMatchObject([
    { stopped: { hint: "skein token create ci" } },
  ]);
  await ci(90);
  expect(alertsIn(0)).toEqual([]);
});
