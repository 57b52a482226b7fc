import { expect, test } from "vitest";
import { fakeCluster, problem, type FakeRequest } from "../fakes.fixture.ts";
import { fakeOverview, fakeStatus, wellRoutes } from "./cluster.fixture.ts";

const attention = [{ level: "bad", text: "The outbox waits.", hint: null, link: null } as const];

test("behind one name, a standby whose leader cannot be reached is believed, with a warning", async () => {
  const gone = await fakeCluster({});
  await gone[Symbol.asyncDispose]();
  const unlessStrong =
    (view: object) =>
    ({ query }: FakeRequest) =>
      query.has("strong") ? { ...problem("not_leading", "A standby."), leader: gone.url } : view;
  const status = fakeStatus({ verdict: "The outbox waits." });
  await using standby = await fakeCluster(
    wellRoutes((): string => standby.url, {
      "GET /v1/version": unlessStrong({ version: "0.7.0", protocol: 1 }),
      "GET /v1/status": unlessStrong({ ...status, master: { ...status.master, leads: false } }),
      "GET /v1/overview": unlessStrong(fakeOverview({ attention })),
    }),
  );
  const [doctor, shown] = await Promise.all([standby.run("doctor"), standby.run("status")]);
  expect(doctor.code).toBe(1);
  expect(doctor.stdout).toMatch(
    /bad +cluster +The outbox waits.*warn +leader +m1 is the leader, but/s,
  );
  expect(shown).toMatchObject({ code: 0, stdout: expect.stringContaining("The outbox waits.") });
});
