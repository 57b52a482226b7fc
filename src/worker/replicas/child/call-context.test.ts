import { expect, test } from "vitest";
import { SlotTaskContext } from "../../slots/child/slot-context.ts";
import type { ReplicaOrder } from "../wire.ts";
import { CallContext, type ReplicaAccess } from "./call-context.ts";

const task = { name: "quote", setup: undefined };
const context = new CallContext({} as ReplicaOrder, {} as ReplicaAccess, task, undefined);

test("a call's context has every member that a job's has", () => {
  const names = Object.getOwnPropertyNames(SlotTaskContext.prototype);
  expect(names.filter((name) => !(name in context))).toEqual([]);
});

test("a call is its own last attempt, and retryAfter gives an error that names the time", () => {
  expect(context.isLastAttempt).toBe(true);
  expect(context.retryAfter("30s")).toMatchObject({ name: "RetryAfter", afterMs: 30_000 });
});

test("a program may set its own id on the context of a call", () => {
  const own = new CallContext({} as never, {} as never, { name: "t", setup: null }, undefined);
  expect(Object.assign(own, { id: "mine" }).id).toBe("mine");
});
