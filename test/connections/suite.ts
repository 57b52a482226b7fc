/**
 * The conformance suite of connections crosses callers.ts, calls.ts and faults.ts. A case mostly waits, so many run
 * concurrently, on shared masters. To run some of them, pass `-t` a pattern for "FAULT: CALL by CALLER, WIRE".
 */
import { afterAll, test } from "vitest";
import { testSeed } from "../tools/seed.ts";
import { callers } from "./callers.ts";
import type { Fault } from "./faults.ts";
import { openSite, type Site } from "./site.ts";
import { latch, Trial, type Case } from "./trial.ts";

/** This is twice the default `callTimeout`, for the sake of a busy machine. */
const callMs = Number(process.env["TEST_CALL_MS"] ?? 10_000);
/** Most of a case's CPU time comes before its fault, so this keeps the machine responsive. */
const startingMax = 2;

export function casesOf(faults: readonly Fault[]): Case[] {
  return faults.flatMap((fault, row) =>
    callers
      .filter(({ isCold }) => !isCold || fault.at !== "rest")
      .flatMap((caller) =>
        caller.calls.flatMap((call, column) => {
          if (fault.calls && !fault.calls.includes(call)) return [];
          const either = [(row + column + testSeed) % 2 === 0];
          return { plain: [false], both: [false, true], either }[caller.wires].map((isPinned) => {
            const name = `${fault.name}: ${call} by ${caller.name}, ${isPinned ? "pinned" : "plain"}`;
            return { name, caller, call, fault, isPinned };
          });
        }),
      ),
  );
}

/** Starts all cases, and returns the outcome of each. */
type Schedule = (site: Site, cases: readonly Case[]) => Promise<void>[];

/** Defines a test per case. The first to run starts all that are selected, since Vitest would run only five at once. */
export function defineCases(cases: readonly Case[], masters = 1, schedule = independently): void {
  const sites: Site[] = [];
  afterAll(() => Promise.all(sites.map((site) => site[Symbol.asyncDispose]())));
  const outcomes = new Map<Case | undefined, Promise<void>>();
  const start = async (selected: readonly Case[], hasTls: boolean) => {
    const own = selected.filter(({ isPinned }) => isPinned === hasTls);
    if (own.length === 0) return;
    const site = await openSite(masters, hasTls);
    sites.push(site);
    for (const [i, outcome] of schedule(site, own).entries()) {
      // A case may fail before its test awaits it.
      outcome.catch(() => {});
      outcomes.set(own[i], outcome);
    }
  };
  let started: Promise<unknown> | undefined;
  for (const one of cases) {
    test(one.name, async ({ task }) => {
      const { tasks } = task.suite ?? task.file;
      const selected = cases.filter((_, i) => tasks[i]?.mode === "run");
      await (started ??= Promise.all([start(selected, false), start(selected, true)]));
      await (outcomes.get(one) ?? Promise.reject(new Error("the case was not started")));
    });
  }
}

const independently: Schedule = (site, cases) => {
  const inTurn = turns();
  return cases.map(async (one) => {
    await using trial = new Trial(one);
    const run = await inTurn(() => trial.prepare(site, callMs));
    await run();
  });
};

/** All calls start together, and `then` runs once the fault has struck each. So they need the time for that too. */
export function together(then: (site: Site) => Promise<unknown>): Schedule {
  return (site, cases) => {
    const inTurn = turns();
    const trials = cases.map((one) => new Trial(one));
    const runs = trials.map((trial) => inTurn(() => trial.prepare(site, 6 * callMs)));
    const done = Promise.all(trials.map(({ struck }) => struck)).then(() => then(site));
    return trials.map(async (trial, i) => {
      await using _ = trial;
      await Promise.allSettled(runs);
      const run = await runs[i];
      await Promise.all([run?.(), done]);
    });
  };
}

function turns(): <T>(act: () => Promise<T>) => Promise<T> {
  const ends: Promise<void>[] = [];
  return async (act) => {
    const [earlier, end] = [ends.at(-startingMax), latch()];
    ends.push(end.promise);
    await earlier;
    return act().finally(end.resolve);
  };
}
