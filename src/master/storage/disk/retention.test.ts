import { expect, test, vi } from "vitest";
import { applyQueueSet } from "../../../core/jobs/queue.ts";
import type { JobsQuery } from "../archive/archive.ts";
import { createState } from "../../../core/state.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { createLog, silentLog } from "../../../lib/log.ts";
import { MasterRetention, type RetentionOptions } from "./retention.ts";

const hour = 60 * 60_000;
const extent = { prunedUntil: 0 };
const archiveLimit = () => ({ bytes: Infinity, by: "archive", endedBefore: 0 }) as const;

test("a payload that nobody names nor asks for is freed after an hour; one that a report waits for is not", async () => {
  const clock = new HandClock();
  const state = createState("j");
  state.store.objects.set("stored", { place: "database", key: "j/stored-1", size: 1 });
  const freed: string[] = [];
  const loop = {
    leads: true,
    read: <T>(select: (of: typeof state) => T, then: (seen: T) => void) => then(select(state)),
    request: ({ hashes }: { hashes: string[] }, _bytes: number, then: (a: object) => void) => {
      freed.push(...hashes);
      then({ ok: true });
    },
  } as unknown as RetentionOptions["loop"];
  const archive = {
    prune: async () => ({ jobs: 0 }),
    extent,
  } as unknown as RetentionOptions["archive"];
  let wantedAt = 0;
  const retention = new MasterRetention({
    loop,
    archive,
    archiveLimit,
    isArchiveCrowded: () => false,
    clock,
    retentionClock: clock,
    log: silentLog,
    logs: { prune: async () => ({ segments: 0, bytes: 0 }) },
    history: { prune: async () => ({ segments: 0, bytes: 0 }) },
    inputs: { prune: async () => {} },
    snapshots: { takeIfWanted() {} },
    payloads: { hashes: () => ["orphan", "wanted"].values(), retryDeletions: async () => {} },
    copies: {
      wantedSince: (hash, at) => hash === "wanted" && wantedAt >= at,
      forgetWanted: () => {},
    },
  });
  for (let now = 0; now <= 2 * hour; now += hour / 2) {
    wantedAt = clock.now();
    await retention.run();
    clock.pass(hour / 2);
  }
  expect(new Set(freed)).toEqual(new Set(["orphan", "stored"]));
  wantedAt = -Infinity;
  freed.length = 0;
  clock.pass(hour);
  await retention.run();
  expect(freed).toContain("wanted");
  retention.stop();
});

test("a queue's jobs expire by the clock that distrusts a jump, and an idle master still takes its snapshots", async () => {
  const clock = new HandClock();
  const state = createState("j");
  const settings = { weight: 1, runningMax: 0, queuedMax: 0, keepMs: hour };
  const queue = { name: "mail", namespace: "", by: "", paused: false, pausedReason: "" };
  applyQueueSet(state, { kind: "queueSet", v: 3, ...queue, settings }, []);
  const jobs = vi.fn(async (_query: JobsQuery) => []);
  const takeIfWanted = vi.fn<() => void>();
  const prune = async () => ({ jobs: 0, bytes: 0, segments: 0 });
  const retention = new MasterRetention({
    loop: {
      leads: true,
      peek: <T>(select: (of: typeof state) => T) => select(state),
      read: <T>(select: (of: typeof state) => T, then: (seen: T) => void) => then(select(state)),
    },
    archive: { prune, jobHeads: jobs, extent },
    archiveLimit,
    isArchiveCrowded: () => false,
    clock,
    retentionClock: { wall: () => 5 * hour },
    log: silentLog,
    logs: { prune },
    history: { prune },
    snapshots: { takeIfWanted },
    payloads: { hashes: () => [], retryDeletions: async () => {} },
    copies: { forgetWanted() {} },
  } as unknown as RetentionOptions);
  clock.pass(10 * 60_000);
  await expect.poll(() => takeIfWanted).toHaveBeenCalled();
  retention.stop();
  expect(jobs.mock.calls[0]?.[0].terms).toContainEqual(expect.objectContaining({ at: 4 * hour }));
});

test("a small disk is blamed only once jobs are removed, even by a clock that has lost its readings", async () => {
  const lines: string[] = [];
  let jobs = 0;
  const prune = async () => ({ jobs, bytes: 0 });
  const retention = new MasterRetention({
    loop: { leads: false },
    archive: { prune, extent },
    archiveLimit: () => ({ bytes: 2 ** 20, by: "disk", endedBefore: 0 }),
    clock: new HandClock(),
    retentionClock: { wall: () => 0 },
    log: createLog({ level: "warn", write: (line) => void lines.push(line) }),
    logs: { prune },
    history: { prune },
    snapshots: { takeIfWanted() {} },
    payloads: { retryDeletions: async () => {} },
    copies: { forgetWanted() {} },
  } as unknown as RetentionOptions);
  await retention.run();
  expect(lines).toEqual([]);
  jobs = 1;
  await retention.run();
  expect(lines).toEqual([expect.stringContaining("removing finished jobs early")]);
  retention.stop();
});
