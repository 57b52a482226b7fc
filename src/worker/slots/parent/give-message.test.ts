import { expect, test } from "vitest";
import { jobOf } from "../../agent/agent.fixture.ts";
import { jobsOf, type SlotJob } from "../common/wire.ts";
import { AttemptQueue } from "./attempt-queue.ts";
import { giveMessage } from "./give-message.ts";

test.each([1, 100])("an input of %i lines of JSON reaches the slot as one line", (lines) => {
  const text = `\n[${"1,\n".repeat(lines)}2]\n`;
  const queue = new AttemptQueue();
  queue.give([{ job: jobOf(1), task: 0, attempt: 1, fence: 1, input: Buffer.from(text) }]);
  const [message] = queue.next().map((entry) => giveMessage(entry, [entry]));
  const sent = new TextDecoder().decode(message?.inputs);
  expect(sent).toBe(`${text.replaceAll("\n", " ")}\n`);
});

test.each([true, false, undefined])(
  "a slot learns what the master said about a hook: %s",
  (isHook) => {
    const queue = new AttemptQueue();
    const job = { ...jobOf(1), isHook };
    queue.give([{ job, task: 0, attempt: 1, fence: 1, input: Buffer.from("1") }]);
    // Only the code and the worker's name are taken from the last job message.
    const last = { kind: "job" } as SlotJob;
    const told = queue.next().flatMap((entry) => jobsOf(giveMessage(entry, [entry]), last));
    expect(told.map(([one]) => one.isHook)).toEqual([isHook]);
  },
);
