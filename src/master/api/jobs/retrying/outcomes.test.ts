// The outcomes that a retry leaves alone: a user's cancel or mark, and an error that the code has handled.

import { describe, expect, test } from "vitest";
import { manifestOf } from "../../../../core/apps/apps.fixture.ts";
import { endReasons } from "../../../../protocol/model.ts";
import { outsideSteps, stepLabel, type StepAsk } from "../../../../protocol/model/steps.ts";
import { fail, running, succeed, viewOf, w1 } from "../flow-world.fixture.ts";
import {
  asAttempt,
  call,
  cancel,
  childOf,
  code,
  failed,
  failWith,
  invoke,
  record,
  recordsOf,
  refusalOf,
  retry,
  retryInBulk,
  riskOf,
  submit,
  tryRetry,
  undone,
  useWorld,
  warningOf,
  world,
} from "./retry-world.fixture.ts";

useWorld();

async function mark(id: string, state: string): Promise<string> {
  await running(world, id);
  await world.post(`/v1/jobs/${id}/tasks/0/mark`, { state });
  await world.report(w1, id, [{ task: 0, attempt: 1, code: endReasons.cancelled.code }]);
  return id;
}

const decisions: Record<string, (id: string) => Promise<string>> = {
  cancelled: cancel,
  "marked as failed": (id) => mark(id, "failed"),
  "cancelled after it had failed": async (id) => {
    await world.post(`/v1/jobs/${await failed(id)}/cancel`, {});
    return id;
  },
};

describe.each(Object.entries(decisions))("a job that was %s", (decision, decide) => {
  test("is retried only with force", async () => {
    const id = await decide(await submit("post"));
    const hint = expect.stringContaining(`\`skein job retry ${id.slice(0, 8)} --force\``);
    expect(await tryRetry(id)).toMatchObject({ ...riskOf(`was ${decision}.`), hint });
    expect(await retryInBulk(id)).toMatchObject({ ok: false });
    expect(await viewOf(world, id)).toMatchObject({ retryNeedsForce: true });
    expect(await retry(id, { force: true })).toMatchObject(warningOf(`was ${decision}.`));
  });

  test("fails the invoke again, even two levels below a forced retry", async () => {
    const top = await submit("campaign");
    const parent = await invoke(top, "campaign", "child");
    const child = await decide(await invoke(parent, "post", "child"));
    for (const id of [parent, top]) await failWith(id, { message: "no", endedBy: "child" });
    expect(await retryInBulk(top)).toMatchObject(refusalOf(`${child.slice(0, 8)} --force`));
    const again = await childOf((await retry(top, { force: true })).id, "campaign", "invoked");
    const body = { spec: { task: "post", code, labels: { [stepLabel]: "child" } }, inputs: [null] };
    const { json } = await world.post("/v1/jobs", body, await running(world, again));
    expect(json).toMatchObject({ code: "task_failed", detail: `Job ${child} was ${decision}.` });
  });

  test("keeps a parent that has submitted it out of a bulk retry, even after a deploy", async () => {
    const parent = await submit("campaign");
    await record(parent, { type: "value", name: "hold", value: "1", call });
    await decide(await childOf(parent, "post", "submitted"));
    await failWith(parent, { message: "no" });
    await world.pass(10);
    await world.register("w2", {}, manifestOf(["campaign", "post"], "v2"));
    expect(await retryInBulk(parent)).toMatchObject(refusalOf("to fail again"));
  });

  test("keeps a parent out of a bulk retry if a manual retry had completed a sibling before that parent began", async () => {
    const first = await submit("campaign");
    const sibling = await failed(await childOf(first, "post", "submitted"));
    await failWith(first, { message: "no" });
    await succeed(world, (await retry(sibling)).id);
    await world.pass(10);
    const parent = (await retry(first)).id;
    await childOf(parent, "post", "submitted");
    await decide(await childOf(parent, "post", "submitted"));
    await failWith(parent, { message: "no" });
    expect(await retryInBulk(parent)).toMatchObject(refusalOf("to fail again"));
  });

  test("lets a bulk retry take a parent that may have failed with a sibling that was completed since", async () => {
    const parent = await submit("campaign");
    const sibling = await failed(await childOf(parent, "post", "submitted"));
    await decide(await childOf(parent, "campaign", "submitted"));
    await failWith(parent, { message: "no" });
    await succeed(world, (await retry(sibling)).id);
    expect(await retryInBulk(parent)).toMatchObject({ ok: true });
  });

  test("keeps a parent out of a bulk retry if the step that has submitted it has ended that parent", async () => {
    const parent = await submit("campaign");
    const body = { spec: { task: "post", code }, inputs: [null] };
    await decide(String((await asAttempt(parent, "/v1/jobs?step=gifts", body))["id"]));
    await record(parent, made("exhausted", "gifts", ""));
    await failWith(parent, { message: "no", endedBy: "gifts" });
    expect(await retryInBulk(parent)).toMatchObject(refusalOf("to fail again"));
  });

  test("is not run again by its parent's next attempt", async () => {
    const parent = await submit("campaign", [null], { retry: { attempts: 2, backoffMs: 0 } });
    const child = await decide(await childOf(parent, "post", "submitted"));
    await fail(world, parent);
    expect(await childOf(parent, "post", "submitted", 2)).toBe(child);
  });

  test("is reused by its parent's retry once it has been forced", async () => {
    const parent = await submit("campaign");
    const child = await decide(await invoke(parent, "post", "child"));
    await failed(parent);
    const manual = (await retry(child, { force: true })).id;
    await succeed(world, manual);
    const again = await childOf((await retryInBulk(parent))?.job ?? "", "post", "invoked");
    expect(await viewOf(world, again)).toMatchObject({ retryOf: manual, state: "succeeded" });
  });
});

test.each(
  Object.entries({ ...decisions, "marked as succeeded": (id: string) => mark(id, "succeeded") }),
)("a child that was %s is named before a restart repeats it", async (decision, decide) => {
  const parent = await submit("ship");
  const child = await decide(await invoke(parent, "post", "child"));
  await undone(parent);
  const named = `job ${child.slice(0, 8)}, which was ${decision}`;
  expect(await retryInBulk(parent, { restartUndone: true })).toMatchObject(refusalOf(named));
  expect(await tryRetry(parent, { fromStart: true })).toMatchObject(riskOf(named));
});

test("a child that its parent has cancelled is continued by the parent's next attempt", async () => {
  const parent = await submit("campaign", [null], { retry: { attempts: 2, backoffMs: 0 } });
  const child = await childOf(parent, "post", "submitted");
  await running(world, child);
  await asAttempt(parent, `/v1/jobs/${child}/cancel`, {});
  await world.report(w1, child, [{ task: 0, attempt: 1, code: endReasons.cancelled.code }]);
  await fail(world, parent);
  const again = await childOf(parent, "post", "submitted", 2);
  expect(await viewOf(world, again)).toMatchObject({ retryOf: child });
});

test("a job with several tasks has only one retry, whatever a second request asks for", async () => {
  const id = await submit("post", [null, null]);
  await succeed(world, id, 1);
  const first = await retry(await failed(id));
  expect((await retry(id, { fromStart: true, force: true })).id).toBe(first.id);
});

const json = '{"name":"Error","message":"503"}';
const made = (type: "value" | "exhausted" | "began", name: string, cause: string): StepAsk => {
  const value = { value: "1", exhausted: json, began: "" }[type];
  return { type, name, value, call: { ...call, cause, isConcurrent: true } };
};
const handled = (name: string): StepAsk => ({ type: "error", name, value: json, call });

describe("the retry of a failed child", () => {
  test("needs force while its parent runs, and not once that has failed with it", async () => {
    const parent = await submit("campaign");
    const child = await failed(await invoke(parent, "post", "card"));
    expect(await tryRetry(child)).toMatchObject(riskOf("has not finished"));
    await failed(parent);
    expect((await retry(child)).warnings).toBeUndefined();
  });

  test.each([succeed, fail])("needs force if its parent has handled the failure", async (end) => {
    const parent = await submit("campaign");
    const child = await failed(await invoke(parent, "post", "card"));
    await record(parent, handled("card"), made("value", "debit", "card"));
    await end(world, parent);
    expect(await tryRetry(child)).toMatchObject(riskOf("has continued without it"));
  });

  test.each([
    ["invoked", "parent"],
    ["invoked", "child"],
    ["submitted", "parent"],
    ["submitted", "child"],
  ])(
    "cannot be forced to run beside a restart of its parent (%s, %s first)",
    async (how, which) => {
      const parent = await submit("campaign");
      const child = await failed(await childOf(parent, "post", how));
      await failed(parent);
      const [first, second] = which === "parent" ? [parent, child] : [child, parent];
      const rival = await retry(first, { fromStart: true, force: true });
      expect(await tryRetry(second, { fromStart: true, force: true })).toMatchObject({
        code: "conflict",
        detail: expect.stringContaining(rival.id),
      });
    },
  );
});

describe("after a handled error", () => {
  const refunded = [
    made("exhausted", "flight", ""),
    handled("flight"),
    made("value", "refund", "flight"),
  ];
  const mail = made("exhausted", "mail", "refund");

  async function trip(endedBy: string | undefined, records: StepAsk[], more = {}): Promise<string> {
    const id = await submit("post", [null], more);
    await record(id, ...refunded, ...records);
    await failWith(id, { message: "503", endedBy });
    return id;
  }

  test.each(["mail", undefined])(
    "a retry finishes the compensation, and replays the error of a failed sibling (ended by %s)",
    async (endedBy) => {
      const next = await retryInBulk(await trip(endedBy, [mail, made("exhausted", "hotel", "")]));
      expect(await recordsOf(next?.job ?? "")).toBe(
        "exhausted flight, error flight, value refund, exhausted hotel, error hotel",
      );
    },
  );

  test("it also replays the failure of an invoked sibling", async () => {
    const id = await submit("campaign");
    const hotel = await childOf(id, "post", "invoked");
    const facts = { ...call, cause: "", isConcurrent: true } as const;
    await record(
      id,
      { type: "child", name: "child", value: hotel, call: facts },
      ...refunded,
      mail,
    );
    await failed(hotel);
    await failWith(id, { message: "503", endedBy: "mail" });
    expect(await tryRetry(hotel)).toMatchObject(riskOf("has continued without it"));
    expect(await recordsOf((await retry(id)).id)).toContain("error child");
  });

  test.each([
    ["is unfinished", "mail", [made("began", "hotel", ""), mail]],
    ["has a value that came too late", "mail", [mail, made("value", "hotel", "")]],
    ["is unfinished when the error is rethrown", "flight", [made("began", "hotel", "")]],
    [
      "has failed before an error of the function's own",
      undefined,
      [made("exhausted", "hotel", "")],
    ],
  ])("a retry needs force if a sibling %s", async (_, endedBy, records) => {
    const id = await trip(endedBy, records);
    expect(await tryRetry(id)).toMatchObject(riskOf('the error of "flight": "hotel".'));
    expect(await retryInBulk(id)).toMatchObject(refusalOf('"hotel"'));
  });

  test.each(["mail", "flight", undefined])(
    "a retry needs force for a branch that a limiter has begun beside the compensation (ended by %s)",
    async (endedBy) => {
      const branch = [made("value", "quote", "flight"), made("exhausted", "hotel", "quote")];
      const id = await trip(endedBy, endedBy === "mail" ? [...branch, mail] : branch);
      expect(await tryRetry(id)).toMatchObject(riskOf('the error of "flight": "hotel".'));
      expect(await retryInBulk(id)).toMatchObject(refusalOf('"hotel"'));
    },
  );

  test("a retry runs all failed calls that the function has made since", async () => {
    const next = await retry(await trip("mail", [mail, made("exhausted", "sms", "refund")]));
    expect(await recordsOf(next.id)).toBe("exhausted flight, error flight, value refund");
  });

  test("a retry runs a failed sibling if the function has made no call because of the error", async () => {
    const id = await submit("post");
    await record(id, made("exhausted", "log", ""), handled("log"), made("value", "a", ""));
    await record(id, made("exhausted", "b", "a"), made("exhausted", "c", ""));
    await failWith(id, { message: "503", endedBy: "b" });
    expect(await recordsOf((await retry(id)).id)).toBe("exhausted log, error log, value a");
  });

  test("the retry of a held task needs force to run a sibling", async () => {
    const id = await trip("mail", [mail, made("exhausted", "hotel", "")], { onFailure: "ask" });
    const retryTask = async (body: object) =>
      (await world.post(`/v1/jobs/${id}/tasks/0/retry`, body)).json;
    expect(await tryRetry(id)).toMatchObject(riskOf('"hotel"'));
    expect(await retryTask({})).toMatchObject({ hint: expect.stringContaining("/0 --force") });
    expect(await retryTask({ force: true })).toMatchObject({ job: id });
  });

  test.each([
    ["that error", "flight", false],
    ["an error of its own", undefined, false],
    ["an error of unrecorded work", outsideSteps, true],
  ])("a bulk retry takes a job that has failed with %s: %s, %s", async (_, endedBy, ok) => {
    const id = await trip(endedBy, []);
    expect(await retryInBulk(id, { dryRun: true })).toMatchObject(
      ok ? { ok } : refusalOf("to fail again"),
    );
    expect(await retry(id)).toMatchObject({ retryOf: id });
  });

  test("a bulk retry takes a job with an error of its own only if a deploy has followed that error", async () => {
    const deploy = (version: string) => world.register(version, {}, manifestOf(["post"], version));
    const id = await submit("post");
    await record(id, ...refunded);
    await deploy("v2");
    await failWith(id, { message: "declined" });
    expect(await retryInBulk(id, { dryRun: true })).toMatchObject(refusalOf("to fail again"));
    await world.pass(10);
    await deploy("v3");
    expect(await retryInBulk(id, { dryRun: true })).toMatchObject({ ok: true });
  });
});
