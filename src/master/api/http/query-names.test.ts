import { expect, test } from "vitest";
import type { Route } from "../../../protocol/route.ts";
import { routes, type RouteName } from "../../../protocol/routes.ts";
import { ApiWorld } from "../api-world.fixture.ts";

// Object.keys loses the types of the keys.
const names = Object.keys(routes) as RouteName[];

test("every route refuses a query parameter that it does not know, and changes nothing", async () => {
  await using world = await ApiWorld.open();
  const job = await world.submit([1]);
  await world.post(`/v1/jobs/${job}/cancel`, {});
  const ofAdmin = names.filter((name) => (routes[name] as Route).may.includes("admin"));
  expect(ofAdmin.length).toBeGreaterThan(100);
  for (const name of ofAdmin) {
    const address = routes[name].path.replace("/:job", `/${job}`).replace(/\/:\w+/g, "/0");
    const path = `${address}?dryRun=true`;
    const { status, text } = await world.call(routes[name].method, path);
    expect([name, status, text]).toEqual([name, 400, expect.stringContaining("dryRun")]);
  }
  expect((await world.get(`/v1/jobs/${job}`)).status).toBe(200);
});

test("the refusal says what to write, and only a read takes the parameters of reads", async () => {
  await using world = await ApiWorld.open();
  const job = `/v1/jobs/${await world.submit([1])}`;
  const textOf = async (...call: Parameters<ApiWorld["call"]>) => (await world.call(...call)).text;
  expect((await world.get(`${job}?wait=0&strong=true`)).status).toBe(200);
  expect(await textOf("GET", `${job}?wiat=0`)).toContain("Did you mean wait?");
  expect(await textOf("GET", `${job}?%E2%82%AC%0A=1`)).toContain('parameter \\"??\\"');
  expect(await textOf("POST", `${job}/cancel?reason=a`)).toContain("in the body");
  expect(await textOf("DELETE", `${job}?strong=true`)).toContain("This route has no options.");
  expect(await textOf("GET", "/v1/events?topics=jobs")).toContain("only to the stream");
  const stream = { headers: { accept: "text/event-stream" } };
  expect(await textOf("GET", "/v1/events?filter=by:ana", stream)).toContain("only to the list");
});

test("only a gateway's heartbeat, whose sender may be newer, takes an unknown field", () => {
  const lenient = names.filter((name) => {
    const { body }: Route = routes[name];
    const issues = body?.safeParse({ state: "failed", dryRunz: true }).error?.issues ?? [];
    return body && !JSON.stringify(issues).includes("unrecognized_keys");
  });
  expect(lenient).toEqual(["gatewayBeat"]);
});
