// Hand-written bugs in the rules of the store. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

const upkeep = "src/master/storage/store/store-reconciler.ts";
const term = "src/master/storage/store/store-term.ts";

export const objectMutants: readonly Mutant[] = [
  one(
    "a payload that the store lacks is admitted",
    "src/master/deciding/loop/admission.ts",
    "needsStore ? objects.has(hash) : ",
    "",
    7_000_001,
  ),
  one(
    "the store records an upload of an earlier term",
    "src/core/store/change.ts",
    "term !== turn.term",
    "false",
    7_000_043,
  ),
  one(
    "the store deletes trash that is not durable",
    upkeep,
    "loop.read(this.#due, done)",
    "done(loop.peek((state) => this.#due(state, loop.time())))",
    7_000_009,
  ),
  one(
    "the store takes its own upload for a leftover",
    term,
    "this.working.add(key);",
    "",
    7_000_011,
  ),
  one(
    "the store deletes what a checkpoint names",
    upkeep,
    "due.filter((key) => !named.has(key))",
    "due",
    7_000_017,
  ),
  one(
    "the store keeps its leftovers",
    upkeep,
    'yield* this.#record("discarded", leftovers);',
    "",
    7_000_001,
  ),
  one(
    "the store does not replace a lost object",
    term,
    "this.#noteLacking(hashes);",
    ";",
    7_000_001,
  ),
];
