import { expect, test } from "vitest";
import type { TestCalls } from "./thread-calls.fixture.ts";
import { ThreadCaller } from "./thread-calls.ts";
import { threadRelease } from "./thread-release.ts";
import { startThread, startThreadsEarly } from "./thread.ts";
import { version } from "./version.ts";

const url = new URL("./thread-calls.fixture.ts", import.meta.url);

function take(name: string) {
  const thread = startThread(url, { name });
  const decodeError = (why: string) => new Error(why);
  const caller = new ThreadCaller<TestCalls, string>(thread, { decodeError });
  return Object.assign(caller, { id: thread.threadId });
}

test("threads know the package's minor version", () => {
  expect(version.split(".", 2).join(".")).toBe(threadRelease);
});

test("a thread that was started early is handed out once, and outlives the unused ones", async () => {
  await using spares = startThreadsEarly({ used: url, unused: url });
  await using other = take("other");
  await using early = take("used");
  await using again = take("used");
  await spares[Symbol.asyncDispose]();
  await using late = take("unused");
  expect([early, again, late].map(({ id }) => id < other.id)).toEqual([true, false, false]);
  expect(await early.call("add", 1, 2)).toBe(3);
}, 60_000);
