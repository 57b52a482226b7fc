// What the submits of a parent get when it runs again, in another attempt or a manual retry. The tests play the worker w1.

import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { manifestOf } from "../../../../core/apps/apps.fixture.ts";
import { present } from "../../../../core/invariants.ts";
import { taskOrigin } from "../../../../core/steps/origin.ts";
import { stepKey } from "../../../../hashes/step-key.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import { endReasons, stepsLabel } from "../../../../protocol/model.ts";
import { childName, outsideSteps, type StepAsk } from "../../../../protocol/model/steps.ts";
import { propose } from "../../../deciding/loop/propose.ts";
import { ApiWorld, commandSpec } from "../../api-world.fixture.ts";
import type { Holder } from "../../tokens/holders.fixture.ts";
import { fail, running, succeed, viewOf, w1 } from "../flow-world.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
  const manifest = manifestOf(["order", "pay", "ship"]);
  const tasks = manifest.tasks.map((task) => ({ ...task, undo: task.name === "ship" }));
  const labels = { [stepsLabel.name]: stepsLabel.value };
  await world.register("w1", { cpu: 64_000, memory: 1e9 }, { ...manifest, tasks }, labels);
});
afterEach(() => world[Symbol.asyncDispose]());

const code = { kind: "app" };
const call = { code: "c", after: 0 };
const value = (name: string): StepAsk => ({ type: "value", name, value: "1", call });
const retrying = { retry: { attempts: 9, backoffMs: 0 } };
let requests = 0;

interface Submit {
  readonly spec?: object;
  /** Null for a worker that does not say. */
  readonly step?: string | null;
  readonly open?: boolean;
}

/** The current attempt of a job with one task. */
class Attempt {
  readonly id: string;
  readonly number: number;
  readonly #pass: Holder;

  constructor(id: string, number: number, pass: Holder) {
    this.id = id;
    this.number = number;
    this.#pass = pass;
  }

  static async of(id: string, number = 1): Promise<Attempt> {
    return new Attempt(id, number, await running(world, id, 0, number));
  }

  async submit(inputs: unknown[], { spec, step = outsideSteps, open }: Submit = {}) {
    const path = step === null ? "/v1/jobs" : `/v1/jobs?step=${step}`;
    const body = { spec: { task: "pay", code, ...spec }, inputs, open };
    return String((await this.post(path, body))["id"]);
  }

  /** Each call of the returned function is a try of the same submit. */
  resending(inputs: unknown[]) {
    const headers = { ...this.#pass.headers, "idempotency-key": `skein:test:${++requests}` };
    const body = { spec: { task: "pay", code }, inputs };
    return async () => (await world.post(`/v1/jobs?step=${outsideSteps}`, body, { headers })).json;
  }

  /** Submits the first input with the job, and the second in a part. Returns the job and any refusal. */
  async submitInParts(first: string, second: string) {
    const id = await this.submit([first], { open: true });
    const part = { ...this.#pass, body: `"${second}"\n`, type: "application/x-ndjson" };
    const sent = await world.call("PUT", `/v1/jobs/${id}/parts/1?first=1`, part);
    const close = () => world.post(`/v1/jobs/${id}/close`, { parts: 2 }, this.#pass);
    return { id, refusal: sent.json["code"] ?? (await close()).json["code"] };
  }

  async post(path: string, body: object) {
    const { json, text, status } = await world.post(path, body, this.#pass);
    expect(status, text).toBeLessThan(300);
    return json;
  }

  record(...add: StepAsk[]) {
    return this.post("/v1/attempt/steps", { after: 0, request: ++requests, add, version: 2 });
  }

  pass(child: string) {
    return this.post("/v1/attempt/passed", { children: [child] });
  }

  async next(): Promise<Attempt> {
    await fail(world, this.id, 0, this.number);
    return Attempt.of(this.id, this.number + 1);
  }

  async resumed(): Promise<Attempt> {
    await this.record({ type: "wait", name: "go", ms: 60_000, call });
    await world.report(w1, this.id, [{ attempt: this.number, code: endReasons.suspended.code }]);
    await world.post(`/v1/jobs/${this.id}/events/go`, {});
    return Attempt.of(this.id, this.number + 1);
  }

  async retried(body = {}): Promise<Attempt> {
    await world.report(w1, this.id, [{ attempt: this.number, code: endReasons.finalError.code }]);
    return Attempt.of(String((await retry(this.id, body))["id"]));
  }
}

async function retry(id: string, body = {}) {
  const { json, text } = await world.post(`/v1/jobs/${id}/retry`, body);
  expect(json["code"], text).toBeUndefined();
  return json;
}

const parent = async () =>
  Attempt.of(await world.submit([null], {}, { task: "order", code, ...retrying }));
const tasksOf = (id: string) => world.assigned(w1, id).map(({ task }) => task);

function keyOf(id: string, task: number): string {
  return world.master.loop.peek(({ jobs, jobNumbers }) => {
    const job = jobs.get(jobNumbers.get(id) ?? 0);
    return job ? stepKey(taskOrigin(job, task), "charge") : id;
  });
}

async function resultsOf(id: string): Promise<unknown[]> {
  const { text } = await world.get(`/v1/jobs/${id}/results`);
  const lines = text.trim().split("\n");
  return lines.map((line) => (line.startsWith("@") ? undefined : (JSON.parse(line) as unknown)));
}

/** A map whose first and last tasks have succeeded. */
async function partlyFailed(attempt: Attempt, spec = {}): Promise<string> {
  const child = await attempt.submit(["a", "b", "c"], { spec });
  await running(world, child, 2);
  const result = (task: number) => ({ task, value: Buffer.from(`"r${task}"`) });
  await world.report(w1, child, [result(0), result(2)]);
  await fail(world, child, 1);
  return child;
}

const asGang = { spec: { gang: true } };

/** A gang starts only on a worker with an address, and w1 has no session. */
function giveWorkerAnAddress(): void {
  vi.spyOn(world.master.sessions, "remoteOf").mockReturnValue("127.0.0.1:1");
  vi.spyOn(world.master.sessions, "isConnected").mockReturnValue(true);
}

/** Its first member has finished a step and has returned, and its second has failed. */
async function failedGang(attempt: Attempt): Promise<string> {
  giveWorkerAnAddress();
  const child = await attempt.submit(["a", "b"], asGang);
  const add = { after: 0, request: ++requests, add: [value("reserve")], version: 2 };
  await world.post("/v1/attempt/steps", add, await running(world, child, 0));
  await succeed(world, child, 0);
  await fail(world, child, 1);
  expect(await viewOf(world, child)).toMatchObject({ state: "failed" });
  return child;
}

const ways = {
  "another attempt": (attempt: Attempt) => attempt.next(),
  "a manual retry": (attempt: Attempt) => attempt.retried(),
};

describe.each(Object.entries(ways))("%s", (_name, again) => {
  test.each([
    [{ timeouts: { runMs: 5_000 }, priority: 3, retry: { attempts: 4 } }, true],
    [{ needs: { amounts: { memory: 9_000 } } }, true],
    [{ needs: { required: { zone: "b" } } }, false],
    [{ queue: "eu" }, false],
    [{ labels: { mode: "live" } }, false],
    [{ task: "ship" }, false],
  ])("with %j finds the child: %s", async (spec, isFound) => {
    const first = await parent();
    const child = await first.submit(["a"]);
    await succeed(world, child);
    expect((await (await again(first)).submit(["a"], { spec })) === child).toBe(isFound);
  });

  test("keeps equal submits apart, and serves an identical one first", async () => {
    const first = await parent();
    const urgent = { spec: { priority: 5 } };
    const children = [await first.submit(["a"]), await first.submit(["a"], urgent)];
    for (const child of children) await succeed(world, child);
    const next = await again(first);
    expect(await next.submit(["a"], urgent)).toBe(children[1]);
    const others = await Promise.all([next.submit(["a"], urgent), next.submit(["a"])]);
    expect(others.filter((id) => children.includes(id))).toEqual([children[0]]);
  });

  test("gives equal submits their children in the same order after one has run again", async () => {
    const first = await parent();
    const [failed, done] = [await first.submit(["a"]), await first.submit(["a"])];
    await fail(world, failed);
    await succeed(world, done);
    const both = async (one: Attempt) => [await one.submit(["a"]), await one.submit(["a"])];
    const second = await again(first);
    const runs = await both(second);
    expect(runs[1]).toBe(done);
    expect(await both(await second.next())).toEqual(runs);
  });

  test("gives the child of a step only to that step", async () => {
    const first = await parent();
    const done = await first.submit(["a"], { step: "done" });
    const open = await first.submit(["a"], { step: "open" });
    for (const child of [done, open]) await succeed(world, child);
    await first.record(value("done"));
    const next = await again(first);
    expect([done, open]).not.toContain(await next.submit(["a"]));
    expect(await next.submit(["a"], { step: "open" })).toBe(open);
  });

  test("matches only identical submits of a worker that does not name its steps", async () => {
    const first = await parent();
    const child = await first.submit(["a"], { step: null });
    await succeed(world, child);
    const next = await again(first);
    expect(await next.submit(["a"], { spec: { priority: 1 } })).not.toBe(child);
    expect(await next.submit(["a"])).toBe(child);
  });

  test("runs only the unsuccessful tasks of a child again, with their numbers, keys and steps", async () => {
    const first = await parent();
    const child = await first.submit(["a", "b", "c"]);
    const add = { after: 0, request: ++requests, add: [value("reserve")], version: 2 };
    await world.post("/v1/attempt/steps", add, await running(world, child, 1));
    await world.report(w1, child, [{ task: 2, value: Buffer.from('"c"') }]);
    for (const task of [0, 1]) await fail(world, child, task);
    const run = await (await again(first)).submit(["a", "b", "c"]);
    await expect.poll(() => tasksOf(run)).toEqual([0, 1]);
    expect(keyOf(run, 1)).toBe(keyOf(child, 1));
    expect((await world.get(`/v1/jobs/${run}/steps?task=1`)).json).toMatchObject({
      items: [{ name: "reserve" }],
    });
    await world.work(w1, run);
    expect(await resultsOf(run)).toEqual(["a", "b", "c"]);
    expect(await viewOf(world, child)).toMatchObject({ retriedBy: run });
  });

  test("gets the same failure once the parent has continued past it", async () => {
    const first = await parent();
    const child = await partlyFailed(first);
    await first.pass(child);
    expect(await (await again(first)).submit(["a", "b", "c"])).toBe(child);
  });

  test("keeps what a manual retry of the child has achieved", async () => {
    const first = await parent();
    const child = await partlyFailed(first);
    await world.work(w1, String((await retry(child, { force: true }))["id"]));
    const run = await (await again(first)).submit(["a", "b", "c"]);
    expect(await viewOf(world, run)).toMatchObject({ state: "succeeded", attempts: 0 });
    expect(await resultsOf(run)).toEqual(["r0", "b", "r2"]);
  });

  test("keeps the successes of a map over the outputs of a child that runs again", async () => {
    const first = await parent();
    const over = (attempt: Attempt, job: string) =>
      attempt.submit([job, job, job], { spec: { after: [{ job, mode: "each" }] } });
    const upstream = await partlyFailed(first);
    const paired = await over(first, upstream);
    for (const task of [0, 2]) await succeed(world, paired, task);
    const next = await again(first);
    const upstreamRun = await next.submit(["a", "b", "c"]);
    const run = await over(next, upstreamRun);
    await succeed(world, upstreamRun, 1);
    await expect.poll(() => tasksOf(run)).toEqual([1]);
  });

  test.each([
    ["b", undefined],
    ["x", "part_differs"],
  ])("compares inputs in parts before a task runs again: %s", async (second, refusal) => {
    const first = await parent();
    const { id: child } = await first.submitInParts("a", "b");
    await succeed(world, child, 0);
    await fail(world, child, 1);
    const run = await (await again(first)).submitInParts("a", second);
    expect(run.refusal).toBe(refusal);
    await expect.poll(() => tasksOf(run.id)).toEqual(refusal ? [] : [1]);
  });

  test("runs all members of a failed gang again, with their keys and without their steps", async () => {
    const first = await parent();
    const child = await failedGang(first);
    const run = await (await again(first)).submit(["a", "b"], asGang);
    await expect.poll(() => tasksOf(run)).toEqual([0, 1]);
    expect([keyOf(run, 0), keyOf(run, 1)]).toEqual([keyOf(child, 0), keyOf(child, 1)]);
    expect((await world.get(`/v1/jobs/${run}/steps?task=0`)).json).toMatchObject({ items: [] });
    await world.work(w1, run);
    expect(await resultsOf(run)).toEqual(["a", "b"]);
  });

  test("gets the manual retry of a gang that has succeeded", async () => {
    const first = await parent();
    const manual = String((await retry(await failedGang(first), { force: true }))["id"]);
    await running(world, manual, 1);
    await world.work(w1, manual);
    expect(await (await again(first)).submit(["a", "b"], asGang)).toBe(manual);
  });

  test("continues the children of a command", async () => {
    const first = await Attempt.of(await world.submit([null], {}, retrying));
    const child = await partlyFailed(first, commandSpec);
    const spec = { ...commandSpec, priority: 2 };
    const run = await (await again(first)).submit(["a", "b", "c"], { spec, step: null });
    expect(await viewOf(world, run)).toMatchObject({ retryOf: child });
    await expect.poll(() => tasksOf(run)).toEqual([1]);
  });
});

test("a child runs again and again with its first keys, across attempts and retries", async () => {
  let attempt = await parent();
  const child = await partlyFailed(attempt);
  for (const again of [...Object.values(ways), ...Object.values(ways)]) {
    attempt = await again(attempt);
    const run = await attempt.submit(["a", "b", "c"]);
    await fail(world, run, 1);
    expect([keyOf(run, 1), await resultsOf(run)]).toEqual([
      keyOf(child, 1),
      ["r0", undefined, "r2"],
    ]);
  }
});

describe("a failover while a child's results are copied", () => {
  /** The new run has one of the two results, and the parent has no response to its submit. */
  async function interrupted() {
    const first = await parent();
    const child = await first.submit(["a", "b", "c"]);
    for (const task of [0, 2]) await succeed(world, child, task);
    await fail(world, child, 1);
    const second = await first.next();
    const blocks = world.archive.blocks.bind(world.archive);
    const spy = vi
      .spyOn(world.archive, "blocks")
      .mockImplementationOnce((job, after) => blocks(job, after, 1))
      .mockRejectedValueOnce(new SkeinError("not_leading", "Another master leads."));
    const send = second.resending(["a", "b", "c"]);
    expect(await send()).toMatchObject({ code: "not_leading" });
    spy.mockRestore();
    await world.restartApi();
    const run = String((await viewOf(world, child)).retriedBy);
    expect(await viewOf(world, run)).toMatchObject({ counts: { succeeded: 1, waiting: 2 } });
    return { second, child, run, send };
  }

  async function expectOnlyFailureToRun(run: string, child: string): Promise<void> {
    await expect.poll(() => tasksOf(run)).toEqual([1]);
    expect(keyOf(run, 1)).toBe(keyOf(child, 1));
    await world.work(w1, run);
    expect(await resultsOf(run)).toEqual([1, "b", 1]);
  }

  test("is finished by the resent submit", async () => {
    const { child, run, send } = await interrupted();
    expect(await send()).toMatchObject({ id: run });
    await expectOnlyFailureToRun(run, child);
  });

  test.each(Object.entries(ways))("is finished by %s", async (_name, again) => {
    const { second, child } = await interrupted();
    await expectOnlyFailureToRun(await (await again(second)).submit(["a", "b", "c"]), child);
  });

  test("repeats no success if the parent is away until the new run is given up", async () => {
    const { second, child, run } = await interrupted();
    const job = (await viewOf(world, run)).number;
    await propose(world.master, { kind: "cancelJob", job, reason: "clientGone" });
    await expectOnlyFailureToRun(await (await second.next()).submit(["a", "b", "c"]), child);
  });

  test("repeats no success if the new leader's archive lacks it", async () => {
    const { run, send } = await interrupted();
    const blocks = world.archive.blocks.bind(world.archive);
    vi.spyOn(world.archive, "blocks")
      .mockImplementationOnce((job, after) => blocks(job, after, 1))
      .mockResolvedValueOnce([]);
    expect(await send()).toMatchObject({ code: "archive_gone" });
    expect(tasksOf(run)).toEqual([]);
  });
});

test("a parent that resumes after a wait sees a failure that it has not read yet", async () => {
  const first = await parent();
  const child = await partlyFailed(first);
  const resumed = await first.resumed();
  expect(await resumed.submit(["a", "b", "c"])).toBe(child);
  expect(await (await resumed.next()).submit(["a", "b", "c"])).not.toBe(child);
});

test("a parent that resumes continues a child whose inputs were cut off", async () => {
  const first = await parent();
  const child = await first.submit(["a"], { open: true });
  await succeed(world, child);
  const job = world.master.loop.peek(({ jobNumbers }) => jobNumbers.get(child) ?? 0);
  await propose(world.master, { kind: "cancelJob", job, reason: "clientGone" });
  const run = await (await first.resumed()).submitInParts("a", "b");
  expect(run.refusal).toBeUndefined();
  await expect.poll(() => tasksOf(run.id)).toEqual([1]);
});

test("a held parent that has waited runs its failed child again", async () => {
  const id = await world.submit([null], {}, { task: "order", code, onFailure: "ask" });
  const resumed = await (await Attempt.of(id)).resumed();
  const child = await partlyFailed(resumed);
  await world.report(w1, id, [{ attempt: 2, code: endReasons.finalError.code }]);
  await retry(id);
  expect(await (await Attempt.of(id, 3)).submit(["a", "b", "c"])).not.toBe(child);
});

describe("the retry of parents with thousands of children", () => {
  /** Returns a failed job. Each task has the records that its submits in a step would have left. */
  async function failedWith(tasks: number, children: number): Promise<string> {
    const step = "s".repeat(250);
    const id = await world.submit(
      Array.from({ length: tasks }, () => null),
      {},
      { task: "order", code },
    );
    const child = await (await Attempt.of(id)).submit(["a"], { step });
    await succeed(world, child);
    const steps = world.archive.steps.bind(world.archive);
    const job = world.master.loop.peek(({ jobNumbers }) => jobNumbers.get(id) ?? 0);
    const [row] = await steps(job, 0, 0);
    const copyOf = (_: unknown, n: number) => ({
      ...present(row, "record"),
      n: n + 1,
      name: childName(`${n}`),
    });
    const rows = Array.from({ length: children }, copyOf);
    const all = Array.from({ length: tasks }, (_, task) => task);
    Object.assign(world.archive, {
      steps: async (...of: Parameters<typeof steps>) => (of[0] === job ? rows : steps(...of)),
      steppedTasks: async () => all,
    });
    for (const task of all) await fail(world, id, task);
    return id;
  }

  test("is spread over several batches", async () => {
    const { id } = await retry(await failedWith(4, 3_000));
    expect(await viewOf(world, String(id))).toMatchObject({ tasks: 4, open: false });
  });

  test("copies the records of one task even if they fit into a batch only when compressed", async () => {
    const { number } = await viewOf(
      world,
      String((await retry(await failedWith(1, 10_000)))["id"]),
    );
    expect(await world.archive.steps(number, 0, 0)).toHaveLength(10_000);
  });

  test("is refused with advice if the records of one task do not fit into a batch", async () => {
    const id = await failedWith(1, 1_500);
    Object.assign(world.master.journal, { batchBytesMax: 256 * 1024 });
    expect((await world.post(`/v1/jobs/${id}/retry`, {})).json).toMatchObject({
      code: "too_large",
      hint: expect.stringContaining("--from-start"),
    });
    await retry(id, { fromStart: true });
  });
});

test("an undone task waits for its undo, and gets new keys", async () => {
  const first = await parent();
  const child = await partlyFailed(first, { task: "ship" });
  const run = await (await first.next()).submit(["a", "b", "c"], { spec: { task: "ship" } });
  expect(await viewOf(world, run)).toMatchObject({ counts: { succeeded: 2, waiting: 1 } });
  expect(keyOf(run, 1)).not.toBe(keyOf(child, 1));
});

describe("a manual retry", () => {
  test("of a gang gives a member its children and its parsed input", async () => {
    giveWorkerAnAddress();
    const id = await world.submit([null, null], {}, { task: "order", code, gang: true });
    const first = await Attempt.of(id);
    const defaults = { type: "defaults", name: "input", value: "[]" } as const;
    await first.record(defaults);
    const child = await first.submit(["a"]);
    await succeed(world, child);
    await succeed(world, id, 1);
    const next = await first.retried();
    const { records } = await next.post("/v1/attempt/steps", { after: 0, version: 2 });
    expect(records).toContainEqual(defaults);
    expect(await next.submit(["a"])).toBe(child);
  });

  test("from the start has new children", async () => {
    const first = await parent();
    const child = await first.submit(["a"]);
    await succeed(world, child);
    expect(await (await first.retried({ fromStart: true })).submit(["a"])).not.toBe(child);
  });

  test("from a step discards only the children of the steps that it discards", async () => {
    const first = await parent();
    const inside = await first.submit(["a"], { step: "bill" });
    const outside = await first.submit(["b"]);
    for (const child of [inside, outside]) await succeed(world, child);
    await first.record({ type: "error", name: "bill", value: "{}", call });
    const next = await first.retried({ from: "bill" });
    expect(await next.submit(["a"], { step: "bill" })).not.toBe(inside);
    expect(await next.submit(["b"])).toBe(outside);
  });

  test("from a child's final failure runs its failed tasks again", async () => {
    const first = await parent();
    const child = await partlyFailed(first);
    await first.pass(child);
    const run = await (await first.retried({ from: childName(child) })).submit(["a", "b", "c"]);
    await expect.poll(() => tasksOf(run)).toEqual([1]);
  });

  test("warns of a child that an older worker may have submitted in a finished step", async () => {
    const first = await parent();
    const child = await first.submit(["a"], { step: null });
    await succeed(world, child);
    await first.record(value("bill"));
    await world.report(w1, first.id, [{ code: endReasons.finalError.code }]);
    const { id, warnings } = await retry(first.id, { force: true });
    expect(warnings).toEqual([expect.stringContaining(child)]);
    expect(await (await Attempt.of(String(id))).submit(["a"])).not.toBe(child);
  });

  test.each([
    ["has replayed that step", { cause: "go" }, false],
    ["has failed in a step that a deploy has put first", { cause: "" }, true],
    ["has failed after a read, which may be anywhere", {}, true],
  ])("after an attempt that %s, warns of such a child: %j %s", async (_name, facts, warns) => {
    const first = await parent();
    await succeed(world, await first.submit(["a"], { step: null }));
    await world.pass(10);
    await first.record(value("bill"));
    const resumed = await first.resumed();
    expect(await warningsAfterFailure(resumed, facts)).toHaveLength(warns ? 1 : 0);
  });

  test("warns of such a child that was submitted after the last step that a replay has passed", async () => {
    const first = await parent();
    await first.record(value("open"));
    await world.pass(10);
    await succeed(world, await first.submit(["a"], { step: null }));
    await world.pass(10);
    const second = await first.next();
    const add = [{ ...value("inserted"), call: { ...call, cause: "open" } }];
    await second.post("/v1/attempt/steps", { after: 0, request: 1, add, version: 2 });
    expect(await warningsAfterFailure(second, { cause: "inserted" }, 2)).toHaveLength(1);
  });

  test("warns of such a child if an older worker's replay has claimed it", async () => {
    const first = await parent();
    await succeed(world, await first.submit(["a"], { step: null }));
    await world.pass(10);
    await first.record(value("bill"));
    const resumed = await first.resumed();
    await resumed.submit(["a"], { step: null });
    expect(await warningsAfterFailure(resumed, { cause: "go" })).toHaveLength(1);
  });

  /** The attempt fails in a new step. */
  async function warningsAfterFailure(attempt: Attempt, facts: object, request = 1) {
    const add = [{ type: "exhausted", name: "report", value: "{}", call: { ...call, ...facts } }];
    await attempt.post("/v1/attempt/steps", { after: 0, request, add, version: 2 });
    const end = { attempt: attempt.number, code: endReasons.finalError.code };
    await world.report(w1, attempt.id, [end]);
    return (await retry(attempt.id, { force: true }))["warnings"] ?? [];
  }

  test("of a job that is being deleted is refused as not found, although its child is gone", async () => {
    const first = await parent();
    const child = await first.submit(["a"]);
    await succeed(world, child);
    // The job stays in the state until its worker has released the attempt.
    await world.call("DELETE", `/v1/jobs/${first.id}`);
    await expect.poll(async () => (await world.get(`/v1/jobs/${child}`)).status).toBe(404);
    expect(await viewOf(world, first.id)).toMatchObject({ state: "cancelled" });
    for (const body of [{}, { from: "bill" }, { fromStart: true }]) {
      const { json } = await world.post(`/v1/jobs/${first.id}/retry`, body);
      expect(json).toMatchObject({ code: "not_found" });
    }
  });
});
