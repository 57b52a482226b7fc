import { beforeEach, describe, expect, test } from "vitest";
import type { EncodedBatch } from "../../../journal/journal.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { Candidacy } from "./candidacy.ts";
import { OneBatch, batchAt, refused, unknown } from "./one-batch.fixture.ts";

let place: OneBatch;
let candidacy: Candidacy;
let next: number;
let ready: boolean;
let polls: number;
let composed: EncodedBatch[];
let won: number[];
let stuck: number;

beforeEach(() => {
  place = new OneBatch();
  [next, ready, polls, composed, won, stuck] = [5, true, 0, [], [], 0];
  candidacy = new Candidacy({
    clock: place.clock,
    log: silentLog,
    append: place.append,
    poll(done) {
      polls++;
      done();
    },
    next: () => next,
    ready: () => ready,
    compose(done) {
      const batch = batchAt(next, 2);
      composed.push(batch);
      done(batch);
    },
    stuck: () => stuck++,
    won: ({ index }) => won.push(index),
  });
});

const ids = () => composed.map(({ batchId }) => batchId);

describe("a candidate", () => {
  test("is told of its election once, when the journal has it", () => {
    candidacy.campaign();
    expect(won).toEqual([]);
    place.answer({ kind: "appended" });
    place.clock.pass(60_000);
    expect([won, place.appended.length]).toEqual([[5], 1]);
  });

  test("bids again without a wait once a live leader has overtaken it twice", () => {
    const overtake = () => {
      candidacy.followed(next++);
      place.answer({ kind: "conflict" });
    };
    candidacy.campaign();
    overtake();
    expect(place.inFlight).toBe(false);
    place.clock.pass(1_000);
    overtake();
    expect(composed.map(({ index }) => index)).toEqual([5, 6, 7]);
  });

  test("stands again in a later term", () => {
    candidacy.campaign();
    place.answer({ kind: "appended" });
    candidacy.withdraw();
    candidacy.followed(5);
    next = 8;
    candidacy.campaign();
    expect(composed.map(({ index }) => index)).toEqual([5, 8]);
    expect(place.inFlight).toBe(true);
  });

  test("sends nothing before it stands, nor while it has no sound state, nor a second one at once", () => {
    candidacy.go();
    ready = false;
    candidacy.campaign();
    expect(place.appended).toEqual([]);
    ready = true;
    candidacy.go();
    candidacy.go();
    candidacy.campaign();
    expect(place.appended.length).toBe(1);
  });

  test("appends the identical batch again while the index is empty and the answer was lost", () => {
    candidacy.campaign();
    place.answer(unknown);
    expect([polls, place.inFlight]).toEqual([1, false]);
    candidacy.go();
    expect(place.inFlight).toBe(false); // it waits its turn
    place.clock.pass(1_000);
    place.answer(refused);
    place.clock.pass(1_000);
    place.answer({ kind: "conflict" });
    place.clock.pass(1_000);
    expect(new Set(place.appended)).toEqual(new Set(ids()));
    expect([place.appended.length, ids().length]).toEqual([4, 1]);
  });

  test("composes anew when it was refused and nothing of it can land", () => {
    candidacy.campaign();
    place.answer(refused);
    place.clock.pass(1_000);
    expect(place.appended).toEqual(ids());
    expect(ids().length).toBe(2);
  });

  test("composes anew when the contested index is decided, whoever took it", () => {
    candidacy.campaign();
    place.answer(unknown);
    candidacy.followed(4);
    place.clock.pass(1_000);
    expect(ids().length).toBe(1);
    candidacy.followed(5);
    next = 6;
    place.answer({ kind: "conflict" });
    place.clock.pass(1_000);
    expect(ids().length).toBe(2);
    // The uncertain append is settled, so a refusal is final again.
    place.answer(refused);
    place.clock.pass(1_000);
    expect(ids().length).toBe(3);
  });

  test("sees by the state alone that the index is decided", () => {
    candidacy.campaign();
    place.answer(unknown);
    next = 9;
    place.clock.pass(1_000);
    expect(composed.map(({ index }) => index)).toEqual([5, 9]);
  });

  test("that withdrew sends nothing more, and stands again with the very batch that may still land", () => {
    candidacy.campaign();
    candidacy.withdraw();
    place.answer(unknown);
    place.clock.pass(60_000);
    expect([place.appended.length, candidacy.isCandidate]).toEqual([1, false]);
    candidacy.campaign();
    expect(new Set(place.appended)).toEqual(new Set(ids()));
    expect(ids().length).toBe(1);
  });

  test("says that the journal is stuck after a lease without an answer, not before", () => {
    candidacy.campaign();
    place.clock.pass(limits.leaseMs);
    place.answer(unknown);
    expect(stuck).toBe(0);
    place.clock.pass(1_000);
    place.answer(unknown);
    expect(stuck).toBe(1);
  });

  test("waits longer from try to try, a second at most", () => {
    const waits: number[] = [];
    candidacy.campaign();
    for (let i = 0; i < 10; i++) {
      place.answer(unknown);
      const began = place.clock.now();
      while (!place.inFlight) place.clock.pass(10);
      waits.push(place.clock.now() - began);
    }
    expect(waits.slice(0, 3)).toEqual([20, 40, 80]);
    expect(waits.at(-1)).toBe(1_000);
  });

  test("counts its lease from the first append of the batch that is out", () => {
    candidacy.campaign();
    place.clock.pass(100);
    place.answer(unknown);
    place.clock.pass(1_000);
    expect(candidacy.since).toBe(0);
    candidacy.followed(5);
    expect(candidacy.since).toBe(1_100);
  });
});
