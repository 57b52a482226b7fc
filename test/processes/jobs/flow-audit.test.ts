// The soak's audit must be able to fail. Each case plants one fault in the accounts of a flow that went well.
import type { JobView } from "skein";
import { expect, test } from "vitest";
import { auditFlows } from "./flow-audit.ts";

/** Number 5 is a flow that is paid and then fails, so it has a child and a hook's job. */
const told = new Map([[5, { jobId: "o", isPaid: true }]]);
/** An effect has its name, its key, and the pids of its slot and its worker. Only the process 66 was killed. */
const effects = ["reserve", "remind", "quote", "quoted", "number", "print", "ship", "receipt"].map(
  (name) => `effect 5 o 1 ${name} key-${name} 10 11`,
);
const notes = [
  ...effects,
  "start 5 o 1",
  "reserved 5 o 1 seat",
  "start 5 o 2",
  "reserved 5 o 2 seat",
  "paid 5 o 2 5",
  "invoiced 5 o 2 5_i",
  "receipted 5 m 1 m",
  "refunded 5 r 1 o_r",
];
const without = (word: string) => notes.filter((line) => !line.includes(word));
const jobs = ["o order failed", "i invoice succeeded", "m receipt succeeded", "r refund succeeded"];

function audit(said: string[], listed: string[]): string[] {
  return auditFlows({
    told,
    killed: new Set([66]),
    notes: said.map((line) => line.split(" ").map((word) => word.replace("_", " "))),
    jobs: listed.map((line) => {
      const [id, task, state] = line.split(" ");
      return { id, task, state } as JobView;
    }),
  });
}

test("the audit of flows accepts accounts that agree", () => {
  expect(audit(notes, jobs)).toEqual([]);
  expect(audit(["effect 5 o 1 ship key-ship 66 11", ...notes], jobs)).toEqual([]);
});

test.each([
  ["a lost job", notes, jobs.slice(1), "its order is missing"],
  ["a doubled job", notes, [...jobs, "o2 order failed"], "o2 of order is one too many"],
  ["a lost hook's job", notes.slice(0, -1), jobs.slice(0, -1), "refunded with []"],
  ["a doubled hook's job", notes, [...jobs, "r2 refund succeeded"], "r2 of refund is one too many"],
  ["a doubled wake-up", [...notes, "start 5 o 2"], jobs, "an attempt started twice"],
  ["an early wake-up", [...notes, "early 5 o 2"], jobs, "woke before"],
  [
    "a step that ran again",
    [...notes, "effect 5 o 2 reserve key-reserve 10 11"],
    jobs,
    "a recorded step ran again",
  ],
  ["a step with two values", [...notes, "reserved 5 o 3 other"], jobs, "reserved with"],
  ["a lost event", [...without("paid"), "paid 5 o 2 null"], jobs, "told otherwise"],
  ["a missing effect", without("remind"), jobs, "remind is missing"],
  ["a doubled effect", [...notes, "effect 5 o 2 ship key-ship 66 11"], jobs, "without a crash"],
  ["a changed key", ["effect 5 o 1 ship other 66 11", ...notes], jobs, "with another key"],
  ["a shared key", [...without("ship"), "effect 5 o 1 ship key-print 10 11"], jobs, "have one key"],
  [
    "a race with two winners",
    [...notes, "effect 5 o 2 guessed k 10 11"],
    jobs,
    "took the branches",
  ],
  ["a doubled enqueue", notes, [...jobs, "m2 receipt succeeded"], "m2 of receipt is one too many"],
])("the audit of flows notices %s", (_, said, listed, sentence) => {
  expect(audit(said, listed)[0]).toContain(sentence);
});
