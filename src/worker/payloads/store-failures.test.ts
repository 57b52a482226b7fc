import { expect, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { limits } from "../../protocol/limits.ts";
import { StoreDeadline } from "./store-failures.ts";

const full = { status: 507, code: "journal_full", detail: "The disk is full" };

function patient(size = 400_000_000) {
  const clock = new HandClock();
  const said: string[] = [];
  const patience = new StoreDeadline({ clock, size, onWaits: (why) => said.push(why) });
  return { clock, said, patience };
}

test("a full disk is waited for, with words, and then no more", () => {
  const { clock, said, patience } = patient();
  const why = "the master's disk has no space for its 381 MiB";
  for (let ms = 0; ms < limits.storePatienceMs; ms += 5_000) {
    patience.failed(full);
    clock.pass(5_000);
  }
  expect(new Set(said)).toEqual(new Set([why]));
  expect(() => patience.failed(full)).toThrow(why);
});

test("a task without a run timeout waits for a full disk for hours, and for a broken one only briefly", () => {
  const clock = new HandClock();
  const patience = new StoreDeadline({ clock, size: 1, forMs: Infinity, onWaits: () => {} });
  const failFor = (forMs: number, failure: typeof full) => {
    for (let ms = 0; ms < forMs; ms += 5_000) {
      patience.failed(failure);
      clock.pass(5_000);
    }
  };
  const broken = { status: 500, code: "internal", detail: "EIO" };
  failFor(7_200_000, full);
  failFor(limits.storePatienceMs / 2, broken);
  expect(() => failFor(limits.storePatienceMs, broken)).toThrow("EIO");
});

test("hours without a master cost no patience", () => {
  const { clock, said, patience } = patient();
  patience.failed(full);
  clock.pass(3_600_000);
  patience.failed(full);
  clock.pass(5_000);
  patience.failed(full);
  expect(said).toHaveLength(3);
});

test("a master that stops leading is no failure of the result", () => {
  const { clock, said, patience } = patient();
  for (let i = 0; i < 100; i++) {
    patience.failed({ status: 503, code: "not_leading", detail: "" });
    clock.pass(5_000);
  }
  expect(said).toEqual([]);
});

test("any other failure that a master has with it is told in its words", () => {
  const { said, patience } = patient(20_000);
  patience.failed({ status: 500, code: "internal", detail: "EIO: i/o error, write." });
  expect(said).toEqual(["the master cannot store its 20 KiB: EIO: i/o error, write"]);
});
