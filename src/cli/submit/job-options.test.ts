import { expect, test } from "vitest";
import { toSubmitOptions } from "./job-options.ts";

test.for([
  ["10s,1m,1h", ["10s", "1m", "1h"]],
  ["10s, 1m, 1h", ["10s", "1m", "1h"]],
  ["5m, 1m", ["5m", "1m"]],
  ["1h,30m", ["1h", "30m"]],
  ["1m30s, 5m", ["1m30s", "5m"]],
  ["1h 30m, 2h", ["1h 30m", "2h"]],
  ["1 hour, 30 minutes", "1 hour, 30 minutes"],
  ["1 day, 2 hours, and 5 minutes", "1 day, 2 hours, and 5 minutes"],
  ["10s", "10s"],
] as const)("--backoff %s means %j", ([backoff, meant]) => {
  expect(toSubmitOptions({ backoff }).retry).toEqual({ backoff: meant });
});
