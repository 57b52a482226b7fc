import { expect, test } from "vitest";
import { jobSpecSchema } from "./job-spec.ts";

const hour = 3_600_000;

test.each([
  [undefined, 1_000, 60_000],
  [{ backoffMs: 5_000 }, 5_000, 60_000],
  [{ backoffMs: hour }, hour, hour],
  [{ backoffMs: hour, backoffMaxMs: 6 * hour }, hour, 6 * hour],
  [{ backoffMs: hour, backoffMaxMs: 60_000 }, 60_000, 60_000],
  [{ backoffMaxMs: 0 }, 0, 0],
])("only a maximum that was given shortens a backoff: %j", (retry, backoffMs, backoffMaxMs) => {
  const spec = jobSpecSchema.parse({ task: "t", code: { kind: "command", argv: ["true"] }, retry });
  expect(spec.retry).toEqual({ attempts: 1, backoffMs, backoffMaxMs, finalErrors: [] });
  // The spec of a schedule is parsed twice.
  expect(jobSpecSchema.parse(spec)).toEqual(spec);
});
