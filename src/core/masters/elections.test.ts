import { describe, expect, it } from "vitest";
import { featureLevels } from "./feature-level.ts";
import { limits } from "../../protocol/limits.ts";
import { digestOf } from "../../../test/simulator/check-state.ts";
import { Cluster } from "../cluster.fixture.ts";
import { containsPosition, positionOf } from "./elections.ts";
import { openTurn } from "../machine.ts";
import { decodeState, encodeState, type Plain } from "../snapshot.ts";
import { emit } from "../turn.ts";

/** Starts a new term with a new incarnation, as a restarted master does. */
function elect(cluster: Cluster, incarnation: string): void {
  const { state, time } = cluster;
  const term = state.term + 1;
  const elected = { kind: "elected", v: 1, id: "m1", addresses: [], digest: "" } as const;
  emit(openTurn(state, term, time, 0), { ...elected, term, incarnation });
}

function work(cluster: Cluster, batches: number): void {
  for (let i = 0; i < batches; i++) {
    const incarnation = String(cluster.state.index); // new each time, so that an entry is written
    cluster.ask({
      kind: "joinMaster",
      id: "m2",
      incarnation,
      addresses: [],
      levels: featureLevels,
    });
  }
}

/** The cluster as restored from a copy of its data directory. */
function copyOf({ state, time }: Cluster, encoded = encodeState(state)): Cluster {
  const copy = new Cluster(decodeState(encoded));
  copy.state.term = state.term;
  copy.time = time;
  return copy;
}

function positionIn({ state }: Cluster) {
  const position = positionOf(state);
  if (!position) throw new Error("no master was elected");
  return position;
}

describe("a journal", () => {
  it("contains every position that it has had", () => {
    const cluster = new Cluster();
    const seen = [];
    for (const incarnation of ["a", "b", "c"]) {
      elect(cluster, incarnation);
      seen.push(positionIn(cluster));
      work(cluster, 3);
      seen.push(positionIn(cluster));
    }
    expect(seen.map((position) => containsPosition(cluster.state, position))).toEqual(
      seen.map(() => true),
    );
  });

  it("that was put back from an older copy lacks what came after the copy was made", () => {
    const cluster = new Cluster();
    elect(cluster, "a");
    work(cluster, 2);
    const copied = positionIn(cluster);
    const copy = copyOf(cluster);
    work(cluster, 2);
    const later = positionIn(cluster);
    expect(containsPosition(copy.state, later)).toBe(false);
    elect(cluster, "b");
    const nextTerm = positionIn(cluster);
    elect(copy, "c");
    work(copy, 20);
    for (const lacking of [later, nextTerm])
      expect(containsPosition(copy.state, lacking)).toBe(false);
    expect(containsPosition(copy.state, copied)).toBe(true);
    expect(containsPosition(cluster.state, positionIn(copy))).toBe(false);
  });

  it("lacks a term that has not begun in it", () => {
    const cluster = new Cluster();
    elect(cluster, "a");
    const { term, index } = positionIn(cluster);
    expect(containsPosition(cluster.state, { term: term + 1, incarnation: "a", index })).toBe(
      false,
    );
  });

  it("takes what is older than the elections it remembers for its own", () => {
    const cluster = new Cluster();
    elect(cluster, "first");
    const old = positionIn(cluster);
    for (let i = 0; i < limits.electionsMax; i++) elect(cluster, `later ${i}`);
    expect(cluster.state.elections).toHaveLength(limits.electionsMax);
    expect(containsPosition(cluster.state, old)).toBe(true);
    // A recent index cannot belong to such an old term.
    const { index } = positionIn(cluster);
    expect(containsPosition(cluster.state, { ...old, index })).toBe(false);
  });

  it("tells positions apart also when its state comes from a snapshot that knew no elections", () => {
    const cluster = new Cluster();
    elect(cluster, "a");
    const before = positionIn(cluster);
    const { elections: _, ...older } = encodeState(cluster.state) as Record<string, Plain>;
    const loaded = copyOf(cluster, older);
    expect(digestOf(loaded.state)).toBe(digestOf(cluster.state));
    expect(positionOf(loaded.state)).toBeNull();
    expect(containsPosition(loaded.state, before)).toBe(true);
    elect(cluster, "b");
    elect(loaded, "c");
    expect(containsPosition(loaded.state, before)).toBe(true);
    expect(containsPosition(loaded.state, positionIn(loaded))).toBe(true);
    expect(containsPosition(loaded.state, positionIn(cluster))).toBe(false);
  });
});
