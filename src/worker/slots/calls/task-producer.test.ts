import { expect, test } from "vitest";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { outsideSteps } from "../../../protocol/model/steps.ts";
import { Receipts } from "./receipts.ts";
import type { NamedCalls } from "./slot-sdk.ts";
import { TaskProducer } from "./task-producer.ts";

const newReceipts = () =>
  new Receipts(
    () => Promise.reject(new Error("nothing is recorded")),
    () => false,
  );

test("receipts may fill enqueueReceiptBytesMax, and a further one displaces none", () => {
  const keyOf = (n: number) => String(n).padStart(16, "0");
  const count = limits.enqueueReceiptBytesMax / 1_024;
  const isLastKept = (excess: number) => {
    const receipts = newReceipts();
    // With its key and a line feed, each takes 1 KiB.
    const answer = "x".repeat(1_024 - 17);
    for (let n = 1; n < count; n++) receipts.add(outsideSteps, keyOf(n), answer);
    receipts.add(outsideSteps, keyOf(count), answer + "x".repeat(excess));
    expect(receipts.find(keyOf(1))).toBe(answer);
    return receipts.find(keyOf(count)) !== undefined;
  };
  expect([isLastKept(0), isLastKept(1)]).toEqual([true, false]);
});

test("an attempt records recordedEnqueuesMax enqueues, and a further one keeps its id in a replay", async () => {
  const attempt = async () => {
    let recorded = 0;
    const producer = new TaskProducer({
      isRepeat: false,
      seedsJobs: true,
      receipts: newReceipts(),
      step: () => undefined,
      keyOf: (step) => step,
      track: (start) => start(),
      delayEnd: (call) => call,
      declare: () => void recorded++,
      failed() {},
    });
    const enqueue: NamedCalls["enqueue"] = async (_task, _input, options) => {
      return { id: options?.id ?? "", jobId: "0".repeat(16), created: true, state: "waiting" };
    };
    // The test makes no other call.
    const calls = producer.once({ enqueue } as NamedCalls);
    const ids: string[] = [];
    for (let n = 0; n <= limits.recordedEnqueuesMax; n++)
      ids.push((await calls.enqueue("mail", n)).id);
    return { recorded, jobs: new Set(ids).size, last: ids.at(-1) };
  };
  const first = await attempt();
  const most = limits.recordedEnqueuesMax;
  expect(first).toMatchObject({ recorded: most, jobs: most + 1 });
  expect(await attempt()).toEqual(first);
});

test("a replay repeats each expired wait of a loop that has polled 10,000 times", async () => {
  const receipts = newReceipts();
  const poll = async (result: () => Promise<unknown>) => {
    const producer = new TaskProducer({
      isRepeat: false,
      seedsJobs: true,
      receipts,
      step: () => undefined,
      keyOf: (step) => step,
      track: (start) => start(),
      delayEnd: (call) => call,
      declare: () => undefined,
      failed() {},
    });
    // The test makes no other call.
    const calls = producer.once({ job: (task, id) => ({ task, id, result }) } as NamedCalls);
    const ends = new Set<unknown>();
    for (let n = 0; n < 10_000; n++) {
      ends.add(await calls.job("mail", "7").result().catch(String));
      receipts.keepReads();
    }
    return [...ends];
  };
  const expired = new SkeinError("wait_expired", "Job 4f2a did not finish within 0 ms.");
  const first = await poll(() => Promise.reject(expired));
  expect(await poll(async () => "sent")).toEqual(first);
});
