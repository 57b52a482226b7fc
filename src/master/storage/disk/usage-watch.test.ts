import { expect, test } from "vitest";
import { openMemoryJournal } from "../../../journal/memory.ts";
import type { EngineWarning } from "../../../journal/journal.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { MemoryArchive } from "../archive/memory-archive.fixture.ts";
import { EngineWarnings, stopsWork, UsageWatch, type LoadedParts } from "./usage-watch.ts";

test("a warning of the journal's engine is logged when it begins and when it is over, not at each poll", () => {
  const lines: string[] = [];
  const log = {
    warn: (text: string) => lines.push(text),
    info: (text: string) => lines.push(text),
  };
  const journal: { warnings?: readonly EngineWarning[] } = {};
  // Only these two methods of the log are used.
  const warnings = new EngineWarnings(journal, log as unknown as Log);
  warnings.logChanges();
  expect(lines).toEqual([]);
  journal.warnings = [{ kind: "file_full", text: "It has 1.", todo: "Defragment." }];
  warnings.logChanges();
  journal.warnings = [{ kind: "file_full", text: "It has 2.", todo: "Defragment." }];
  warnings.logChanges();
  expect(lines).toEqual(["It has 1."]);
  journal.warnings = [];
  warnings.logChanges();
  warnings.logChanges();
  expect(lines).toEqual(["It has 1.", "journal warning cleared"]);
});

test.each([
  ["etcd", undefined, 2],
  ["PostgreSQL", { share: 0, isExhausted: false }, 4],
])(
  "on %s, new jobs leave room on the master's disk for snapshots of the backlog",
  async (_, database, copies) => {
    const gib = 2 ** 30;
    const listeners = { onError: () => expect.unreachable(), onPoll() {} };
    const watch = new UsageWatch(await openMemoryJournal(), new MemoryArchive(), listeners);
    watch.stop();
    let freeBytes = (copies + 1) * gib;
    const parts = { database, stateBytes: () => gib, diskFree: async () => freeBytes };
    // The watch uses only these members of the quota, and can do without early trims.
    watch.include(parts as unknown as LoadedParts);
    await watch.poll();
    expect(watch.usage.share).toBeLessThan(limits.refuseSubmitsAt);
    freeBytes = copies * gib;
    await watch.poll();
    expect(watch.usage).toMatchObject({ share: limits.refuseSubmitsAt, shortage: { freeBytes } });
    expect(stopsWork(watch.usage)).toBe(false);
  },
);
