import { expect, test } from "vitest";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import { AttemptQueue } from "./attempt-queue.ts";

/** The queue does not look into a job. */
const job = {} as JobDescriptor;

test.each([1, 100])("an input of %i lines of JSON reaches the slot as one line", (lines) => {
  const text = `\n[${"1,\n".repeat(lines)}2]\n`;
  const queue = new AttemptQueue();
  queue.give([{ task: 0, attempt: 1, fence: 1, input: Buffer.from(text) }]);
  const sent = new TextDecoder().decode(queue.next(job)?.inputs);
  expect(sent).toBe(`${text.replaceAll("\n", " ")}\n`);
});
