// Checks that entries of an old feature level keep their old meaning. README.md lists the journals.

import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { mayHoldData } from "../../../src/core/data/holders.ts";
import { digestOf, renewDigestMemory } from "../../../src/core/digest.ts";
import type { Effect } from "../../../src/core/effect.ts";
import { bytesOfState } from "../../../src/core/footprint.ts";
import { present } from "../../../src/core/invariants.ts";
import * as oldRules from "../../../src/core/masters/old-rules.ts";
import { packPages } from "../../../src/core/packing/pack.ts";
import { decodeState, encodeJobs, encodeState } from "../../../src/core/snapshot.ts";
import { createState, type Job, type State } from "../../../src/core/state.ts";
import { createDigestCheck, foldBatch } from "../../../src/master/deciding/state-machine/replay.ts";
import { replay, unpackBatches } from "../golden.ts";

const folder = new URL(".", import.meta.url);
const journals = readdirSync(folder)
  .filter((name) => name.endsWith(".journal"))
  .map((name) => name.replace(/\.journal$/, ""));

const read = (name: string) => readFileSync(new URL(name, folder));
const batchesOf = (journal: string) => unpackBatches(read(`${journal}.journal`));

function fold(journal: string, next = (state: State) => state) {
  const batches = batchesOf(journal);
  const effects: Effect[] = [];
  let state = createState(batches[0]?.journalId ?? "");
  for (const batch of batches) {
    const check = createDigestCheck(failOnDifference, renewDigestMemory(state));
    foldBatch(state, batch, check, (some) => effects.push(...some));
    state = next(state);
  }
  return { state, effects };
}

/** Returns what `select` sees after each batch. */
function afterEachBatch<T>(journal: string, select: (state: State) => T): T[] {
  const seen: T[] = [];
  fold(journal, (state) => {
    seen.push(select(state));
    return state;
  });
  return seen;
}

function failOnDifference(index: number, own: string, recorded: string): void {
  throw new Error(`before batch ${index} the state's digest is ${own}, recorded is ${recorded}`);
}

const reloaded = (state: State) => decodeState(structuredClone(encodeState(state)));
const jobOf = (state: State, number: number): Job => present(state.jobs.get(number), "the job");

describe.each(journals)("the journal %s", (journal) => {
  it("replays to the state it had", () => {
    const expected: unknown = JSON.parse(read(`${journal}.json`).toString());
    expect(replay(batchesOf(journal))).toEqual(expected);
  });

  it("continues from a snapshot of any batch", () => {
    expect(digestOf(fold(journal, reloaded).state)).toBe(digestOf(fold(journal).state));
  });
});

/** No journal below level 9 can reach these rules. README.md says why. */
const unreachable = ["movesLoadErrors", "separatesPredecessorsByApp"];

it.for(Object.entries(oldRules).filter(([name]) => !unreachable.includes(name)))(
  "the rule %s has a journal from the last level without it",
  ([name, isInForce]) => {
    const journal = name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    expect(journals).toContain(journal);
    const level = present(
      afterEachBatch(journal, (state) => state.featureLevel)[0],
      "the first level",
    );
    const answers = [level, level + 1].map((featureLevel) => isInForce({ featureLevel }));
    expect(answers).toEqual([false, true]);
  },
);

describe("what the digest does not cover", () => {
  it("has-wall-waits: a backoff and a delay of level 6 know nothing of the wall clock", () => {
    const { state } = fold("has-wall-waits");
    expect(jobOf(state, 1).backoffWalls).toBeUndefined();
    expect(jobOf(state, 2).ignoresWall).toBeFalsy();
    expect(state.wallDoubtedUntil).toBe(0);
  });

  it("records-holders: a lost worker of level 6 may hold data, even before the level has risen", () => {
    const answers = afterEachBatch("records-holders", (state) => {
      const worker = state.workers.get(1);
      return worker?.state === "lost"
        ? [`${state.featureLevel} ${mayHoldData(state, worker)}`]
        : [];
    });
    expect(answers.flat()).toEqual(["6 true", "11 true", "11 true"]);
  });

  it("counts-packed-rows: packing changes neither the size nor the snapshot of a state of level 7", () => {
    const { state } = fold("counts-packed-rows");
    const bytes = bytesOfState(state);
    packPages(state, Infinity, () => true);
    expect([state.jobs.size, state.jobs.packedCount]).toEqual([3, 0]);
    expect([bytesOfState(state), encodeJobs(state).count]).toEqual([bytes, 3]);
  });

  it("archives-superseded-attempts: a superseded attempt of level 8 is cancelled, but not archived", () => {
    const { effects } = fold("archives-superseded-attempts");
    const ofSecond = effects.filter((one) => "attempt" in one && one.attempt === 2);
    expect(ofSecond.map(({ kind }) => kind)).toEqual(["start", "cancel"]);
  });

  it.for(["counts-checkpoints", "begins-intervals-at-first-child"])(
    "%s: a task with a checkpoint of level 10 has no intervals, even after the level has risen",
    (journal) => {
      const family = jobOf(fold(journal).state, 1).flow?.families.get(0);
      expect(family?.children.size).toBe(2);
      expect(family?.checkpoints).toBeUndefined();
    },
  );

  it("holds-back-after-loss: a loss of level 10 is an alert, and holds nothing back", () => {
    const { alerts, losses } = fold("holds-back-after-loss").state;
    expect([...alerts.values()].map(({ name }) => name)).toEqual(["BatchesLost"]);
    expect(losses.known).toEqual([]);
  });
});
