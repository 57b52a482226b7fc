// What a refusal undoes, against a leader that rejects every offer with a task or a limit named "bad…".

import { expect, test } from "vitest";
import { defineTask } from "../../sdk/define-task.ts";
import type { TaskDefinition } from "../slots/child/slot-scope.ts";
import { Offers } from "./offers.ts";

const refusal = new Error("refused");

function offering(names: readonly string[]): Offers {
  const offers = new Offers("shop", undefined);
  // As in `createWorker`, the slot's type for a task is narrower than the public one.
  for (const name of names)
    offers.handle(defineTask({ name, run() {} }) as unknown as TaskDefinition);
  return offers;
}

function register(offers: Offers) {
  const undone: string[] = [];
  const accepted = [];
  for (let offer; offers.hasTasks && (offer = offers.next());) {
    const { manifest, permits } = offer;
    const tasks = manifest.tasks.map(({ name }) => name);
    if ([...tasks, ...Object.keys(permits.queues)].some((name) => name.startsWith("bad"))) {
      undone.push(...offers.undo(refusal));
    } else {
      offers.accept();
      accepted.push({ tasks, queues: permits.queues });
    }
  }
  return { undone, accepted };
}

test("a refusal drops only the tasks that cause it, and no task is offered without its limit", async () => {
  const good = Array.from({ length: 60 }, (_, n) => `good-${n + 10}`);
  const offers = offering(good.toSpliced(40, 0, "bad-2").toSpliced(7, 0, "bad-1"));
  offers.setLimit({ queue: "default" }, 1);
  const { pending } = offers;
  const { undone, accepted } = register(offers);
  expect([undone, accepted.at(-1)?.tasks]).toEqual([["the task bad-1", "the task bad-2"], good]);
  for (const { queues } of accepted) expect(queues).toEqual({ default: 1 });
  // Each accepted offer is a version in the journal.
  expect(accepted.length).toBeLessThan(20);
  await pending;
});

test("a refusal of limits alone drops them", () => {
  const offers = offering(["good"]);
  register(offers);
  offers.setLimit({ queue: "bad" }, 1);
  expect(register(offers)).toEqual({ undone: ["the concurrency of queue bad"], accepted: [] });
});

test("when the only task is dropped, nobody keeps waiting for a later change", async () => {
  const offers = offering(["bad"]);
  offers.first();
  offers.setLimit({ queue: "mail" }, 1);
  const { pending } = offers;
  offers.undo(refusal);
  expect(await pending).toBe(refusal);
});

test("a second task with keys from the input is refused, unless both say that they share them", () => {
  const handleTwo = (prefix?: string) => () => {
    const offers = offering([]);
    const concurrency = { key: { from: "customer", prefix }, limit: 1 };
    for (const name of ["bill", "hook"])
      offers.handle(defineTask({ name, concurrency, run() {} }) as unknown as TaskDefinition);
  };
  expect(handleTwo()).toThrow("without a prefix");
  expect(handleTwo("")).not.toThrow();
});
