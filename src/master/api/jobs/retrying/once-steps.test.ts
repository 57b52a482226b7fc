// What retries do with a step that has `once` and has begun. The tests play the worker w1.

import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { manifestOf } from "../../../../core/apps/apps.fixture.ts";
import { stepsSchema } from "../../../../protocol/apps/step-views.ts";
import { endReasons, stepsLabel } from "../../../../protocol/model.ts";
import { outsideSteps, stepLabel, type StepAsk } from "../../../../protocol/model/steps.ts";
import { bulkSchema } from "../../../../protocol/routes/bulk-view.ts";
import { jobSchema } from "../../../../protocol/views.ts";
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

const refusalOf = (text: string) => ({ ok: false, message: expect.stringContaining(text) });
const warningOf = (text: string) => ({
  warnings: expect.arrayContaining([expect.stringContaining(text)]),
});

describe("a job's own step", () => {
  test.each([
    ["unknown outcome", [start], "started publish"],
    ["unknown outcome", [start, thrown({ code: "outcome_unknown" })], "exhausted publish"],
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
    const remedy = `"publish". To run them again, use \`skein job retry ${id.slice(0, 8)} --from-start\``;
    expect(await retryInBulk(id, body)).toMatchObject(refusalOf(remedy));
    const other = await undone(await submit("ship"), value("draft"));
    expect(await retryInBulk(other, body)).toMatchObject({ ok: true });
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

test("a worker that is too old cannot read the records", async () => {
  const id = await submit("post");
  await record(id, start);
  world.master.loop.peek(({ workers }) =>
    Object.assign(workers.get(w1)?.info ?? {}, { protocol: 6 }),
  );
  const { json } = await world.post("/v1/attempt/steps", { after: 0 }, await running(world, id));
  expect(json["detail"]).toContain("worker w1 is too old");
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
