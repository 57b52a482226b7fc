// An outcome with facts, which the story cannot tell.

import { isEnded } from "../../src/core/columns.ts";
import type { Outcomes } from "../../src/core/entry.ts";
import { present } from "../../src/core/invariants.ts";
import type { State } from "../../src/core/state.ts";
import { encodeOutcomes } from "../../src/protocol/outcome-block.ts";

export function reusedOutcome(state: State): Outcomes {
  const open = [...state.jobs.values()].find(
    ({ tasks, spec }) => tasks.count > 0 && !isEnded(tasks, 0) && !spec.serves && !spec.gang,
  );
  const { number: job, id } = present(open, "a job whose first task has not ended");
  const at = { task: 0, attempt: 1 };
  const block = encodeOutcomes([
    { ...at, code: 0, micros: 0, logBytes: 0, value: Buffer.from("1") },
  ]);
  const key = { code: "c".repeat(64), input: "1".repeat(64) };
  const facts = [{ ...at, cache: { key, origin: { job: id, task: 1, wall: state.wall } } }];
  return { kind: "outcomes", v: 3, job, worker: 1, block, facts };
}
