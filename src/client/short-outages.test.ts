// `skein.run` sends a submit that waits for the job to end. The time in which a healthy master holds that request is
// not part of an outage.

import { expect, test, vi } from "vitest";
import { served } from "../protocol/responses.fixture.ts";
import { createClient } from "./client.ts";
import { pause } from "./wait.ts";

const upMs = 8_000;
const downMs = 1_000;
const spec = { task: "t", code: { kind: "command" as const, argv: ["true"] } };

test.each([10_000, 60_000])(
  "a submit that waits %i ms survives six outages of a second each",
  async (waitMs) => {
    expect(await submitThrough(6, waitMs)).toEqual({ id: "j1" });
  },
);

test("a waiting submit gives up if every connection fails slowly", async () => {
  const noRoute = () => async () => {
    await pause(3_000);
    throw fetchError("EHOSTUNREACH", "no route to host");
  };
  expect(await submitThrough(6, 10_000, noRoute)).toMatchObject({ code: "unreachable" });
});

/** Returns the response or the error. */
async function submitThrough(
  outages: number,
  waitMs: number,
  master = restartingMaster,
): Promise<unknown> {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  const jitter = vi.spyOn(Math, "random").mockReturnValue(0.5);
  vi.stubGlobal("fetch", master(outages));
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
    if (elapsedMs >= outages * (upMs + downMs)) return served({ id: "j1" });
    const untilKillMs = upMs - (elapsedMs % (upMs + downMs));
    if (untilKillMs <= 0) throw fetchError("ECONNREFUSED", "connection refused");
    if (!/[?&]wait=[1-9]/.test(url)) return served({ id: "j1" });
    await pause(untilKillMs, signal);
    throw fetchError("UND_ERR_SOCKET", "other side closed");
  };
}

function fetchError(code: string, message: string): TypeError {
  return new TypeError("fetch failed", { cause: Object.assign(new Error(message), { code }) });
}
