import { expect, test } from "vitest";
import type { WhyView } from "../../../protocol/views.ts";
import type { AttemptRecord } from "../../storage/archive/archive.ts";
import { withOutage } from "./why-undo.ts";

const verdict = "It failed 1 of 1 times and will be retried in 5m.";
// The function reads no other members.
const view = { phase: "retrying", verdict, reasons: [{ text: verdict }] } as WhyView;

function verdictAfter(untilWall: unknown): string {
  const error: Uint8Array = Buffer.from(
    JSON.stringify({ stepRetry: { step: "refund", untilWall } }),
  );
  return withOutage(view, [{ error } as AttemptRecord]).verdict;
}

test("an undo that waits for the end of an outage names its step, and when it gives up", () => {
  expect(verdictAfter(Date.UTC(2030, 0, 1))).toMatch(/"refund" keeps failing.* every 5m until /);
});

test.each([undefined, 1e300, "soon"])("a report with the deadline %s changes nothing", (until) => {
  expect(verdictAfter(until)).toBe(verdict);
});
