// Follows `undoRetry` from a task's definition to the master's schemas, for each kind of job.

import { expect, test } from "vitest";
import { manifestTaskSchema } from "../src/protocol/apps/manifest-schema.ts";
import { unlimitedAttempts } from "../src/protocol/model/unlimited-attempts.ts";
import { jobSpecSchema } from "../src/protocol/job-spec.ts";
import { defineTask } from "../src/sdk/index.ts";
import { toSpec } from "../src/sdk/spec.ts";
import { describeTask } from "../src/worker/hosted/describe-task.ts";
import { manifestOf } from "../src/worker/apps/manifest.ts";

const viaJson = <T>(value: T): T => JSON.parse(JSON.stringify(value));
const define = (undoRetry: unknown) =>
  defineTask({ name: "trip", run() {}, undo() {}, undoRetry: undoRetry as never });

const ways = {
  "a hosted worker": (task: ReturnType<typeof define>) =>
    manifestTaskSchema.parse(describeTask(task)),
  "--app": ({ name, policy }: ReturnType<typeof define>) => {
    const tasks = [viaJson({ name, policy, hasRun: true, hasUndo: true })];
    const exports = { tasks, apps: [{ name: "shop" }], commands: [], names: [] };
    return manifestTaskSchema.parse(viaJson(manifestOf("jobs.js", exports as never).tasks[0]));
  },
  "a submit": (task: ReturnType<typeof define>) =>
    jobSpecSchema.parse(viaJson(toSpec(task, { kind: "function", bundle: "a".repeat(64) }, {}))),
};

test.each(Object.entries(ways))("%s passes on an unlimited policy", (_, send) => {
  const { retry, undoRetry } = send(define({ attempts: Infinity, backoff: "5m" }));
  expect(retry.attempts).toBe(1);
  expect(undoRetry).toEqual({
    attempts: unlimitedAttempts,
    backoffMs: 300_000,
    backoffMaxMs: 300_000,
    finalErrors: [],
  });
});

test.each(Object.entries(ways))("%s refuses an invalid policy", (_, send) => {
  for (const [given, message] of [
    [3, "undoRetry must be an object"],
    [{ attempt: 3 }, "Unknown option undoRetry.attempt"],
    [{ backoff: "soon" }, "undoRetry.backoff"],
    [{ attempts: 1_001 }, "at most 1000, or unlimited"],
    [{ attempts: Infinity, backoff: 0 }, "a backoff above 0"],
  ] as const)
    expect(() => send(define(given))).toThrow(message);
});

test("a task without an undo cannot have the policy", () => {
  expect(() => defineTask({ name: "trip", run() {}, undoRetry: {} })).toThrow("has no undo");
});
