import { expect, test, vi } from "vitest";
import { limitPerClient } from "./client-limit.ts";

test("an abort rejects a waiting call, which never starts, and leaves a running call alone", async () => {
  const [limit, client, controller] = [limitPerClient(1), {}, new AbortController()];
  const first = Promise.withResolvers<string>();
  const never = vi.fn(async () => {});
  const running = limit(client, controller.signal, () => first.promise);
  const waiting = limit(client, controller.signal, never);
  const last = limit(client, undefined, async () => "last");
  expect(await limit({}, undefined, async () => "other client")).toBe("other client");
  controller.abort(new Error("stopped"));
  await expect(waiting).rejects.toThrow("stopped");
  first.resolve("first");
  expect([await running, await last]).toEqual(["first", "last"]);
  expect(never).not.toHaveBeenCalled();
});
