import { expect, test } from "vitest";
import { jobOf } from "../../agent/agent.fixture.ts";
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
