// Interns the strings that many jobs share: each is stored once, with the number of its jobs in each state. A string
// is looked up by content, so its number is meaningless outside this archive. It is deleted with its last job.

import { hash } from "node:crypto";
import type { ArchiveConnection } from "./connection.ts";

/** An entry is valid until the next `flush` or `drop`. */
export interface InternedText<Value> {
  readonly id: number;
  readonly text: string;
  readonly value: Value;
  /** By stored state. */
  readonly counts: number[];
}

/** The cache is reset when its texts reach this length. */
const cachedCharsMax = 2 * 1024 * 1024;

export class InternedTexts<Value> {
  readonly #statements: ReturnType<typeof prepareAll>;
  readonly #parse: (text: string) => Value;
  readonly #byText = new Map<string, InternedText<Value>>();
  readonly #byId = new Map<number, InternedText<Value>>();
  readonly #changed = new Set<InternedText<Value>>();
  #chars = 0;

  constructor(connection: ArchiveConnection, table: string, parse: (text: string) => Value) {
    this.#statements = prepareAll(connection, table);
    this.#parse = parse;
  }

  /** Finds a text, or stores it. The caller must then count a job for it. */
  use(text: string): InternedText<Value> {
    const known = this.#byText.get(text);
    if (known) return known;
    const { byHash, insert } = this.#statements;
    const digest = hash("sha256", text, "buffer").subarray(0, 16);
    const found = byHash.get(digest) as { id: number } | undefined;
    if (found) return this.get(found.id);
    return this.#cache(Number(insert.run(digest, text).lastInsertRowid), text, [0, 0, 0, 0]);
  }

  get(id: number): InternedText<Value> {
    const known = this.#byId.get(id);
    if (known) return known;
    const [text, ...counts] = this.#statements.byId.get(id) as unknown as [string, ...number[]];
    return this.#cache(id, text, counts);
  }

  /** Adds or removes one job. Returns true if it is the first job to use the text, or was the last. */
  count(entry: InternedText<Value>, state: number, change: 1 | -1): boolean {
    entry.counts[state] = (entry.counts[state] ?? 0) + change;
    this.#changed.add(entry);
    return jobsOf(entry) === Math.max(0, change);
  }

  flush(): void {
    const { update, remove } = this.#statements;
    for (const entry of this.#changed) {
      if (jobsOf(entry) > 0) update.run(...entry.counts, entry.id);
      else {
        remove.run(entry.id);
        this.#byId.delete(entry.id);
        this.#byText.delete(entry.text);
      }
    }
    this.#changed.clear();
    if (this.#chars > cachedCharsMax) this.drop();
  }

  /** Forgets all that is in memory. */
  drop(): void {
    this.#byText.clear();
    this.#byId.clear();
    this.#changed.clear();
    this.#chars = 0;
  }

  #cache(id: number, text: string, counts: number[]): InternedText<Value> {
    const entry = { id, text, value: this.#parse(text), counts };
    this.#byText.set(text, entry);
    this.#byId.set(id, entry);
    this.#chars += text.length;
    return entry;
  }
}

function jobsOf({ counts }: InternedText<unknown>): number {
  return counts.reduce((sum, count) => sum + count, 0);
}

function prepareAll({ db }: ArchiveConnection, table: string) {
  const byId = db.prepare(`SELECT text, n0, n1, n2, n3 FROM ${table} WHERE id = ?`);
  byId.setReturnArrays(true);
  return {
    byId,
    byHash: db.prepare(`SELECT id FROM ${table} WHERE hash = ?`),
    insert: db.prepare(`INSERT INTO ${table} VALUES (NULL, ?, 0, 0, 0, 0, ?)`),
    update: db.prepare(`UPDATE ${table} SET n0 = ?, n1 = ?, n2 = ?, n3 = ? WHERE id = ?`),
    remove: db.prepare(`DELETE FROM ${table} WHERE id = ?`),
  };
}
