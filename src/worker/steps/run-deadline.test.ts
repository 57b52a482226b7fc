import { setImmediate as turn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { RunDeadline } from "./run-deadline.ts";
import type { Call } from "./step-call.ts";

const stepWith = (options: unknown) =>
  ({ name: "wire", request: { type: "step", options } }) as Call;

test("a step whose request for an extension crosses the deadline does not begin before the abort", async () => {
  const [release, begin] = [vi.fn(), vi.fn(async () => {})];
  const deadline: RunDeadline = new RunDeadline({ extend: async () => deadline.passed(), release });
  const guarded = deadline.guard(stepWith({ once: true, timeout: "1m" }), begin);
  await turn();
  expect([release.mock.calls, begin.mock.calls]).toEqual([[["wire"]], []]);
  deadline.aborted();
  await guarded;
});

test.each([undefined, { once: true }, { timeout: "1m" }, { once: true, timeout: "soon" }])(
  "a step with the options %j gets no extension",
  async (options) => {
    const [extend, begin] = [vi.fn(), vi.fn(async () => {})];
    await new RunDeadline({ extend, release() {} }).guard(stepWith(options), begin);
    expect([extend.mock.calls.length, begin.mock.calls.length]).toEqual([0, 1]);
  },
);
