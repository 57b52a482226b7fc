// The fake cluster's answers about apps.

import type { AppView } from "../../client/index.ts";
import { noon, type FakeRoutes } from "../fakes.fixture.ts";

const before = (minutes: number) => new Date(Date.parse(noon) - minutes * 60_000).toISOString();

const order: AppView["tasks"][number] = {
  name: "order",
  version: "9c1e",
  offered: true,
  workers: 3,
  ready: 0,
  queue: "default",
  priority: 0,
  needs: { amounts: { cpu: 1_000 }, required: {}, preferred: {} },
  timeouts: { queuedMs: 0, runMs: 600_000, silenceMs: 0 },
  retry: { attempts: 5, backoffMs: 1_000, backoffMaxMs: 60_000, finalErrors: [] },
  concurrency: null,
  perSlot: 50,
};

const shop: AppView = {
  name: "shop",
  current: "9c1e",
  versions: [
    { version: "9c1e", workers: ["w1", "w2"], tasks: 1, seen: before(2), left: null },
    { version: "77b0", workers: ["w3"], tasks: 1, seen: before(90), left: null },
    { version: "3f2a", workers: [], tasks: 2, seen: before(3_000), left: before(85) },
  ],
  tasks: [
    order,
    { ...order, name: "resize", version: "3f2a", offered: false, workers: 0, ready: 12 },
  ],
};

export const appRoutes: FakeRoutes = {
  "GET /v1/apps": () => ({ items: [shop] }),
  "DELETE /v1/apps/shop": () => ({ name: "shop", removed: ["v1"] }),
};
