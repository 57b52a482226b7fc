// What `skein status` and `skein why` say about blobs.

import { expect, test } from "vitest";
import { noBlobs } from "../../../core/data/blob-facts.ts";
import { createState } from "../../../core/state.ts";
import type { BlobSummary, HolderFacts } from "../../data/blobs/blobs.ts";
import { noCounts } from "../../data/blobs/scan.ts";
import { fetchText, roomText } from "../tasks/why-data.ts";
import { checkBlobs, unreadableBlobs } from "../../health/alerts/check-data.ts";

/** The sentences read no other field. */
const worker = (id: string, bytes: number) =>
  ({ id, host: id, serves: true, standing: "active", room: { bytes } }) as HolderFacts;

const places: Record<string, string[]> = { x: ["b", "c"], y: ["b", "c"], z: ["d"] };

function said(more: Partial<BlobSummary>, hasPermit = false): string[] {
  const state = createState("journal");
  state.payloads.set("h", { uses: 1, freeSince: -1, bundle: false, copies: 2 });
  state.kept.set(1, { id: "4f2a91c0d1e2f3a4", endedWall: 1, uses: [["h", 1]] });
  const calm = {
    ...noCounts(),
    blobs: 812,
    isReady: true,
    isCurrent: true,
    copying: 0,
    isFull: false,
    workers: [],
  };
  const blobs = {
    summary: () => ({ ...calm, ...more }),
    whereabouts: (hash: string) => ({ workers: places[hash] ?? [], awayMs: undefined }),
    canImprove: () => hasPermit,
    facts: { ...noBlobs, size: () => 2.1e9 },
  };
  const problems = [...unreadableBlobs({ blobs }), ...checkBlobs({ blobs }, state)];
  return problems.map(({ text }) => text);
}

test("the status tells a repair that is coming from one that has no place", () => {
  const withRoom = (hasRoom: boolean) =>
    said({ single: 12, singleHashes: ["h"], workers: [worker("w1", 1e9)] }, hasRoom);
  expect(withRoom(false)).toEqual([
    "12 of 812 blobs have only one copy: no other machine has enough space.",
  ]);
  expect(withRoom(true)).toEqual([
    "12 of 812 blobs have only one copy: replication is in progress.",
  ]);
  expect(said({})).toEqual([]);
});

test("the status does not blame the space for a single copy if no other machine lacks it", () => {
  for (const workers of [[], [worker("w1", 9e9)]]) {
    expect(said({ single: 12, singleHashes: ["h"], workers })).toEqual([
      "12 of 812 blobs have only one copy: no other machine is accepting copies.",
    ]);
  }
});

test("the status says which workers bring missing blobs back, and advises a removal only if none can", () => {
  const without = (...missingHashes: string[]) => said({ missing: 2, missingHashes }).join();
  expect(without("x", "y")).toBe("2 of 812 blobs have no readable copy. Restart b or c.");
  expect(without("x", "z")).toMatch(/ Restart b, c, d\.$/);
  expect(without("h", "z")).toMatch(/ Restart d\.$/);
  expect(without("h")).toMatch(/no worker is known to have one\..*job 4f2a91c0 .* `skein data rm`/);
});

test("on full disks the status names the jobs that take the most room", () => {
  expect(said({ isFull: true }).join()).toContain("Jobs using the most space: 4f2a91c0 (2.0 GiB).");
});

test("an input that fits on no worker is told apart from one that another worker can take", () => {
  const [small, large] = [worker("w1", 1e9), worker("w2", 31e9)];
  expect(roomText(8e9, small, [small, large])).toBe("It is 7.5 GiB, and w1 has 954 MiB free.");
  expect(roomText(80e9, small, [small, large])).toMatch(
    /does not fit on any eligible worker.*on w2: 29 GiB.*skein data rm JOB/,
  );
});

test("a transfer names two of many peers", () => {
  const from = ["w2", "w5", "a", "b", "c", "d", "e", "f"];
  expect(fetchText("genome.fa", { bytes: 412 * 2 ** 20, size: 2 ** 30, from })).toBe(
    "It is fetching genome.fa: 412 MiB of 1.0 GiB, from w2, w5 and 6 others.",
  );
});
