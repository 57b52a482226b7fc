import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { EarlyTrims } from "./early-trims.ts";

const mib = 2 ** 20;
const etcd = (used: number) => ({ bytes: used * mib, bytesMax: 100 * mib, diskFree: Infinity });
const sqlite = (used: number) => ({
  bytes: used * mib,
  bytesMax: Infinity,
  diskFree: (100 - used) * mib,
});

function setUp(leads = true) {
  const seen = { snapshots: 0, isFull: false };
  const clock = new HandClock();
  async function take() {
    if (seen.isFull) throw new Error("no space");
    seen.snapshots++;
  }
  const snapshots = { take, deferTrims: () => ({ [Symbol.dispose]() {} }) };
  return {
    seen,
    clock,
    trims: new EarlyTrims({ clock, log: silentLog, leads: () => leads, snapshots }),
  };
}

test.each([etcd, sqlite])(
  "each quarter of a small capacity brings the snapshots for a trim",
  async (usage) => {
    const { seen, trims } = setUp();
    const counts = [];
    for (const used of [24, 26, 26, 2, 26, 28]) {
      await trims.measured(usage(used));
      counts.push(seen.snapshots);
    }
    expect(counts).toEqual([0, 2, 2, 2, 2, 4]);
  },
);

test("a standby that starts on a full journal takes one snapshot, and retries a failure later", async () => {
  const { seen, clock, trims } = setUp(false);
  seen.isFull = true;
  await trims.measured(etcd(95));
  seen.isFull = false;
  await trims.measured(etcd(95));
  expect(seen.snapshots).toBe(0);
  clock.pass(10_000);
  await trims.measured(etcd(95));
  await trims.measured(etcd(95));
  expect(seen.snapshots).toBe(1);
});

test("growth during the snapshots counts toward the next trim, once", async () => {
  const { seen, trims } = setUp();
  const taking = trims.measured(etcd(26));
  await trims.measured(etcd(46));
  await taking;
  const counts = [];
  // The trim frees only what the journal held before the snapshots.
  for (const used of [20, 24, 26, 2, 26]) {
    await trims.measured(etcd(used));
    counts.push(seen.snapshots);
  }
  expect(counts).toEqual([2, 2, 4, 4, 4]);
});
