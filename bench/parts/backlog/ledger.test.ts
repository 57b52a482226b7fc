import { expect, test } from "vitest";
import { idOf, inputOf, type Load } from "./jobs.ts";
import { audit, lineOf } from "./ledger.ts";

const load: Load = { jobs: 3, bytes: 200, shape: "plain" };
const ran = (n: number, inputNumber = n) => lineOf(idOf(n), inputOf(load, inputNumber), "ran");

test("the audit accepts jobs that ran once each, in any order", () => {
  expect(() => audit(ran(1) + ran(0), load, [0, 1])).not.toThrow();
});

test.each([
  ["did not run", [ran(0)], /1 missing, such as "letter-1 /],
  ["ran twice", [ran(0), ran(1), ran(1)], /1 repeated or wrong, such as "letter-1 /],
  ["ran with the input of another", [ran(0), ran(1, 0)], /1 missing.*1 repeated or wrong/],
  ["ran although it was refused", [ran(0), ran(1), ran(2)], /wrong, such as "letter-2 /],
])("the audit finds a job that %s", (_, lines, message) => {
  expect(() => audit(lines.join(""), load, [0, 1])).toThrow(message);
});

test("a job that is meant to be retried must also have failed once", () => {
  const retried: Load = { ...load, shape: "retries" };
  const line = (outcome: "failed" | "ran") => lineOf(idOf(0), inputOf(retried, 0), outcome);
  expect(() => audit(line("failed") + line("ran"), retried, [0])).not.toThrow();
  expect(() => audit(line("ran"), retried, [0])).toThrow(/1 missing/);
});
