import { expect, test } from "vitest";
import { listPacked } from "../../../payloads/packs.ts";
import { ApiWorld } from "../api-world.fixture.ts";

test("small payloads are packed", async () => {
  await using world = await ApiWorld.open();
  const payloads = ["one", "two"].map((text) => Buffer.from(text).toString("base64"));
  const body = JSON.stringify({ payloads });
  const { status } = await world.call("POST", "/v1/payloads:small", { body });
  expect(status).toBe(200);
  expect((await listPacked(world.folder)).size).toBe(2);
});
