import { expect, test } from "vitest";
import { OneStdout } from "./one-stdout.ts";

// A "|" separates chunks, and a "?" marks an attempt that may be retried.
test.for([
  [["?ab", "?xy|z"], "xyz", true],
  [["?ab", "xy|z"], "xyz", true],
  [["ab|c", "a|bcd|e"], "abcde", true],
  [["abc", "x", "abcd"], "abcd", true],
  [["abc", "abX|de"], "abc", false],
  [["abc", "ab"], "abc", false],
  [["abc", ""], "abc", false],
] as const)(
  "the attempts %j write %s, and that being the last one's stdout is %s",
  async ([attempts, ...wanted]) => {
    let written = "";
    const stdout = new OneStdout(async (bytes) => void (written += Buffer.from(bytes).toString()));
    for (const attempt of attempts) {
      stdout.beginAttempt({ mayBeRetried: attempt.startsWith("?") });
      for (const chunk of attempt.replace("?", "").split("|"))
        await stdout.push(Buffer.from(chunk));
    }
    const isExact = await stdout.end();
    expect([written, isExact]).toEqual(wanted);
  },
);
