// The soak's audit must be able to fail. Each case plants one fault in the accounts of a flow that went well.
import type { JobView } from "skein";
import { expect, test } from "vitest";
import { auditFlows } from "./flow-audit.ts";

/** Number 5 is a flow that is paid and then fails, so it has a child and a hook's job. */
const told = new Map([[5, { jobId: "o", isPaid: true }]]);
const notes = [
  "start 5 o 1",
  "reserving 5 o 1",
  "reserved 5 o 1 seat",
  "start 5 o 2",
  "reserved 5 o 2 seat",
  "paid 5 o 2 5",
  "invoiced 5 o 2 5_i",
  "refunded 5 r 1 o_r",
];
const jobs = ["o order failed", "i invoice succeeded", "r refund succeeded"];

function audit(said: string[], listed: string[]): string[] {
  return auditFlows(
    told,
    said.map((line) => line.split(" ").map((word) => word.replace("_", " "))),
    listed.map((line) => {
      const [id, task, state] = line.split(" ");
      return { id, task, state } as JobView;
    }),
  );
}

test("the audit of flows accepts accounts that agree", () => {
  expect(audit(notes, jobs)).toEqual([]);
});

test.each([
  ["a lost job", notes, jobs.slice(1), "its order is missing"],
  ["a doubled job", notes, [...jobs, "o2 order failed"], "o2 of order is one too many"],
  ["a lost hook's job", notes.slice(0, -1), jobs.slice(0, -1), "refunded with []"],
  ["a doubled hook's job", notes, [...jobs, "r2 refund succeeded"], "r2 of refund is one too many"],
  ["a doubled wake-up", [...notes, "start 5 o 2"], jobs, "an attempt started twice"],
  ["an early wake-up", [...notes, "early 5 o 2"], jobs, "woke before"],
  ["a step that ran again", [...notes, "reserving 5 o 2"], jobs, "a recorded step ran again"],
  ["a step with two values", [...notes, "reserved 5 o 3 other"], jobs, "reserved with"],
  ["a lost event", notes.with(5, "paid 5 o 2 null"), jobs, "told otherwise"],
])("the audit of flows notices %s", (_, said, listed, sentence) => {
  expect(audit(said, listed)[0]).toContain(sentence);
});
