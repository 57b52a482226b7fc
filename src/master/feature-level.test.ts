import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { featureLevels, lowestLevelCap } from "../core/masters/feature-level.ts";
import { decodeBatch, encodeBatch } from "../journal/batch.ts";
import { openJournal } from "../journal/engines.ts";
import { systemClock } from "../lib/clock.ts";
import { silentLog } from "../lib/log.ts";
import { decodeEntries, encodeEntries } from "./deciding/state-machine/codec.ts";
import { startMaster } from "./master.ts";
import { prepareLastBatch } from "./storage/moving/last-batch.ts";

let dataDir: string;
let url: string;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), "skein-level-"));
  url = `sqlite:${join(dataDir, "journal.db")}`;
  return () => rmSync(dataDir, { recursive: true });
});

const startCapped = (id: string) =>
  startMaster({ dataDir, id, port: 0, log: silentLog, featureLevel: lowestLevelCap });

async function startLeader() {
  const master = await startCapped("m1");
  await expect.poll(async () => (await fetch(`${master.url}/leaderz`)).status).toBe(200);
  return master;
}

/** Appends what another leader would. It returns false if a master has appended first. */
async function raiseTo(level: number): Promise<boolean> {
  await using journal = await openJournal(url);
  const last = await journal.read((await journal.head()).index);
  if (!last) return false;
  const bytes = encodeEntries([{ kind: "featureLevel", v: 1, level }], 1);
  const next = { index: last.index + 1, previousHash: last.hash, batchId: "0".repeat(32) };
  const batch = encodeBatch({ ...last, ...next, term: last.term + 1, format: 1, bytes });
  return (await journal.append(last.index, batch)).kind === "appended";
}

test.each([
  ["its version", featureLevels[1] + 1, "too old for the journal"],
  ["its cap", featureLevels[1], `cannot be held at ${lowestLevelCap}`],
])("a master stops when the level passes %s, and does not start again", async (_, level, why) => {
  {
    await using leader = await startLeader();
    await using standby = await startCapped("m2");
    await expect.poll(() => raiseTo(level)).toBe(true);
    for (const master of [leader, standby]) expect(await master.closed).toContain(why);
  }
  await expect(startCapped("m2")).rejects.toThrow(why);
});

test("a master that cannot load the journal leaves no timer behind", async () => {
  await (await startLeader()).stop();
  await raiseTo(featureLevels[1] + 1);
  const pending = new Set<() => void>();
  const after = systemClock.after.bind(systemClock);
  using _ = vi.spyOn(systemClock, "after").mockImplementation((ms, fire) => {
    const cancel = after(ms, () => {
      pending.delete(cancel);
      fire();
    });
    pending.add(cancel);
    return () => {
      pending.delete(cancel);
      cancel();
    };
  });
  await expect(startCapped("m1")).rejects.toThrow("too old for the journal");
  expect(pending.size).toBe(0);
});

test("a move of the journal does not raise a capped level", async () => {
  await (await startLeader()).stop();
  const last = await prepareLastBatch({ dataDir, url, ids: ["m1"], log: silentLog });
  const { bytes, format } = decodeBatch(last.bytes);
  expect(decodeEntries(bytes, format).map(({ kind }) => kind)).not.toContain("featureLevel");
});
