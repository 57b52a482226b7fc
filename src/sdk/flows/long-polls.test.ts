import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { pollWithPermit } from "./long-polls.ts";

test("long polls leave half of a slot's connections free, and give their permits back", async () => {
  const answer = Promise.withResolvers<boolean>();
  const seated = Array.from({ length: limits.slotConnectionsMax / 2 }, () =>
    pollWithPermit(async (mayWait) => (await answer.promise) && mayWait, undefined),
  );
  const mayWait = () => pollWithPermit(async (may) => may, undefined);
  expect(await mayWait()).toBe(false);
  answer.resolve(true);
  expect(await Promise.all(seated)).not.toContain(false);
  expect(await mayWait()).toBe(true);
});
