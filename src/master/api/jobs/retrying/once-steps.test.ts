// What retries do with a step that has `once` and has begun. The tests play the worker w1.

import * as fc from "fast-check";
import { describe, expect, test, vi } from "vitest";
import { stepsSchema } from "../../../../protocol/apps/step-views.ts";
import { endReasons } from "../../../../protocol/model.ts";
import { unknownGap } from "../../../../protocol/model/step-evidence.ts";
import type { StepAsk } from "../../../../protocol/model/steps.ts";
import { propose } from "../../../deciding/loop/propose.ts";
import { checkUndos } from "../../../health/alerts/check-undos.ts";
import { fail, running, succeed, viewOf, w1 } from "../flow-world.fixture.ts";
import {
  call,
  cancel,
  childOf,
  failed,
  failWith,
  invoke,
  record,
  recordsOf,
  refusalOf,
  retry,
  retryInBulk,
  riskOf,
  start,
  submit,
  thrown,
  tryRetry,
  undone,
  undoOf,
  useWorld,
  value,
  warningOf,
  withdrawal,
  world,
} from "./retry-world.fixture.ts";

useWorld();

async function lose(about = "7"): Promise<void> {
  const words = { name: "BatchesLost", about, text: "", hint: null, since: 0 } as const;
  await propose(world.master, {
    kind: "setAlert",
    alert: { ...words, level: "bad" },
    until: null,
  });
}

const delaysOf = async (id: string) =>
  stepsSchema.parse((await world.get(`/v1/jobs/${id}/steps`)).json).delays;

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
    "a retry by id with %j repeats it only with force, and names it, also in a dry run",
    async (body) => {
      const id = await failed(await submit("post"), start);
      const named = 'repeats steps that have `once`: "publish".';
      const hint = expect.stringMatching(
        /`skein job retry \w{8} --(from publish|from-start|again) --force`/,
      );
      for (const dryRun of [true, false])
        expect(await tryRetry(id, { ...body, dryRun })).toMatchObject({ ...riskOf(named), hint });
      const forced = { ...body, force: true };
      expect(await retry(id, { ...forced, dryRun: true })).toMatchObject({
        id,
        ...warningOf(named),
      });
      expect((await viewOf(world, id)).retriedBy).toBeUndefined();
      const next = await retry(id, forced);
      expect(next).toMatchObject(warningOf(named));
      expect(await recordsOf(next.id)).toBe("");
    },
  );

  test.each([
    ["keep", "started publish"],
    ["repeat", ""],
  ])("a retry from an earlier step asks about it, and can %s it", async (later, kept) => {
    const id = await failed(await submit("post"), value("draft"), start);
    expect(await tryRetry(id, { from: "draft" })).toMatchObject({ laterSteps: ["publish"] });
    const dryRun = await tryRetry(id, { from: "draft", later, dryRun: true });
    expect(dryRun["needsForce"]).toBe(kept ? undefined : true);
    expect(await recordsOf((await retry(id, { from: "draft", later, force: true })).id)).toBe(kept);
  });

  test.each([
    { fromStart: true },
    { fromStart: true, dryRun: true },
    { recover: true, restartUndone: true },
  ])("a bulk retry with %j is refused with a remedy", async (body) => {
    const id = await undone(await submit("ship"), start, value("publish"));
    const hint = expect.stringContaining(
      `\`skein job retry ${id.slice(0, 8)} --from-start --force\``,
    );
    expect(await retryInBulk(id, body)).toMatchObject({ ...refusalOf('"publish"'), hint });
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

  test("a job that the acknowledgement of lost commits did not list is retried only with force", async () => {
    await record(await submit("post"), start);
    const [older, plain] = [
      await failed(await submit("post")),
      await failed(await submit("campaign")),
    ];
    const listed = await submit("post");
    await lose();
    await propose(world.master, { kind: "acknowledgeLoss", batch: 7 });
    for (const body of [{}, { dryRun: true }, { recover: true }, { fromStart: true }])
      expect(await retryInBulk(older, body)).toMatchObject(refusalOf("lost commits at batch 7"));
    expect((await viewOf(world, older)).retryWarning).toContain("lost commits at batch 7");
    expect(await tryRetry(older)).toMatchObject(riskOf("lost commits at batch 7"));
    const next = await retry(older, { force: true });
    expect(next).toMatchObject(warningOf("lost commits at batch 7"));
    world.clock.pass(10);
    const later = [listed, next.id, await submit("post")];
    for (const id of later) await failed(id);
    for (const id of later) expect((await retry(id)).warnings).toBeUndefined();
    expect(await retryInBulk(plain)).toMatchObject(refusalOf("lost commits at batch 7"));
  });

  test("the status does not advise retrying an undo that may have succeeded in a lost span", async () => {
    const undo = await undoOf(await failed(await submit("ship")));
    await failed(undo, start, withdrawal);
    const advice = () => world.master.loop.peek((state) => checkUndos(state, state.time)[0]?.text);
    expect(advice()).not.toContain("loss");
    await lose();
    await propose(world.master, { kind: "acknowledgeLoss", batch: 7 });
    expect(advice()).toMatch(/lost commits at batch 7 .* check that first\. .*skein job retry/);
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
    expect(await tryRetry(parent, { fromStart: true })).toMatchObject(riskOf(named));
  });

  test("a later loss does not lift the refusal of a job that an earlier one did not list", async () => {
    await record(await submit("post"), start);
    const older = await failed(await submit("post"));
    await lose();
    await propose(world.master, { kind: "acknowledgeLoss", batch: 7 });
    await lose("9");
    expect(await retryInBulk(older)).toMatchObject(refusalOf("lost commits at batch 7"));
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
      expect.stringContaining("Acknowledging the lost commits starts the children"),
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
    await failWith(id, { message: "stopped" });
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

  test("a recovery has a remedy only for the undone jobs that it would refuse to restart", async () => {
    const hintOf = async (id: string) =>
      (await retryInBulk(id, { recover: true, dryRun: true }))?.hint;
    expect(await hintOf(await undone(await submit("ship"), start))).toContain("--force");
    expect(await hintOf(await undone(await submit("ship"), value("draft")))).toBeUndefined();
    const parent = await submit("ship");
    const child = await childOf(parent, "post", "invoked");
    await record(child, start, value("publish"));
    await succeed(world, child);
    expect(await hintOf(await undone(parent, value("draft")))).toContain("--force");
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

  test("the retry of a gang repeats only its other steps, and needs all its records", async () => {
    vi.spyOn(world.master.sessions, "remoteOf").mockReturnValue("127.0.0.1:1");
    vi.spyOn(world.master.sessions, "isConnected").mockReturnValue(true);
    const id = await submit("post", [null, null], { gang: true });
    await record(id, value("draft"), start, value("publish"));
    await succeed(world, id, 1);
    await world.report(w1, id, [{ code: endReasons.finalError.code }]);
    world.archive.lacks = [{ first: 1, last: 1_000_000 }];
    expect((await tryRetry(id))["detail"]).toContain("may be missing from the archive");
    world.archive.lacks = [];
    expect(await recordsOf((await retry(id)).id)).toBe("started publish, value publish");
  });

  test("an undo resumes past it in a bulk retry, even from the start", async () => {
    const undo = await undoOf(await failed(await submit("ship")));
    await record(undo, start, { ...thrown(), name: "notify" });
    await failWith(undo, { message: "no", endedBy: "notify" });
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

  test("keeps its ancestors from starting over without force, also after a plain retry", async () => {
    const { parent } = await published();
    const refusal = riskOf('"publish" of post');
    expect(await tryRetry(parent, { fromStart: true })).toMatchObject(refusal);
    const next = await failed((await retryInBulk(parent))?.job ?? "");
    expect(await tryRetry(next, { fromStart: true })).toMatchObject(refusal);
  });

  test("does so even if the child is no longer retained", async () => {
    const { parent, child } = await published();
    await world.call("DELETE", `/v1/jobs/${child}`);
    expect(await tryRetry(parent, { fromStart: true })).toMatchObject(riskOf("no longer retained"));
  });

  test("does so even if the run that created the child is no longer retained", async () => {
    const { parent } = await published();
    const next = await failed((await retry(parent)).id);
    await propose(world.master, { kind: "expireJobs", jobs: [await viewOf(world, parent)] });
    await expect.poll(() => world.master.archive.job(parent)).toEqual([]);
    expect(await tryRetry(next, { fromStart: true })).toMatchObject(riskOf("no longer retained"));
  });

  test("is named by the parent's plain retry if it has no outcome", async () => {
    const parent = await submit("campaign");
    await failed(await childOf(parent, "post", how), start);
    expect(await retry(await failed(parent))).toMatchObject(
      warningOf('step "publish", which has `once`'),
    );
  });

  test("refuses an ancestor's plain retry if it was undone, until the child is retried by id", async () => {
    const parent = await submit("campaign");
    const between = await childOf(parent, "campaign", how);
    const child = await undone(await childOf(between, "ship", how), start);
    for (const id of [between, parent]) await failed(id);
    const remedy = `${child.slice(0, 8)} --from-start --force\`, and then retry its parent`;
    expect((await tryRetry(parent, { force: true }))["hint"]).toContain(remedy);
    await succeed(world, (await retry(child, { fromStart: true, force: true })).id);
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

describe("the evidence for an undo", () => {
  const evidenceOf = async (id: string) =>
    (await world.get("/v1/attempt/undo", await running(world, await undoOf(id)))).json["evidence"];

  test.each(["invoked", "submitted"])(
    "has a gap in a child that a forced restart has %s again",
    async (how) => {
      const parent = await submit("campaign");
      const child = await childOf(parent, "ship", how);
      await record(child, start, value("publish"));
      await succeed(world, child);
      const next = await retry(await failed(parent), { fromStart: true, force: true });
      const again = await failed(await childOf(next.id, "ship", how));
      expect(await evidenceOf(again)).toMatchObject({ gaps: [unknownGap] });
    },
  );

  test("covers the run that a forced retry of the job itself has repeated", async () => {
    const id = await submit("ship");
    await record(id, start, value("publish"));
    await succeed(world, id);
    const next = await failed((await retry(id, { again: true, force: true })).id);
    expect(await evidenceOf(next)).toMatchObject({ steps: ["publish"] });
  });
});

describe("in generated histories", async () => {
  /** How a child ends, and whether it must not run again. */
  const fates = {
    succeeded: [false, (id) => succeed(world, id)],
    failed: [false, (id) => failed(id)],
    withdrawn: [false, (id) => failed(id, start, withdrawal)],
    cancelled: [true, cancel],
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

  const addChild = (parent: string, task: string, step: string | undefined) =>
    step === undefined ? childOf(parent, task, "submitted") : invoke(parent, task, step);

  test.for(await fc.sample(families, 30))(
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
      const { needsForce = false, detail = "" } = await tryRetry(parent, { fromStart: true });
      expect([needsForce, namedIn(String(detail))]).toEqual([repeated.length > 0, repeated]);
    },
  );

  const moves = fc.constantFrom("submit", "fail", "lose", "acknowledge");

  test.for(
    (await fc.sample(fc.array(moves, { minLength: 8, maxLength: 14 }), 20)).map((all) => ({ all })),
  )("a bulk retry refuses exactly the jobs that a loss has not listed: %j", async ({ all }) => {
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
    for (const id of [...losses.values()].flat()) unlisted.add(id);
    for (const id of ended)
      expect((await retryInBulk(id, { dryRun: true }))?.ok, id).toBe(!unlisted.has(id));
  });
});

test("the refusal of a child names the once steps that its parent's restart has begun", async () => {
  const parent = await submit("campaign");
  const child = await failed(await invoke(parent, "post", "announce"));
  const restart = (await retry(await failed(parent), { fromStart: true })).id;
  const twin = await invoke(restart, "post", "announce");
  await record(twin, start, value("publish"));
  for (const id of [twin, restart]) await succeed(world, id);
  const named = `\`once\`: "publish" of post (job ${twin.slice(0, 8)})`;
  expect(await tryRetry(child)).toMatchObject(riskOf(named));
});
