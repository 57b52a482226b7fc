import { expect, test } from "vitest";
import type { Master } from "../../wiring/parts.ts";
import { survives } from "./survives.ts";

function words(engine: string, standbys: number, members?: number, survivesStopped = true): string {
  const live = Array.from({ length: standbys }, (_, i) => ({ id: `m${i + 2}` }));
  // The fake has only the parts that `survives` reads.
  return survives({
    journal: { engine, members: () => members },
    loop: { leads: true, peek: () => false },
    peers: { live: () => live },
    leadership: { survivesStopped: () => survivesStopped },
  } as unknown as Master);
}

test("a standby whose archive awaits a repair is not counted", () => {
  const live = [{ id: "m2" }, { id: "m3", gaps: { repair: "running" } }];
  const [journal, leadership] = [{ engine: "sqlite" }, { survivesStopped: () => true }];
  const master = { journal, loop: { leads: true }, peers: { live: () => live }, leadership };
  expect(survives(master as unknown as Master)).toMatch(/^Can lose 1 of 2 masters/);
});

test("a journal in memory is lost at a reboot, and that is said", () => {
  const journal = { engine: "sqlite", inMemory: "tmpfs" };
  const master = { journal, loop: { leads: true }, peers: { live: () => [] }, leadership: {} };
  expect(survives(master as unknown as Master)).toMatch(
    /All data will be lost on reboot: the journal is in memory \(tmpfs\)\.$/,
  );
});

test.each([
  [words("memory", 2), "Nothing survives a restart: the journal is in memory."],
  [
    words("sqlite", 0),
    "Losing the master's machine would lose the cluster: it has one master, on SQLite. Restarting the master loses nothing.",
  ],
  [words("sqlite", 2), "Can lose 2 of 3 masters, but no machine: all masters share one disk."],
  [
    words("sqlite", 1, undefined, false),
    "Can lose 1 of 2 masters, but no machine: all masters share one disk. " +
      "The cluster cannot replace a leader whose process is frozen but has not exited.",
  ],
  [words("etcd", 1, 3), "Can lose 1 of 2 masters and 1 of 3 etcd members."],
  [
    words("etcd", 2, 5),
    "Can lose 2 of 3 masters and 2 of 5 etcd members. Can lose 1 of their disks: each payload is stored on 2 of them.",
  ],
  [words("etcd", 0, 1), "Can lose no master and no etcd member."],
  [words("etcd", 1, 0), "Can lose 1 of 2 masters; the number of etcd members is unknown."],
])("%s", (said, expected) => expect(said).toBe(expected));

/** The leader runs on host "a", and the journal begins after batch 9. */
function onMachines(
  hosts: string,
  { members = 3, snapshot = 9, blobs = {}, silentMembers = [] as string[] } = {},
): string {
  const live = hosts
    .split("")
    .map((host, n) => ({ addresses: [`https://${host}:${n}`], snapshot }));
  return survives({
    identity: { addresses: ["https://a:7420"] },
    journal: { engine: "etcd", members: () => members, silentMembers },
    loop: {
      leads: true,
      peek: (select: (state: object) => unknown) =>
        select({ moved: {}, trimIndex: 10, copiesWanted: 2 }),
    },
    blobs: { summary: () => ({ isCurrent: true, exposed: 0, missing: 0, ...blobs }) },
    peers: { live: () => live },
    leadership: { survivesStopped: () => true },
  } as unknown as Master);
}

test("the snapshot is on one machine until a master elsewhere has one that reaches the journal", () => {
  for (const said of [onMachines(""), onMachines("aa"), onMachines("bc", { snapshot: 8 })]) {
    expect(said).toMatch(
      /^Losing one machine would lose the cluster: the snapshot is on one machine only/,
    );
  }
});

test("a cluster on several machines counts machines, not processes", () => {
  expect(onMachines("bc")).toBe("Can lose 1 of 3 machines.");
  expect(onMachines("b")).toBe("Can lose 1 of 2 machines, if all 3 etcd members are up.");
  expect(onMachines("abbc")).toBe("Can lose 1 of 3 machines.");
  expect(onMachines("bc", { members: 1 })).toMatch(/etcd cannot lose any member/);
});

test.each([
  [{ exposed: 1 }, "losing one machine can lose data: 1 blob is on one machine only"],
  [{ missing: 1_200 }, "1,200 blobs cannot be read"],
  [{ isCurrent: false }, "blob copies are still being counted"],
])("no machine can be spared while the blobs are %j", (blobs, why) => {
  expect(onMachines("bc", { blobs })).toBe(`Masters are running on 3 machines, but ${why}.`);
});

test("three masters do not hide a member of etcd that is out, as after a change of its address", () => {
  expect(onMachines("bc", { silentMembers: ["https://c:2379"] })).toBe(
    "Masters are running on 3 machines, but etcd is not responding at https://c:2379, so another failure may stop the cluster.",
  );
});

function withStore(given: object): string {
  const stored = { lacking: 0, isNeeded: false, unstored: 0, isCurrent: true };
  const facts = { engine: "postgres", place: "database", standbys: [], ...stored, ...given };
  return survives({
    journal: facts,
    loop: { leads: true, peek: () => true },
    peers: { live: () => facts.standbys },
    store: { facts: () => ({ ...facts, locations: [facts] }) },
    checkpoints: { facts },
    blobs: { summary: () => facts },
  } as unknown as Master);
}

test.each([
  [
    {},
    /^Can lose every machine and disk except the database's: PostgreSQL has all .* while the only master is down\.$/,
  ],
  [{ place: "bucket", standbys: [{}] }, /and the bucket have all .* if 1 of 2 masters fail\.$/],
  [{ database: { security: "plain" } }, /except the database's:/],
  [{ unstored: 2 }, /^Losing all machines would lose 2 blobs .* A bucket/],
  [
    { isNeeded: true },
    /^Do not discard any disks yet: the store is still missing the first checkpoint\.$/,
  ],
  [{ lacking: 3, unstored: 1 }, /^Do not discard any disks .* 3 large values.* 1 blob\.$/],
  [{ lacking: undefined }, /^Do not discard any disks .* still checking/],
  [{ isCurrent: false }, /^Do not discard any disks .* still checking/],
  [
    { engine: "sqlite", place: "bucket", unstored: 1 },
    /lose the cluster.* is still missing 1 blob/,
  ],
])("with a store and %j, the status says %s", (facts, said) => {
  expect(withStore(facts)).toMatch(said);
});
