// Hand-written bugs in the rules for blobs. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

export const dataMutants: readonly Mutant[] = [
  one(
    "a copy counts although its `free` is on the way",
    "src/master/data/blobs/blob-term.ts",
    "if (holder.isStale(hash, seen)) return;",
    "",
    1_000_006,
  ),
  one(
    "a worker deletes a blob that an unrecorded result names",
    "src/worker/data/blobs.ts",
    "return this.#claims.has(hash) || this.#readers.has(hash);",
    "return this.#readers.has(hash);",
    1_000_002,
  ),
  one(
    "the leader frees the other copy of an unrecorded result",
    "src/master/data/blobs/blob-term.ts",
    "locations.claim(holder, news.hash, wanted);",
    "",
    1_000_016,
  ),
  one(
    "a copy is deleted without counting the others",
    "src/master/data/blobs/blob-collector.ts",
    "return isSurplus(holder, others, wanted);",
    "return true;",
    1_000_002,
  ),
  one(
    "a worker obeys an old leader about a copy",
    "src/worker/data/blobs.ts",
    "if (session !== this.#session || order.term !== this.#term) return;",
    "",
    1_000_020,
  ),
  one(
    "a result is secured with one copy",
    "src/master/data/blobs/replication.ts",
    "if (spreadOf(copies) >= aimOf(wanted)) return true;",
    "if (copies.length > 0) return true;",
    1_000_002,
  ),
];

/** The bugs that lose data when machines go away, or when a clock jumps. */
export const placeMutants: readonly Mutant[] = [
  one(
    "a pool removes a machine with a last copy",
    "src/master/controllers/scaling/pool-members.ts",
    "isDue && lastCopies === 0",
    "isDue",
    1_500_008,
  ),
  one(
    "a pool does not wait for the count of last copies",
    "src/master/controllers/scaling/pool-members.ts",
    "isDue && lastCopies === 0",
    "isDue && !lastCopies",
    1_500_008,
  ),
  one(
    "the journal does not remember who holds data",
    "src/core/timeouts.ts",
    "noteHolders(turn);",
    "",
    1_500_007,
  ),
  one(
    "a worker with a last copy is forgotten after a day",
    "src/core/workers/forget-worker.ts",
    " || turn.blobs.holdsLast?.(number)",
    "",
    1_500_065,
  ),
  one(
    "a worker with a last copy is called drained",
    "src/core/workers/worker.ts",
    "return blobs.holdsLast?.(worker.number) === true;",
    "return false;",
    1_500_099,
  ),
  one(
    "a standby's copy counts without its word",
    "src/master/data/blobs/location-index.ts",
    "master.isOnFarStandby(hash)",
    "master.farStandbys().length > 0",
    1_500_086,
  ),
  one(
    "repair never copies to the masters",
    "src/master/data/blobs/repair.ts",
    "if (to === undefined) return true;",
    'if (to === undefined || (to === "master" && !wish.isDrain)) return true;',
    1_500_156,
  ),
  one(
    "the status does not count the blobs on one machine",
    "src/master/data/blobs/scan.ts",
    "counts.exposed++;",
    ";",
    1_500_011,
  ),
  one(
    "names expire by a clock that has just jumped",
    "src/core/data/names.ts",
    "takeTimer(nameTimers, turn.believedWall)",
    "takeTimer(nameTimers, turn.wall)",
    1_500_001,
  ),
  one(
    "results expire by a clock that has just jumped",
    "src/core/timeouts.ts",
    "turn.believedWall",
    "turn.wall",
    1_500_001,
  ),
  one(
    "a master believes the clock with which it boots",
    "src/lib/conservative-clock.ts",
    "this.#isNew = earlier === undefined;",
    "this.#isNew = true;",
    1_500_046,
  ),
];
