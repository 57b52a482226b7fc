// What the commands show of hosted workers.

import { expect, test } from "vitest";
import type { WorkerView } from "../../client/index.ts";
import { checkWorkers } from "../doctor/reported-checks.ts";
import { counts, fakeCluster, fakeWorker, page, run } from "../fakes.fixture.ts";

const hosted = (more: Partial<WorkerView> = {}) =>
  fakeWorker({
    id: "shop-1",
    amounts: {},
    used: {},
    places: [
      { of: "queue", name: "mail", used: 2, limit: 5 },
      { of: "task", name: "resize", used: 1, limit: 1 },
    ],
    ...more,
  });

test.each([
  [[hosted()], /^WORKER +STATE +CONCURRENCY +RUNNING +LABELS\n[^]*shop-1 +\S* ?active +3\/6 /],
  [
    [fakeWorker(), hosted()],
    /^WORKER +STATE +CPU +MEMORY +CONCURRENCY[^]*shop-1 +\S* ?active +3\/6 /,
  ],
])("the list of workers shows places, and no CPUs that a worker lacks: %#", async (all, text) => {
  await using cluster = await fakeCluster({ "GET /v1/workers": () => page(all) });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  expect((await run("worker list", { env })).stdout).toMatch(text);
});

test("doctor does not ask for the restart of a hosted worker whose application has a new one", () => {
  const workers = [hosted({ state: "lost" }), hosted({ id: "shop-2" })];
  expect(checkWorkers(workers, { tasks: counts({}) })).toMatchObject({ level: "ok" });
});
