// A producer awaits a slow response. This master deduplicates nothing, so only its first response is accurate.

import { expect, test, vi } from "vitest";
import { pause } from "../client/wait.ts";
import { newToken } from "../protocol/access/token.ts";
import { createProducer, type Producer } from "./index.ts";
import { served } from "../protocol/responses.fixture.ts";

const callTimeout = 30_000;

const delays = [1_000, 2_000, 3_600, 20_000];

test.each(delays)("a bulk deletion whose responses take %i ms counts its jobs", async (ms) => {
  expect(await deleteThirty(ms)).toBe(30);
});

test.each(delays)(
  "an enqueue whose response takes %i ms reports that it created the job",
  async (ms) => {
    expect(await enqueueNew(ms)).toBe(true);
  },
);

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
    return served(json);
  });
  try {
    const jobs = createProducer({ url: "https://a.test", token: newToken(undefined), callTimeout });
    const [result] = await Promise.all([call(jobs), vi.runAllTimersAsync()]);
    return result;
  } finally {
    vi.unstubAllGlobals();
    vi.useRealTimers();
  }
}
