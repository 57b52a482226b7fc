import { expect, test } from "vitest";
import { Cluster } from "../cluster.fixture.ts";
import { present } from "../invariants.ts";
import { openTurn } from "../machine.ts";
import { positionOf } from "../masters/elections.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { emit } from "../turn.ts";
import { forkAt, forkOf } from "./lost-commits.ts";
import { lostCommitsAlert } from "./alert.ts";

/** One branch of a journal. All branches share a clock, which advances with every batch. */
class Branch {
  static #now = 1_000;
  readonly cluster = new Cluster();

  get state() {
    return this.cluster.state;
  }

  get position() {
    return present(positionOf(this.state), "a position");
  }

  /** Returns the index of the election. */
  elect(): number {
    const [term, wall] = [this.state.term + 1, ++Branch.#now];
    const who = { id: "m1", incarnation: `at${wall}`, addresses: [], digest: "", term };
    emit(openTurn(this.state, term, 0, wall), { kind: "elected", v: 1, ...who });
    this.state.featureLevel = 10;
    return this.state.index;
  }

  work(batches: number): this {
    for (let n = 0; n < batches; n++)
      emit(openTurn(this.state, this.state.term, 0, ++Branch.#now), { kind: "renewed", v: 1 });
    return this;
  }

  copy(): Branch {
    const copy = new Branch();
    copy.cluster.state = decodeState(encodeState(this.state));
    return copy;
  }

  setLoss(batch: number, until: number | null = null, leader = "") {
    const words = { level: "bad", text: "Lost.", hint: null, since: 1 } as const;
    const alert = { name: lostCommitsAlert, about: String(batch), ...words, facts: { leader } };
    return this.cluster.ask({ kind: "setAlert", alert, until });
  }
}

function started(): Branch {
  const branch = new Branch();
  branch.elect();
  return branch.work(2);
}

/** A position as a released worker keeps it, and as a master's history has it. */
function formsOf({ position }: Branch) {
  const { term, index, incarnation, electedWall = 0 } = position;
  return [position, { term, index, incarnation }, { term, index, electedWall }];
}

test("no position of a journal is a loss, whatever elections follow", () => {
  const journal = started();
  const seen = [];
  for (let n = 0; n < 4; n++) {
    seen.push(...formsOf(journal));
    journal.elect();
    seen.push(...formsOf(journal));
    journal.work(n);
  }
  expect(seen.filter((one) => forkOf(journal.state, one))).toEqual([]);
});

test.each([0, 1, 3])("every witness finds one fork if %i elections were lost too", (lost) => {
  const original = started();
  const restored = original.copy();
  const survivedUntil = restored.state.wall;
  const seen = formsOf(original.work(1));
  for (let n = 0; n < lost; n++) {
    original.elect();
    seen.push(...formsOf(original.work(1)));
  }
  const fork = restored.elect();
  const forks = () => new Set(seen.map((one) => forkOf(restored.state, one)?.index));
  expect(forks()).toEqual(new Set([fork]));
  restored.work(20).elect();
  expect(forks()).toEqual(new Set([fork]));
  expect(restored.state.elections[0]?.lastWall).toBe(survivedUntil);
});

test("a witness of lost elections finds its fork among later ones", () => {
  const original = started();
  const restored = original.copy();
  for (let n = 0; n < 3; n++) original.elect();
  const fork = restored.elect();
  restored.setLoss(fork, null, original.position.incarnation);
  restored.elect();
  const forks = formsOf(original.work(9)).map((one) => forkOf(restored.state, one)?.index);
  expect(forks).toEqual([fork, fork, fork]);
});

test("a copy that was started beside the journal is no loss of it", () => {
  const original = started();
  const staging = original.copy();
  original.elect();
  staging.elect();
  expect(forkOf(original.work(9).state, staging.work(3).position)).toBeUndefined();
});

test("batches that were appended again before the next election do not count as a loss", () => {
  const journal = started();
  const missing = { first: journal.state.index + 1, index: journal.state.index + 2 };
  journal.work(2).elect();
  expect(forkOf(journal.state, missing)).toBeUndefined();
});

test("an acknowledgement outlasts a snapshot, and may come twice", () => {
  const journal = started();
  const batch = journal.elect();
  const request = { kind: "acknowledgeLoss", batch } as const;
  expect(journal.cluster.ask(request)).toMatchObject({ code: "not_found" });
  journal.setLoss(batch);
  expect(journal.cluster.ask(request).ok).toBe(true);
  const restarted = journal.copy();
  expect(restarted.cluster.ask(request).ok).toBe(true);
  restarted.setLoss(batch);
  expect(restarted.state.alerts.size).toBe(0);
});

test("a loss that an older leader ends is not acknowledged", () => {
  const journal = started();
  const batch = journal.elect();
  journal.setLoss(batch);
  journal.setLoss(batch, 2);
  expect(forkAt(journal.state, String(batch))?.loss?.isAcknowledged).toBe(false);
  journal.setLoss(batch);
  expect(journal.state.alerts.size).toBe(1);
});
