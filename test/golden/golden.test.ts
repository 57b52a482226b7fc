// Checks that journals of older releases replay to the same state (J1). These journals are never rewritten.

import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { digestOf } from "../../src/core/digest.ts";
import { entryLevels, levelOf } from "../../src/core/masters/level-table.ts";
import { decodeState, encodeState } from "../../src/core/snapshot.ts";
import { createState, type State } from "../../src/core/state.ts";
import { decodeEntries } from "../../src/master/deciding/state-machine/codec.ts";
import { createDigestCheck, foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import { decodeWhole, encodeSnapshot } from "../../src/master/storage/snapshots/snapshot-state.ts";
import { replay, unpackBatches, untold } from "./golden.ts";

const folder = new URL(".", import.meta.url);
const releases = readdirSync(folder)
  .filter((name) => name.endsWith(".journal"))
  .map((name) => name.replace(/\.journal$/, ""))
  .toSorted((a, b) => a.localeCompare(b, "en", { numeric: true }));

const read = (name: string) => readFileSync(new URL(name, folder));

/** A load rebuilds the classes from the jobs, so their order may change. */
function storedOf(state: State) {
  const classes = [...state.classes].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return encodeState({ ...state, classes: new Map(classes) });
}

describe("golden journals", () => {
  for (const release of releases) {
    it(`the journal of ${release} replays to the state it had`, () => {
      const expected: unknown = JSON.parse(read(`${release}.json`).toString());
      expect(replay(unpackBatches(read(`${release}.journal`)))).toEqual(expected);
    });
  }

  it("every kind of entry is told by one of them", () => {
    const told = releases.map((release) =>
      untold(replay(unpackBatches(read(`${release}.journal`)))),
    );
    const nowhere = told.reduce((all, some) => all.filter((kind) => some.includes(kind)));
    expect(nowhere).toEqual([]);
  });

  it("a snapshot loads all that it stores, after each batch of the newest journal", () => {
    const batches = unpackBatches(read(`${releases.at(-1)}.journal`));
    const state = createState(batches[0]?.journalId ?? "");
    const check = createDigestCheck(() => {});
    for (const batch of batches) {
      foldBatch(state, batch, check);
      const loaded = decodeState(encodeState(state));
      expect(storedOf(loaded), `batch ${batch.index}`).toEqual(storedOf(state));
    }
  });

  it.for(releases)("a snapshot of any state that %s wrote has its digest", (release: string) => {
    const batches = unpackBatches(read(`${release}.journal`));
    const state = createState(batches[0]?.journalId ?? "");
    for (const batch of batches) {
      foldBatch(state, batch, () => {});
      const loaded = decodeWhole(Uint8Array.from(encodeSnapshot(state)));
      expect(digestOf(loaded), `batch ${batch.index}`).toBe(digestOf(state));
    }
  });

  it("an entry has the feature level of the first release that wrote it", () => {
    const seen = new Set<string>();
    for (const [before, release] of releases.entries()) {
      const batches = unpackBatches(read(`${release}.journal`));
      for (const { kind, v } of batches.flatMap((one) => decodeEntries(one.bytes, one.format))) {
        const name = `${kind} v${v}`;
        // Each release so far has brought one level.
        if (!seen.has(name)) expect.soft(levelOf(kind, v), name).toBe(before + 1);
        seen.add(name);
      }
    }
  });

  it("every version of an entry is told by one of them", () => {
    const told = releases
      .flatMap((release) => unpackBatches(read(`${release}.journal`)))
      .flatMap(({ bytes, format }) => decodeEntries(bytes, format))
      .map(({ kind, v }) => `${kind} v${v}`);
    const all = Object.entries(entryLevels).flatMap(([kind, levels]) =>
      Object.keys(levels).map((v) => `${kind} v${v}`),
    );
    // The journal of 0.5.0 should have told this one.
    expect(all.filter((name) => !told.includes(name))).toEqual(["keysForgotten v2"]);
  });

  it("one flipped bit anywhere in a journal is noticed", () => {
    const bytes = read(`${releases[0]}.journal`);
    for (let at = 40; at < bytes.length; at += 997) {
      const damaged = Uint8Array.from(bytes);
      damaged[at] = (damaged[at] ?? 0) ^ 4;
      expect(() => unpackBatches(damaged), `bit flipped in byte ${at}`).toThrow();
    }
  });
});
