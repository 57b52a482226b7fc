// Hand-written bugs in the rules for blobs. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

export const dataMutants: readonly Mutant[] = [
  one(
    "a copy counts although its `free` is on the way",
    "src/master/blobs/blob-term.ts",
    "if (keeper.isStale(hash, seen)) return;",
    "",
    1_000_021,
  ),
  one(
    "a worker deletes a blob that an unrecorded result names",
    "src/worker/data/blobs.ts",
    "return this.#claims.has(hash) || this.#readers.has(hash);",
    "return this.#readers.has(hash);",
    1_000_001,
  ),
  one(
    "the leader frees the other copy of an unrecorded result",
    "src/master/blobs/blob-term.ts",
    "ledger.claim(keeper, news.hash, wanted);",
    "",
    1_000_016,
  ),
  one(
    "a copy is deleted without counting the others",
    "src/master/blobs/freeing.ts",
    "return isSurplus(keeper, others, wanted);",
    "return true;",
    1_000_002,
  ),
  one(
    "a worker obeys an old leader about a copy",
    "src/worker/data/blobs.ts",
    "if (session !== this.#session || order.term !== this.#term) return;",
    "",
    1_000_012,
  ),
  one(
    "a result is secured with one copy",
    "src/master/blobs/securing.ts",
    "if (spreadOf(copies) >= aimOf(wanted)) return true;",
    "if (copies.length > 0) return true;",
    1_000_002,
  ),
];
