// Only the last digest in the journal counts, both when loading from disk and when following (L10).

import { expect, test } from "vitest";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import { apply } from "../../../core/apply.ts";
import { createDigestMemory, digest } from "../../../core/digest.ts";
import type { Entry } from "../../../core/entry.ts";
import { createState, type State } from "../../../core/state.ts";
import { openBatch } from "../../../core/turn.ts";
import { decodeBatch, encodeBatch } from "../../../journal/batch.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { zeroHash } from "../../../journal/journal.ts";
import { silentLog } from "../../../lib/log.ts";
import { encodeEntries, entriesFormat } from "../state-machine/codec.ts";
import { loadState, type LoadStateOptions } from "./load-state.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { StateMachine } from "../state-machine/state-machine.ts";

/** A hand-built journal. Each `elected` carries the given digest, or the correct one by default. */
class Written {
  readonly batches: StoredBatch[] = [];
  readonly #state = createState("j");
  #term = 0;

  elect(id: string, digestSaid?: string): StoredBatch {
    const own = digest(this.#state, createDigestMemory());
    const [who, term] = [
      { id, incarnation: `${id}a`, addresses: [], levels: featureLevels },
      ++this.#term,
    ];
    return this.#add({ kind: "elected", v: 1, term, ...who, digest: digestSaid ?? own } as never);
  }

  say(digestSaid?: string): StoredBatch {
    const own = digest(this.#state, createDigestMemory());
    return this.#add({ kind: "digest", v: 1, digest: digestSaid ?? own });
  }

  #add(entry: Entry): StoredBatch {
    const index = this.batches.length + 1;
    const at = { index, term: this.#term, time: index, wall: index };
    const previousHash = this.batches.at(-1)?.hash ?? zeroHash;
    const header = { journalId: "j", batchId: String(index).padStart(32, "0"), previousHash };
    const bytes = encodeEntries([entry]);
    const batch = decodeBatch(
      encodeBatch({ ...header, ...at, format: entriesFormat, bytes }).bytes,
    );
    openBatch(this.#state, batch);
    apply(this.#state, entry, []);
    this.batches.push(batch);
    return batch;
  }

  loadState(incarnation = "anew") {
    const head = async () => {
      const { index, term, hash, batchId } = this.batches.at(-1) ?? {
        index: 0,
        term: 0,
        hash: zeroHash,
        batchId: "",
      };
      return { index, term, hash, batchId };
    };
    const readAfter = async (after: number) => this.batches.slice(after);
    const options = {
      journal: { journalId: "j", trimmed: async () => 0, head, readAfter },
      archive: { added: 0, skipTo: () => {}, add: () => {} },
      history: { added: Infinity, add: () => {} },
      snapshot: async () => undefined,
      log: silentLog,
      incarnation,
    };
    return loadState(options as unknown as LoadStateOptions); // only the methods that loading uses
  }
}

const wrong = "0123456789abcdef";

test("who starts beside others disputes a last digest that differs, and no more once another leads", async () => {
  const journal = new Written();
  journal.elect("m1");
  journal.elect("m2");
  const { index } = journal.elect("m1", wrong);
  expect(await journal.loadState()).toMatchObject({ disputedIndex: index });
  journal.elect("m2");
  expect(await journal.loadState()).toMatchObject({ disputedIndex: 0 });
});

test("a leader that builds its state anew halts at a digest of its own, and disputes one of whoever led since", async () => {
  const journal = new Written();
  journal.elect("m2");
  journal.elect("m1", wrong);
  await expect(journal.loadState("m1a")).rejects.toThrow("replay must produce the same state");
  // This master led, and then another one with a wrong digest was elected.
  const { index } = journal.elect("m2", wrong);
  expect(await journal.loadState("m1a")).toMatchObject({ disputedIndex: index });
});

test("a lone master halts at a last digest that differs", async () => {
  const journal = new Written();
  journal.elect("m1");
  journal.say(wrong);
  await expect(journal.loadState()).rejects.toThrow("replay must produce the same state");
});

test("a follower folds anew once a term, and its dispute ends with the first digest that is its own", () => {
  const journal = new Written();
  const state: State = createState("j");
  const machine = new StateMachine(
    { state, hash: zeroHash, disputedIndex: 0 },
    new HandClock(),
    silentLog,
  );
  machine.fold(journal.elect("m1"));
  const { index, hash } = journal.say(wrong);
  machine.fold(journal.batches.at(-1) ?? expect.unreachable());
  expect(machine.differs).toBe(true);
  machine.adopt({ state, hash, disputedIndex: index });
  expect([machine.differs, machine.disputedIndex]).toEqual([false, index]);
  machine.fold(journal.say(wrong));
  expect([machine.differs, machine.disputedIndex]).toEqual([false, index + 1]);
  const other = journal.elect("m2", wrong);
  machine.fold(other);
  expect(machine.differs).toBe(true);
  machine.adopt({ state, hash: other.hash, disputedIndex: other.index });
  machine.fold(journal.elect("m3"));
  expect([machine.differs, machine.disputedIndex]).toEqual([false, 0]);
});
