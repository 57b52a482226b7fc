// A known fault: a producer aborts a request after 1.5 s of silence, even if `callTimeout` allows more. The master
// has made the change by then, so the response to the retry reports that nothing was done.
//
// `test.fails` accepts any error. So each call runs in a hook, which allows only the right result or the symptom.

import { beforeAll, describe, expect, test, vi } from "vitest";
import { pause } from "../client/wait.ts";
import { newToken } from "../protocol/access/token.ts";
import { createProducer, type Producer } from "./index.ts";

const callTimeout = 30_000;

test("responses within a second are reported correctly", async () => {
  expect(await deleteThirty(1_000)).toBe(30);
  expect(await enqueueNew(1_000)).toBe(true);
});

describe("a bulk deletion whose responses take 2 s", () => {
  let done: number;
  beforeAll(async () => {
    done = await deleteThirty(2_000);
    expect(done).toBeOneOf([30, 0]);
  });

  test.fails("counts the jobs that it deleted", () => expect(done).toBe(30));
});

describe("an enqueue whose response takes 2 s", () => {
  let created: boolean;
  beforeAll(async () => {
    created = await enqueueNew(2_000);
    expect(created).toBeTypeOf("boolean");
  });

  test.fails("reports that it created the job", () => expect(created).toBe(true));
});

async function deleteThirty(delayMs: number): Promise<number> {
  let left = 30;
  const handle: Handle = ({ dryRun }) => {
    if (dryRun) return { upTo: 30, done: 0, items: [] };
    const done = left;
    left = 0;
    return { done, items: [] };
  };
  const { done } = await callSlowMaster(delayMs, handle, (jobs) =>
    jobs.queue("mail").delete({ state: "ready" }),
  );
  expect(left).toBe(0);
  return done;
}

async function enqueueNew(delayMs: number): Promise<boolean> {
  let requests = 0;
  const handle: Handle = () => ({
    items: [{ id: "7", jobId: "j7", created: ++requests === 1, state: "waiting" }],
  });
  const { jobId, created } = await callSlowMaster(delayMs, handle, (jobs) =>
    jobs.enqueue("mail", null, { id: "7" }),
  );
  expect(jobId).toBe("j7");
  return created;
}

type Handle = (body: { readonly dryRun?: boolean }) => object;

/** The master makes each change immediately, and responds after `delayMs` on a fake clock. */
async function callSlowMaster<T>(
  delayMs: number,
  handle: Handle,
  call: (jobs: Producer) => Promise<T>,
): Promise<T> {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  vi.stubGlobal("fetch", async (_: string, init: { body?: string; signal: AbortSignal }) => {
    const json = init.body ? handle(JSON.parse(init.body)) : {};
    await pause(delayMs, init.signal);
    return Response.json(json);
  });
  try {
    const jobs = createProducer({ url: "https://a.test", token: newToken(undefined), callTimeout });
    const [result] = await Promise.all([call(jobs), vi.advanceTimersByTimeAsync(callTimeout)]);
    return result;
  } finally {
    vi.unstubAllGlobals();
    vi.useRealTimers();
  }
}
