// What retries do with a step that has `once` and has begun. The tests play the worker w1.

import fc from "fast-check";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { manifestOf } from "../../../../core/apps/apps.fixture.ts";
import { stepsSchema } from "../../../../protocol/apps/step-views.ts";
import { endReasons, stepsLabel } from "../../../../protocol/model.ts";
import {
  outsideSteps,
  stepLabel,
  type StepAsk,
  type StepRecord,
} from "../../../../protocol/model/steps.ts";
import { bulkSchema } from "../../../../protocol/routes/bulk-view.ts";
import { jobSchema } from "../../../../protocol/views.ts";
import { propose } from "../../../deciding/loop/propose.ts";
import { ofUndos } from "../../../health/troubles/of-undos.ts";
import { expireByQueue } from "../../../storage/disk/queue-retention.ts";
import { ApiWorld } from "../../api-world.fixture.ts";
import { fail, running, succeed, viewOf, w1 } from "../flow-world.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
  const manifest = manifestOf(["campaign", "post", "ship"]);
  const tasks = manifest.tasks.map((task) => ({ ...task, undo: task.name === "ship" }));
  const labels = { [stepsLabel.name]: stepsLabel.value };
  await world.register("w1", { cpu: 64_000, memory: 1e9 }, { ...manifest, tasks }, labels);
});
afterEach(() => world[Symbol.asyncDispose]());

const code = { kind: "app" };
const call = { code: "c", after: 0 };
const start: StepAsk = { type: "started", name: "publish", value: "", call };
const withdrawal: StepAsk = { type: "withdrawn", name: "publish", value: "", call };
const value = (name: string): StepAsk => ({ type: "value", name, value: "1", call });
const thrown = (fields = {}): StepAsk => {
  const error = JSON.stringify({ name: "Error", message: "no", fields });
  return { type: "exhausted", name: "publish", value: error, call };
};
let requests = 0;

const submit = (task: string, inputs = [null], more = {}) =>
  world.submit(inputs, {}, { task, code, ...more });
const tryRetry = async (id: string, body = {}) =>
  (await world.post(`/v1/jobs/${id}/retry`, body)).json;
const retry = async (id: string, body = {}) => jobSchema.parse(await tryRetry(id, body));

async function retryInBulk(id: string, body = {}) {
  const { json } = await world.post("/v1/jobs:retry", { ids: [id], ...body });
  return bulkSchema.parse(json).items[0];
}

async function asAttempt(id: string, path: string, body: object, attempt = 1) {
  const { json, text, status } = await world.post(path, body, await running(world, id, 0, attempt));
  expect(status, text).toBeLessThan(300);
  return json;
}

const record = (id: string, ...add: StepAsk[]) =>
  asAttempt(id, "/v1/attempt/steps", { after: 0, request: ++requests, add, version: 2 });

async function recordsOf(id: string): Promise<string> {
  const records = await world.master.archive.steps((await viewOf(world, id)).number, 0, 0);
  return records.map(({ type, name }) => `${type} ${name}`).join(", ");
}

async function childOf(parent: string, task: string, how: string, attempt = 1): Promise<string> {
  const spec = { task, code, labels: how === "invoked" ? { [stepLabel]: "child" } : {} };
  const path = `/v1/jobs?step=${outsideSteps}`;
  return String((await asAttempt(parent, path, { spec, inputs: [null] }, attempt))["id"]);
}

/** Unlike `childOf`, it also records the call in the parent. */
async function invoke(parent: string, task: string, step: string): Promise<string> {
  const spec = { task, code, labels: { [stepLabel]: step } };
  const id = String((await asAttempt(parent, "/v1/jobs", { spec, inputs: [null] }))["id"]);
  await record(parent, { type: "child", name: step, value: id, call });
  return id;
}

async function failed(id: string, ...add: StepAsk[]): Promise<string> {
  if (add.length > 0) await record(id, ...add);
  await fail(world, id);
  return id;
}

async function undoOf(id: string): Promise<string> {
  const find = async () => (await viewOf(world, id)).undos?.items[0]?.job ?? "";
  await expect.poll(find).not.toBe("");
  return find();
}

async function undone(id: string, ...add: StepAsk[]): Promise<string> {
  await succeed(world, await undoOf(await failed(id, ...add)));
  return id;
}

async function failWith(id: string, error: object): Promise<void> {
  const end = { code: endReasons.error.code, value: Buffer.from(JSON.stringify(error)) };
  await world.report(w1, id, [{ task: 0, attempt: 1, ...end }]);
}

async function lose(about = "7"): Promise<void> {
  const words = { name: "BatchesLost", about, text: "", hint: null, since: 0 } as const;
  await propose(world.master, {
    kind: "setTrouble",
    trouble: { ...words, level: "bad" },
    until: null,
  });
}

const delaysOf = async (id: string) =>
  stepsSchema.parse((await world.get(`/v1/jobs/${id}/steps`)).json).delays;
const refusalOf = (text: string) => ({ ok: false, message: expect.stringContaining(text) });
const warningOf = (text: string) => ({
  warnings: expect.arrayContaining([expect.stringContaining(text)]),
});

describe("a job's own step", () => {
  test.each([
    ["unknown outcome", [start], "started publish"],
    ["unknown outcome", [start, thrown({ code: "outcome_unknown" })], "exhausted publish"],
    ["unknown outcome", [start, thrown(), withdrawal, start], "started publish"],
    ["recorded error", [start, thrown()], "started publish, exhausted publish"],
  ])("a plain retry replays its %s, and says so", async (what, records, kept) => {
    const id = await failed(await submit("post"), ...records);
    const why = (await world.get(`/v1/jobs/${id}/tasks/0/why`)).json;
    expect(why["verdict"]).toContain("If you have verified that the step had no effect");
    expect(why["retryFrom"]).toBeUndefined();
    const next = await retry(id);
    expect(next.warnings).toEqual([expect.stringContaining(`the ${what} of step "publish"`)]);
    expect(await recordsOf(next.id)).toContain(kept);
  });

  test.each([{ from: "publish" }, { fromStart: true }, { again: true }])(
    "a retry by id with %j repeats it, and names it, also in a dry run",
    async (body) => {
      const id = await failed(await submit("post"), start);
      const warning = warningOf('repeats steps that have `once`: "publish".');
      expect(await retry(id, { ...body, dryRun: true })).toMatchObject({ id, ...warning });
      expect((await viewOf(world, id)).retriedBy).toBeUndefined();
      const next = await retry(id, body);
      expect(next).toMatchObject(warning);
      expect(await recordsOf(next.id)).toBe("");
    },
  );

  test.each([
    ["keep", "started publish"],
    ["repeat", ""],
  ])("a retry from an earlier step asks about it, and can %s it", async (later, kept) => {
    const id = await failed(await submit("post"), value("draft"), start);
    expect(await tryRetry(id, { from: "draft" })).toMatchObject({ laterSteps: ["publish"] });
    expect(await recordsOf((await retry(id, { from: "draft", later })).id)).toBe(kept);
  });

  test.each([
    { fromStart: true },
    { fromStart: true, dryRun: true },
    { recover: true, restartUndone: true },
  ])("a bulk retry with %j is refused with a remedy", async (body) => {
    const id = await undone(await submit("ship"), start, value("publish"));
    const remedy = `"publish". If you have verified that they had no effect, use \`skein job retry ${id.slice(0, 8)} --from-start\``;
    expect(await retryInBulk(id, body)).toMatchObject(refusalOf(remedy));
    const other = await undone(await submit("ship"), value("draft"));
    expect(await retryInBulk(other, body)).toMatchObject({ ok: true });
  });

  test("a plain retry does not warn about it once its start is withdrawn", async () => {
    const id = await failed(await submit("post"), start, thrown(), withdrawal);
    expect((await retry(id)).warnings).toBeUndefined();
  });

  test("a job with several such tasks is told what starting over repeats", async () => {
    const id = await failed(await submit("post", [null, null]), value("debit"), start);
    await fail(world, id, 1);
    expect(await retry(id)).toMatchObject(warningOf("has succeeded in them, with new keys"));
  });

  test("a job that the acknowledgement of a loss did not list is retried only by id, with a warning", async () => {
    await record(await submit("post"), start);
    const [older, plain] = [
      await failed(await submit("post")),
      await failed(await submit("campaign")),
    ];
    const listed = await submit("post");
    await lose();
    await propose(world.master, { kind: "acknowledgeLoss", batch: 7 });
    for (const body of [{}, { dryRun: true }, { recover: true }, { fromStart: true }])
      expect(await retryInBulk(older, body)).toMatchObject(refusalOf("loss at batch 7"));
    expect((await viewOf(world, older)).retryWarning).toContain("loss at batch 7");
    const next = await retry(older);
    expect(next).toMatchObject(warningOf("loss at batch 7"));
    world.clock.pass(10);
    const later = [listed, next.id, await submit("post")];
    for (const id of later) await failed(id);
    for (const id of later) expect((await retry(id)).warnings).toBeUndefined();
    expect(await retryInBulk(plain)).toMatchObject(refusalOf("loss at batch 7"));
  });

  test("the status does not advise retrying an undo that may have succeeded in a lost span", async () => {
    const undo = await undoOf(await failed(await submit("ship")));
    await failed(undo, start, withdrawal);
    const advice = () => world.master.loop.peek((state) => ofUndos(state, state.time)[0]?.text);
    expect(advice()).not.toContain("loss");
    await lose();
    await propose(world.master, { kind: "acknowledgeLoss", batch: 7 });
    expect(advice()).toMatch(/loss at batch 7 .* check that first\. .*skein job retry/);
    expect(advice()).not.toContain("has not been reversed");
  });

  test("a restart names every child whose step it repeats", async () => {
    const parent = await submit("campaign");
    const children: string[] = [];
    for (const step of ["a", "b", "c"]) {
      const id = await invoke(parent, "post", step);
      await record(id, start, value("publish"));
      await succeed(world, id);
      children.push(id.slice(0, 8));
    }
    await fail(world, parent);
    const named = `"publish" of post (jobs ${children.join(", ")})`;
    expect(await retryInBulk(parent, { fromStart: true })).toMatchObject(refusalOf(named));
    expect(await retry(parent, { fromStart: true })).toMatchObject(warningOf(named));
  });

  test.each([true, false])(
    "a bulk restart does not repeat a child that was marked: %s",
    async (isMarked) => {
      await record(await submit("post"), start);
      const parent = await submit("campaign");
      const child = await childOf(parent, "post", "invoked");
      await record(parent, { type: "child", name: "child", value: child, call });
      if (isMarked) await world.post(`/v1/jobs/${child}/tasks/0/mark`, { state: "succeeded" });
      else await succeed(world, child);
      await fail(world, parent);
      const named = `any of job ${child.slice(0, 8)}, which was marked as succeeded`;
      const preview = await retryInBulk(parent, { fromStart: true, dryRun: true });
      expect(preview).toMatchObject(isMarked ? refusalOf(named) : { ok: true });
      const { warnings = [] } = await retry(parent, { fromStart: true });
      expect(warnings.join().includes(named)).toBe(isMarked);
    },
  );

  // A known fault.
  describe("a marked child whose task has never begun such a step", () => {
    let preview: unknown;
    beforeEach(async () => {
      const parent = await submit("campaign");
      const child = await childOf(parent, "post", "invoked");
      await record(parent, { type: "child", name: "child", value: child, call });
      await world.post(`/v1/jobs/${child}/tasks/0/mark`, { state: "succeeded" });
      await fail(world, parent);
      preview = await retryInBulk(parent, { fromStart: true, dryRun: true });
    });

    test("starts over with its parent", () => expect(preview).toMatchObject({ ok: true }));

    test.fails("is named before a restart repeats it", () => {
      expect(JSON.stringify(preview)).toContain("which was marked as succeeded");
    });
  });

  test("a later loss does not lift the refusal of a job that an earlier one did not list", async () => {
    await record(await submit("post"), start);
    const older = await failed(await submit("post"));
    await lose();
    await propose(world.master, { kind: "acknowledgeLoss", batch: 7 });
    await lose("9");
    expect(await retryInBulk(older)).toMatchObject(refusalOf("loss at batch 7"));
  });

  test("marking a parent names the children that continue, and says if a loss holds them back", async () => {
    const mark = async (id: string) =>
      (await world.post(`/v1/jobs/${id}/tasks/0/mark`, { state: "succeeded" })).json["warnings"];
    const parent = await submit("campaign");
    const child = await childOf(parent, "post", "invoked");
    const continues = `Its child ${child.slice(0, 8)} has not finished, and continues.`;
    expect(await mark(parent)).toEqual([continues]);
    await lose();
    expect(await mark(parent)).toEqual([
      continues,
      expect.stringContaining("Acknowledging the loss starts the children"),
    ]);
    expect(await mark(child)).toBeUndefined();
  });

  test("a loss lists a child with its ancestor, and the child's steps include the wait", async () => {
    const parent = await submit("campaign");
    const id = await childOf(parent, "post", "invoked");
    await lose();
    await record(id, { ...start, mayWait: true });
    expect((await world.get("/v1/losses/7")).json["items"]).toMatchObject([
      { id: parent },
      { id, partOf: { id: parent, task: "campaign", step: "child" } },
    ]);
    expect(await delaysOf(id)).toMatchObject([{ name: "publish", cause: "loss", ended: null }]);
    await propose(world.master, { kind: "acknowledgeLoss", batch: 7 });
    await expect.poll(() => delaysOf(id)).toMatchObject([{ ended: expect.any(String) }]);
  });

  test("its backoff is listed until its tries are dropped", async () => {
    const id = await submit("post");
    await record(id, start);
    await record(id, { type: "backoff", name: "publish", ms: 60_000, call }, withdrawal);
    expect(await delaysOf(id)).toMatchObject([{ name: "publish", cause: "backoff", ended: null }]);
    await record(id, { type: "dropped", name: "publish", value: "", call });
    expect(await delaysOf(id)).toMatchObject([{ ended: expect.any(String) }]);
  });

  test("its failed try is not counted against the task's attempts", async () => {
    const id = await submit("post", [null], { retry: { attempts: 2 } });
    await record(id, start, withdrawal);
    await failWith(id, { stepRetry: { step: "publish", tries: 1 }, message: "busy" });
    expect((await world.get(`/v1/jobs/${id}/tasks/0/why`)).text).toContain("busy. Failure 1; it");
  });

  test("a recovery skips a job that failed when it stopped the step, whatever the step threw", async () => {
    const id = await submit("post");
    await record(id, start, { ...thrown(), value: '{"message":"timed out"}' } as StepAsk);
    await failWith(id, {
      message: 'The step "publish" began.',
      fields: { code: "outcome_unknown" },
    });
    expect(await retryInBulk(id, { recover: true })).toMatchObject(refusalOf("to fail again"));
  });

  test("a retry from it that needs --later says that it would be repeated", async () => {
    const id = await failed(await submit("post"), start, value("publish"), value("mail"));
    const refusal = await tryRetry(id, { from: "publish", dryRun: true });
    expect(JSON.stringify(refusal)).toContain("would repeat steps that have `once`");
  });

  test("nothing suggests that an undone job start over without naming it", async () => {
    const id = await undone(await submit("ship"), start);
    const why = (await world.get(`/v1/jobs/${id}/tasks/0/why`)).json;
    expect(why["retry"]).toBe("none");
    expect((await viewOf(world, id)).retryWarning).toContain('steps that have `once`: "publish".');
    const other = await undone(await submit("ship"), value("draft"));
    expect((await viewOf(world, other)).retryWarning).toBeUndefined();
  });

  test("a recovery's dry run foresees the refusal while the undo is still owed", async () => {
    const body = { recover: true, restartUndone: true, dryRun: true };
    const id = await failed(await submit("ship"), start);
    const undos = [{ job: await undoOf(id) }];
    expect(await retryInBulk(id, body)).toMatchObject({ ...refusalOf('"publish"'), undos });
    const other = await failed(await submit("ship"), value("draft"));
    await undoOf(other);
    expect(await retryInBulk(other, body)).toMatchObject({ ok: true });
  });

  test("a job that may have several retries is refused another once one has begun it", async () => {
    const id = await submit("post", [null, null]);
    await succeed(world, id, 1);
    await failed((await retry(await failed(id))).id, start);
    expect((await tryRetry(id))["detail"]).toContain('"publish" of post');
  });

  test("the retry of a gang repeats only its other steps, and needs all its records", async () => {
    vi.spyOn(world.master.sessions, "remoteOf").mockReturnValue("127.0.0.1:1");
    vi.spyOn(world.master.sessions, "isConnected").mockReturnValue(true);
    const id = await submit("post", [null, null], { gang: true });
    await record(id, value("draft"), start, value("publish"));
    await succeed(world, id, 1);
    await world.report(w1, id, [{ code: endReasons.finalError.code }]);
    world.archive.lacks = [{ first: 1, last: 1_000_000 }];
    expect((await tryRetry(id))["detail"]).toContain("that are missing from the archive");
    world.archive.lacks = [];
    expect(await recordsOf((await retry(id)).id)).toBe("started publish, value publish");
  });

  test("an undo resumes past it in a bulk retry, even from the start", async () => {
    const undo = await failed(await undoOf(await failed(await submit("ship"))), start);
    const item = await retryInBulk(undo, { fromStart: true });
    expect(await recordsOf(item?.job ?? "")).toBe("started publish");
  });
});

describe.each(["invoked", "submitted"])("the step of a child that was %s", (how) => {
  /** A parent whose child has succeeded, and whose grandchild has published. */
  async function published(): Promise<{ parent: string; child: string }> {
    const parent = await submit("campaign");
    const child = await childOf(parent, "campaign", how);
    const post = await childOf(child, "post", how);
    await record(post, start, value("publish"));
    for (const id of [post, child]) await succeed(world, id);
    await failed(parent, value("child"));
    return { parent, child };
  }

  test("keeps a bulk retry from starting its ancestors over, also after a plain retry", async () => {
    const { parent } = await published();
    const refusal = refusalOf('"publish" of post');
    expect(await retryInBulk(parent, { fromStart: true })).toMatchObject(refusal);
    const next = await failed((await retryInBulk(parent))?.job ?? "");
    expect(await retryInBulk(next, { fromStart: true })).toMatchObject(refusal);
    expect(await retry(next, { fromStart: true })).toMatchObject(warningOf('"publish" of post'));
  });

  test("does so even if the child is no longer retained", async () => {
    const { parent, child } = await published();
    await world.call("DELETE", `/v1/jobs/${child}`);
    const refusal = refusalOf("no longer retained");
    expect(await retryInBulk(parent, { fromStart: true })).toMatchObject(refusal);
  });

  test("is named by the parent's plain retry if it has no outcome", async () => {
    const parent = await submit("campaign");
    await failed(await childOf(parent, "post", how), start);
    expect(await retry(await failed(parent))).toMatchObject(warningOf('"publish" of post'));
  });

  test("refuses an ancestor's plain retry if it was undone, until the child is retried by id", async () => {
    const parent = await submit("campaign");
    const between = await childOf(parent, "campaign", how);
    const child = await undone(await childOf(between, "ship", how), start);
    for (const id of [between, parent]) await failed(id);
    const remedy = `${child.slice(0, 8)} --from-start\`, and then retry its parent`;
    expect((await tryRetry(parent))["detail"]).toContain(remedy);
    await succeed(world, (await retry(child, { fromStart: true })).id);
    expect(await retry(parent)).toMatchObject({ retryOf: parent });
  });
});

test("a parent's next attempt gets the failure of an undone child that has begun such a step", async () => {
  const parent = await submit("campaign", [null], { retry: { attempts: 2, backoffMs: 0 } });
  const child = await undone(await childOf(parent, "ship", "submitted"), start);
  await fail(world, parent);
  expect(await childOf(parent, "ship", "submitted", 2)).toBe(child);
});

test("the list of steps shows a start, and an unknown outcome once its attempt has ended", async () => {
  const id = await submit("post");
  const stepOf = async (job: string) =>
    stepsSchema.parse((await world.get(`/v1/jobs/${job}/steps`)).json).items[0];
  await record(id, start);
  expect(await stepOf(id)).toMatchObject({ state: "waiting", started: expect.any(String) });
  expect(await stepOf(id)).not.toHaveProperty("outcomeUnknown");
  await fail(world, id);
  expect(await stepOf(id)).toMatchObject({ state: "abandoned", outcomeUnknown: true });
  const next = (await retry(id)).id;
  await record(next, thrown({ code: "outcome_unknown" }));
  expect(await stepOf(next)).toMatchObject({ state: "failed", outcomeUnknown: true });
});

describe("the claim of a step", () => {
  const ask = async (id: string, add: StepAsk[], { task = 0, request = ++requests } = {}) => {
    const body = { after: 0, request, add, version: 2 };
    return (await world.post("/v1/attempt/steps", body, await running(world, id, task))).json;
  };

  /** Starts the step, and returns "granted" or the id of the holder. */
  async function claim(id: string, options = {}, name = "publish") {
    const records = (await ask(id, [{ ...start, name }], options))["records"] as StepRecord[];
    const holder = records.findLast((one) => one.type === "started" && one.name === name)?.value;
    return holder === "" ? "granted" : holder;
  }

  const restartInBulk = async (id: string) =>
    (await retryInBulk(id, { fromStart: true }))?.job ?? "";

  async function twoRetries(body = {}): Promise<[string, string]> {
    const id = await submit("post", [null, null]);
    await succeed(world, id, 1);
    await failed(id);
    return [(await retry(id, body)).id, (await retry(id, body)).id];
  }

  test.each([{}, { fromStart: true }])(
    "goes to one of two retries with %j that ask at the same time, also if they resend",
    async (body) => {
      const [a, b] = await twoRetries(body);
      const both = () => Promise.all([a, b].map((id) => claim(id, { request: 1 })));
      const answers = await both();
      expect([
        ["granted", a],
        [b, "granted"],
      ]).toContainEqual(answers);
      expect(await both()).toEqual(answers);
    },
  );

  test("needs no lookup in a first run or its children", async () => {
    const child = await childOf(await submit("campaign"), "post", "invoked");
    const pass = await running(world, child);
    const reads = (["job", "jobs", "steps"] as const).map((read) => vi.spyOn(world.archive, read));
    const body = { after: 0, request: 1, add: [start], version: 2 };
    expect((await world.post("/v1/attempt/steps", body, pass)).status).toBe(200);
    for (const read of reads) expect(read).not.toHaveBeenCalled();
  });

  test("is refused if it was looked up in an earlier term", async () => {
    const id = await submit("post");
    await running(world, id);
    const attempt = { job: (await viewOf(world, id)).number, task: 0, attempt: 1 };
    const term = world.master.loop.peek((state) => state.term - 1);
    const asked = { ...attempt, request: 1, asks: [start], payloads: [], term };
    const sent = propose(world.master, { kind: "recordSteps", ...asked });
    await expect(sent).rejects.toMatchObject({ code: "stalled" });
  });

  test("is released by a withdrawal, and is not taken by a refusal", async () => {
    const [a, b] = await twoRetries();
    await claim(a);
    await record(a, withdrawal);
    expect([await claim(b), await claim(a)]).toEqual(["granted", b]);
    await record(b, withdrawal);
    expect(await claim(b)).toBe("granted");
  });

  test("belongs to one task of a map, however its retries number it", async () => {
    const id = await submit("post", [null, null, null]);
    await succeed(world, id, 0);
    for (const task of [1, 2]) await fail(world, id, task);
    const [a, b] = [(await retry(id)).id, (await retry(id)).id];
    await succeed(world, a, 0);
    await fail(world, a, 1);
    const last = await restartInBulk(a);
    expect(await claim(last)).toBe("granted");
    expect([await claim(b), await claim(b, { task: 1 })]).toEqual(["granted", last]);
  });

  test("is held by a success from before the step had `once`, and not by a failed try", async () => {
    const id = await failed(await submit("post"), value("mail"), thrown());
    const next = await restartInBulk(id);
    expect([await claim(next, {}, "mail"), await claim(next)]).toEqual([id, "granted"]);
  });

  async function expire(): Promise<number> {
    await world.call("PATCH", "/v1/queues/default", { body: '{"keepMs":3600000}' });
    return expireByQueue(world.master, world.clock.wall() + 7_200_000);
  }

  test("outlasts the retention of such a success, and of the runs in between", async () => {
    const id = await failed(await submit("post"), value("publish"));
    const resumed = await retry(await failed(await restartInBulk(id)));
    const last = await retry(await failed(resumed.id));
    expect(await expire()).toBe(0);
    expect(await claim(last.id)).toBe(id);
    await failed(last.id);
    expect(await expire()).toBe(4);
  });

  test("outlasts an expired child, even if no step has had `once` before", async () => {
    const parent = await submit("campaign");
    const child = await childOf(parent, "post", "invoked");
    await record(child, value("publish"));
    await succeed(world, child);
    const next = await restartInBulk(await failed(parent, value("child")));
    expect(await expire()).toBe(1);
    expect(await claim(await childOf(next, "post", "invoked"))).toBe(child);
  });

  test.each([{}, { fromStart: true }])(
    "retains no original of a retry by id with %j",
    async (body) => {
      await retry(await failed(await submit("post"), value("publish")), body);
      expect(await expire()).toBe(1);
    },
  );

  test("is released by --from only for the steps that it repeats", async () => {
    const [a, b] = await twoRetries();
    await record(a, start, { ...start, name: "mail" });
    await claim(b);
    const next = await retry(await failed(b), { from: "publish" });
    expect(next).toMatchObject(warningOf('repeats steps that have `once`: "publish".'));
    expect([await claim(next.id), await claim(next.id, {}, "mail")]).toEqual(["granted", a]);
  });

  test("stays released for later retries", async () => {
    const id = await failed(await submit("post"), start);
    world.clock.pass(5);
    const released = await failed((await retry(id, { from: "publish" })).id);
    expect(await claim(await restartInBulk(released))).toBe("granted");
  });

  test("outlasts a deleted holder that its original names", async () => {
    const [a, b] = await twoRetries();
    await claim(b);
    await succeed(world, b);
    await world.call("DELETE", `/v1/jobs/${b}`);
    expect(await claim(a)).toBe(b);
  });

  test("is refused if a gap in the archive may hide its holder, until a retry by id", async () => {
    await claim(await submit("post"));
    const id = await failed(await submit("post"));
    const next = (await retry(id)).id;
    world.archive.lacks = [{ first: world.archive.added, last: world.archive.added }];
    expect(await claim(next)).toBe(id);
    expect(await claim((await retry(await failed(next), { fromStart: true })).id)).toBe("granted");
  });

  test("of an undo is separate from that of its job, and a retry by id releases it", async () => {
    const id = await failed(await submit("ship"), start);
    const undo = (await retry(await failed(await undoOf(id)))).id;
    expect(await claim(undo)).toBe("granted");
    expect(await claim((await retry(await failed(undo), { fromStart: true })).id)).toBe("granted");
  });

  test("is separate for equal submits, which correspond in their order", async () => {
    const twoOf = async (parent: string): Promise<[string, string]> => [
      await childOf(parent, "post", "submitted"),
      await childOf(parent, "post", "submitted"),
    ];
    const parent = await submit("campaign");
    const [first, second] = await twoOf(parent);
    await failed(first);
    await failed(second, value("publish"));
    const again = await twoOf(await restartInBulk(await failed(parent)));
    expect([await claim(again[0]), await claim(again[1])]).toEqual(["granted", second]);
  });

  describe.each(["invoked", "submitted"])("in a child that was %s", (how) => {
    async function overlapping() {
      const parent = await submit("campaign");
      const child = await failed(await childOf(parent, "post", how));
      await failed(parent);
      return { manual: (await retry(child)).id, restarted: await restartInBulk(parent) };
    }

    test("is shared by its manual retry and the child that its parent creates again", async () => {
      const { manual, restarted } = await overlapping();
      const again = await childOf(restarted, "post", how);
      expect([await claim(manual), await claim(again)]).toEqual(["granted", manual]);
      expect(await claim(again, {}, "mail")).toBe("granted");
      expect(await claim(manual, {}, "mail")).toBe(again);
    });

    test("is foreseen by a later restart, and released for one child by a retry by id", async () => {
      const { manual, restarted } = await overlapping();
      await failed(manual, start);
      const refused = await retryInBulk(await failed(restarted), { fromStart: true, dryRun: true });
      expect(refused).toMatchObject(refusalOf('"publish" of post'));
      const next = await retry(restarted, { fromStart: true });
      expect(next).toMatchObject(warningOf('"publish" of post'));
      const last = await restartInBulk(await failed(next.id));
      expect(await claim(await childOf(last, "post", how))).toBe("granted");
    });
  });
});

describe("the evidence for an undo", () => {
  const evidenceOf = async (id: string) =>
    (await world.get("/v1/attempt/undo", await running(world, await undoOf(id)))).json["evidence"];

  test.each(["invoked", "submitted"])(
    "covers the earlier run of a child that was %s again",
    async (how) => {
      const parent = await submit("campaign");
      const child = await childOf(parent, "ship", how);
      await record(child, start, value("publish"));
      await succeed(world, child);
      const next = await retry(await failed(parent), { fromStart: true });
      const again = await failed(await childOf(next.id, "ship", how));
      expect(await evidenceOf(again)).toMatchObject({ steps: ["publish"] });
    },
  );

  test.each([0, 1])("of task %i covers only the same task of an earlier child", async (task) => {
    const body = { spec: { task: "ship", code, labels: { [stepLabel]: "all" } }, inputs: [1, 2] };
    const invokeAll = async (id: string) => String((await asAttempt(id, "/v1/jobs", body))["id"]);
    const parent = await submit("campaign");
    const child = await invokeAll(parent);
    await record(child, start, value("publish"));
    for (const each of [0, 1]) await succeed(world, child, each);
    const again = await invokeAll((await retry(await failed(parent), { fromStart: true })).id);
    await succeed(world, again, 1 - task);
    await fail(world, again, task);
    expect(await evidenceOf(again)).toMatchObject({ steps: task === 0 ? ["publish"] : [] });
  });
});

describe("in generated histories", () => {
  /** A retry waits until the worker has stopped the attempt. */
  async function cancel(id: string): Promise<void> {
    await running(world, id);
    await world.post(`/v1/jobs/${id}/cancel`, {});
    await world.report(w1, id, [{ task: 0, attempt: 1, code: endReasons.cancelled.code }]);
  }

  /** How a child ends, and whether its step may then have had its effect. */
  const fates = {
    succeeded: [false, (id) => succeed(world, id)],
    failed: [false, (id) => failed(id)],
    withdrawn: [false, (id) => failed(id, start, withdrawal)],
    cancelled: [false, cancel],
    published: [true, (id) => record(id, start, value("publish")).then(() => succeed(world, id))],
    interrupted: [true, (id) => failed(id, start)],
    marked: [true, (id) => world.post(`/v1/jobs/${id}/tasks/0/mark`, { state: "succeeded" })],
  } satisfies Record<string, [boolean, (id: string) => Promise<unknown>]>;
  const children = fc.record({
    fate: fc.constantFrom(...(Object.keys(fates) as (keyof typeof fates)[])),
    isInvoked: fc.boolean(),
    isNested: fc.boolean(),
  });
  const families = fc.record({
    all: fc.array(children, { minLength: 1, maxLength: 4 }),
    resumes: fc.nat(2),
  });

  // Otherwise the task is not known to use `once`, which is the known fault above.
  beforeEach(async () => void (await record(await submit("post"), start)));

  const addChild = (parent: string, task: string, step: string | undefined) =>
    step === undefined ? childOf(parent, task, "submitted") : invoke(parent, task, step);

  test.for(fc.sample(families, 30))(
    "a restart names exactly the children that it would repeat: %j",
    async ({ all, resumes }) => {
      let parent = await submit("campaign");
      const effects = new Map<string, boolean>();
      for (const [i, { fate, isInvoked, isNested }] of all.entries()) {
        const step = isInvoked ? `call ${i}` : undefined;
        const above = isNested ? await addChild(parent, "campaign", step) : parent;
        const child = await addChild(above, "post", step);
        const [hasEffect, end] = fates[fate];
        await end(child);
        effects.set(child.slice(0, 8), hasEffect);
        if (isNested) await succeed(world, above);
      }
      await failed(parent);
      for (let i = 0; i < resumes; i++) parent = await failed((await retry(parent)).id);
      const repeated = [...effects].filter(([, hasEffect]) => hasEffect).map(([id]) => id);
      const namedIn = (text = "") => [...effects.keys()].filter((id) => text.includes(id));
      const preview = await retryInBulk(parent, { fromStart: true, dryRun: true });
      expect([preview?.ok, namedIn(preview?.message)]).toEqual([repeated.length === 0, repeated]);
      const { warnings = [] } = await retry(parent, { fromStart: true });
      expect(namedIn(warnings.filter((one) => one.includes("`once`")).join())).toEqual(repeated);
    },
  );

  const moves = fc.constantFrom("submit", "fail", "lose", "acknowledge");

  test.for(fc.sample(fc.array(moves, { minLength: 8, maxLength: 14 }), 20).map((all) => ({ all })))(
    "a bulk retry refuses exactly the jobs that an acknowledgement did not list: %j",
    async ({ all }) => {
      const [unfinished, ended, unlisted] = [[] as string[], [] as string[], new Set<string>()];
      /** By batch, the jobs that existed at each loss that awaits its acknowledgement. */
      const losses = new Map<number, string[]>();
      for (const [i, move] of all.entries()) {
        world.clock.pass(10);
        if (move === "submit") unfinished.push(await submit("post"));
        if (move === "fail") ended.push(await failed(unfinished.shift() ?? (await submit("post"))));
        if (move === "lose") {
          await lose(String(i + 1));
          losses.set(i + 1, [...unfinished, ...ended]);
        }
        for (const [batch, exposed] of move === "acknowledge" ? [...losses].slice(0, 1) : []) {
          await propose(world.master, { kind: "acknowledgeLoss", batch });
          losses.delete(batch);
          for (const id of exposed) if (ended.includes(id)) unlisted.add(id);
        }
      }
      for (const id of ended)
        expect((await retryInBulk(id, { dryRun: true }))?.ok, id).toBe(!unlisted.has(id));
    },
  );
});
