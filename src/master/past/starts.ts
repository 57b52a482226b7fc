// The states from which a moment can be rebuilt: the empty one, the kept snapshots, and the master's two newest
// snapshots. One that turns out to be damaged, foreign or deleted is left out until the next question.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { createState, type State } from "../../core/state.ts";
import { listKept } from "../storage/history/kept-snapshots.ts";
import { decodeSnapshot } from "../storage/snapshots/snapshot-state.ts";
import { listSnapshots, parseSnapshot, readSnapshot } from "../storage/snapshots/snapshots.ts";
import type { PastOwner } from "./questions.ts";

export interface Start {
  readonly kind: "empty" | "kept" | "recent";
  readonly file: string;
  readonly index: number;
  /** The size of the encoded state. */
  readonly size: number;
}

const empty: Start = { kind: "empty", file: "", index: 0, size: 0 };

export class ReplayBases {
  readonly #owner: PastOwner;
  readonly #unusable = new Set<string>();
  #all: readonly Start[] | undefined;

  constructor(owner: PastOwner) {
    this.#owner = owner;
  }

  refresh(): void {
    this.#unusable.clear();
    this.#all = undefined;
  }

  /** Oldest first. Of two with one index, the one that is not compressed comes last. */
  async all(): Promise<readonly Start[]> {
    if (this.#all) return this.#all;
    const { dir } = this.#owner;
    // A snapshot is kept before it is deleted, so this order misses none.
    const recent = await listSnapshots(join(dir, "snapshots"));
    const kept = await listKept(join(dir, "history"));
    const all: Start[] = [
      empty,
      ...kept.map((each) => ({ kind: "kept" as const, ...each })),
      ...recent.map((each) => ({ kind: "recent" as const, ...each })),
    ];
    const usable = all.filter(({ file }) => !this.#unusable.has(file));
    return (this.#all = usable.sort((a, b) => a.index - b.index));
  }

  /** Undefined if the file does not hold the state that its name promises. It is then left out. */
  async load(start: Start): Promise<State | undefined> {
    const { journalId } = this.#owner;
    if (start.kind === "empty") return createState(journalId);
    const read = start.kind === "kept" ? readKept(start) : readSnapshot(start.file);
    const state = await read.then(decodeSnapshot).catch(() => undefined);
    if (state?.journalId === journalId && state.index === start.index) return state;
    this.leaveOut(start);
    return undefined;
  }

  leaveOut({ file }: Start): void {
    this.#unusable.add(file);
    // The master may have deleted the file for a newer one.
    this.#all = undefined;
  }
}

async function readKept({ file, size }: Start) {
  // One chunk that has room for everything saves a copy of the whole state.
  const limits = { chunkSize: size + 64, maxOutputLength: size };
  return parseSnapshot(file, gunzipSync(await readFile(file), limits));
}
