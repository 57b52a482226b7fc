import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { endReasons } from "../../../protocol/model.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld, settled } from "../api-world.fixture.ts";
import { fail, running, succeed } from "../jobs/flow-world.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

const failing = { code: endReasons.error.code, text: '{"name":"E","message":"no"}' };
const numbers = (answer: { json: Record<string, unknown> }) =>
  (answer.json["items"] as { task: number }[]).map(({ task }) => task);
const cursorOf = (answer: { json: Record<string, unknown> }) => String(answer.json["nextCursor"]);

describe("tasks", () => {
  test("come in pages, by state, with exact totals", async () => {
    const worker = await world.register("w1", { cpu: 2_000 });
    const job = await world.submit([0, 1, 2, 3, 4, 5, 6]);
    await settled();
    await world.report(worker, job, [{ task: 0 }, { task: 1, code: endReasons.finalError.code }]);
    await settled();
    const path = `/v1/jobs/${job}/tasks`;
    const first = await world.get(`${path}?limit=4`);
    expect([numbers(first), first.json["total"]]).toEqual([[0, 1, 2, 3], 7]);
    const second = await world.get(`${path}?limit=4&cursor=${cursorOf(first)}`);
    expect([numbers(second), second.json["nextCursor"]]).toEqual([[4, 5, 6], null]);
    expect(first.json["items"]).toMatchObject([
      { state: "succeeded", reason: null, attempt: 1, worker: "w1", runMs: expect.any(Number) },
      { state: "failed", reason: "final_error", name: `${job}/1` },
      { state: "assigned", worker: "w1" },
      {},
    ]);
    const failed = await world.get(`${path}?filter=state:failed`);
    expect([numbers(failed), failed.json["total"], failed.json["nextCursor"]]).toEqual([
      [1],
      1,
      null,
    ]);
    expect((await world.get(`${path}?filter=state:nonsense`)).status).toBe(400);
  });

  test("of a retired job are found in the archive", async () => {
    const worker = await world.register();
    const job = await world.submit([0, 1, 2, 3, 4]);
    await settled();
    const ends = { code: endReasons.finalError.code };
    await world.work(worker, job, (task) => (task % 2 === 1 ? ends : {}));
    // The state forgets the job, as when it is retired.
    world.master.loop.peek((state) => {
      const number = state.jobNumbers.get(job) ?? 0;
      state.jobs.delete(number);
      state.finished.delete(number);
      state.jobNumbers.delete(job, number);
    });
    const path = `/v1/jobs/${job}/tasks`;
    const first = await world.get(`${path}?limit=2`);
    const second = await world.get(`${path}?limit=2&cursor=${cursorOf(first)}`);
    const third = await world.get(`${path}?limit=2&cursor=${cursorOf(second)}`);
    expect([first, second, third].map(numbers)).toEqual([[0, 1], [2, 3], [4]]);
    expect(third.json).toMatchObject({ total: 5, nextCursor: null });
    const failed = await world.get(`${path}?filter=state:failed&limit=1`);
    expect([numbers(failed), failed.json["total"]]).toEqual([[1], 2]);
    const next = await world.get(`${path}?filter=state:failed&limit=1&cursor=${cursorOf(failed)}`);
    expect(numbers(next)).toEqual([3]);
    expect((await world.get(`${path}/1`)).json).toMatchObject({ state: "failed", input: 1 });
    expect((await world.get(`${path}/1/why`)).json).toMatchObject({ state: "failed" });
    expect((await world.get(`${path}/9`)).status).toBe(404);
  });

  test("show their attempts, input and end", async () => {
    const worker = await world.register();
    const retry = { attempts: 2, backoffMs: 1, backoffMaxMs: 1 };
    const job = await world.submit([{ frame: 7 }], {}, { retry });
    await settled();
    await world.report(worker, job, [
      { task: 0, code: failing.code, logBytes: 12, value: Buffer.from(failing.text) },
    ]);
    await world.pass(retry.backoffMs);
    await expect.poll(() => world.assigned(worker, job).length).toBe(1);
    const path = `/v1/jobs/${job}/tasks/0`;
    const running = await world.get(path);
    expect(running.json).toMatchObject({
      state: "assigned",
      attempt: 2,
      worker: "w1",
      input: { frame: 7 },
      attempts: [
        {
          attempt: 1,
          worker: "w1",
          state: "failed",
          reason: "error",
          charged: true,
          error: { message: "no" },
          log: { worker: "w1", file: `${job}/0.1.log`, length: 12 },
        },
        { attempt: 2, state: "assigned", ended: null },
      ],
    });
    await world.work(worker, job, () => ({ text: '{"ok":true}' }));
    const ended = await world.get(path);
    expect(ended.json).toMatchObject({
      state: "succeeded",
      result: { ok: true },
      attempts: [{ attempt: 1 }, { attempt: 2, state: "succeeded", worker: "w1", runMs: 1.5 }],
    });
  });

  test("say why they do not run", async () => {
    const job = await world.submit([1]);
    const { json } = await world.get(`/v1/jobs/${job}/tasks/0/why`);
    expect(json).toMatchObject({ task: `${job}/0`, state: "ready" });
    expect(json["verdict"]).toContain("No worker");
  });

  test("say why they do not run, whatever the archive cannot tell", async () => {
    const job = await world.submit([1]);
    world.archive.task = async () => {
      throw new Error("the disk is full");
    };
    const { status, json } = await world.get(`/v1/jobs/${job}/tasks/0/why`);
    expect([status, json["attempts"]]).toEqual([200, []]);
    expect(json["verdict"]).toContain("No worker");
    expect(JSON.stringify(json["reasons"])).toContain("cannot be read: the disk is full.");
  });

  test("say what would let them run, as a command that can be pasted", async () => {
    const needs = { amounts: { cpu: 8_000, memory: 16_384_000 }, required: { rack: "it's b" } };
    const job = await world.submit([1], {}, { needs: { ...needs, preferred: {} } });
    const { json } = await world.get(`/v1/jobs/${job}/tasks/0/why`);
    expect(json).toMatchObject({
      line: { tasks: 0, text: "Nothing is ahead of it." },
      forecast: null,
      change: [
        {
          text: "Start another worker with at least 8 cpu, 16 GiB memory, label rack=it's b.",
          command: String.raw`skein worker --cpus 8 --memory 16GiB --label 'rack=it'\''s b'`,
        },
      ],
    });
  });

  test("wait for the whole backoff, and do not say that they were tried again before", async () => {
    const worker = await world.register();
    const job = await world.submit([1], {}, { retry: { attempts: 2, backoffMs: 3_600_000 } });
    await expect.poll(() => world.assigned(worker, job).length).toBe(1);
    await world.report(worker, job, [
      { task: 0, code: failing.code, value: Buffer.from(failing.text) },
    ]);
    expect((await world.get(`/v1/jobs/${job}/tasks/0/why`)).json).toMatchObject({
      forecast: { text: "It will be ready in 60 min." },
      attempts: [{ text: "Its code threw an error: no. Failure 1 of 2; it will be retried." }],
    });
  });

  test("say what became of their attempts, and why the worker was declared lost", async () => {
    const worker = await world.register("w1");
    const retry = { attempts: 3, backoffMs: 1, backoffMaxMs: 1 };
    const job = await world.submit([1], {}, { retry });
    await expect.poll(() => world.assigned(worker, job).length).toBe(1);
    await world.report(worker, job, [
      { task: 0, code: failing.code, value: Buffer.from(failing.text) },
    ]);
    await world.pass(retry.backoffMs);
    await expect.poll(() => world.assigned(worker, job).length).toBe(1);
    const reason = "its process exited (killed)";
    const how = {
      incarnation: "aaaaaaaaaaaaaaaa",
      reason,
      gone: false,
      silent: false,
      started: [],
    };
    await propose(world.master, { kind: "loseWorker", worker, ...how });
    const { json } = await world.get(`/v1/jobs/${job}/tasks/0/why`);
    expect(json["attempts"]).toEqual([
      {
        attempt: 1,
        worker: "w1",
        text: "Its code threw an error: no. Failure 1 of 3; it was retried.",
      },
      {
        attempt: 2,
        worker: "w1",
        text: "Its worker was lost: its process exited (killed). The attempt may have run, in part or in full.",
      },
    ]);
  });

  test("that end while they are looked at are shown with one state", async () => {
    const worker = await world.register();
    const job = await world.submit([1]);
    await expect.poll(() => world.assigned(worker, job).length).toBe(1);
    const { archive } = world;
    const read = archive.task.bind(archive);
    archive.task = async (...of) => {
      archive.task = read;
      await world.work(worker, job);
      return read(...of);
    };
    const { json } = await world.get(`/v1/jobs/${job}/tasks/0`);
    expect(json).toMatchObject({ state: "succeeded", result: 1, attempts: [{ attempt: 1 }] });
  });

  test("can be cancelled one by one", async () => {
    const job = await world.submit([1, 2]);
    const path = `/v1/jobs/${job}/tasks/1/cancel`;
    expect((await world.post(path)).json).toMatchObject({ task: 1, state: "cancelled" });
    expect((await world.post(path)).status).toBe(200);
    expect((await world.get(`/v1/jobs/${job}`)).json).toMatchObject({
      counts: { ready: 1, cancelled: 1 },
    });
    expect((await world.post(`/v1/jobs/${job}/tasks/2/cancel`)).status).toBe(404);
  });

  test("that were cancelled say why, if somebody did", async () => {
    const job = await world.submit([1, 2]);
    const path = `/v1/jobs/${job}/tasks`;
    await world.post(`${path}/0/cancel`);
    await world.post(`${path}/1/cancel`, { reason: "the shot is cut" });
    const said = async (task: number) => (await world.get(`${path}/${task}`)).json["error"];
    expect(await said(0)).toMatchObject({ message: "it was cancelled" });
    expect(await said(1)).toMatchObject({ message: "it was cancelled: the shot is cut" });
  });
});

describe("why", () => {
  const why = async (job: string) => (await world.get(`/v1/jobs/${job}/tasks/0/why`)).json;
  const timeout = "it exceeded its run timeout of 2 s";

  test.each([
    [
      0,
      'unusable "it is a stream"',
      "it returned a result that could not be stored: it is a stream",
    ],
    [endReasons.runTimeout.code, JSON.stringify({ message: timeout }), timeout],
  ])("describes the outcome %i with the value %s", async (code, value, text) => {
    const worker = await world.register();
    const job = await world.submit([1]);
    await running(world, job);
    await world.report(worker, job, [{ task: 0, code, value: Buffer.from(value) }]);
    expect(await why(job)).toMatchObject({ verdict: `It has finished: ${text}.` });
  });

  test("names the step whose error has failed the task", async () => {
    const worker = await world.register();
    const job = await world.submit([1]);
    await running(world, job);
    const value = Buffer.from(JSON.stringify({ message: "declined", endedBy: "charge" }));
    await world.report(worker, job, [{ task: 0, code: endReasons.error.code, value }]);
    expect((await why(job))["verdict"]).toMatch(/^It has finished in step "charge": .*declined/);
  });

  test.each([
    ["all", "job ID (echo), which has failed: skein why SHORT"],
    ["each", "task ID/0 (echo), which has failed: skein why SHORT/0"],
  ])("names the dependency that has failed, in mode %s", async (mode, text) => {
    await world.register();
    const [good, bad] = [await world.submit([1]), await world.submit([2])];
    const job = await world.submit(
      [3],
      {},
      { after: [good, bad].map((id) => ({ job: id, mode })) },
    );
    await succeed(world, good);
    await fail(world, bad);
    const cause = text.replace("ID", bad).replace("SHORT", bad.slice(0, 8));
    await expect
      .poll(async () => (await why(job))["verdict"])
      .toBe(`It has finished: a dependency did not succeed. It depends on ${cause}`);
  });

  test("gives no run time for an attempt that no worker has reported", async () => {
    await world.register();
    const job = await world.submit([1]);
    await running(world, job);
    await world.post(`/v1/jobs/${job}/tasks/0/cancel`);
    expect(await why(job)).toMatchObject({ attempts: [{ text: "It was cancelled." }] });
  });
});
