import { expect, test } from "vitest";
import { nemeses } from "../chaos/nemeses.ts";
import { leaderDied, signs, type Expected } from "./expected.ts";
import { families } from "./fault.ts";
import { development, heldOut } from "./halves.ts";
import { score, total, type Finding, type Observed, type Report } from "./score.ts";
import type { Round } from "./side-by-side.ts";
import { summary } from "./summary.ts";

const finding = (kind: string, text: string, ...about: string[]): Finding => ({
  kind,
  about,
  text,
});
const report = (...findings: Finding[]): Report => ({ text: findings[0]?.text ?? "", findings });

const died = finding("LeaderLost", "Leader m1 died. m2 took over.", "m1");
const away = finding("MasterAway", "Master m1 is away.", "m1");
const failing = finding("WorkerFailing", "Worker w3 is failing tasks.", "w3");
const w3Fails: Expected = { cause: signs("WorkerFailing", "w3") };
const nameless: Expected = { cause: [] };

test("a first line with the right kind and subject is right, and finds the fault", () => {
  const scored = score({ expected: [leaderDied], reports: [report(died, away)] });
  expect(scored).toMatchObject({ lines: 1, wrongLines: [], faults: 1, found: 1, strays: [] });
});

test.each([
  ["another kind", finding("WorkerLost", "Worker w3 was lost.", "w3")],
  ["another subject", finding("WorkerFailing", "Worker w2 fails what w3 finishes.", "w2")],
  ["an innocent beside the subject", finding("WorkerFailing", "w2 and w3 fail.", "w2", "w3")],
  ["a text without its subject", finding("WorkerFailing", "A worker is failing.", "w3")],
  ["a text with a longer name", finding("WorkerFailing", "Worker w31 is failing.", "w3")],
])("a first line with %s is wrong, and finds nothing", (_, wrong) => {
  const scored = score({ expected: [w3Fails], reports: [report(wrong)] });
  expect(scored).toMatchObject({ wrongLines: [wrong.text], faults: 1, found: 0 });
});

test("the report's own first line must name the subject, and a failed report is wrong", () => {
  const vague = { text: "Something is wrong.", findings: [failing] };
  const failed = { text: "The report failed.", findings: [] };
  const { wrongLines } = score({ expected: [w3Fails], reports: [vague, failed] });
  expect(wrongLines).toEqual([vague.text, failed.text]);
});

test("a line must contain the words that the fault asks for", () => {
  const expected = [{ cause: [{ kind: "WorkersSilent", about: [], says: "zone b" }] }] as const;
  const found = (text: string) =>
    score({ expected, reports: [report(finding("WorkersSilent", text))] }).found;
  expect([found("3 workers fell silent."), found("All are in zone b.")]).toEqual([0, 1]);
});

test("a consequence may begin a later incident, but not the first", () => {
  const wrongIn = (...reports: Report[]) => score({ expected: [leaderDied], reports }).wrongLines;
  expect(wrongIn(report(died), report(away))).toEqual([]);
  expect(wrongIn(report(away, died))).toEqual([away.text]);
});

test("each fault of a pair must be found, and a line about neither is listed", () => {
  const expected = [leaderDied, w3Fails];
  expect(score({ expected, reports: [report(died)] })).toMatchObject({ faults: 2, found: 1 });
  expect(score({ expected, reports: [report(died, failing)] }).found).toBe(2);
  const { strays } = score({ expected: [leaderDied], reports: [report(died, failing)] });
  expect(strays).toEqual([failing.text]);
});

test("if no rule names a fault, the report must say so and blame nobody", () => {
  const admitted = (span: Report, ...reports: Report[]) =>
    score({ expected: [nameless], reports, span }).admitted;
  const nothing = { text: "Nothing in the history explains it.", findings: [] };
  expect(admitted(nothing)).toBe(true);
  expect(admitted({ text: "Probably the network.", findings: [] })).toBe(false);
  expect(admitted(report(failing))).toBe(false);
  expect(admitted(nothing, report(failing))).toBe(false);
});

const rounds: readonly Observed[] = [
  { expected: [leaderDied], reports: [report(died)] },
  { expected: [w3Fails], reports: [report(away)] },
  { expected: [w3Fails], reports: [] },
  { expected: [], reports: [] },
  { expected: [], reports: [report(failing)] },
];

test("the totals count silence as a miss, and every incident of a healthy round", () => {
  const counts = { lines: 2, rightLines: 1, faults: 3, found: 1, healthyRounds: 2, falseAlarms: 1 };
  expect(total(rounds)).toMatchObject(counts);
});

test("the summary shows every wrong line in full, and counts a void round for nothing", () => {
  const named = { name: "x", family: "leader", text: "" } as const;
  const played = rounds.map((one): Round => ({
    ...named,
    ...one,
    kind: "played",
    seconds: 30,
    load: 1,
  }));
  const text = summary([...played, { ...named, kind: "void", why: "the fault had no effect" }]);
  expect(text).toContain("| faults found | 1 of 3 |");
  for (const line of [away.text, failing.text, "no effect"]) expect(text).toContain(line);
});

test("every nemesis of the chaos rounds has a round", () => {
  const names = [...development, ...heldOut].map(({ name }) => name);
  expect(Object.keys(nemeses).filter((name) => !names.includes(name))).toEqual([]);
});

test("no fault is in both halves, each has every family, and a third of its rounds are healthy", () => {
  const shared = development.filter(({ name }) => heldOut.some((one) => one.name === name));
  expect(shared.filter(({ family }) => family !== "healthy")).toEqual([]);
  for (const half of [development, heldOut]) {
    expect(new Set(half.map(({ family }) => family))).toEqual(
      new Set([...families, "pair", "healthy"]),
    );
    expect(shared.length / half.length).toBeGreaterThanOrEqual(1 / 3);
  }
});
