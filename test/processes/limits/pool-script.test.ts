import { expect, test, vi } from "vitest";
import { runScript } from "../../../src/cli/autoscale/script.ts";
import { limits } from "../../../src/protocol/limits.ts";

test.each([
  [limits.poolScriptMs - 1, "it was stopped"],
  [limits.poolScriptMs, "it timed out and was killed"],
])("a script that is stopped after %i ms fails because %s", async (ms, how) => {
  const stop = new AbortController();
  const options = { env: process.env, timeoutMs: limits.poolScriptMs, signal: stop.signal };
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const end = runScript("sleep 600", options);
  vi.advanceTimersByTime(ms);
  vi.useRealTimers();
  stop.abort();
  expect(await end).toMatchObject({ succeeded: false, how });
});

test("a script that a real-time signal kills has failed", async () => {
  const options = { env: process.env, timeoutMs: 60_000, signal: new AbortController().signal };
  expect(await runScript("echo half; kill -40 $$", options)).toEqual({
    succeeded: false,
    how: "it was killed by SIG40",
    output: "half",
  });
});
