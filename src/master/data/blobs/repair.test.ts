import { beforeEach, expect, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { hashOf, hashesOf, size, World } from "./blobs.fixture.ts";

const hash = hashOf(0);
let world: World;
beforeEach(() => void (world = new World()));

/** Two holders of blobs in use, and an empty worker. */
function three(has = [hash]) {
  world.use(has);
  return [world.join("a", { has }), world.join("b", { has }), world.join("c")] as const;
}

test("a lost worker's copies are replaced after 30 s, two at a time", () => {
  const [a, , c] = three(hashesOf(5));
  a.die();
  world.pass(limits.repairAfterMs - 500);
  expect(c.ordered()).toEqual([]);
  const rounds = [1, 2, 3, 4].map(() => {
    world.pass(1_000);
    const ordered = c.ordered();
    c.have(ordered);
    return ordered.length;
  });
  expect(rounds).toEqual([2, 2, 1, 0]);
  expect(world.blobs.summary()).toMatchObject({ blobs: 5, bytes: 5 * size, single: 0, copying: 0 });
});

test("a worker that restarts every 20 s causes no copying, even across elections", () => {
  let [a, , c] = three();
  for (let round = 0; round < 6; round++) {
    a.die();
    if (round % 2 === 1) {
      world.elect();
      world.join("b", { has: [hash] });
      c = world.join("c");
    }
    world.pass(19_000);
    a = world.join("a", { has: [hash] });
    world.pass(1_000);
    expect(c.ordered()).toEqual([]);
  }
  expect(world.blobs.term?.locations.membership.all.size).toBe(3);
});

test("a worker that returns with an empty disk has its copies made again at once", () => {
  const [a, , c] = three();
  a.die();
  const again = world.join("a");
  world.pass(500);
  expect([...again.ordered(), ...c.ordered()]).toEqual([hash]);
});

test("a second machine gets the blobs with one copy first, and then those with two links", () => {
  const has = hashesOf(6);
  world.use(has);
  world.join("a", { has });
  world.join("b", { has: has.slice(2), host: "a", roomBytes: 0 });
  const far = world.join("far");
  world.pass(500);
  expect(far.ordered().toSorted()).toEqual(has.slice(0, 2).toSorted());
  expect(world.blobs.summary().single).toBe(6);
  far.have(has.slice(0, 2));
  world.pass(1);
  expect(far.ordered()).toHaveLength(2);
});

test("repair waits for the partition guard, and uses the master only if no worker is left and it has room", () => {
  const [a, , c] = three();
  a.die();
  world.core.state.brakeUntil = 60_000;
  world.pass(55_000);
  expect(c.ordered()).toEqual([]);
  world.pass(11_000);
  expect(c.ordered()).toEqual([hash]);
  world.master.hasRoom = false;
  c.die();
  world.pass(120_000);
  expect([world.master.has.size, world.blobs.summary().singleHashes]).toEqual([0, [hash]]);
  expect(world.blobs.canImprove(hash)).toBe(false);
  world.master.hasRoom = true;
  world.pass(6_000);
  expect([world.master.has.size, world.blobs.summary().single]).toEqual([1, 0]);
});

test("the blobs of a cluster on one machine go to the first master on another one", () => {
  world.master.host = "a";
  world.use([hash]);
  for (const id of ["w1", "w2"]) world.join(id, { has: [hash], host: "a" });
  world.pass(6_000);
  expect(world.blobs.summary()).toMatchObject({ single: 0, exposed: 1, isCurrent: true });
  expect(world.master.has.size).toBe(0);
  world.standby = new Set();
  world.pass(6_000);
  expect([world.standby.has(hash), world.blobs.summary().exposed]).toEqual([true, 0]);
});

test("a blob that only masters keep is copied to a replaced standby", () => {
  world.use([hash]);
  world.master.has.add(hash);
  world.standby = new Set([hash]);
  world.pass(6_000);
  expect(world.blobs.summary()).toMatchObject({ single: 0, exposed: 0, copying: 0 });
  world.standby = new Set();
  world.pass(6_000);
  expect(world.standby.has(hash)).toBe(true);
});

test("a new leader repairs nothing and misses nothing until all lists are there", () => {
  world.core.blobs = world.blobs.facts;
  const [, b] = three();
  const other = hashOf(1);
  world.use([other]);
  world.elect();
  const [, c] = [world.join("a", { has: [hash] }), world.join("c")];
  const answers: boolean[] = [];
  world.blobs.whenReady((isReady) => answers.push(isReady));
  world.blobs.facts.awayMs(other);
  world.pass(60_000);
  expect([c.ordered(), world.blobs.summary().missing]).toEqual([[], 0]);
  expect([world.blobs.has(other), world.blobs.facts.awayMs(other)]).toEqual([true, 0]);
  world.blobs.whenReady((isReady) => answers.push(isReady));
  b.die();
  world.pass(limits.repairAfterMs + 500);
  expect([answers, c.ordered(), world.blobs.has(other)]).toEqual([[false, true], [hash], true]);
  expect(world.blobs.whereabouts(other).workers).toEqual(["b"]);
  expect(world.blobs.summary().missingHashes).toEqual([other]);
});

test("a blob that only the master has, as after a restore, is copied to a worker", () => {
  world.use([hash]);
  world.master.has.add(hash);
  const a = world.join("a");
  world.pass(500);
  expect(a.take("fetch")).toMatchObject([{ copy: true, size, peers: [{ master: true }] }]);
});

test("a draining worker is relieved when its copies exist elsewhere", () => {
  const [a, , c] = three();
  a.drain();
  world.pass(1_000);
  expect(a.take("relieved")).toEqual([]);
  expect(world.blobs.worker(a.number)?.owed).toEqual({ blobs: 1, bytes: size });
  c.have(c.ordered());
  world.pass(1_000);
  expect([a.take("relieved").length, world.master.has.size]).toEqual([1, 0]);
});

test("the last holders stay until the master has their blobs", () => {
  const [a, b, c] = three();
  world.master.hasRoom = false;
  for (const one of [c, a, b]) one.drain();
  world.pass(60_000);
  expect([a, b, c].map((one) => one.take("relieved").length)).toEqual([0, 0, 1]);
  world.master.hasRoom = true;
  world.pass(6_000);
  expect([a, b].map((one) => one.take("relieved").length)).toEqual([1, 1]);
  expect([...world.master.has]).toEqual([hash]);
});

test("neither a cordon nor a worker that keeps its disk causes copying", () => {
  const [a, b, c] = three();
  a.drain(false);
  b.leave({ handsOverBlobs: false });
  world.pass(5_000);
  b.die({ gone: true });
  world.pass(10_000);
  expect([c.ordered(), world.master.has.size]).toEqual([[], 0]);
});

test("20,000 blobs are counted in slices", { timeout: 60_000 }, () => {
  three(hashesOf(20_000));
  world.pass(255);
  expect(world.blobs.summary().blobs).toBe(0);
  world.pass(500);
  expect(world.blobs.summary()).toMatchObject({ blobs: 20_000, single: 0, missing: 0 });
});

test.each(["copied", "overdue"])(
  "a worker is not called drained before its blobs are %s",
  (end) => {
    const [a, , c] = three();
    world.core.blobs = world.blobs.facts;
    const stateAfter = (ms: number) => {
      world.pass(ms);
      world.core.wait(0);
      return world.core.workerOf(a.number).state;
    };
    a.drain(false);
    expect(stateAfter(1_000)).toBe("drained");
    world.core.ask({ kind: "drain", worker: a.number, deadlineMs: 9_000, exit: true, undo: false });
    expect(stateAfter(1_000)).toBe("draining");
    if (end === "copied") c.have(c.ordered());
    expect(stateAfter(end === "copied" ? 1_000 : 9_000)).toBe("drained");
  },
);

test("a blob that has turned up since the last walk is not reported as missing", () => {
  const other = hashOf(1);
  world.use([other]);
  world.join("a", { has: [other] }).die();
  world.pass(60_000);
  expect(world.blobs.summary().missingHashes).toContain(other);
  const before = world.blobs.summary().missing;
  world.master.has.add(other);
  const { missing, missingHashes } = world.blobs.summary();
  expect([missing, missingHashes.includes(other)]).toEqual([before - 1, false]);
});

test("a blob in the folder of a worker that has just died is not reported as missing", () => {
  const other = hashOf(1);
  world.use([other], 1);
  const worker = world.join("a", { has: [other] });
  world.pass(60_000);
  world.inFolders = [other];
  worker.die();
  world.pass(500);
  expect(world.blobs.summary().missingHashes).not.toContain(other);
});
