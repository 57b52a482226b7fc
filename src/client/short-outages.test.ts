// A known fault: `skein.run` sends a submit that waits for the job to end, and the time in which a healthy master
// holds that request counts against `retryMs`. So several short outages end the call as one long outage would.
//
// `test.fails` accepts any error. So the call runs in a hook, which allows only the right result or the symptom.

import { beforeAll, describe, expect, test, vi } from "vitest";
import { createClient } from "./client.ts";
import { pause } from "./wait.ts";

/** The wait that `skein.run` asks for. The master is killed before it is over. */
const waitMs = 10_000;
const upMs = 8_000;
const downMs = 1_000;
const spec = { task: "t", code: { kind: "command" as const, argv: ["true"] } };

test("a waiting submit survives two outages of a second each", async () => {
  expect(await submitThrough(2)).toEqual({ id: "j1" });
});

describe("a waiting submit that may retry for 30 s", () => {
  let outcome: unknown;
  beforeAll(async () => {
    outcome = await submitThrough(6);
    const message = expect.stringMatching(/other side closed \(\d+ tries, 44\.0 s\)$/);
    const gaveUp = expect.objectContaining({ code: "unreachable", message });
    expect(outcome).toBeOneOf([{ id: "j1" }, gaveUp]);
  });

  test.fails("survives six outages of a second each", () => expect(outcome).toEqual({ id: "j1" }));
});

/** Returns the response or the error. */
async function submitThrough(outages: number): Promise<unknown> {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  const jitter = vi.spyOn(Math, "random").mockReturnValue(0.5);
  vi.stubGlobal("fetch", restartingMaster(outages));
  try {
    const outcome = createClient({ masters: ["https://a.test"] })
      .submit({ spec, inputs: [1] }, { waitMs })
      .catch((error: unknown) => error);
    await vi.advanceTimersByTimeAsync((outages + 1) * (upMs + downMs));
    return await outcome;
  } finally {
    vi.unstubAllGlobals();
    jitter.mockRestore();
    vi.useRealTimers();
  }
}

/** A `fetch` to a master that holds each wait until it is killed. The job ends after the last outage. */
function restartingMaster(outages: number) {
  const began = performance.now();
  return async (url: string, { signal }: { signal: AbortSignal }): Promise<Response> => {
    const elapsedMs = performance.now() - began;
    if (elapsedMs >= outages * (upMs + downMs)) return Response.json({ id: "j1" });
    const untilKillMs = upMs - (elapsedMs % (upMs + downMs));
    if (untilKillMs <= 0) throw fetchError("ECONNREFUSED", "connection refused");
    if (!/[?&]wait=[1-9]/.test(url)) return Response.json({ id: "j1" });
    await pause(untilKillMs, signal);
    throw fetchError("UND_ERR_SOCKET", "other side closed");
  };
}

function fetchError(code: string, message: string): TypeError {
  return new TypeError("fetch failed", { cause: Object.assign(new Error(message), { code }) });
}
