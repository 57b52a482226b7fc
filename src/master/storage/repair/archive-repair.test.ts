import { beforeEach, expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import type { IndexRange } from "../archive/archive.ts";
import { ArchiveRepair } from "./archive-repair.ts";
import type { PeerArchive, Prepared, RepairPlan } from "./archive-repair.ts";

const early = { first: 10, last: 19 };
const late = { first: 50, last: 59 };

let clock: HandClock;
let missing: IndexRange[];
let responding: PeerArchive[];
let attempts: { plan: RepairPlan; done: (prepared: Prepared) => void; isDiscarded: boolean }[];
let successors: string[];
let handedTo: string[];
let loop: { leads: boolean; rebuilding: boolean };
let repair: ArchiveRepair;

beforeEach(() => {
  clock = new HandClock();
  [missing, responding, attempts, handedTo] = [[early, late], [], [], []];
  successors = ["m2", "m3"];
  loop = { leads: false, rebuilding: false };
  const masters = new Map(["m1", "m2", "m3"].map((id) => [id, {}]));
  const methods = {
    peek: (select: (state: object) => unknown) => select({ masters }),
    overtaken: () => (loop.rebuilding = true),
  };
  repair = new ArchiveRepair({
    clock,
    log: silentLog,
    own: "m1",
    loop: Object.assign(loop, methods) as never, // only the members that the repair uses
    missing: () => missing,
    survey: (done) => void clock.after(1, () => done(responding)),
    prepare(plan, done) {
      const attempt = { plan, done, isDiscarded: false };
      attempts.push(attempt);
      return () => (attempt.isDiscarded = true);
    },
    successors: () => successors,
    handOver: (to) => void handedTo.push(to),
  });
});

function peer(id: string, ...gaps: IndexRange[]): PeerArchive {
  return { id, incarnation: `${id}a`, address: id, leads: false, missing: gaps, bytes: 0 };
}

function start(...peers: PeerArchive[]): void {
  responding = peers;
  repair.loaded();
  clock.pass(10);
}

test("a standby copies the most complete archive, and is under repair until it has loaded it", () => {
  expect(repair.gaps?.repair).toBe("pending");
  start(peer("m2", early), peer("m3"));
  expect(attempts).toMatchObject([{ plan: { kind: "copy", from: { id: "m3" } } }]);
  attempts[0]?.done("ready");
  missing = [];
  expect([loop.rebuilding, repair.gaps?.repair]).toEqual([true, "running"]);
  repair.loaded();
  expect(repair.gaps).toBeUndefined();
});

test("an archive with a gap elsewhere is never copied, however small that gap is", () => {
  start(peer("m2", { first: 30, last: 30 }), peer("m3", early, late));
  expect(attempts).toMatchObject([{ plan: { kind: "replay" } }]);
});

test("a gap that all masters share stays beyond repair when one of them dies", () => {
  start(peer("m2", early, late), peer("m3", early, late));
  attempts[0]?.done("unavailable");
  responding = responding.slice(1);
  clock.pass(60_000);
  expect([repair.gaps?.repair, attempts.length]).toEqual(["impossible", 1]);
});

test("a master that has not responded may have the batches, and is asked when it returns", () => {
  start(peer("m2", early, late));
  attempts[0]?.done("unavailable");
  clock.pass(60_000);
  expect(repair.gaps?.repair).toBe("pending");
  responding = [peer("m3", { first: 70, last: 79 })];
  clock.pass(5_000);
  expect(attempts[1]?.plan).toMatchObject({ kind: "replay", from: [{ id: "m3" }] });
});

test("a failed copy is reported, and the next attempt asks another master", () => {
  start(peer("m2"), peer("m3"));
  attempts[0]?.done(new Error("the disk is full"));
  expect(repair.gaps).toMatchObject({ repair: "pending", error: "the disk is full" });
  clock.pass(5_000);
  expect(attempts.map(({ plan }) => plan.from)).toMatchObject([{ id: "m2" }, { id: "m3" }]);
});

test("a copy whose source falls silent is abandoned, so that this master can be elected", () => {
  start(peer("m2"));
  responding = [];
  clock.pass(limits.catchUpMs + 1_500);
  expect([attempts[0]?.isDiscarded, repair.gaps?.repair]).toEqual([true, "pending"]);
});

test("if the only copy fails, the histories are searched, and the failure stays visible", () => {
  start(peer("m2"));
  attempts[0]?.done(new Error("the disk of m2 is full"));
  clock.pass(2_500);
  attempts[1]?.done("unavailable");
  expect(repair.gaps).toMatchObject({ repair: "pending", error: "the disk of m2 is full" });
  clock.pass(2_500);
  expect(attempts.map(({ plan }) => plan.kind)).toEqual(["copy", "replay", "copy"]);
});

test("a leader hands over to a more complete archive, but not to a master that it has searched", () => {
  start(peer("m2", { first: 30, last: 30 }), peer("m3", early, late));
  attempts[0]?.done("unavailable");
  loop.leads = true;
  responding = [{ ...peer("m2", { first: 30, last: 30 }), incarnation: "restarted" }];
  clock.pass(2_500);
  expect([handedTo, repair.gaps?.repair]).toEqual([[], "impossible"]);
  responding = [peer("m2", late)];
  clock.pass(2_500);
  expect([handedTo, attempts.length]).toEqual([["m2"], 1]);
});

test("a leader hands over to a returning master with another gap as soon as that can take over", () => {
  start(peer("m2", early, late));
  attempts[0]?.done("unavailable");
  loop.leads = true;
  [responding, successors] = [[...responding, peer("m3", { first: 70, last: 79 })], ["m2"]];
  clock.pass(300_000);
  expect([handedTo, repair.gaps?.repair]).toEqual([[], "pending"]);
  successors = ["m2", "m3"];
  clock.pass(2_500);
  expect(handedTo[0]).toBe("m3");
  [loop.leads, responding] = [false, [peer("m3")]];
  clock.pass(5_000);
  expect(attempts[1]?.plan).toMatchObject({ kind: "copy" });
});

test("a master that leads after its search has failed does not call the repair impossible", () => {
  start(peer("m2", early, late), peer("m3", early, late));
  attempts[0]?.done(new Error("the disk is full"));
  loop.leads = true;
  clock.pass(60_000);
  expect(repair.gaps).toMatchObject({ repair: "pending", error: "the disk is full" });
});
