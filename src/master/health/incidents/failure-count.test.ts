import { expect, test } from "vitest";
import type { Job } from "../../../core/state.ts";
import { endReasons } from "../../../protocol/model.ts";
import { FailureCount } from "./failure-count.ts";

test("every failed job is counted once, also when there are more than are told apart", () => {
  const failures = new FailureCount();
  for (let n = 0; n < 12_000; n++) {
    // The count reads no other field.
    const job = { id: String(n), spec: { task: "mail" }, createdWall: 0 } as Job;
    const end = { code: endReasons.workerLost.code, error: null, isLast: true };
    failures.add(job, end);
    failures.add(job, end);
  }
  expect(failures.result()).toMatchObject({ jobCount: 12_000, tasks: 24_000 });
});
