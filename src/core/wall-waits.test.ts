// The scenario wall-clock.txt has outages and jumps on a real loop. These are the cases that it cannot tell.

import { expect, test } from "vitest";
import { endReasons } from "../protocol/model.ts";
import { pastLevel, appsLevel } from "./masters/feature-level.ts";
import { GangCluster } from "./gangs/gangs.fixture.ts";
import { openTurn } from "./machine.ts";
import { decodeState, encodeState } from "./snapshot.ts";
import { expire } from "./timeouts.ts";

const hour = 3_600_000;
const hourly = { retry: { attempts: 3, backoffMs: hour, backoffMaxMs: hour, finalErrors: [] } };

function clusterAt(level: number): GangCluster {
  const cluster = new GangCluster();
  cluster.state.featureLevel = level;
  return cluster;
}

/** Runs a turn whose wall clock has gained `ms`, and is believed. Returns the kinds of its entries. */
function gain({ state, time }: GangCluster, ms: number): string[] {
  const turn = { ...openTurn(state, state.term, time, state.wall + ms), wallGainMax: Infinity };
  expire(turn);
  return turn.entries.map(({ kind }) => kind);
}

test("a delay that 0.6.0 has stored ends by the wall clock once no older master is left", () => {
  const cluster = clusterAt(pastLevel);
  const { number } = cluster.submit({ spec: { delayMs: hour } });
  const stored = encodeState(cluster.state);
  expect(stored).toMatchObject({ version: 1 });
  cluster.state = decodeState(stored);
  expect(gain(cluster, 2 * hour)).toEqual([]);
  cluster.state.featureLevel = appsLevel;
  gain(cluster, 2 * hour);
  expect(cluster.letters(cluster.job(number))).toBe("r");
});

test("a delay that is over does not end the wait for another job", () => {
  const cluster = clusterAt(appsLevel);
  const after = [{ job: cluster.submit().id, mode: "all" } as const];
  const job = cluster.submit({ spec: { delayMs: hour, after } });
  expect(gain(cluster, hour)).toEqual(["delayEnded"]);
  expect(cluster.why(job)).toContain("It is waiting for job");
});

test("of a debounced burst, only the last job comes due", () => {
  const cluster = clusterAt(appsLevel);
  const jobs = [1, 2, 3].map(() => cluster.submit({ spec: { delayMs: hour, unique: "u" } }));
  expect(gain(cluster, hour)).toEqual(["delayEnded", "woken"]);
  expect(jobs.map((job) => cluster.letters(job))).toEqual(["C", "C", "r"]);
});

test("a gang leaves a long backoff whole, and keeps nothing of it", () => {
  const cluster = clusterAt(appsLevel);
  cluster.host("w1", 2);
  const gang = cluster.gang(2, hourly);
  cluster.endAll(gang, endReasons.error.code);
  expect(gain(cluster, hour - 1)).toEqual([]);
  expect(gain(cluster, hour)).toEqual(["woken"]);
  expect([cluster.letters(gang), gang.backoffWalls]).toEqual(["rr", undefined]);
});

test("no queue timeout runs out because the cluster was off", () => {
  const cluster = clusterAt(appsLevel);
  const timeouts = { queuedMs: 60_000, runMs: 0, silenceMs: 0 };
  const jobs = [0, hour].map((delayMs) => cluster.submit({ spec: { timeouts, delayMs } }));
  gain(cluster, 10 * hour);
  expect(jobs.map((job) => cluster.letters(job))).toEqual(["r", "r"]);
});
