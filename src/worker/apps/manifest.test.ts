import { expect, test } from "vitest";
import { manifestSchema } from "../../protocol/apps/manifest-schema.ts";
import { limits } from "../../protocol/limits.ts";
import { sharingLabel } from "../../protocol/model.ts";
import { type AppExports, functionText } from "../slots/common/app-launch.ts";
import { checkSize, manifestOf } from "./manifest.ts";
import { Project } from "./project.fixture.ts";

const task = (name: string, policy: unknown = {}) => ({ name, policy, hasRun: true });
const many = (count: number) => Array.from({ length: count }, (_, i) => task(`t${i}`));

function read(exports: Partial<AppExports>, file = "/app/jobs.js") {
  const usual = { apps: [{ name: "shop" }], tasks: [task("mail")], commands: [], names: [] };
  return { ...manifestOf(file, { ...usual, ...exports }), version: "v1" };
}

test("a manifest has each task's policy with its defaults, sorted by name, and a master takes it unchanged", () => {
  const policy = { queue: "q", retry: { attempts: 5 }, timeouts: { idle: "1m" } };
  const manifest = read({ tasks: [task("order", policy), task("mail")] });
  expect(manifest.tasks).toMatchObject([
    { name: "mail", queue: "default", retry: { attempts: 1 } },
    { name: "order", queue: "q", retry: { attempts: 5 }, timeouts: { silenceMs: 60_000 } },
  ]);
  expect(manifestSchema.parse(manifest)).toEqual(manifest);
});

test("several tasks with keys from the input must each have a prefix, which may be empty", () => {
  const keyed = (prefix: string | undefined, i: number) =>
    task(`t${i}`, {
      concurrency: { key: "{id}", limit: 1 },
      keysFrom: { key: { from: "id", prefix } },
    });
  const sources = (...prefixes: (string | undefined)[]) =>
    read({ tasks: prefixes.map(keyed) }).tasks.map(({ keysFrom }) => keysFrom?.key);
  for (const other of [undefined, ""])
    expect(() => sources(undefined, other)).toThrow("The tasks t0, t1 take their concurrency keys");
  expect(sources(undefined, "a:")).toEqual([{ from: "id" }, { from: "id", prefix: "a:" }]);
  expect(sources("", "")).toEqual([{ from: "id" }, { from: "id" }]);
});

test("the app's perSlot is the default only of the tasks that can share and do not choose", () => {
  const { tasks } = read({
    apps: [{ name: "shop", perSlot: 50, wrap: functionText }],
    tasks: [
      task("a"),
      task("b", { perSlot: 5 }),
      task("c", { perSlot: 1 }),
      task("d", { gang: true }),
      task("e", { needs: { gpu: 1 } }),
    ],
  });
  expect(tasks.map(({ perSlot }) => perSlot)).toEqual([50, 5, undefined, undefined, undefined]);
  const needLabel = tasks.filter(({ needs }) => sharingLabel.name in needs.required);
  expect(needLabel.map(({ name }) => name)).toEqual(["a", "b"]);
});

test("the default name is that of the nearest package that has one", () => {
  const project = new Project({
    "package.json": '{"name": "@acme/shop"}',
    "dist/package.json": '{"type": "module"}',
  });
  expect(read({ apps: [] }, project.path("dist/jobs.js")).app).toBe("acme-shop");
});

test.each<[Partial<AppExports>, RegExp]>([
  [{ tasks: [], names: ["helper"] }, /exports no task; it exports helper/],
  [{ tasks: [], commands: ["thumb"] }, /it exports only commands/],
  [{ tasks: [task("a"), task("b"), task("a")] }, /several tasks named a/],
  [{ tasks: many(1_001) }, /1,001 tasks, but an app can have at most 1,000/],
  [{ tasks: [{ ...task("a"), hasRun: false }] }, /task a .* no run/],
  [{ tasks: [task("a b")] }, /"a b" is not a valid name/],
  [{ tasks: [task("a", { retries: 3 })] }, /task a .* Unknown option retries/],
  [{ tasks: [task("a", { retry: { attempts: 0 } })] }, /task a .* retry\.attempts/],
  [{ tasks: [task("a", { perSlot: 5, needs: { gpu: 1 } })] }, /only cpu and memory/],
  [{ apps: [{}, {}] }, /defineApp .* more than one/],
  [{ apps: [{ name: "my shop" }] }, /"my shop" is not a valid name/],
  [{ apps: [{ perSlot: 0 }] }, /perSlot: 0/],
  [{ apps: [{ wrap: true }] }, /wrap is not a function/],
  [{ apps: [{ wrapper: functionText }] }, /Unknown option wrapper/],
])("a module that no master would take is refused with the reason (%#)", (exports, reason) => {
  const message = expect.stringMatching(reason);
  expect(() => read(exports)).toThrow(expect.objectContaining({ code: "app_failed", message }));
});

test("a manifest above its size is refused", () => {
  checkSize(read({ tasks: many(limits.manifestTasksMax) }));
  const finalErrors = Array<string>(60).fill("E".repeat(100));
  const tasks = many(100).map(({ name }) => task(name, { retry: { finalErrors } }));
  expect(() => checkSize(read({ tasks }))).toThrow(/the limit is 512 KiB/);
});

test("a manifest tells a default that a task states from one that it leaves out", () => {
  const policies = [{ queue: "default" }, { priority: 0 }, { queue: "q", priority: 1 }, {}];
  const manifest = read({ tasks: policies.map((policy, i) => task(`t${i}`, policy)) });
  const stated = manifestSchema.parse(manifest).tasks.map((one) => one.statedDefaults);
  expect(stated).toEqual([["queue"], ["priority"], undefined, undefined]);
});

test("a task with retry.memoryMax does not take the app's perSlot, and cannot have its own", () => {
  const policy = { needs: { memory: 100 }, retry: { memoryMax: 400 } };
  const { tasks } = read({ apps: [{ name: "shop", perSlot: 50 }], tasks: [task("fit", policy)] });
  expect([tasks[0]?.perSlot, tasks[0]?.retry.memoryMax]).toEqual([undefined, 400_000]);
  expect(() => read({ tasks: [task("fit", { ...policy, perSlot: 2 })] })).toThrow("perSlot");
});

test("a function is not taken for the text of a concurrency key", () => {
  const tasks = [task("a", { concurrency: { key: "[function]", limit: 1 } })];
  expect(() => read({ tasks })).toThrow("concurrency.key is a function");
});
