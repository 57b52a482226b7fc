import { expect, test, vi } from "vitest";
import { HandClock } from "./hand-clock.fixture.ts";
import type { TestCalls } from "./thread-calls.fixture.ts";
import { ThreadCaller, type ThreadCallerOptions } from "./thread-calls.ts";
import { startThread } from "./thread.ts";

function start(options: Partial<ThreadCallerOptions<string, string>> = {}) {
  const thread = startThread(new URL("./thread-calls.fixture.ts", import.meta.url));
  const decodeError = (failure: string) => new RangeError(failure);
  return new ThreadCaller<TestCalls, string, string>(thread, { decodeError, ...options });
}

test("each call gets its own result, and a waiting call lets others pass", async () => {
  await using thread = start();
  const held = thread.call("hold");
  expect(await Promise.all([thread.call("add", 1, 2), thread.call("add", 3, 4)])).toEqual([3, 7]);
  thread.send("release", []);
  await expect(held).resolves.toBeUndefined();
});

test("errors pass through the codec and leave the thread running", async () => {
  await using thread = start();
  await expect(thread.call("fail")).rejects.toEqual(new RangeError("fail: Error: thrown"));
  await expect(thread.call("reject")).rejects.toEqual(new RangeError("reject: Error: rejected"));
  await expect(thread.call("unclonable")).rejects.toThrow("could not be cloned");
  await expect(thread.call("notify", () => {})).rejects.toThrow("could not be cloned");
  expect(await thread.call("add", 1, 1)).toBe(2);
});

test("buffers move in both directions, but only if they are listed", async () => {
  await using thread = start();
  const bytes = Uint8Array.of(1, 2, 3);
  await thread.call("keep", bytes);
  expect(bytes).toHaveLength(3);
  thread.send("keep", [bytes.fill(7)], [bytes.buffer]);
  expect(bytes.length).toBe(0);
  expect([...(await thread.call("giveBack"))]).toEqual([7, 7, 7]);
  expect(await thread.call("keptBytes")).toBe(0);
});

test("notices arrive in order, before the response that follows them", async () => {
  const notices: string[] = [];
  await using thread = start({ onNotice: (notice) => notices.push(notice) });
  thread.send("notify", ["first"]);
  await thread.call("notify", "second");
  expect(notices).toEqual(["first", "second"]);
});

test("a call rejects at its time limit, and its late response is dropped", async () => {
  const clock = new HandClock();
  await using thread = start({ clock });
  const held = thread.callWithin(100, "hold");
  clock.pass(100);
  await expect(held).rejects.toThrow('did not respond to "hold" within 100 ms');
  thread.send("release", []);
  expect(await thread.call("add", 1, 1)).toBe(2);
});

test("only a call with a time limit sets a timer, and its response cancels it", async () => {
  const cancel = vi.fn<() => void>();
  const after = vi.fn<() => () => void>(() => cancel);
  await using thread = start({ clock: { now: () => 0, wall: () => 0, after } });
  await Promise.all([thread.call("add", 1, 1), thread.callWithin(100, "add", 1, 1)]);
  expect(after).toHaveBeenCalledOnce();
  expect(cancel).toHaveBeenCalledOnce();
});

test.each<[string, string, (thread: ReturnType<typeof start>) => unknown]>([
  ["exits", "code 3", (thread) => thread.send("exit", [3])],
  ["throws in a one-way message", "thrown", (thread) => thread.send("fail", [])],
  ["is terminated", "exited", (thread) => thread[Symbol.asyncDispose]()],
])("a thread that %s rejects pending and later calls with one error", async (_, why, end) => {
  const death = new Error("gone");
  const onDeath = vi.fn<(cause: Error) => Error>(() => death);
  await using thread = start({ onDeath });
  const held = thread.call("hold");
  end(thread);
  await expect(held).rejects.toBe(death);
  await thread[Symbol.asyncDispose]();
  await expect(thread.call("add", 1, 1)).rejects.toBe(death);
  expect(onDeath).toHaveBeenCalledOnce();
  expect(onDeath.mock.calls[0]?.[0].message).toContain(why);
});
