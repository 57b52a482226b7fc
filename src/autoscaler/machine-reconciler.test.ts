import { expect, test } from "vitest";
import { limits } from "../protocol/limits.ts";
import type { MemberState } from "../protocol/services/pool-routes.ts";
import { MachineReconciler, type Script } from "./machine-reconciler.ts";
import { scalingTimes } from "./times.ts";

/** A keeper whose scripts end at once. */
function keeperOf(max: number) {
  const keeper = new MachineReconciler(max, scalingTimes());
  const world: { second: number; fails: (script: Script) => boolean } = {
    second: 0,
    fails: () => false,
  };
  /** Returns the scripts of this time, as "second kind machine". */
  const pass = (seconds: number, wanted: number, states: Record<number, MemberState> = {}) => {
    const workers = Object.entries(states).map(([machine, state]) => {
      return { machine: Number(machine), state, incarnation: "a" };
    });
    const ran: string[] = [];
    for (const until = world.second + seconds; world.second < until; world.second++) {
      for (const script of keeper.follow(world.second * 1_000, { wanted, workers })) {
        ran.push(`${world.second} ${script.kind} ${script.machine}`);
        keeper.ended(world.second * 1_000, script, !world.fails(script));
      }
    }
    return ran;
  };
  return { keeper, world, pass };
}

const adds = (ran: readonly string[]) => ran.filter((script) => script.includes("add"));

test("every name without a worker is removed before it is added, and the lowest goes first", () => {
  const { pass } = keeperOf(4);
  expect(pass(9, 2, { 1: "up", 3: "closed" })).toEqual(["0 remove 2", "0 remove 4", "1 add 2"]);
});

test("a name that stays free is checked a second time, and then left alone", () => {
  expect(keeperOf(1).pass(7_200, 0)).toEqual(["0 remove 1", "600 remove 1"]);
});

test("a machine has poolJoinMs to join, and is then replaced", () => {
  const { pass } = keeperOf(1);
  const due = 1 + limits.poolJoinMs / 1_000;
  expect(pass(due, 1)).toEqual(["0 remove 1", "1 add 1"]);
  expect(pass(1, 1)).toEqual([`${due} remove 1`]);
  expect(adds(pass(60, 1))).toHaveLength(1);
});

test("a limited number of scripts run at once", () => {
  const scripts = keeperOf(100).keeper.follow(0, { wanted: 0, workers: [] });
  expect(scripts).toHaveLength(limits.poolScriptsMax);
});

test("after a failure it asks for one machine at a time, each time later, until one joins", () => {
  const { world, pass } = keeperOf(6);
  world.fails = ({ kind }) => kind === "add";
  const tries = ["1 add 1", "1 add 2", "1 add 3", "11 add 4", "31 add 5", "71 add 6"];
  expect(adds(pass(100, 3))).toEqual(tries);
  world.fails = () => false;
  expect(adds(pass(100, 3))).toEqual(["151 add 1"]);
  expect(adds(pass(1, 3, { 1: "up" }))).toEqual(["200 add 2", "200 add 3"]);
});

test("a name whose removal fails is not used, and the leader hears of it", () => {
  const { keeper, world, pass } = keeperOf(2);
  world.fails = ({ machine }) => machine === 1;
  expect(pass(35, 2)).toEqual([
    "0 remove 1",
    "0 remove 2",
    "1 add 2",
    "10 remove 1",
    "30 remove 1",
  ]);
  expect(keeper.report().trouble).toEqual({ kind: "remove", machine: 1 });
});

test("a name is used again only after the leader has forgotten its worker", () => {
  const { keeper, pass } = keeperOf(1);
  expect(pass(9, 1, { 1: "ended" })).toEqual(["0 remove 1"]);
  expect(keeper.report().removed).toEqual([{ machine: 1, incarnation: "a" }]);
  expect(pass(1, 1)).toEqual(["9 add 1"]);
});

test("machines with names above a lowered maximum count toward it", () => {
  expect(adds(keeperOf(2).pass(9, 2, { 7: "closed" }))).toEqual(["1 add 1"]);
});

test("an inherited name is removed once, and never without a worker that has ended", () => {
  const { pass } = keeperOf(0);
  expect(pass(9, 0, { 1_001: "ended", 1_002: "up" })).toEqual(["0 remove 1001"]);
  expect(pass(7_200, 0)).toEqual([]);
});

test("it is not settled while a machine may exist without a worker", () => {
  const { keeper, pass } = keeperOf(1);
  expect(keeper.isSettled).toBe(false);
  pass(9, 1);
  expect(keeper.isSettled).toBe(false);
  pass(1, 1, { 1: "up" });
  expect(keeper.isSettled).toBe(true);
});
