import { expect, test } from "vitest";
import { HandClock } from "../lib/hand-clock.fixture.ts";
import { createLog } from "../lib/log.ts";
import { endReasons } from "../protocol/model.ts";
import { trialJob } from "./health.ts";
import { logParked, parkedText, withParkedNotices, type ParkedNotice } from "./parked-notices.ts";
import type { Slot, SlotHandlers, SlotOutcome } from "./slots/executor.ts";

const hint = 'Declare it:\n  changes: { renamed: { charge: "charge-card" } }';
const refusal = (message: string) =>
  JSON.stringify({ name: "SkeinError", message, hint, fields: { code: "replay_diverged" } });

function worker() {
  const clock = new HandClock();
  const notices: ParkedNotice[] = [];
  const reported: SlotOutcome[] = [];
  const app = { version: "v1" };
  let slot: SlotHandlers | undefined;
  // The wrapper only passes the slot on, and calls no other handler.
  const start = (_job: unknown, _id: number, given: SlotHandlers) => ((slot = given), {} as Slot);
  const onOutcomes = (outcomes: readonly SlotOutcome[]) => void reported.push(...outcomes);
  withParkedNotices(
    { start },
    { clock, version: () => app.version, onNotice: (notice) => notices.push(notice) },
  ).start(trialJob, 1, { onOutcomes } as SlotHandlers);
  const end = (json: string, task = "order", code: number = endReasons.parked.code) => {
    const id = `4f2a${String(reported.length).padStart(28, "0")}`;
    const job = { ...trialJob, id, task, code: { kind: "app", app: "shop" } } as const;
    const key = { task: 0, attempt: 1 };
    const given = { ...key, job, fence: 1, input: new Uint8Array() };
    slot?.onOutcomes([{ ...key, given, code, micros: 0, logBytes: 0, value: Buffer.from(json) }]);
  };
  return { clock, notices, reported, app, end };
}

test("the first parked job is announced immediately, with its cause and remedy", () => {
  const { notices, end } = worker();
  end(refusal("The database is down."), "order", endReasons.error.code);
  end(refusal('The replay did not reach "charge".'));
  expect(notices.map(parkedText)).toEqual([
    expect.stringMatching(/^Parked job 4f2a0+1 of the task order: The replay did not reach/),
  ]);
  expect(notices.map(parkedText)[0]).toContain("\n  Declare it:\n    changes: { renamed:");
  const lines: string[] = [];
  for (const notice of notices) logParked(createLog({ write: (line) => lines.push(line) }), notice);
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    { level: "error", msg: "job parked", task: "order", code: "replay_diverged", hint },
  ]);
});

test("10,000 jobs with one cause get one announcement and a count, and all are reported", () => {
  const { clock, notices, reported, end } = worker();
  for (let i = 0; i < 10_000; i++) end(refusal(`The replay did not reach "charge-${i}".`));
  clock.pass(60_000);
  expect(notices).toMatchObject([{ kind: "job" }, { kind: "more", task: "order", jobs: 9_999 }]);
  expect(reported).toHaveLength(10_000);
});

test("messages that differ from job to job are counted after the first few", () => {
  const { clock, notices, end } = worker();
  for (const name of "abcdefgh") end(refusal(`The replay did not reach "mail-${name}".`));
  clock.pass(10_000);
  expect(notices.map(({ kind }) => kind)).toEqual(["job", "job", "job", "more"]);
});

test("a flood hides neither another task, nor another cause, nor the refusal of a new version", () => {
  const { notices, app, end } = worker();
  for (let i = 0; i < 100; i++) end(refusal("first"));
  end(refusal("first"), "refund");
  end(refusal("second"));
  app.version = "v2";
  end(refusal("first"));
  expect(notices).toHaveLength(4);
});

test("a cause is announced again after a quiet period, and an idle worker keeps no timer", () => {
  const { clock, notices, end } = worker();
  end(refusal("first"));
  clock.pass(10_000);
  expect(clock.pending(10_000)).toBe(0);
  end(refusal("first"));
  expect(notices.map(({ kind }) => kind)).toEqual(["job", "job"]);
});

test.each(["not JSON", "null", "{}"])("the value %s is announced as text", (json) => {
  const { notices, end } = worker();
  end(json);
  expect(notices).toMatchObject([{ error: { message: json } }]);
});
