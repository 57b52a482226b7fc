import { expect, test } from "vitest";
import type { Master } from "../../wiring/parts.ts";
import { defaultOnDisk } from "../disk-share.ts";
import { archiveLimit, pruneQuery } from "./archive-limit.ts";

const gib = 2 ** 30;

/** The sizes are in GiB. `--archive` is 10. */
function limitWith(given: {
  disk: number;
  free: number;
  archive: number;
  state?: number;
  copy?: number;
}) {
  const bytes = given.archive * gib;
  const space = {
    usedBytes: (given.disk - given.free) * gib,
    freeBytes: given.free * gib,
    temporaryBytes: (given.copy ?? 0) * gib,
  };
  // These are all the parts that the limit reads.
  const master = {
    archive: { extent: { bytes, fileBytes: bytes, usedBytes: bytes } },
    archiveBytesMax: 10 * gib,
    loop: { peek: () => (given.state ?? 0) * gib },
    health: { disk: { space } },
  } as unknown as Master;
  return archiveLimit(master);
}

test.each([
  ["a large disk", { disk: 100, free: 50, archive: 5 }, 10, "archive"],
  [
    "a large disk that another program has filled",
    { disk: 100, free: 0, archive: 5 },
    10,
    "archive",
  ],
  ["a small disk", { disk: 8, free: 2, archive: 5 }, 3, "disk"],
  ["a small disk during a backup", { disk: 8, free: 0, archive: 3, copy: 3 }, 2.5, "disk"],
  ["a small disk with a backlog", { disk: 8, free: 2, archive: 5, state: 1 }, 1.5, "disk"],
  ["a small disk that another program has filled", { disk: 8, free: 0, archive: 2 }, 1, "disk"],
])("the archive's limit leaves space for a copy on %s", (_, given, size, by) => {
  expect(limitWith(given)).toMatchObject({ bytes: size * gib, by });
});

test("an archive that is short of space also gives up its unused pages and its old timeline", () => {
  const query = (by: "archive" | "disk") => pruneQuery({ bytes: 2 ** 22, by, endedBefore: 0 }, 0);
  expect(query("disk")).toMatchObject({ compacts: true, rowsMax: 1_024 });
  expect(query("archive")).toEqual({ endedBefore: 0, bytesMax: 2 ** 22, retiredBytesMin: 2 ** 20 });
});

test("the default sizes of the history and the logs shrink only on a small disk", () => {
  expect([16, 8, 0].map((disk) => defaultOnDisk(2 * gib, disk * gib) / gib)).toEqual([2, 1, 2]);
});
