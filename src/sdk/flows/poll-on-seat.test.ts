import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { pollOnSeat } from "./seats.ts";

test("long polls leave half of a slot's connections free, and give their seats back", async () => {
  const answer = Promise.withResolvers<boolean>();
  const seated = Array.from({ length: limits.slotConnectionsMax / 2 }, () =>
    pollOnSeat(async (mayWait) => (await answer.promise) && mayWait, undefined),
  );
  const mayWait = () => pollOnSeat(async (may) => may, undefined);
  expect(await mayWait()).toBe(false);
  answer.resolve(true);
  expect(await Promise.all(seated)).not.toContain(false);
  expect(await mayWait()).toBe(true);
});
