import { existsSync, readFileSync } from "node:fs";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import { behaviours } from "./answers.fixture.ts";
import { PointInTimeClient } from "./point-in-time-client.ts";

let clock: HandClock;
let client: PointInTimeClient;
let writing: Promise<void>;

beforeEach(() => {
  clock = new HandClock();
  writing = Promise.resolve();
  client = new PointInTimeClient({
    owner: { master: "m1", dir: "", journalId: "j" },
    clock,
    log: silentLog,
    present: () => ({ index: 7, wall: 0, isCurrent: true }),
    write: () => writing,
    main: new URL("./answers.fixture.ts", import.meta.url),
  });
});
afterEach(() => {
  client.stop();
  vi.unstubAllEnvs();
});

type Seen = { pid: number; env: Record<string, string>; nice: number };
const ask = (how: keyof typeof behaviours, signal?: AbortSignal) =>
  client.ask("moment", { index: behaviours[how] }, signal) as unknown as Promise<Seen>;
const isGone = (pid: number) => expect.poll(() => existsSync(`/proc/${pid}`)).toBe(false);
const isStarted = () => vi.waitUntil(() => client.pid, 20_000);

test("the process starts with the first question, and ends after a minute without one", async () => {
  expect(client.pid).toBeUndefined();
  const { pid } = await ask("answer");
  clock.pass(pastLimits.pastIdleMs - 1);
  expect((await ask("answer")).pid).toBe(pid);
  clock.pass(pastLimits.pastIdleMs - 1);
  expect(client.pid).toBe(pid);
  clock.pass(1);
  await isGone(pid);
  expect((await ask("answer")).pid).not.toBe(pid);
});

test("the process has no token, the lowest priority, and is killed first without memory", async () => {
  vi.stubEnv("SKEIN_TOKEN", "a secret");
  const { pid, env, nice } = await ask("answer");
  expect(Object.values(env)).not.toContain("a secret");
  expect(nice).toBe(19);
  expect(readFileSync(`/proc/${pid}/oom_score_adj`, "utf8").trim()).toBe("1000");
});

test("a refusal keeps its code, message and hint", async () => {
  const refusal = { code: "history_gone", message: "Gone.", hint: "Ask later." };
  await expect(ask("refuse")).rejects.toMatchObject(refusal);
});

test("a process that dies fails its question alone", async () => {
  const [died, next] = [ask("die"), ask("answer")];
  await expect(died).rejects.toMatchObject({ code: "overloaded" });
  expect((await next).pid).toBe(client.pid);
});

test("a question that takes too long ends the process, and the next one is answered", async () => {
  const [slow, next] = [ask("hang"), ask("answer")];
  const pid = await isStarted();
  clock.pass(pastLimits.pastAnswerMs - 1);
  expect(client.pid).toBe(pid);
  clock.pass(1);
  await expect(slow).rejects.toMatchObject({ code: "too_large" });
  await isGone(pid);
  expect((await next).pid).not.toBe(pid);
});

test("a ninth question is refused, and a stop fails those that wait", async () => {
  const waiting = Promise.allSettled(Array.from({ length: 8 }, () => ask("hang")));
  await expect(ask("answer")).rejects.toMatchObject({ code: "overloaded" });
  await isStarted();
  client.stop();
  expect((await waiting).map(({ status }) => status)).toEqual(Array(8).fill("rejected"));
  expect(client.pid).toBeUndefined();
});

test("a question whose client has left is not sent", async () => {
  const left = new AbortController();
  const [first, dropped, last] = [ask("answer"), ask("die", left.signal), ask("answer")];
  left.abort(new Error("left"));
  await expect(dropped).rejects.toThrow("left");
  expect((await last).pid).toBe((await first).pid);
});

test("a question whose client has left leaves the wait queue at once", async () => {
  const left = new AbortController();
  const first = ask("hang").catch(() => {});
  const dropped = Promise.allSettled(Array.from({ length: 7 }, () => ask("die", left.signal)));
  left.abort(new Error("left"));
  await dropped;
  const next = ask("answer");
  process.kill(await isStarted(), "SIGKILL");
  await first;
  expect((await next).pid).toBe(client.pid);
});

test("a slow question whose client has left is ended, so that the next one does not wait for it", async () => {
  const left = new AbortController();
  const [slow, next] = [ask("hang", left.signal), ask("answer")];
  const pid = await isStarted();
  left.abort(new Error("left"));
  clock.pass(pastLimits.pastAbandonedMs);
  await expect(slow).rejects.toThrow("left");
  expect((await next).pid).not.toBe(pid);
});

test("a quick question whose client has left costs no process, and its answer goes to nobody else", async () => {
  const { pid } = await ask("answer");
  const left = new AbortController();
  const [quick, next] = [ask("refuse", left.signal).catch(() => {}), ask("answer")];
  await new Promise(setImmediate);
  left.abort(new Error("left"));
  await quick;
  expect((await next).pid).toBe(pid);
  clock.pass(pastLimits.pastAbandonedMs);
  expect(client.pid).toBe(pid);
});

test("a question that gets no turn is refused before its client gives up", async () => {
  const before = Promise.allSettled([ask("hang"), ask("hang")]);
  const late = ask("answer");
  await isStarted();
  clock.pass(pastLimits.pastTurnMs);
  await expect(late).rejects.toThrow("This query waited");
  client.stop();
  await before;
});

test("a question waits until the newest batch is in a file", async () => {
  let written = () => {};
  writing = new Promise((resolve) => (written = resolve));
  const answer = ask("answer");
  await new Promise(setImmediate);
  expect(client.pid).toBeUndefined();
  written();
  expect((await answer).pid).toBe(client.pid);
});

test("a question waits only a second for a disk that hangs", async () => {
  writing = new Promise(() => {});
  const answer = ask("answer");
  clock.pass(1_000);
  expect((await answer).pid).toBe(client.pid);
});
