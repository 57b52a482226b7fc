import { expect, test } from "vitest";
import { listPacked } from "../../../payloads/packs.ts";
import { ApiWorld } from "../api-world.fixture.ts";

test.each([
  { level: 9, packed: 0 },
  { level: 10, packed: 2 },
])(
  "at level $level, small payloads are packed only if every master can read a pack",
  async (expected) => {
    await using world = await ApiWorld.open();
    world.master.loop.peek((state) => (state.featureLevel = expected.level));
    const payloads = ["one", "two"].map((text) => Buffer.from(text).toString("base64"));
    const body = JSON.stringify({ payloads });
    const { status } = await world.call("POST", "/v1/payloads:small", { body });
    expect(status).toBe(200);
    expect((await listPacked(world.folder)).size).toBe(expected.packed);
  },
);
