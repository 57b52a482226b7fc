import { expect, test } from "vitest";
import { fakeArchive, fakeStatus } from "./cluster.fixture.ts";
import { checkCoverage } from "./coverage-checks.ts";

const now = Date.parse("2030-01-02T00:00:00Z");
const full = { since: "2030-01-01T00:00:00Z", bytes: 2 ** 31, bytesMax: 2 ** 31 };

test("an archive and a history that their size cuts are warnings that name the room they need", () => {
  const cut = { ...full, cutBySize: true };
  const status = fakeStatus({ archive: fakeArchive(cut), history: { batch: 9, ...cut } });
  const found = checkCoverage(status, now);
  expect(found.map(({ check, level, what }) => [check, level, what])).toEqual([
    ["archive's reach", "warn", "1d instead of 30 days"],
    ["history's reach", "warn", "1d instead of 7 days"],
  ]);
  expect(found[0]?.why).toContain("The archive of m1 has filled its 2.0 GiB");
  expect(found[0]?.todo).toContain("`--archive 60GiB`");
  expect(found[1]?.todo).toContain("`--history 14GiB`");
});

test("nothing is reported for a new cluster or for a master without history", () => {
  const young = fakeStatus({ archive: fakeArchive(full), history: { batch: 1, ...full } });
  expect([checkCoverage(young, now), checkCoverage(fakeStatus(), now)]).toEqual([[], []]);
});
