// A child is found by its input, so the parent's parsed input must be recorded before a submit (Q21).

import { randomUUID } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import { z } from "zod";
import { endReason } from "../src/protocol/model.ts";
import type { StepRecord } from "../src/protocol/model/steps.ts";
import { Skein } from "../src/sdk/skein.ts";
import { processScope } from "../src/worker/slots/child/process-scope.ts";
import type { AttemptHost, RunnerAttempt } from "../src/worker/slots/child/slot-attempt.ts";
import type { SlotTaskContext } from "../src/worker/slots/child/slot-context.ts";
import { FunctionRunner } from "../src/worker/slots/child/slot-function.ts";
import { SlotSkein } from "../src/worker/slots/child/slot-skein.ts";
import type { StepPort } from "../src/worker/steps/step-port.ts";

afterEach(() => void vi.restoreAllMocks());

const json = JSON.stringify({ day: "2030-01-01", guests: ["Ana"] });
const guests = z.array(z.string());
const keyed = z.object({ guests, key: z.string().default(randomUUID) });

/** A task without steps, whose submits are only noted. */
function submitter(input: object) {
  const records: StepRecord[] = [];
  /** For each submit that was sent: the task's input, and the number of records by then. */
  const sent: { input: unknown; records: number }[] = [];
  const exchange = vi.fn<StepPort["exchange"]>(async ({ add = [], after }) => {
    await setImmediate();
    for (const ask of add) records.push({ value: "0", ...ask });
    return { records: records.slice(after), holdsUp: false };
  });
  vi.spyOn(SlotSkein.prototype, "stepPort").mockReturnValue({ exchange } as unknown as StepPort);
  vi.spyOn(Skein.prototype, "run").mockImplementation(async (_task, given) => {
    sent.push({ input: given, records: records.length });
  });
  const transport = () => () => Promise.reject(new Error("no request is expected"));
  const next = (attempt: number, { failures = 0, isCached = false, isAborted = false } = {}) =>
    new Promise<string>((resolve) => {
      const host = {
        scope: { ...processScope, codeOf: () => "v1", app: {}, environmentOf() {}, transport },
        files: {},
        filesOf: () => ({}),
        within: (_: unknown, act: () => unknown) => act(),
        isRunning: () => true,
        endsUnstarted: () => false,
        end: (_: unknown, end: number) => resolve(endReason(end).name),
        endWithValue: () => resolve("succeeded"),
      } as unknown as AttemptHost;
      const job = { name: "book", labels: {}, finalErrors: [], isCached };
      const pass = { url: "http://leader.invalid", token: "unused" };
      const given = { input: json, attempt, failures, startedAt: 0, job, pass };
      const running = given as unknown as RunnerAttempt;
      const run = async (parsed: unknown, ctx: SlotTaskContext) => {
        await ctx.skein.run({} as never, parsed as never);
        if (isAborted) running.steps?.abort(new Error("the time is up"));
      };
      const task = { name: "book", input, run } as never;
      new FunctionRunner(host, { task, setup: undefined }).run(running);
    });
  return { next, sent, exchange };
}

test("a drawn value is recorded before a submit, so the next attempt submits the same input", async () => {
  const { next, sent } = submitter(keyed);
  await next(1);
  await next(2, { failures: 1 });
  expect(sent).toEqual([{ input: sent[0]?.input, records: 1 }, sent[0]]);
});

test("a cached task restarts instead of submitting another input", async () => {
  const { next, sent } = submitter(keyed);
  await next(1, { isCached: true });
  expect(await next(2, { isCached: true, failures: 1 })).toBe("drained");
  expect(await next(3, { isCached: true, failures: 1 })).toBe("succeeded");
  expect(sent).toEqual([sent[0], sent[0]]);
});

test("nothing is submitted if the input cannot be recorded", async () => {
  const { next, sent, exchange } = submitter(keyed);
  exchange.mockRejectedValue(new Error("no leader"));
  expect([await next(1), sent]).toEqual(["error", []]);
});

test("a submit costs no request if the schema only converts", async () => {
  const { next, exchange } = submitter(z.object({ guests, day: z.coerce.date() }));
  expect(await next(1)).toBe("succeeded");
  expect(exchange).not.toHaveBeenCalled();
});

test("a task that has only submitted still succeeds after an abort that it could not see", async () => {
  expect(await submitter(keyed).next(1, { isAborted: true })).toBe("succeeded");
});
