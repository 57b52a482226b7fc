// What differs from a shared slot in a process. ../slots/shared-slot.test.ts runs against both links.

import { expect, test, vi } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { cell } from "../slots/common/rows.ts";
import type { Slot } from "../slots/executor.ts";
import type { SentAttempt } from "../slots/parent/attempt-queue.ts";
import { FileAnswers, type AnswerSupport } from "../slots/parent/file-answers.ts";
import { hostedTrial } from "./hosted-trial.fixture.ts";

const module = `
let go, late;
const gone = new Promise((resolve) => (go = resolve));
const acts = {
  go: async () => { go(); return late; },
  quick: () => 1,
  waits: (ctx) => (ctx.progress(1), gone.then(() => "late")),
  ignores: (ctx) => {
    ctx.progress(1);
    late = gone.then(() => ctx.step("late", () => "began")).catch((error) => error.name);
    return late;
  },
  blocks: blockUntilReleased,
  large: () => "x".repeat(${limits.inlineBytesMax}),
  huge: () => "x".repeat(${limits.hostedValueBytesMax}),
};
export const t = task("t", (act, ctx) => acts[act](ctx));
export const hangs = task("hangs", () => 1, { setup: (ctx) => new Promise(() => {}) });
`;

async function hosted(job = {}) {
  const clock = new HandClock();
  const trial = await hostedTrial({ module, job: { perSlot: 10, ...job }, executor: { clock } });
  await trial.until(() => trial.ready);
  return Object.assign(trial, { clock });
}

test("a lone job wakes the application once, and needs neither a ping nor a watchdog", async () => {
  await using trial = await hosted();
  trial.give("ignores");
  await trial.one("quick");
  trial.posted.length = 0;
  for (let i = 0; i < 10; i++) {
    await trial.one("quick");
    trial.clock.pass(100);
  }
  expect(trial.posted).toEqual(Array.from({ length: 10 }, () => "give"));
  expect(Atomics.load(trial.cells, cell.awake)).toBe(0);
  trial.clock.pass(100);
  expect(trial.posted.at(-1)).toBe("ping");
});

/** A block would not count, so the application must answer a ping in each second. */
async function passResponsively(trial: Awaited<ReturnType<typeof hosted>>, ms: number) {
  for (let passed = 0; passed < ms; passed += 500) {
    trial.clock.pass(500);
    await trial.answered();
  }
}

test("an attempt that ignores its timeout is overdue after 30 s, and succeeds when it returns", async () => {
  await using trial = await hosted({ timeouts: { queuedMs: 0, runMs: 1_000, silenceMs: 0 } });
  trial.give("waits");
  await trial.until(() => trial.progress.length === 1);
  await passResponsively(trial, 1_000 + limits.hostedOverdueMs - 500);
  expect([trial.events, trial.ignored]).toEqual([[], []]);
  await passResponsively(trial, 3 * limits.hostedOverdueMs);
  expect(trial.events).toEqual(["overdue 0"]);
  expect(trial.ignored).toEqual([expect.stringContaining("skein task abandon")]);
  trial.give("go");
  await trial.until(() => trial.ends.length === 2);
  expect(trial.ends.find(({ task }) => task === 0)).toMatchObject({
    reason: "succeeded",
    value: "late",
  });
});

test.each(["it is abandoned", "its worker exits"])(
  "an overdue attempt ends with its abort when %s, and then begins no step",
  async (how) => {
    await using trial = await hosted();
    trial.give("ignores");
    await trial.until(() => trial.progress.length === 1);
    trial.cancel(0, endReasons.cancelled.code, limits.killGraceMs);
    await passResponsively(trial, limits.hostedOverdueMs);
    const slot: Slot = trial.slot;
    if (how === "its worker exits") trial.cancel(0, endReasons.drained.code, 0);
    else for (const given of trial.given) slot.abandon?.(given);
    trial.clock.pass(1);
    expect((await trial.one("go")).value).toBe("AbortError");
    expect(trial.events).toEqual(["overdue 0", "cancelled 0", "succeeded 1"]);
  },
);

test("a block loses no outcome and ends no attempt, however long it lasts", async () => {
  await using trial = await hosted();
  await trial.one("quick");
  // The first outcomes of a burst are sent immediately, and the block holds up the others.
  trial.give("quick", "quick", "quick", "quick", "blocks");
  await trial.until(() => trial.isBlocked());
  trial.clock.pass(2 * limits.blockedMs);
  await trial.until(() => trial.ends.length === 5);
  const succeeded = [0, 1, 2, 3, 4].map((task) => `succeeded ${task}`);
  expect([trial.events.toSorted(), trial.loop]).toEqual([succeeded, ["blocked"]]);
  trial.clock.pass(limits.hostedBlockMs - 3 * limits.blockedMs);
  expect(trial.loop).toEqual(["blocked"]);
  trial.clock.pass(3 * limits.blockedMs);
  expect(trial.loop).toEqual(["blocked", "stuck"]);
  trial.release();
  await trial.until(() => trial.ends.length === 6 && trial.loop.length === 3);
  expect([trial.events.at(-1), trial.loop.at(-1)]).toEqual(["succeeded 5", "responsive"]);
});

test("an attempt that blocks beyond its timeout succeeds once it returns, and one behind it is not charged", async () => {
  await using trial = await hosted({ timeouts: { queuedMs: 0, runMs: 5_000, silenceMs: 0 } });
  await trial.one("quick");
  trial.give("blocks");
  await trial.until(() => trial.isBlocked());
  trial.give("quick");
  trial.clock.pass(3 * limits.retireMs);
  expect(trial.events).toEqual(["succeeded 0"]);
  trial.release();
  await trial.until(() => trial.events.length === 3);
  expect([trial.events.toSorted(), trial.ignored]).toEqual([
    ["dropped 2", "succeeded 0", "succeeded 1"],
    [],
  ]);
});

test("a setup that hangs fails each attempt that waits for it, and the slot stays", async () => {
  await using trial = await hosted({ task: "hangs" });
  const setupMs = 600_000;
  for (const count of [1, 2]) {
    trial.give(null);
    // Until the application reports its setup, the shorter timeout for loading applies.
    await trial.until(() => trial.clock.pending(setupMs) === 1);
    trial.clock.pass(setupMs);
    await trial.until(() => trial.ends.length === count);
  }
  expect([trial.events, trial.exit]).toEqual([["run_timeout 0", "run_timeout 1"], undefined]);
});

test("a result above 16 MiB is a success that cannot be read", async () => {
  await using trial = await hosted({ isResultOptional: true });
  const { reason, value } = await trial.one("huge");
  expect([reason, value.unusable]).toEqual(["succeeded", expect.stringContaining("16 MiB")]);
});

test("a result that cannot be stored fails its job unless the result is optional", async () => {
  await using trial = await hosted();
  const { reason, value } = await trial.one("huge");
  expect([reason, value.message]).toEqual(["bad_result", expect.stringContaining("16 MiB")]);
});

test("a result that the leader refuses as too large is a success that cannot be read", async () => {
  const storeResult = () => Promise.reject(new SkeinError("too_large", "It is too large."));
  const job = { perSlot: 10, isResultOptional: true };
  await using trial = await hostedTrial({ module, job, executor: { storeResult } });
  const { reason, value } = await trial.one("large");
  expect([reason, value]).toEqual(["succeeded", { unusable: "It is too large." }]);
});

test("an attempt gets its own task token unasked once its task has needed one, unless it is cached", async () => {
  const support: AnswerSupport = {
    workerId: "w",
    clock: new HandClock(),
    log: silentLog,
    openFiles: vi.fn(),
    onUnstored() {},
    issueTaskToken: async () => ({ SKEIN_URL: "url", SKEIN_TOKEN: "asked" }),
    openedTaskTokens: () => ({ url: "url", sign: ({ job }) => `pass ${job}` }),
  };
  const answers = new FileAnswers("", support, { send() {}, abort() {}, onWaiting() {} });
  const sent = (number: number, more = {}) => {
    const job = { number, task: "t", passes: true, code: { kind: "app" }, ...more };
    // A task token depends on no other field.
    return { job, given: { job, task: 0, attempt: 1, fence: 7 } } as unknown as SentAttempt;
  };
  expect(answers.taskTokensAhead([sent(1)])).toBeUndefined();
  await answers.answer(sent(1), { kind: "question", id: 1, seq: 1, question: { kind: "pass" } });
  const next = [7, 8].map((fence) => sent(fence, { fresh: { fence, wall: 5 } }));
  expect(answers.taskTokensAhead(next)).toMatchObject([
    { token: "pass 7", freshWall: 5 },
    { token: "pass 8", freshWall: undefined },
  ]);
  // Their timeouts must allow for a wait for the cluster that they have yet to report.
  expect(next.map(({ hasTaskToken }) => hasTaskToken)).toEqual([true, true]);
  expect(answers.taskTokensAhead([sent(2, { task: "other" })])).toBeUndefined();
  expect(answers.taskTokensAhead([sent(2, { cache: { ageMs: 1 } })])).toBeUndefined();
});
