// Follows the keys that a definition takes from the input through every way of creating a job, on the real API.
// The tests play the worker w1. Rows from SQL are in processes/cloud/outbox.test.ts.

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { z } from "zod";
import { createClient } from "../src/client/index.ts";
import { Dialer } from "../src/lib/tls/dialer.ts";
import { nodeTransport, type NodeTransport } from "../src/link/node-transport.ts";
import { ApiWorld, token } from "../src/master/api/api-world.fixture.ts";
import { fail, running, viewOf } from "../src/master/api/jobs/flow-world.fixture.ts";
import { holder, said, type Holder } from "../src/master/api/tokens/holders.fixture.ts";
import { checkKeys } from "../src/master/health/alerts/check-keys.ts";
import { createProducer } from "../src/producer/index.ts";
import { manifestTaskSchema } from "../src/protocol/apps/manifest-schema.ts";
import { limits } from "../src/protocol/limits.ts";
import { stepsLabel } from "../src/protocol/model.ts";
import { stepLabel } from "../src/protocol/model/steps.ts";
import { defineCommand, defineTask, type KeyOptions, type Task } from "../src/sdk/index.ts";
import { Skein } from "../src/sdk/skein.ts";
import { toSpec } from "../src/sdk/spec.ts";
import { runTask } from "../src/testing/index.ts";
import { manifestOf } from "../src/worker/apps/manifest.ts";
import { describeTask } from "../src/worker/hosted/describe-task.ts";

interface Post {
  readonly team: string;
  readonly account: number | string;
  readonly text?: string;
}

const keys = {
  tenant: { from: "team" },
  concurrency: { key: { from: "account", prefix: "account:" }, hold: true },
} as const;
const postWith = (options: KeyOptions<Post>) =>
  defineTask({ name: "post", ...options, run: (_post: Post) => 1, undo() {} });
const post = postWith(keys);
const plain = defineTask({ name: "plain", run() {} });
const input: Post = { team: "acme", account: 7 };
const derived = { tenant: "acme", concurrencyKey: "account:7" };
const lacksAccount =
  'takes its concurrency key from the field "account" of its input, but this input has no such field';
/** The fields come last, so that finding them takes the entire input. */
const large = (bytes: number, fields: object = input) => ({ text: "é".repeat(bytes), ...fields });

let world: ApiWorld;
let node: NodeTransport;
let skein: Skein;
let versions: number;

function deploy(task: Task<never, unknown>, worker = "w1") {
  const tasks = [plain, task].map((one) => manifestTaskSchema.parse(describeTask(one)));
  const manifest = { app: "blog", version: `v${++versions}`, tasks };
  const labels = { [stepsLabel.name]: stepsLabel.value };
  return world.register(worker, { cpu: 64_000, memory: 1e9 }, manifest, labels);
}

beforeEach(async () => {
  [world, node, versions] = [await ApiWorld.open(), nodeTransport(new Dialer()), 0];
  const masters = [`http://127.0.0.1:${world.port}`];
  skein = new Skein(createClient({ masters, token, transport: node.transport }), async () => {});
});
afterEach(async () => {
  node.close();
  await world[Symbol.asyncDispose]();
});

const jobs = () => world.master.loop.peek((state) => [...state.jobs.values()]);
const warnings = () => world.master.loop.peek(checkKeys).map(({ text }) => text);
const enqueued = async (value: unknown, options = {}) =>
  viewOf(world, (await createProducer({ skein }).enqueue("post", value, options)).jobId);
const submit = (inputs: unknown[], spec: object = {}, who?: Holder, more = {}) =>
  world.post(
    "/v1/jobs",
    { spec: { task: "post", code: { kind: "app" }, ...spec }, inputs, ...more },
    who,
  );
const setSchedule = (value: unknown) =>
  world.call("PUT", "/v1/schedules/s", {
    body: JSON.stringify({ everyMs: 86_400_000, overlap: "allow", task: "post", inputs: [value] }),
  });
const runSchedule = () => world.post("/v1/schedules/s/run", {});

describe("a named task", () => {
  beforeEach(() => deploy(post));

  test("its jobs are ordered by their field, as a number or as a string, whatever their size", async () => {
    const inputs = [input, { ...input, account: "7" }, large(limits.enqueueInlineBytesMax)];
    const views = [];
    for (const one of [...inputs, { ...input, account: 8 }]) views.push(await enqueued(one));
    const blocked = { ...derived, tenantFrom: "team", phase: "blocked" };
    expect(views).toMatchObject([derived, blocked, blocked, { concurrencyKey: "account:8" }]);
    await running(world, views[3]?.id ?? "");
  });

  test("a producer's raw JSON keeps all digits, and only the job without the field is refused", async () => {
    const members = ["9007199254740993", "9007199254740992"].map(
      (id) => `{"task":"post","input":{"team":7.0,"account":${id}},"concurrency":null}`,
    );
    const body = `{"jobs":[{"task":"post","input":{"team":"a"}},${members.join()}]}`;
    const { text } = await world.call("POST", "/v1/enqueue", {
      ...(await holder(world, "producer", "web")),
      body,
    });
    expect(JSON.parse(text).items[0].problem.detail).toContain(lacksAccount);
    expect(jobs().map(({ spec }) => [spec.tenant, spec.concurrency?.key])).toEqual([
      ["7", "account:9007199254740993"],
      ["7", "account:9007199254740992"],
    ]);
  });

  test("an override without a key keeps the key from the input", async () => {
    const concurrency = { rate: "1/1s" };
    expect(await enqueued(input, { concurrency })).toMatchObject(derived);
    expect(jobs()[0]?.spec.concurrency).toMatchObject({ hold: true, rate: { count: 1 } });
    expect((await submit([input], { concurrency: { hold: false } })).json).toMatchObject(derived);
  });

  test("every submit may override one field, not only the first of its kind", async () => {
    const overrides = [{ limit: 1 }, { limit: 1 }, { key: "own" }, { hold: false }];
    for (const concurrency of overrides) await submit([input], { concurrency });
    expect(jobs().map(({ spec }) => spec.concurrency)).toEqual([
      { key: "account:7", limit: 1, hold: true },
      { key: "account:7", limit: 1, hold: true },
      { key: "own", limit: 1, hold: true },
      { key: "account:7", limit: 1 },
    ]);
  });

  test("an explicit key wins and keeps the hold, and the other key is still derived", async () => {
    const concurrency = { key: "own", limit: 1 };
    expect(await enqueued({ team: "acme" }, { concurrency })).toMatchObject({
      tenant: "acme",
      concurrencyKey: "own",
    });
    expect(jobs()[0]?.spec.concurrency?.hold).toBe(true);
    const other = await enqueued({ account: 7 }, { tenant: "own" });
    expect([other.tenant, other.tenantFrom, other.concurrencyKey]).toEqual([
      "own",
      undefined,
      "account:7",
    ]);
    expect((await submit([input], { concurrency: null })).json).toMatchObject(derived);
    expect(warnings()).toEqual([]);
  });

  test("a refused job replaces nothing, and its replacement has the key of its own input", async () => {
    const options = { unique: "draft", delay: "1h" };
    const first = await enqueued(input, options);
    await expect(enqueued({ team: "acme" }, options)).rejects.toThrow(lacksAccount);
    expect((await viewOf(world, first.id)).ended).toBeNull();
    expect((await enqueued({ ...input, account: 8 }, options)).concurrencyKey).toBe("account:8");
  });

  test("an undo and a retry keep the keys, even after a deploy has changed the declaration", async () => {
    const { id } = await enqueued(large(limits.enqueueInlineBytesMax));
    await fail(world, id);
    await expect.poll(jobs).toHaveLength(2);
    const undo = jobs()[1]?.id ?? "";
    expect(await viewOf(world, undo)).toMatchObject({ ...derived, undoOf: { job: id } });
    await fail(world, undo);
    await deploy(postWith({ tenant: { from: "account" } }));
    expect((await world.post(`/v1/jobs/${undo}/retry`, {})).json).toMatchObject(derived);
  });

  test("the retry of a job without a key gets the one that a deploy has added", async () => {
    const mailWith = (options: KeyOptions<Post>) =>
      defineTask({ name: "mail", ...options, run: (sent: Post) => sent });
    await deploy(mailWith({}));
    const stored = large(limits.enqueueInlineBytesMax);
    const { jobId } = await createProducer({ skein }).enqueue("mail", stored);
    await fail(world, jobId);
    await deploy(mailWith({ concurrency: { key: keys.concurrency.key, limit: 1 } }));
    const { json } = await world.post(`/v1/jobs/${jobId}/retry`, {});
    expect(json).toMatchObject({ retryOf: jobId, concurrencyKey: "account:7" });
  });

  test("a child gets its own keys, and runs under the key that its parent holds", async () => {
    const pass = await running(world, (await enqueued(input)).id);
    const child = await submit(
      [{ ...input, team: "globex" }],
      { labels: { [stepLabel]: "a" } },
      pass,
    );
    expect(child.json).toMatchObject({ tenant: "globex", concurrencyKey: "account:7" });
    await running(world, String(child.json["id"]));
    expect((await submit([{ ...input, account: 8 }], {}, pass)).json["code"]).toBe("cannot_wait");
    expect(said(await submit([{ account: 7 }], {}, pass))).toContain(
      'tenant from the field "team"',
    );
  });

  test("a failed child that its parent submits again keeps its keys", async () => {
    const keyed = (options: KeyOptions<Post>) =>
      defineTask({ name: "post", ...options, run: (sent: Post) => sent });
    await deploy(keyed(keys));
    const { jobId } = await createProducer({ skein }).enqueue("plain", null, {
      retry: { attempts: 2, backoff: 0 },
    });
    const first = String((await submit([input], {}, await running(world, jobId))).json["id"]);
    await fail(world, first);
    await fail(world, jobId);
    await deploy(keyed({ concurrency: { key: { from: "team" }, hold: true } }));
    const again = await submit([input], {}, await running(world, jobId, 0, 2));
    expect(again.json).toMatchObject({ retryOf: first, concurrencyKey: "account:7" });
    expect(warnings()).toHaveLength(1);
  });

  test("a job has one key, an open job needs its first input, and an empty job needs no key", async () => {
    const two = await submit([input, { ...input, account: 8 }]);
    expect(said(two)).toContain('give both "account:7" and "account:8"');
    expect(said(await submit([], {}, undefined, { open: true }))).toContain("has no input yet");
    expect((await submit([])).json).toMatchObject({ tasks: 0, state: "succeeded" });
  });

  test("a schedule is refused without the field, and its runs follow the deploys", async () => {
    expect(said(await setSchedule({ team: "acme" }))).toContain(lacksAccount);
    await setSchedule(input);
    expect((await runSchedule()).json).toMatchObject(derived);
    await deploy(postWith({ tenant: { from: "account" } }));
    expect((await runSchedule()).json).toMatchObject({ tenant: "7" });
  });

  test("a hook cannot run it, because the event lacks the fields", async () => {
    const body = JSON.stringify({ on: ["job.failed"], task: "post" });
    expect(said(await world.call("PUT", "/v1/hooks/h", { body }))).toContain("no such field");
  });
});

describe("a deploy that adds the declaration", () => {
  beforeEach(() => deploy(postWith({})));

  test("is reported while jobs without the key are unfinished", async () => {
    const { id } = await enqueued(input, { delay: "1h" });
    await enqueued(input, { delay: "1h", concurrency: { key: "account:7", hold: true } });
    await deploy(post);
    await enqueued(input);
    expect(warnings()).toEqual([
      expect.stringMatching(/^Version v2 of task post .* 1 unfinished job /),
    ]);
    await world.post(`/v1/jobs/${id}/cancel`, {});
    await expect.poll(warnings).toEqual([]);
    await deploy(postWith({ concurrency: { key: { from: "account" }, hold: true } }));
    expect(warnings()).toHaveLength(1);
  });

  test("is reported for jobs with the earlier fixed key, but not for a later explicit key", async () => {
    await deploy(postWith({ concurrency: { key: "all", hold: true } }));
    await enqueued(input, { delay: "1h" });
    await deploy(post);
    await enqueued(input, { concurrency: { key: "own", hold: true } });
    expect(warnings()).toEqual([
      expect.stringMatching(/^Version v3 of task post .* 1 unfinished job /),
    ]);
  });

  test("is reported if a newer version lacks it again, while both run the jobs", async () => {
    await deploy(post);
    await deploy(postWith({}), "w2");
    expect((await enqueued(input)).concurrencyKey).toBeUndefined();
    expect(warnings()).toEqual([expect.stringContaining("Version v2")]);
  });

  test("refuses the runs of a schedule with a stored input until it is set again", async () => {
    const stored = large(limits.inlineBytesMax);
    await setSchedule(stored);
    await deploy(post);
    expect(said(await runSchedule())).toContain("Set its schedule again");
    expect((await setSchedule(stored)).json["changed"]).toBe(true);
    expect((await setSchedule(stored)).json["changed"]).toBe(false);
    expect((await runSchedule()).json).toMatchObject(derived);
  });

  test("stops a hook with the reason, and keeps its event", async () => {
    await world.call("PUT", "/v1/hooks/h", {
      body: JSON.stringify({ on: ["job.failed"], task: "post" }),
    });
    await deploy(post);
    await fail(world, (await createProducer({ skein }).enqueue("plain", null)).jobId);
    const hook = () => world.master.loop.peek(({ hooks }) => hooks.get("h"));
    await expect.poll(() => hook()?.refused).toContain("no such field");
    expect(hook()?.waiting).toHaveLength(1);
  });
});

test("a task that no worker has had is unknown until it is declared with its keys", async () => {
  await expect(enqueued(input)).rejects.toMatchObject({ code: "unknown_task" });
  await world.post("/v1/apps/blog/tasks", { tasks: [describeTask(post)] });
  expect(await enqueued(input)).toMatchObject(derived);
});

describe("a task that is submitted with its code", () => {
  const command = defineCommand<Post>({
    name: "post",
    argv: ["cat"],
    stdin: "input",
    tenant: keys.tenant,
    concurrency: { key: keys.concurrency.key, limit: 2 },
  });
  const many = Array.from({ length: 600 }, () => ({ ...input, text: "x".repeat(1_000) }));
  const stored = (fields = input) => ({ ...fields, text: "x".repeat(limits.inlineBytesMax) });

  test("has the keys of a stored input, and of inputs in several parts", async () => {
    const [one, all] = [
      await skein.submit(command, stored()),
      await skein.map(command, [...many, stored()]),
    ];
    expect(await viewOf(world, one.id)).toMatchObject(derived);
    expect(await viewOf(world, all.id)).toMatchObject({ ...derived, tasks: 601 });
  });

  test("is cancelled if a later part has another key", async () => {
    const mapping = skein.map(command, [...many, stored({ ...input, team: "globex" })]);
    await expect(mapping).rejects.toThrow('give both "acme" and "globex"');
    await expect.poll(() => jobs().map(({ ended }) => ended)).toEqual(["cancelled"]);
  });

  test("keeps the order of concurrent submits with one ordered key", async () => {
    const ordered = defineCommand<Post>({ name: "post", argv: ["cat"], ...keys });
    const sent = await Promise.all(
      [stored(), { ...input, account: "7" }].map((one) => skein.submit(ordered, one)),
    );
    expect(jobs().map(({ id }) => id)).toEqual(sent.map(({ id }) => id));
  });
});

test("both kinds of worker and a bundled function pass the declaration on", () => {
  const tasks = [{ name: "post", policy: post.policy, hasRun: true, hasUndo: true }];
  const exports = { tasks, apps: [{ name: "blog" }], commands: [], names: [] };
  const bundled = toSpec(post, { kind: "function", bundle: "a".repeat(64) }, {});
  const keysFrom = { tenant: keys.tenant, key: keys.concurrency.key };
  for (const one of [describeTask(post), manifestOf("jobs.js", exports as never).tasks[0], bundled])
    expect(one).toMatchObject({ keysFrom, concurrency: { key: "account:{account}", hold: true } });
  expect(describeTask(plain)).not.toHaveProperty("keysFrom");
});

test("runTask refuses the inputs that a cluster would, also those of children", async () => {
  const parent = defineTask({
    name: "parent",
    run: (inputs: Post[], ctx) => ctx.invokeAll("all", postWith({ tenant: keys.tenant }), inputs),
  });
  expect((await runTask(post, input)).result).toBe(1);
  await expect(runTask(post, { team: "acme" } as Post)).rejects.toThrow(lacksAccount);
  expect((await runTask(parent, [input, input])).result).toEqual([1, 1]);
  await expect(runTask(parent, [input, { ...input, team: "b" }])).rejects.toThrow("give both");
});

test("a field must be a string or a number that every caller sends", () => {
  const schema = z.object({
    id: z.coerce.number(),
    plan: z.string().default("free"),
    on: z.boolean(),
  });
  const [name, run] = ["t", (_post: Post) => {}];
  defineTask({ name, input: schema, tenant: { from: "id" }, run: ({ id }) => id + 1 });
  defineTask({ name, tenant: { from: "team" }, run: ({ team }: Post, ctx) => [team, ctx.attempt] });
  // @ts-expect-error -- A default is not sent.
  defineTask({ name, input: schema, tenant: { from: "plan" }, run() {} });
  // @ts-expect-error -- It is a boolean.
  defineTask({ name, input: schema, concurrency: { key: { from: "on" }, limit: 1 }, run() {} });
  // @ts-expect-error -- It is misspelled.
  defineTask({ name, tenant: { from: "teem" }, run: (_post: Post, _ctx) => {} });
  // @ts-expect-error -- It is optional.
  defineTask({ name, tenant: { from: "text" }, run });
  for (const tenant of ["acme", { from: "" }, () => "a"])
    expect(() => postWith({ tenant } as never)).toThrow("post: tenant must name a field");
  const misspelled = { tenant: { from: "team", prefx: "a" } } as never;
  expect(() => postWith(misspelled)).toThrow("Unknown option tenant.prefx");
});
