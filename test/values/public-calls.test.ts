// Misspells and misplaces every option of every public call, passes a Map for every object and a string for every boolean, and expects errors. The calls and their options
// come from the package's types, so a new call is tested without a change here, and a new type of handle fails until it has a subject.

import { afterAll, beforeAll, expect, test } from "vitest";
import * as client from "../../dist/client/index.js";
import * as producer from "../../dist/producer/index.js";
import * as nodeProducer from "../../dist/producer/node.js";
import * as sdk from "../../dist/sdk/index.js";
import * as testing from "../../dist/testing/index.js";
import * as hosted from "../../dist/worker/hosted/index.js";
import { readPublicCalls, type Parameter, type PublicCall } from "../reference/calls.ts";

const skippedTypes = [
  // These have the calls of `Client` and `TaskContext`.
  ...["Client", "PastClient", "skein/testing.fakeTaskContext()"],
  // Skein or a framework calls these.
  ...["Task", "MessageSchema", "AppOptions", "Transport", "TransportResponse", "MountedDashboard"],
  // These expose a master's internals.
  ...["skein/journal", "RunningMaster"],
];
/** Functions that only convert a value or carry a request. None has options. */
const conversions =
  /^(isTask|parseDuration|parseSize|decodeOutcomes|outcomeItem|toJSON|(fetch|page)Transport)$/;
/** Objects that are not options: results that are passed back, step records, mocks, and hooks of the transport. */
const values =
  /^(saveOutputs\.result|attemptSteps\.body|sendNamedEvent\.job)$|\.(log|gang|skein|patience|SubmitGroups|order)$/;

const calls = readPublicCalls(["TaskContext", "SetupContext", "UndoneTask"], skippedTypes).filter(
  ({ name }) => !conversions.test(name),
);
const command = sdk.defineCommand({ name: "echo", argv: ["true"] });
const topic = sdk.defineTopic({ name: "paid" });
const limit = sdk.defineLimit({ name: "api", rate: "10/1s" });
const tested = new Set<string>();
let cluster: testing.TestCluster;

beforeAll(async () => void (cluster = await testing.startTestCluster({ workers: 0 })));
afterAll(() => {
  // The built `runTask` has claimed this global, which the source's needs in later files.
  Reflect.deleteProperty(globalThis, Symbol.for("skein.slot"));
  return cluster[Symbol.asyncDispose]();
});

test("every call of a program refuses an option that it would ignore", async () => {
  const { skein, url, token } = cluster;
  const handle = await skein.submit(command, null);
  const jobs = producer.createProducer({ url, token });
  const file = await testing.fakeTaskContext().put(Buffer.from("a"));
  await using worker = hosted.createWorker({ app: "shop", url, token });
  const silent = await silentIn({
    skein: [sdk],
    "skein/client": [client],
    "skein/producer": [producer, nodeProducer],
    "skein/worker": [hosted],
    "skein/testing": [testing],
    Skein: [skein],
    Client: [skein.client, client.createClient({ masters: [url], token })],
    TaskHandle: [handle],
    JobHandle: [handle.job],
    Producer: [jobs, worker.jobs],
    NamedJob: [jobs.job("a", "1"), producer.createProducer({ skein }).job("a", "1")],
    NamedQueue: [jobs.queue("a")],
    SelectedJobs: [jobs.where({ tenant: "a" })],
    HostedWorker: [worker],
    StoredFile: [file],
    FileSlice: [file.slice()],
  });
  expect(silent).toEqual([]);
});

const partsOf = (ctx: sdk.TaskContext<unknown>) => ({
  TaskContext: [ctx],
  "TaskContext.log": [ctx.log],
  Gang: [ctx.gang],
});

test("so does every call of a task, which parks its job", async () => {
  const silent = Promise.withResolvers<string[]>();
  await using worker = hosted.createWorker({ app: "shop", url: cluster.url, token: cluster.token });
  const task = sdk.defineTask({
    name: "probe",
    setup: (ctx) => silentIn({ SetupContext: [ctx], "SetupContext.log": [ctx.log] }),
    async run(_: null, ctx) {
      const { skein } = ctx;
      const handles = {
        JobHandle: [skein.job(ctx.job)],
        NamedJob: [producer.createProducer({ skein }).job("a", "1")],
      };
      silent.resolve([
        ...ctx.setup,
        ...(await silentIn({ ...partsOf(ctx), ...handles, Skein: [skein] })),
      ]);
    },
  });
  await worker.handle(task).start();
  await worker.jobs.enqueue("probe", null, { id: "1" });
  expect(await silent.promise).toEqual([]);
  const job = worker.jobs.job("probe", "1");
  await expect.poll(async () => (await job.view()).parked?.error.code).toBe("invalid_call");
});

test("so does every call in a unit test", async () => {
  const silent = await silentIn(partsOf(testing.fakeTaskContext()));
  const run = async (_: null, ctx: sdk.TaskContext) =>
    silent.push(...(await silentIn(partsOf(ctx))));
  const parked = testing.runTask(sdk.defineTask({ name: "probe", run }), null);
  await expect(parked).rejects.toMatchObject({ code: "invalid_call" });
  const failing = sdk.defineTask({
    name: "failing",
    run: () => Promise.reject(new Error("Undo it.")),
    undo: async (_, _ctx, undone) => silent.push(...(await silentIn({ UndoneTask: [undone] }))),
  });
  await expect(testing.runTask(failing, null)).rejects.toThrow("Undo it.");
  expect(silent).toEqual([]);
});

test("those tests cover every type that has a public call", () => {
  expect(tested).toEqual(new Set(calls.map(({ owner }) => owner)));
});

type Variant = readonly [sign: string, value: unknown];

async function silentIn(subjects: Record<string, readonly object[]>): Promise<string[]> {
  const silent = new Set<string>();
  for (const call of calls) {
    for (const subject of subjects[call.owner] ?? []) {
      tested.add(call.owner);
      for (const [sign, given] of mistakesFor(call)) {
        const said = await errorOf(() => Object(subject)[call.name](...given));
        if (!said.includes(sign))
          silent.add(`${call.owner}.${call.name}, ${sign}: ${said.slice(0, 160)}`);
      }
    }
  }
  return [...silent];
}

/** Returns lists of arguments, each with a word that the error must contain. */
function mistakesFor({ name, parameters }: PublicCall): (readonly [string, unknown[]])[] {
  const usual = parameters.map(sampleOf);
  const inPlace = parameters.flatMap((parameter, at) => {
    const isScalar = parameter.kind === "string" || parameter.kind === "number";
    // A log's message and a served module may be objects.
    const variants: Variant[] =
      isScalar && !/^(debug|info|warn|error|serve)$/.test(name)
        ? [["argument", { delay: "7d" }]]
        : variantsOf(parameter, name, parameters);
    return variants.map(([sign, value]): [string, unknown[]] => [sign, usual.with(at, value)]);
  });
  return [...inPlace, ["argument", [...usual, { delay: "7d" }]]];
}

function variantsOf(parameter: Parameter, call: string, around: readonly Parameter[]): Variant[] {
  const { name, kind, fields } = parameter;
  if (fields.length === 0 || values.test(`${call}.${name}`)) return [];
  const own = fields.map((field) => field.name);
  const elsewhere = [...around, ...fields].flatMap((one) => one.fields).map((field) => field.name);
  const misplaced = [...elsewhere, "dataDir", "grace"].filter((one) => !own.includes(one));
  const wrong = [...own.map((one) => `${one}z`), ...new Set(misplaced)];
  const changes = [
    ...wrong.map((option) => [option, { [option]: 1 }] as const),
    // A spread or JSON would turn it into an empty object.
    ...fields
      .filter((field) => field.kind === "options" || field.kind === "record")
      .filter((field) => !values.test(`${call}.${field.name}`))
      .map((field) => [field.name, { [field.name]: new Map([["a", "b"]]) }] as const),
    ...fields.flatMap((field) =>
      malformed(field).map((value) => [`${field.name} must be`, { [field.name]: value }] as const),
    ),
    ...fields.flatMap((field) =>
      variantsOf(field, call, [parameter]).map(
        ([sign, value]) => [sign, { [field.name]: value }] as const,
      ),
    ),
  ];
  return changes.map(([sign, change]) => {
    // A submit has either a head and lines, or its other fields.
    const value = {
      ...(name === "submit" && "head" in change ? { lines: "" } : requiredOf(fields)),
      ...change,
    };
    return [sign, kind === "list" ? [value] : value];
  });
}

/** Values that a program without types might pass for this option. */
function malformed({ name, kind }: Parameter): unknown[] {
  if (kind === "boolean") return ["false"];
  if (name === "signal") return [new AbortController()];
  return kind === "number" && name.endsWith("Ms") ? ["5s"] : [];
}

/** Omits the fields that only some overloads require. */
function requiredOf(fields: readonly Parameter[]): object {
  const required = fields.filter(
    ({ name, isOptional }) => !isOptional && !/^(head|lines|at|input)$/.test(name),
  );
  const given = Object.fromEntries(required.map((field) => [field.name, sampleOf(field)]));
  // A limit requires one of two options.
  return fields.some(({ name }) => name === "per") ? { ...given, concurrency: 1 } : given;
}

function sampleOf({ name, kind, fields }: Parameter): unknown {
  if (kind === "data") return { task: command, topic, limit }[name] ?? [];
  if (name === "kind") return "command";
  if (name === "state") return "failed";
  if (name === "timing") return { every: "1h" };
  if (kind === "options" || kind === "record") return requiredOf(fields);
  return { string: "0000000000000abc", number: 1, boolean: true, function: () => {}, list: [] }[
    kind
  ];
}

async function errorOf(call: () => unknown): Promise<string> {
  try {
    // A stream may be lazy.
    await Object(await call()).next?.();
    return "accepted";
  } catch (error) {
    return `${String(error)} ${JSON.stringify(Object(error).details?.fields)}`;
  }
}
