// Passes a misspelled option, a misplaced one and a Map for an object to every public call. The calls and their options come from the
// package's types, so a new call is tested without a change here, and a new type of handle fails until it has a subject.

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import * as client from "../../dist/client/index.js";
import * as producer from "../../dist/producer/index.js";
import * as nodeProducer from "../../dist/producer/node.js";
import * as sdk from "../../dist/sdk/index.js";
import * as testing from "../../dist/testing/index.js";
import * as hosted from "../../dist/worker/hosted/index.js";
import { warningChannelName, type CallWarning } from "../../src/protocol/calls/warn-caller.ts";
import { readPublicCalls, type Parameter, type PublicCall } from "../reference/calls.ts";

const skippedTypes = [
  // These have the calls of `Client` and `TaskContext`.
  ...["Client", "PastClient", "skein/testing.fakeTaskContext()"],
  // Skein or a framework calls these.
  ...["Task", "AppOptions", "Transport", "TransportResponse", "MountedDashboard"],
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
const tested = new Set<string>();
let cluster: testing.TestCluster;

beforeAll(async () => void (cluster = await testing.startTestCluster({ workers: 0 })));
afterAll(() => {
  // The built `runTask` has claimed this global, which the source's needs in later files.
  Reflect.deleteProperty(globalThis, Symbol.for("skein.slot"));
  return cluster[Symbol.asyncDispose]();
});

test("no call of a program ignores an option in silence", async () => {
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

test("no call of a task does", async () => {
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
      return [...ctx.setup, ...(await silentIn({ ...partsOf(ctx), ...handles, Skein: [skein] }))];
    },
  });
  await worker.handle(task).start();
  await worker.jobs.enqueue("probe", null, { id: "1" });
  expect(await worker.jobs.job("probe", "1").result()).toEqual([]);
});

test("no call in a unit test does", async () => {
  const silent = await silentIn(partsOf(testing.fakeTaskContext()));
  const task = sdk.defineTask({
    name: "probe",
    async run(_: null, ctx) {
      silent.push(...(await silentIn(partsOf(ctx))));
      throw new Error("Undo it.");
    },
    undo: async (_, _ctx, undone) => silent.push(...(await silentIn({ UndoneTask: [undone] }))),
  });
  await expect(testing.runTask(task, null)).rejects.toThrow("Undo it.");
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
        const said = await reactionTo(() => Object(subject)[call.name](...given));
        if (!said.includes(sign))
          silent.add(`${call.owner}.${call.name}, ${sign}: ${said.slice(0, 160)}`);
      }
    }
  }
  return [...silent];
}

/** Returns lists of arguments, each with a word that the warning or the error must contain. */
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
  const misplaced = [...elsewhere, "dataDir", "grace"].find((one) => !own.includes(one)) ?? "";
  // A program may add its own members to a fake context.
  const wrong = name === "given" ? [`${own[0]}z`] : [`${own[0]}z`, misplaced];
  const changes = [
    ...wrong.map((option) => [option, { [option]: 1 }] as const),
    // A spread or JSON would turn it into an empty object.
    ...fields
      .filter((field) => field.kind === "options" || field.kind === "record")
      .filter((field) => !values.test(`${call}.${field.name}`))
      .map((field) => [field.name, { [field.name]: new Map([["a", "b"]]) }] as const),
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

/** Omits the fields that only some overloads require. */
function requiredOf(fields: readonly Parameter[]): object {
  const required = fields.filter(
    ({ name, isOptional }) => !isOptional && !/^(head|lines|at)$/.test(name),
  );
  return Object.fromEntries(required.map((field) => [field.name, sampleOf(field)]));
}

function sampleOf({ name, kind, fields }: Parameter): unknown {
  if (kind === "data") return name === "task" ? command : [];
  if (name === "kind") return "command";
  if (name === "state") return "failed";
  if (name === "timing") return { every: "1h" };
  if (kind === "options" || kind === "record") return requiredOf(fields);
  return { string: "0000000000000abc", number: 1, boolean: true, function: () => {}, list: [] }[
    kind
  ];
}

/** Returns the text of a call's warning or error. A warning stops the call, so that it has no effect. */
async function reactionTo(call: () => unknown): Promise<string> {
  const stop = (message: unknown) => {
    // Another time begins another window of the rate limit.
    const clock = vi.spyOn(Date, "now").mockReturnValue(++hours * 3_600_000);
    const report = (text: string) => {
      clock.mockRestore();
      throw new sdk.SkeinError("invalid", text);
    };
    (message as CallWarning).attempt = { task: "", report };
  };
  subscribe(warningChannelName, stop);
  try {
    // Streams and selections are lazy.
    const result = Object(await call());
    return JSON.stringify(
      await (result.next?.() ?? result.count?.() ?? result.items ?? "accepted"),
    );
  } catch (error) {
    return `${String(error)} ${JSON.stringify(Object(error).details?.fields)}`;
  } finally {
    unsubscribe(warningChannelName, stop);
  }
}

let hours = 0;
