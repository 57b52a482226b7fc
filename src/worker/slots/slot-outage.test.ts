// Real slots whose leader cannot record their steps for a while.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { systemClock } from "../../lib/clock.ts";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { endReason, endReasons } from "../../protocol/model.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import { evaluating, FakeStore, filesTrial } from "./files-trial.fixture.ts";
import { mockLeader } from "./mock-leader.fixture.ts";

const away = new SkeinError("outcome_unknown", "The database is away.");
const charge = (value = "1") =>
  `await ctx.step("charge", async () => (console.log("charged"), ${value}));`;

/** Keeps the records of one task, and the payloads that they name. */
class Leader {
  readonly records: StepRecord[] = [];
  readonly payloads = new Set<string>();
  /** Refuses the requests that record or upload. */
  outage: SkeinError | undefined;
  blocked: string | undefined;

  answer(path: string, body: string): unknown {
    if (path === "/v1/enqueue") return this.outage ?? { items: [{ created: true }] };
    const [, hash] = /^\/v1\/payloads\/(\w{64})/.exec(path) ?? [];
    if (!hash && !path.startsWith("/v1/attempt/steps")) return {};
    const { after = 0, add = [] }: { after?: number; add?: StepRecord[] } = hash
      ? {}
      : JSON.parse(body);
    if (this.outage && (hash || add.length > 0)) return this.outage;
    if (hash) return (this.payloads.add(hash), { hash, size: body.length });
    const named = JSON.stringify(add).match(/\b[0-9a-f]{64}\b/g) ?? [];
    if (named.some((one) => !this.payloads.has(one)))
      return new SkeinError("payload_missing", "No.");
    this.records.push(...add);
    return { records: this.records.slice(after), holdsUp: false, blocked: this.blocked };
  }
}

async function started(job: Partial<JobDescriptor>, clock = systemClock) {
  const leader = new Leader();
  const server = await mockLeader((path, body) => leader.answer(path, body));
  const said = { why: undefined as string | undefined, warnings: [] as string[] };
  const trial = filesTrial(new FakeStore(), {
    ...evaluating(),
    job,
    executor: {
      clock,
      log: { ...silentLog, warn: (message) => said.warnings.push(message) },
      onUnstored: (_at, why) => (said.why = why),
      issueTaskToken: server.issueTaskToken,
    },
  });
  onTestFinished(async () => {
    await trial[Symbol.asyncDispose]();
    server[Symbol.dispose]();
  });
  await trial.until(() => trial.ready);
  const values = () => leader.records.filter(({ type }) => type === "value");
  return { leader, trial, said, values };
}

describe.each([
  ["an exclusive slot", {}],
  ["a shared slot", { perSlot: 10 }],
])("%s", (_name, kind) => {
  test("lets a finished step outwait its timeouts, and says why", async () => {
    const timeouts = { queuedMs: 0, runMs: 2_000, silenceMs: 2_000 };
    const clock = new HandClock();
    const { leader, trial, said } = await started({ ...kind, timeouts }, clock);
    leader.outage = away;
    trial.give({ code: charge() });
    await expect
      .poll(() => said.why)
      .toBe("a step is waiting to be recorded. The database is away");
    clock.jump(2 * timeouts.runMs);
    leader.outage = undefined;
    await trial.until(() => trial.ends.length > 0);
    expect([trial.ends[0]?.reason, said.why]).toEqual(["succeeded", undefined]);
    expect(await trial.output(0)).toBe("charged\n");
    expect(await trial.output(0, "stderr")).toBe(
      "[skein] A step is waiting to be recorded. The database is away.\n",
    );
  });

  const large = `{ text: "x".repeat(100_000), file: await ctx.put(Buffer.from("receipt")) }`;
  test.each([
    ["a cancel", "a value", "1"],
    ["a cancel", "a large value with a file", large],
    [
      "a drain's deadline",
      "an enqueue",
      `await ctx.skein[Symbol.for("skein.namedCalls")].enqueue("mail")`,
    ],
    ["a reload's deadline", "a value", "1"],
  ])("outlives %s until it has recorded the step of %s", async (end, _what, value) => {
    const { leader, trial, said, values } = await started(kind);
    const { code } = end === "a cancel" ? endReasons.cancelled : endReasons.drained;
    leader.outage = away;
    trial.give({ code: `${charge(value)} await new Promise(() => {});` });
    await expect.poll(() => said.why).toContain("The database is away");
    if (end.includes("reload")) trial.slot.stopAfterRecording();
    else trial.cancel(0, code, 1);
    await expect
      .poll(() => said.warnings)
      .toEqual([expect.stringContaining("not stopping a slot")]);
    leader.outage = undefined;
    await trial.until(() => trial.ends.length > 0);
    expect([trial.ends[0]?.reason, values().length]).toEqual([endReason(code).name, 1]);
  });

  test("does not count an outage toward a step's timeout", async () => {
    const { leader, trial, said, values } = await started(kind);
    leader.outage = away;
    const act = `async ({ signal }) => { await ctx.step("inner", () => 1); return signal.aborted; }`;
    // This timer fires after the timeout would have expired.
    const due = join(trial.dataDir, "due");
    const notice = `setTimeout(() => fs.writeFileSync(${JSON.stringify(due)}, ""), 1_500);`;
    const step = `ctx.step("outer", (step) => { ${notice} return (${act})(step); }, { timeout: "1s" })`;
    trial.give({ code: `await ${step};` });
    await trial.until(() => said.why !== undefined && existsSync(due));
    leader.outage = undefined;
    await trial.until(() => trial.ends.length > 0);
    expect([trial.ends[0]?.reason, values().at(-1)?.value]).toEqual(["succeeded", "false"]);
  });

  test("is still stopped by force", async () => {
    const { leader, trial, said } = await started(kind);
    leader.outage = away;
    trial.give({ code: charge() });
    await expect.poll(() => said.why).toBeDefined();
    trial.slot.stop(true);
    await trial.until(() => trial.exit !== undefined);
    expect(said.why).toBeUndefined();
  });
});

test("a slot is killed if a step ignores its timeout, and the task is retried to get the error", async () => {
  const { leader, trial } = await started({ attemptsMax: 1 });
  trial.give({ code: `await ctx.step("hang", () => new Promise(() => {}), { timeout: 1 });` });
  await trial.until(() => trial.exit !== undefined);
  expect(leader.records.map(({ type }) => type)).toEqual(["exhausted"]);
  expect(trial.ends).toMatchObject([
    { reason: "error", value: { name: "StepOverdue", stepRetry: { step: "hang", tries: 0 } } },
  ]);
});

test("a step does not begin while the leader has no room", async () => {
  const { leader, trial, said, values } = await started({});
  leader.blocked = "The database is full.";
  trial.give({ code: charge() });
  await expect
    .poll(() => said.why)
    .toBe("its next step is waiting until it can be recorded. The database is full");
  expect(values()).toEqual([]);
  leader.blocked = undefined;
  await trial.until(() => trial.ends.length > 0);
  expect(values()).toHaveLength(1);
});

test("a value is uploaded again if the leader has lost it before it was recorded", async () => {
  const { leader, trial, values } = await started({});
  const add = leader.payloads.add.bind(leader.payloads);
  leader.payloads.add = () => ((leader.payloads.add = add), leader.payloads);
  await trial.one({ code: charge(`"x".repeat(20_000)`) });
  expect(values()).toHaveLength(1);
});
