// Test responses from the masters of a healthy cluster.

import type { MasterView, OverviewView, StatusView } from "../../client/index.ts";
import { version } from "../../lib/version.ts";
import { limits } from "../../protocol/limits.ts";
import { clientProtocol } from "../../protocol/messages.ts";
import type { FakeRoutes } from "../fakes.fixture.ts";
import { counts, fakeWorker, noon, page, work } from "../fakes.fixture.ts";

export function fakeMaster(more: Partial<MasterView> = {}): MasterView {
  return {
    id: "m1",
    state: "leading",
    incarnation: "a",
    address: "http://127.0.0.1:7420",
    version,
    term: 1,
    applied: 40,
    lag: 0,
    watermark: 40,
    snapshot: 0,
    clockMs: 0,
    since: noon,
    ...more,
  };
}

export function fakeOverview(more: Partial<OverviewView> = {}): OverviewView {
  const worker = { id: "laptop", state: "active" as const, used: 3, total: 8, running: 3 };
  return {
    verdict: "Healthy: 1 worker, nothing waits.",
    level: "ok",
    index: 42,
    term: 1,
    master: "m1",
    rates: { succeeded: 12, failed: 0 },
    tasks: { waiting: 30, assigned: 3 },
    phases: work({ running: 1 }, { ready: 30, running: 3 }),
    jobs: { unfinished: 1, finished: 7 },
    cpu: { used: 3, total: 8 },
    oldestWaitMs: 1_200,
    workers: { total: 1, items: [worker] },
    running: [],
    failing: [],
    attention: [],
    ...more,
  };
}

export function fakeArchive(more: Partial<StatusView["archive"]> = {}): StatusView["archive"] {
  return { watermark: 40, bytes: 8_192, bytesMax: 2 ** 31, cutBySize: false, gaps: null, ...more };
}

export function fakeStatus(more: Partial<StatusView> = {}): StatusView {
  const common = { id: "m1", term: 1, address: "http://127.0.0.1:7420", since: noon };
  const own = { incarnation: "a", version, node: "v20.20.2", pid: 1, leads: true };
  return {
    verdict: "Healthy",
    journal: { id: "j", engine: "sqlite", index: 42, trimmed: 0, bytes: 4_096 },
    master: { ...common, ...own },
    leader: common,
    masters: { standingBy: [], away: [], unknown: [] },
    survives: "Nothing is lost when it dies.",
    workers: { active: 1, suspect: 0, draining: 0, lost: 0 },
    slots: { cpu: 8, used: 0 },
    jobs: { unfinished: 0, finished: 0 },
    tasks: counts({}),
    phases: work({}),
    featureLevel: 11,
    stateBytes: 4_096,
    memory: { bytes: 4_096, bytesMax: 2 ** 30, bound: "memory", master: "m1" },
    snapshot: null,
    archive: fakeArchive(),
    ids: { keptMs: limits.archiveMs, queues: [] },
    ...more,
  };
}

/** The routes of a fake cluster. `url` doubles as its worker's address. */
export function wellRoutes(url: () => string, more: FakeRoutes = {}): FakeRoutes {
  return {
    "GET /v1/version": () => ({ version, protocol: clientProtocol, node: "v20.20.2" }),
    "GET /v1/status": () => fakeStatus(),
    "GET /v1/overview": () => fakeOverview(),
    "GET /v1/workers": () => page([fakeWorker({ version, address: new URL(url()).host })]),
    "GET /v1/schedules": () => page([]),
    "GET /v1/masters": () => ({
      items: [fakeMaster({ address: url() })],
      term: 1,
      survives: "Nothing is lost when it dies.",
      storageParts: ["inode", "birth"],
    }),
    ...more,
  };
}
