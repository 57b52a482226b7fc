import { expect, test } from "vitest";
import { systemClock } from "../../../lib/clock.ts";
import { MemoryStore } from "../../../lib/objects/memory-store.fixture.ts";
import { StoreUnavailable } from "../../../lib/objects/object-store.ts";
import { MonitoredStore } from "./monitored-store.ts";

test("a store whose writes time out counts as failing until a write works, however well it reads", async () => {
  const store = new MemoryStore();
  const place = new MonitoredStore(store, 1_000, systemClock, new AbortController().signal);
  const away = new StoreUnavailable("away", "It did not answer.", "Wait.");
  store.before = (_, key) => key === "first" && Promise.reject(away);
  await expect(place.put("first", { size: 0, chunks: [] })).rejects.toBe(away);
  await place.get("other", {});
  expect(place.failure).toBe(away);
  await place.put("second", { size: 0, chunks: [] });
  expect(place.failure).toBeUndefined();
});
