// The producer and the client treat silence alike. The network is a fake `fetch` on a fake clock.

import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { createClient } from "../client/client.ts";
import { namedJobsOf } from "../client/named/over-client.ts";
import { fetchTransport } from "../client/transport.ts";
import { pause } from "../client/wait.ts";
import { newToken } from "../protocol/access/token.ts";
import { SkeinError, toProblem } from "../protocol/errors.ts";
import { pulseHeader, pulseMs } from "../protocol/headers/own-headers.ts";
import { createProducer, type Producer } from "./index.ts";
import { masterHeaders, served } from "../protocol/responses.fixture.ts";

const token = newToken(undefined);
const [a, b, c] = ["https://a.test", "https://b.test", "https://c.test"] as const;
const never = 1e9;

let hours = 0;
// The process remembers silences, so each test begins long after the last.
beforeEach(() => void vi.useFakeTimers().advanceTimersByTime(++hours * 3_600_000));
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

/** Only the first request creates the job. `delayOf` also gets the number of the request. */
function network(delayOf: (origin: string, n: number) => number, leader = (): string => a) {
  const seen = { requests: 0, open: 0, openMax: 0 };
  vi.stubGlobal("fetch", async (url: string, init: { body: string; signal: AbortSignal }) => {
    const { origin, pathname } = new URL(url);
    const n = pathname === "/v1/version" ? 0 : ++seen.requests;
    seen.openMax = Math.max(seen.openMax, ++seen.open);
    await pause(delayOf(origin, n), init.signal).finally(() => seen.open--);
    if (origin !== leader()) {
      const error = new SkeinError("not_leading", "A standby.", { leader: leader() });
      return Response.json(toProblem(error), { status: 503 });
    }
    if (pathname !== "/v1/jobs:wait") return served({ items: [{ created: n === 1 }] });
    const [job] = JSON.parse(init.body).jobs;
    const line = { kind: "result", job, item: { state: "succeeded", result: 4 } };
    const headers = { ...masterHeaders, "content-type": "application/x-ndjson" };
    return new Response(`{"kind":"opened","stream":"s"}\n${JSON.stringify(line)}\n`, { headers });
  });
  return seen;
}

/** It fails if a timer keeps running after the call. */
async function ended<T>(call: Promise<T>): Promise<T> {
  return (await Promise.all([call, vi.runAllTimersAsync()]))[0];
}

function clientOf(masters: string[]) {
  const transport = Object.assign(fetchTransport.bind(null), { aside: fetchTransport });
  return createClient({ masters, token, transport });
}

describe.each<[string, (masters: string[]) => Pick<Producer, "enqueue" | "job">]>([
  ["a producer", (masters: string[]) => createProducer({ url: masters.join(), token })],
  ["a client", (masters: string[]) => namedJobsOf(clientOf(masters))],
])("%s", (_, jobsOf) => {
  const enqueue = (masters: string[], callTimeout: number) =>
    ended(jobsOf(masters).enqueue("t", 0, { id: "7", callTimeout }));

  test.each([
    [3_600, 5_000, [a]],
    [3_600, 5_000, [a, b, c]],
    [20_000, 30_000, [a]],
    [20_000, 30_000, [a, b, c]],
  ])("awaits responses that take %i of %i ms from %j", async (ms, callTimeout, masters) => {
    const seen = network(() => ms);
    expect(await enqueue(masters, callTimeout)).toEqual({ created: true });
    for (const timeout of [0, undefined])
      expect(await ended(jobsOf(masters).job("t", "7").result({ timeout, callTimeout }))).toBe(4);
    expect(seen.open).toBe(0);
  });

  test("awaits a slow leader whose standbys are quick", async () => {
    network((origin) => (origin === a ? 3_600 : 1));
    expect(await enqueue([a, b, c], 5_000)).toEqual({ created: true });
  });

  test.each([1_000, 5_000])("replaces two dead connections within %i ms", async (callTimeout) => {
    const seen = network((_origin, n) => (n <= 2 ? never : 1));
    await enqueue([a], callTimeout);
    expect(seen).toMatchObject({ requests: 3, open: 0 });
  });

  test("finds the new leader, although the standbys first name a machine that is off", async () => {
    const electedAt = performance.now() + 1_750;
    network(
      (origin) => (origin === a ? never : 1),
      () => (performance.now() < electedAt ? a : c),
    );
    expect(await enqueue([a, b, c], 2_200)).toEqual({ created: false });
  });

  test("gives an enqueue behind a slow one its whole time", async () => {
    network(() => 3_600);
    const jobs = jobsOf([a]);
    const calls = [0, 100].map((ms) => pause(ms).then(() => jobs.enqueue("t")));
    expect(await ended(Promise.all(calls))).toHaveLength(2);
  });

  test("gives an enqueue behind an unanswered one no more time", async () => {
    network(() => never);
    const [jobs, failed] = [jobsOf([a]), vi.fn()];
    for (const ms of [0, 100])
      pause(ms)
        .then(() => jobs.enqueue("t"))
        .catch(failed);
    await vi.advanceTimersByTimeAsync(5_100);
    expect(failed).toHaveBeenCalledTimes(2);
  });

  describe.each([
    ["result", "application/x-ndjson", '{"kind":"opened","stream":"s"}\n'],
    ["stream", "text/event-stream", "\n"],
  ] as const)("reading a %s", (call, type, first) => {
    test.each([
      ["reopens it when its heartbeats stop", { [pulseHeader]: "1500" }, 2],
      ["expects no heartbeats unless they are announced", {}, 1],
    ])("%s", async (_name, headers, requests) => {
      const opened: ReadableStreamDefaultController[] = [];
      vi.stubGlobal("fetch", async (_url: string, { signal }: { signal: AbortSignal }) => {
        const body = new ReadableStream({
          start(out) {
            opened.push(out);
            out.enqueue(Buffer.from(first));
            signal.addEventListener("abort", () => out.error(signal.reason));
          },
        });
        return new Response(body, {
          headers: { ...masterHeaders, "content-type": type, ...headers },
        });
      });
      const [job, stop] = [jobsOf([a]).job("t", "7"), new AbortController()];
      const { signal } = stop;
      const reading = call === "result" ? job.result({ signal }) : job.stream({ signal }).next();
      for (let heartbeats = 0; heartbeats < 8; heartbeats++) {
        await vi.advanceTimersByTimeAsync(pulseMs);
        opened[0]?.enqueue(Buffer.from(" "));
      }
      expect(opened).toHaveLength(1);
      await vi.advanceTimersByTimeAsync(4_500);
      expect(opened).toHaveLength(requests);
      stop.abort(new Error("enough"));
      await expect(ended<unknown>(reading)).rejects.toThrow("enough");
    });
  });

  const viewAll = () => {
    const job = jobsOf([a]).job("t", "7");
    return ended(Promise.all(Array.from({ length: 100 }, () => job.view())));
  };

  test("sends an overloaded master one duplicate for all calls, and then backs off", async () => {
    const seen = network(() => 3_000);
    await viewAll();
    expect(seen.requests).toBe(102);
  });

  test("replaces the dead connections of all calls once one duplicate has got a response", async () => {
    const seen = network((_origin, n) => (n <= 100 ? never : 1));
    await viewAll();
    expect(seen.requests).toBe(200);
  });
});

test("a large upload is sent once, although every master is slow", async () => {
  const seen = network(() => 10_000);
  await ended(clientOf([a, b]).request({ method: "PUT", path: "/", body: "x".repeat(2e6) }));
  expect(seen.requests).toBe(1);
});

type Call = (client: ReturnType<typeof clientOf>) => Promise<unknown>;
const change: Call = (client) => client.setQueue("mail", { paused: true });
const bulk: Call = (client) => client.deleteJobs({ filter: "queue:mail" });

test.each<[string, number, Call, firstMs: number]>([
  ["a slow change", 2, change, 10_000],
  ["a lost change", 2, change, never],
  ["a bulk change that is not yet slow", 1, bulk, 9_000],
  ["a slow step-down", 1, (client) => client.stepDown({}), 10_000],
  ["a long report", 1, (client) => client.report({}), 100_000],
])("%s takes %i requests", async (_, expected, call, firstMs) => {
  let requests = 0;
  vi.stubGlobal("fetch", async (_url: string, { signal }: { signal: AbortSignal }) => {
    if (++requests === 1) await pause(firstMs, signal);
    return served({});
  });
  await ended(call(clientOf([a])));
  expect(requests).toBe(expected);
});
