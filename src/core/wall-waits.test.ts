// The scenario wall-clock.txt has outages and jumps on a real loop. These are the cases that it cannot tell.

import { expect, test } from "vitest";
import { endReasons } from "../protocol/model.ts";
import { lines, plainSpec } from "./cluster.fixture.ts";
import { emit } from "./turn.ts";
import { GangCluster } from "./gangs/gangs.fixture.ts";
import { openTurn } from "./machine.ts";
import { decodeState, encodeState } from "./snapshot.ts";
import { expire } from "./timeouts.ts";

const hour = 3_600_000;
const hourly = { retry: { attempts: 3, backoffMs: hour, backoffMaxMs: hour, finalErrors: [] } };

/** Runs a turn whose wall clock has gained `ms`, and is believed. Returns the kinds of its entries. */
function gain({ state, time }: GangCluster, ms: number): string[] {
  const turn = { ...openTurn(state, state.term, time, state.wall + ms), wallGainMax: Infinity };
  expire(turn);
  return turn.entries.map(({ kind }) => kind);
}

test("a delay that 0.6.0 has stored ends by the wall clock after the upgrade", () => {
  const cluster = new GangCluster();
  cluster.state.featureLevel = 6;
  cluster.setQueue({});
  const turn = openTurn(cluster.state, 1, cluster.time, 1_700_000_000_000);
  const [number, spec] = [1, { ...plainSpec, delayMs: hour }];
  const rest = { open: true, waitsFor: [], pairedWith: [], key: null };
  emit(turn, { kind: "jobCreated", v: 1, job: number, id: "1".repeat(16), spec, ...rest });
  emit(turn, { kind: "partAdded", v: 1, job: number, part: 0, ...lines(1) });
  emit(turn, { kind: "jobClosed", v: 1, job: number });
  cluster.state = decodeState(encodeState(cluster.state));
  expect(cluster.letters(cluster.job(number))).toBe("w");
  cluster.state.featureLevel = 11;
  gain(cluster, 2 * hour);
  expect(cluster.letters(cluster.job(number))).toBe("r");
});

test("a delay that is over does not end the wait for another job", () => {
  const cluster = new GangCluster();
  const after = [{ job: cluster.submit().id, mode: "all" } as const];
  const job = cluster.submit({ spec: { delayMs: hour, after } });
  expect(gain(cluster, hour)).toEqual(["delayEnded"]);
  expect(cluster.why(job)).toContain("It is waiting for job");
});

test("of a debounced burst, only the last job comes due", () => {
  const cluster = new GangCluster();
  const jobs = [1, 2, 3].map(() => cluster.submit({ spec: { delayMs: hour, unique: "u" } }));
  expect(gain(cluster, hour)).toEqual(["delayEnded", "woken"]);
  expect(jobs.map((job) => cluster.letters(job))).toEqual(["C", "C", "r"]);
});

test("a gang leaves a long backoff whole, and keeps nothing of it", () => {
  const cluster = new GangCluster();
  cluster.host("w1", 2);
  const gang = cluster.gang(2, hourly);
  cluster.endAll(gang, endReasons.error.code);
  expect(gain(cluster, hour - 1)).toEqual([]);
  expect(gain(cluster, hour)).toEqual(["woken"]);
  expect([cluster.letters(gang), gang.backoffWalls]).toEqual(["rr", undefined]);
});

test("no queue timeout runs out because the cluster was off", () => {
  const cluster = new GangCluster();
  const timeouts = { queuedMs: 60_000, runMs: 0, silenceMs: 0 };
  const jobs = [0, hour].map((delayMs) => cluster.submit({ spec: { timeouts, delayMs } }));
  gain(cluster, 10 * hour);
  expect(jobs.map((job) => cluster.letters(job))).toEqual(["r", "r"]);
});
