import { runInNewContext } from "node:vm";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { requestJobsMax } from "../client/named/enqueues.ts";
import { waitJobsMax } from "../client/wait-multiplexer.ts";
import { formatToken, newToken } from "../protocol/access/token.ts";
import { SkeinError, toProblem, type ErrorCode, type ErrorDetails } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { createProducer, type ProducerOptions } from "./index.ts";
import { masterHeaders, served } from "../protocol/responses.fixture.ts";

interface Sent {
  readonly origin: string;
  readonly line: string;
  readonly body: string;
  readonly headers: Record<string, string>;
  readonly jobs: { id: string; input?: unknown }[];
  readonly signal: AbortSignal;
}
type Answer = (sent: Sent) => Response | Promise<Response>;

const token = newToken(undefined);
const [a, b] = ["https://a.test", "https://b.test"];
let sent: Sent[] = [];

const problemOf = (code: ErrorCode, details?: ErrorDetails) =>
  toProblem(new SkeinError(code, `It is ${code}.`, details));
const refusing = (code: ErrorCode, details?: ErrorDetails) => () => {
  const problem = problemOf(code, details);
  return Response.json(problem, { status: problem.status });
};
const made = ({ id }: { id: string }) => ({ id, jobId: `j${id}`, created: true, state: "waiting" });
const accept: Answer = ({ jobs }) => served({ items: jobs.map(made) });
const silent: Answer = ({ signal }) =>
  new Promise((_, reject) => signal.addEventListener("abort", () => reject(new Error("aborted"))));
const broken: Answer = () =>
  Promise.reject(new TypeError("fetch failed", { cause: new Error("reset") }));
/** A proxy blocks the stream of waits, so that `result` falls back to long polls. */
const blocked: Answer = () => new Response("<html>", { status: 403 });
const json = (value: unknown) => () => served(value);

/** The last answer repeats. */
function producer(answers: Answer[], options: ProducerOptions = {}) {
  vi.stubGlobal("fetch", async (url: string, init: RequestInit) => {
    const { origin, pathname, search } = new URL(url);
    const { method, body, headers, signal } = init as unknown as Sent & { method: string };
    const { jobs = [] } = JSON.parse(body ?? "{}");
    const one = { origin, line: `${method} ${pathname}${search}`, body, headers, jobs, signal };
    return (answers[sent.push(one) - 1] ?? answers.at(-1) ?? accept)(one);
  });
  return createProducer({ url: a, token, ...options });
}

/** Lets time pass until the call has ended, and returns its value or its error. */
async function ended<T>(call: Promise<T>): Promise<T | SkeinError> {
  let isOver = false;
  const outcome = call.catch((error: SkeinError) => error).finally(() => (isOver = true));
  for (let ms = 0; ms < 100_000; ms += 50) {
    await vi.advanceTimersByTimeAsync(50);
    if (isOver) return outcome;
  }
  throw new Error("the call does not end");
}

beforeEach(() => {
  sent = [];
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  for (const name of ["SKEIN_URL", "SKEIN_TOKEN", "SKEIN_ALLOW_PLAIN_HTTP"]) vi.stubEnv(name, "");
});

afterEach(() => {
  const timers = vi.getTimerCount();
  vi.useRealTimers();
  vi.unstubAllGlobals();
  vi.unstubAllEnvs();
  // A timer that outlives its call would keep a script from ending.
  expect(timers).toBe(0);
});

describe("its settings", () => {
  test("are read at the first call, and again after a call that found none", async () => {
    const jobs = producer([accept], { url: undefined, token: undefined });
    const job = jobs.job("t", "1");
    await expect(job.view()).rejects.toMatchObject({ code: "invalid", hint: /SKEIN_URL/ });
    vi.stubEnv("SKEIN_URL", "a.test, b.test");
    vi.stubEnv("SKEIN_TOKEN", `${token}\n`);
    await jobs.enqueue("t");
    const headers = { authorization: `Bearer ${token}` };
    expect(sent).toMatchObject([{ origin: "https://a.test:7420", headers }]);
  });

  test("come from Deno where there is no process", async () => {
    const jobs = producer([accept], { url: undefined, token: undefined });
    vi.stubGlobal("Deno", {
      env: new Map([
        ["SKEIN_URL", b],
        ["SKEIN_TOKEN", token],
      ]),
    });
    const { process } = globalThis;
    vi.stubGlobal("process", undefined);
    const call = jobs.enqueue("t");
    vi.stubGlobal("process", process);
    await call;
    expect(sent).toMatchObject([{ origin: b }]);
  });

  test.each([
    [{ token: newToken("ab".repeat(16)) }, /has a pin/],
    [{ token: undefined }, /no token/],
    [{ token: `${token}\nx` }, /malformed/],
    [{ url: "http://a.test" }, /would expose the token/],
    [{ url: "https://a.test/skein" }, /not a valid master address/],
    [{ url: token }, /token was passed instead of an address/],
    [{ callTimeout: "soon" }, /callTimeout/],
    [{ callTimeout: 0 }, /callTimeout/],
  ])("are refused before anything is sent: %#", async (options, message) => {
    const error = await ended(producer([accept], options).enqueue("t"));
    expect(error).toMatchObject({ code: "invalid", message: expect.stringMatching(message) });
    expect((error as SkeinError).message).not.toContain(token);
    expect(sent).toEqual([]);
  });

  test("are not the task token of a command if the address is another", async () => {
    const pass = { job: 1, task: 0, attempt: 1 };
    vi.stubEnv(
      "SKEIN_TOKEN",
      formatToken({ secret: new Uint8Array(16), pin: undefined, taskToken: pass }),
    );
    vi.stubEnv("SKEIN_PASS_URL", "http://127.0.0.1:9");
    await expect(producer([accept], { token: undefined }).enqueue("t")).rejects.toThrow(/no token/);
    expect(sent).toEqual([]);
  });

  test("may be the task token of a command, whose pin the worker's tunnel checks", async () => {
    const pass = { job: 1, task: 0, attempt: 1 };
    const given = formatToken({
      secret: new Uint8Array(16),
      pin: "ab".repeat(16),
      taskToken: pass,
    });
    vi.stubEnv("SKEIN_PASS_URL", "http://127.0.0.1:9");
    await producer([accept], { url: "http://127.0.0.1:9", token: given }).enqueue("t");
    await expect(producer([accept], { token: given }).enqueue("t")).rejects.toThrow(/has a pin/);
    expect(sent).toHaveLength(1);
  });
});

describe("an input", () => {
  const circle: Record<string, unknown> = {};
  circle["self"] = circle;

  test.each([
    [{ a: [1, /a/] }, ".a[1]: it is a RegExp"],
    [[undefined], "[0]: it is undefined"],
    [{ at: new Date(NaN) }, ".at: it is an invalid date"],
    [new AbortController(), "instance of AbortController"],
    [{ f: () => 1 }, ".f: it is a function"],
    [circle, "circular reference"],
  ])("that cannot arrive is refused with its path: %#", async (input, place) => {
    const message = expect.stringContaining(place);
    expect(await ended(producer([accept]).enqueue("t", input))).toMatchObject({
      code: "bad_input",
      message,
    });
    expect(sent).toEqual([]);
  });

  test("names the jobs that it waits for as the route does", async () => {
    await producer([accept]).enqueue("t", null, { after: ["4f2a", { id: "9c1e", on: "ended" }] });
    expect(sent[0]?.jobs).toMatchObject([{ after: ["4f2a", { job: "9c1e", on: "ended" }] }]);
  });

  test("is sent as it was at the call, with its options", async () => {
    const input = { none: undefined, realm: runInNewContext("({})"), list: [null, "ü"] };
    const call = producer([accept]).enqueue("t", input, {
      id: "7",
      at: new Date(0),
      delay: undefined,
      tenant: "x",
      callTimeout: "1s",
    });
    input.list.pop();
    expect(await call).toEqual(made({ id: "7" }));
    expect(sent[0]?.jobs).toEqual([
      {
        task: "t",
        id: "7",
        input: { realm: {}, list: [null, "ü"] },
        at: "1970-01-01T00:00:00.000Z",
        tenant: "x",
      },
    ]);
  });

  test.each([
    { at: new Date(NaN) },
    { at: NaN as never },
    { id: "" },
    { id: ".." },
    { id: "\ud800" },
    { id: 7 as never },
  ])("with the option %o is refused", async (options) => {
    await expect(producer([accept]).enqueue("t", 1, options)).rejects.toMatchObject({
      code: "invalid",
    });
  });
});

describe("enqueues", () => {
  test("of one moment share a request, and each gets its own answer", async () => {
    const jobs = producer([
      json({ items: [made({ id: "1" }), { problem: problemOf("unknown_task") }] }),
    ]);
    const both = await Promise.allSettled(["1", "2"].map((id) => jobs.enqueue("t", 0, { id })));
    expect(both).toMatchObject([{ value: { jobId: "j1" } }, { reason: { code: "unknown_task" } }]);
    expect(sent).toHaveLength(1);
  });

  test("of any number are split by count and by bytes, and keep their order", async () => {
    expect(requestJobsMax).toBe(limits.enqueueJobsMax);
    const small = Array.from({ length: 2_001 }, (_, i) => ({ task: "t", id: `${i}` }));
    const large = Array.from({ length: 5 }, (_, i) => ({
      task: "t",
      id: `L${i}`,
      input: "ü".repeat(120_000),
    }));
    const all = [...small, ...large];
    expect(await producer([accept]).enqueueMany(all)).toEqual(all.map(made));
    expect(sent.map(({ jobs }) => jobs.length)).toEqual([1_000, 1_000, 5, 1]);
    expect(await producer([accept]).enqueueMany([])).toEqual([]);
  });

  test("with one bad input among them send nothing", async () => {
    const call = producer([accept]).enqueueMany([{ task: "t" }, { task: "t", input: /a/ }]);
    await expect(call).rejects.toThrow("(job 1)");
    expect(sent).toEqual([]);
  });

  test("that end half way say which jobs may be missing", async () => {
    const all = Array.from({ length: 10 }, () => ({ task: "t", input: "x".repeat(240_000) }));
    const error = await ended(producer([accept, broken]).enqueueMany(all));
    expect(error).toMatchObject({
      code: "outcome_unknown",
      message: expect.stringContaining("6 of 10"),
    });
    const { failed = [] } = (error as SkeinError).details;
    expect(failed[0]).toMatchObject({ index: 4, id: sent[1]?.jobs[0]?.id });
    expect(failed.at(-1)?.index).toBe(9);
  });

  test("that a proxy refuses together are sent in halves, and only the culprit fails", async () => {
    const small: Answer = (one) =>
      one.body.length > 500 ? new Response("", { status: 413 }) : accept(one);
    const jobs = producer([small]);
    const inputs = [1, 2, "x".repeat(600), 4, 5];
    const all = await Promise.allSettled(inputs.map((input) => jobs.enqueue("t", input)));
    expect(all.map((one) => (one.status === "rejected" ? one.reason.code : "ok"))).toEqual([
      "ok",
      "ok",
      "too_large",
      "ok",
      "ok",
    ]);
  });

  test("whose answer is lost are sent again with the same random id, and count as created", async () => {
    const known: Answer = ({ jobs }) =>
      served({ items: jobs.map((job) => ({ ...made(job), created: false })) });
    const job = await ended(producer([broken, known]).enqueue("t"));
    expect(job).toMatchObject({ created: true, id: sent[0]?.jobs[0]?.id });
    expect(sent[1]?.body).toBe(sent[0]?.body);
  });

  test("without an answer in time throw the id and the reason, and cancel nothing", async () => {
    const error = await ended(producer([broken]).enqueue("t"));
    const message = expect.stringMatching(/within 5000 ms.*a\.test did not respond: reset/);
    expect(error).toMatchObject({ code: "outcome_unknown", message });
    expect((error as SkeinError).details.id).toBe(sent[0]?.jobs[0]?.id);
    expect(new Set(sent.map(({ line }) => line))).toEqual(new Set(["POST /v1/enqueue"]));
  });

  test("with reuseId throw their call key too, with which a repeat is the same request", async () => {
    const jobs = producer([broken]);
    const options = { id: "7", reuseId: true };
    const { details } = (await ended(jobs.enqueue("t", 0, options))) as SkeinError;
    await ended(jobs.enqueue("t", 0, { ...options, callKey: details.callKey }));
    expect(sent.at(-1)?.jobs).toEqual(sent[0]?.jobs);
  });

  test("that a full queue refuses until the end say so, and hold up no other", async () => {
    const full: Answer = ({ jobs }) =>
      served({
        items: jobs.map((job) =>
          job.id === "1" ? { problem: problemOf("queue_full") } : made(job),
        ),
      });
    const jobs = producer([full], { callTimeout: "1s" });
    const first = jobs.enqueue("t", 0, { id: "1" }).catch((error: unknown) => error);
    await vi.advanceTimersByTimeAsync(0);
    expect(await jobs.enqueue("t", 0, { id: "2" })).toMatchObject({ created: true });
    expect(await ended(first)).toMatchObject({ code: "queue_full" });
  });

  test("that are aborted leave the others of their request alone", async () => {
    const [jobs, stop] = [producer([silent, accept]), new AbortController()];
    const aborted = jobs.enqueue("t", 0, { id: "1", signal: stop.signal });
    const other = jobs.enqueue("t", 0, { id: "2" });
    await vi.advanceTimersByTimeAsync(0);
    stop.abort();
    await expect(aborted).rejects.toMatchObject({ code: "outcome_unknown", details: { id: "1" } });
    expect(sent[0]?.signal.aborted).toBe(false);
    expect(await ended(other)).toMatchObject({ jobId: "j2" });
    expect(sent[1]?.jobs).toMatchObject([{ id: "2" }]);
    await expect(jobs.enqueue("t", 0, { signal: stop.signal })).rejects.toBe(stop.signal.reason);
  });
});

describe("the leader", () => {
  const [one, two] = ["http://127.0.0.1:1", "http://127.0.0.1:2"];

  test.each([
    ["is followed among the given addresses", `${a},https://c.test,${b}`, b, [a, b, b]],
    ["is followed on this machine", one, two, [one, two, two]],
    ["is not sought past a proxy", a, b, [a, a, a]],
    ["is not sought on the producer's machine if the standby is on another", a, two, [a, a, a]],
  ])("%s", async (_, url, leader, origins) => {
    const jobs = producer([refusing("not_leading", { leader }), accept], { url });
    await ended(jobs.enqueue("t").then(() => jobs.enqueue("t")));
    expect(sent.map(({ origin }) => origin)).toEqual(origins);
  });

  test("is found behind an address that is silent", async () => {
    const jobs = producer([silent, accept], { url: `${a},${b}` });
    expect(await ended(jobs.enqueue("t"))).toMatchObject({ created: true });
    expect(sent.map(({ origin }) => origin)).toEqual([a, b]);
  });

  test("is not mistaken for a page that answers everything with 200", async () => {
    const page = () => new Response("<html>", { headers: { "content-type": "text/html" } });
    const error = await ended(producer([page]).enqueue("t"));
    expect(error).toMatchObject({
      message: expect.stringContaining("a proxy or another program sent status 200"),
    });
  });
});

describe("a job", () => {
  const path = "/v1/tasks/t/jobs/a%2Fb%3F";

  test("is changed by one key, however often the request is sent", async () => {
    const job = producer([broken, json({ id: "j" })]).job("t", "a/b?");
    await ended(job.change({ at: new Date(0) }));
    expect(sent[0]).toMatchObject({
      line: `PATCH ${path}`,
      body: '{"at":"1970-01-01T00:00:00.000Z"}',
    });
    expect(sent[1]?.headers).toEqual({
      ...sent[0]?.headers,
      "idempotency-key": expect.any(String),
    });
  });

  test("gets an event without a value as such, because a master refuses null", async () => {
    const job = producer([json({ outcome: "accepted" })]).job("t", "a/b?");
    expect(await job.send("approved")).toBe("accepted");
    expect(sent).toMatchObject([{ line: `POST ${path}/events/approved`, body: "{}" }]);
  });

  test("is deleted by its job id, so that a late request spares a newer one", async () => {
    const job = producer([json({ id: "j" }), broken, refusing("not_found")]).job("t", "a/b?");
    expect([await ended(job.delete()), await job.delete()]).toEqual([true, false]);
    expect(sent.map(({ line }) => line)).toEqual([
      `GET ${path}?strong=true`,
      "DELETE /v1/jobs/j",
      "DELETE /v1/jobs/j",
      `GET ${path}?strong=true`,
    ]);
  });

  test("is waited for longer than callTimeout, and through the death of a leader", async () => {
    const after =
      (ms: number, answer: Answer): Answer =>
      async (one) => {
        await new Promise((resolve) => setTimeout(resolve, ms));
        return answer(one);
      };
    const running = json({ jobId: "j", state: "running" });
    const done = json({ jobId: "j", state: "succeeded", result: 4 });
    const answers = [blocked, after(20_000, running), after(19_990, broken), broken, running, done];
    expect(await ended(producer(answers, { callTimeout: "1s" }).job("t", "1").result())).toBe(4);
    const late = producer([blocked, after(300, running)])
      .job("t", "1")
      .result({ timeout: 300 });
    sent = [];
    expect(await ended(late)).toMatchObject({ code: "wait_expired" });
  });

  test("that failed throws the task's error as the cause", async () => {
    const failed = json({
      jobId: "j",
      state: "failed",
      error: { name: "Declined", message: "no" },
    });
    const error = await ended(producer([blocked, failed]).job("t", "1").result());
    expect(error).toMatchObject({ code: "task_failed", cause: { name: "Declined" } });
  });

  test("that was cancelled says so once", async () => {
    const error = { name: "cancelled", message: "it was cancelled" };
    const job = producer([blocked, json({ jobId: "j", state: "cancelled", error })]).job("t", "1");
    expect(await ended(job.result())).toMatchObject({ message: "Job j ended: it was cancelled" });
  });

  test("that gets no answer is unreachable for a read, and unknown for a change", async () => {
    const job = producer([broken]).job("t", "1");
    expect(await ended(job.view())).toMatchObject({ code: "unreachable" });
    expect(await ended(job.result())).toMatchObject({ code: "unreachable" });
    expect(await ended(job.send("paid", 1))).toMatchObject({ code: "outcome_unknown" });
  });
});

describe("waits for results", () => {
  const opened = { kind: "opened", stream: "s", tookOver: false };
  const lineOf = (job: unknown, result: unknown) => {
    return { kind: "result", job, item: { jobId: "j", state: "succeeded", result } };
  };
  const ndjson = (body: string | ReadableStream) =>
    new Response(body, { headers: { ...masterHeaders, "content-type": "application/x-ndjson" } });
  const textOf = (...lines: object[]) => lines.map((line) => `${JSON.stringify(line)}\n`).join("");
  const all: Answer = ({ jobs }) => ndjson(textOf(opened, ...jobs.map((j) => lineOf(j, j.id))));
  function results(answers: Answer[], ids: string[], options: ProducerOptions = {}) {
    const jobs = producer(answers, options);
    const calls = ids.map((id) => jobs.job("t", id).result());
    return ended(Promise.all(calls.map((call) => call.catch((error) => error.code))));
  }

  test("fill no request above the master's limits", async () => {
    expect(waitJobsMax).toBe(limits.waitJobsMax);
    const ids = Array.from({ length: waitJobsMax + 2 }, (_, i) => String(i));
    expect(await results([all], ids)).toEqual(ids);
    expect(sent.map(({ jobs }) => jobs.length)).toEqual([waitJobsMax, 2]);
    const long = ids.map((id) => id.padEnd(limits.callerIdCharsMax, "語"));
    expect(await results([all], long)).toEqual(long);
    for (const { body } of sent) expect(Buffer.byteLength(body)).toBeLessThan(1_000_000);
  });

  const cut: Answer = ({ jobs }) => {
    const chunks = [Buffer.from(`${textOf(opened, lineOf(jobs[0], "1"))}{"kind":"res`)];
    return ndjson(
      new ReadableStream({
        pull: (out) => (chunks[0] ? out.enqueue(chunks.pop()) : out.error(new Error("reset"))),
      }),
    );
  };

  test("stay on one stream through a failover, and resend only the unfinished jobs", async () => {
    const answers = [cut, refusing("not_leading"), broken, silent, all];
    expect(await results(answers, ["1", "2"], { url: `${a},${b}` })).toEqual(["1", "2"]);
    expect(sent.map(({ jobs }) => jobs.map(({ id }) => id).join())).toEqual([
      "1,2",
      "2",
      "2",
      "2",
      "2",
    ]);
    expect(sent[1]?.origin).toBe(b);
  });

  test("find the leader behind an address that is silent", async () => {
    const answer: Answer = (one) => (one.origin === a ? silent(one) : all(one));
    expect(await results([answer], ["1"], { url: `${a},${b}` })).toEqual(["1"]);
  });

  test("leave a silent address in time for a short callTimeout", async () => {
    const answer: Answer = (one) => (one.origin === a ? silent(one) : all(one));
    const jobs = producer([answer], { url: `${a},${b}`, callTimeout: "2s" });
    expect(await ended(jobs.job("t", "1").result({ timeout: 0 }))).toBe("1");
  });

  test.each([0, 300])(
    "leave a silent address within a callTimeout of 1 s, and do not return to it (timeout %i)",
    async (timeout) => {
      const answer: Answer = (one) => (one.origin === a ? silent(one) : all(one));
      const job = producer([answer], { url: `${a},${b}`, callTimeout: "1s" }).job("t", "1");
      expect(await ended(job.result({ timeout }))).toBe("1");
      expect(await ended(job.result({ timeout }))).toBe("1");
      expect(sent.map(({ origin }) => origin)).toEqual([a, b, b]);
    },
  );

  test("stay on a slow address if only their timeout expires", async () => {
    const job = producer([silent, all], { url: `${a},${b}` }).job("t", "1");
    expect(await ended(job.result({ timeout: 10 }))).toBe("1");
    expect(sent.map(({ origin }) => origin)).toEqual([a, a]);
  });

  const headersOnly: Answer = ({ signal }) =>
    ndjson(
      new ReadableStream({
        start: (out) => signal.addEventListener("abort", () => out.error(new Error("aborted"))),
      }),
    );

  test.each([
    ["the only address, if a proxy holds back the headers", a, silent],
    ["an address whose proxy holds back only the body", `${a},${b}`, headersOnly],
  ])("stay on %s", async (_, url, buffered) => {
    expect(await results([buffered, all], ["1"], { url })).toEqual(["1"]);
    expect(sent.map(({ origin }) => origin)).toEqual([a, a]);
  });

  test("keep their retries if an earlier request failed while their stream was open", async () => {
    const { readable, writable } = new TransformStream();
    const writer = writable.getWriter();
    const answers = [() => ndjson(readable), broken];
    const jobs = producer(answers);
    const long = jobs.job("t", "1").result();
    await writer.write(Buffer.from(textOf(opened)));
    expect(await ended(jobs.job("t", "2").result())).toMatchObject({ code: "unreachable" });
    await vi.advanceTimersByTimeAsync(10_000);
    sent = [];
    answers.splice(0, 2, broken, all);
    await writer.close();
    expect(await ended(long)).toBe("1");
  });

  test("give up during an outage after their own callTimeout, without a request each", async () => {
    let isDown = true;
    const jobs = producer([(one) => (isDown ? broken(one) : all(one))]);
    const patient = jobs.job("t", "1").result({ callTimeout: "60s" });
    expect(await ended(jobs.job("t", "2").result())).toMatchObject({ code: "unreachable" });
    isDown = false;
    expect(await ended(patient)).toBe("1");
    expect(new Set(sent.map(({ line }) => line))).toEqual(
      new Set(["POST /v1/jobs:wait?wait=25000"]),
    );
  });

  test("end after their timeout and callTimeout if the master is silent", async () => {
    const call = producer([silent]).job("t", "1").result({ timeout: "1s" });
    expect(await ended(call)).toMatchObject({ code: "unreachable" });
  });

  test("do not mistake the late result of a replaced job for that of its retry", async () => {
    const { readable, writable } = new TransformStream();
    const writer = writable.getWriter();
    const jobs = producer([() => ndjson(readable), silent, all]);
    const before = jobs.job("t", "1").result();
    await writer.write(Buffer.from(textOf(opened)));
    const after = jobs.job("t", "1").result();
    await writer.write(Buffer.from(textOf(lineOf({ task: "t", id: "1" }, "old"))));
    await writer.close();
    expect(await ended(Promise.all([before, after]))).toEqual(["old", "1"]);
  });
});

test("an enqueue outlasts a router without an instance, whatever its Retry-After says", async () => {
  const page = (status: number) => () =>
    new Response("", { status, headers: { "retry-after": "60" } });
  const jobs = producer([page(503), refusing("not_leading"), page(502), accept]);
  expect(await ended(jobs.enqueue("mail", {}))).toMatchObject({ created: true });
});
