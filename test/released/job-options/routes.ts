// The routes that job options take, each as a function from a seed to what a build sends, stores or derives.
// The casts to `never` pass what an untyped program could, or only the fields that a function reads.

import { Command } from "commander";
import type { Request } from "../../../src/core/machine.ts";
import { lowestLevelCap } from "../../../src/core/masters/feature-level.ts";
import { invalid } from "../../../src/protocol/errors.ts";
import type { JobSpec } from "../../../src/protocol/model.ts";
import { ownTokenName } from "../../../src/protocol/model/cluster.ts";
import { defineTask } from "../../../src/sdk/define-task.ts";
import type { Random } from "../../simulator/random.ts";
import { currentBuild, type Build } from "./builds.ts";
import {
  drawArguments,
  drawDefinition,
  drawInternalFields,
  drawJsonOptions,
  drawOptions,
  earlierJob,
  type Drawn,
} from "./draw.ts";

const wall = 1_700_000_000_000;
const id = "00000000000000e2";
const by = ownTokenName;
const code = { kind: "function", bundle: "a".repeat(64) } as const;
const input = Buffer.from('{"shop":"north"}\n');
const memory = { budget: { parsedBytesMax: Infinity }, parsedBytes: 0 } as never;
const task = defineTask({ name: "send", run: () => null });

type Route = (build: Build, random: Random, released: Build) => unknown;

/** The release ignored an option such as `retry: 0`. The changelog lists its refusal as a break. */
function withFalsyRefused(read: unknown, json: string | null | undefined): unknown {
  const options = JSON.parse(json ?? "{}");
  const name = ["timeouts", "retry", "needs"].find((one) => !(options[one] ?? true));
  if (name === undefined || read instanceof Error) return read;
  return invalid(`${name} must be an object.`, "See GET /v1/reference for its fields.");
}

/** `tenant: null` has come to mean "no tenant", which the release writes by omitting the option. */
function optionsFor(build: Build, random: Random): Drawn {
  const options = drawOptions(random);
  if (build !== currentBuild && options["tenant"] === null) delete options["tenant"];
  return options;
}

export const routes: Readonly<Record<string, Route>> = {
  "the request of a submit": (build, random) => sentSpec(build, random, random.chance(0.5)),

  "a parsed submit and its identity as a child"(build, random) {
    const body = parsedSubmit(build, random, random.chance(0.5));
    return [body.head, build.workOf(build.createState("test"), body)];
  },

  "the journal entries of a submit"(build, random) {
    const { spec } = parsedSubmit(build, random).head;
    const parts = [{ bytes: input, count: 1, sum: 1, payloads: [] }];
    const archived = new Map([[earlierJob, "succeeded"]]);
    const rest = { key: null, open: false, strictQueues: false };
    return entriesOf(build, { kind: "submit", id, spec, parts, archived, ...rest });
  },

  "an enqueue over HTTP"(build, random, released) {
    const job = JSON.stringify({ task: "send", ...drawJsonOptions(random) });
    const [read] = build.readMembers(Buffer.from(`{"jobs":[${job}]}`), wall, memory);
    return build === released ? withFalsyRefused(read, job) : read;
  },

  "a producer's row in the outbox"(build, random, released) {
    const { values } = build.enqueueSql("send", 1, optionsFor(build, random));
    const row = { task: "send", id: "7", input: "1", options: values[2] };
    const read = build.readRow(row as never, { wall, policies: new Map() }, memory);
    return [values, build === released ? withFalsyRefused(read, row.options) : read];
  },

  "the request of a command line"(build, random, released) {
    const usages = shownOptions(commandOf(released)).map(({ flags }) => flags);
    const command = commandOf(build).parse(drawArguments(random, usages), { from: "user" });
    const options = build.toSubmitOptions(command.opts());
    const spec = build.toSpec(task, random.chance(0.5) ? code : undefined, options);
    return [spec, options.key, options.after];
  },

  "an undo": (build, random) => build.specOfUndo(jobOf(storedSpec(build, random)), 0),

  "a retry"(build, random) {
    const spec = storedSpec(build, random);
    const plan = { source: { id, spec }, invokes: [] };
    return build.plannedSpec(build.specOfRetry(spec), plan as never);
  },

  "a child"(build, random) {
    const parent = jobOf(storedSpec(build, random));
    const { spec, inherits } = parsedSubmit(build, random).head;
    return build.childSpec(build.createState("test"), spec, parent, { task: 0, inherits } as never);
  },

  "the options of an invoke": (build, random) =>
    build.invokedTask({ name: "step", task, input: 1, options: drawOptions(random), isMany: false })
      .name,

  "the journal entries of a schedule and its run"(build, random) {
    const { overlap = random.pick(["follow", "allow"]), ...spec } = sentSpec(build, random);
    const settings = scheduleOf(build, { spec, overlap });
    const common = { name: "nightly", by, anyOwner: false, key: null, calendar: build.calendar };
    return entriesOf(
      build,
      { kind: "setSchedule", settings, ...common },
      { kind: "runSchedule", id, wall: random.chance(0.3) ? 5_000 : null, ...common },
    );
  },

  "the settings and fingerprint of a named schedule"(build, random) {
    const given = optionsFor(build, random);
    if (random.chance(0.5)) return scheduleOf(build, { task: "send", enqueueOptions: given });
    const { task: name, ...options } = build.toNamedSpec("send", given);
    return scheduleOf(build, { task: name, options });
  },
};

export function commandOf(build: Build, manyTasks = false): Command {
  const command = new Command().exitOverride().configureOutput({ writeErr() {} });
  for (const option of build.cacheOptions()) command.addOption(option);
  return build.jobOptions(command, { manyTasks });
}

export const shownOptions = ({ options }: Command) => options.filter(({ hidden }) => !hidden);

function sentSpec(build: Build, random: Random, isNamed = false) {
  const options = optionsFor(build, random);
  const definition = drawDefinition(random);
  // The release replaced a definition's concurrency with the job's, which now overrides it field by field.
  if (options["concurrency"]) Reflect.deleteProperty(Object(definition["policy"]), "concurrency");
  const spec = build.toSpec(definition as never, isNamed ? undefined : code, options);
  const after = build.allDependencies(options, []);
  return after.length > 0 ? { ...spec, after } : spec;
}

/** Each seed has its own submitter, because the master caches the specs that it has validated. */
function parsedSubmit(build: Build, random: Random, isNamed = false) {
  const head = Buffer.from(`${JSON.stringify({ spec: sentSpec(build, random, isNamed) })}\n`);
  const submitter = random.hex(12);
  const read = () => build.readSubmit(Buffer.concat([head, input]), true, submitter);
  const uncached = read();
  return random.chance(0.5) ? uncached : read();
}

function storedSpec(build: Build, random: Random): JobSpec {
  return { ...parsedSubmit(build, random).head.spec, ...drawInternalFields(random) };
}

function jobOf({ labels, delayMs, ...spec }: JobSpec) {
  return { id, spec, labels: JSON.stringify(labels), delayMs } as never;
}

function scheduleOf(build: Build, fields: object) {
  const text = JSON.stringify({ everyMs: 60_000, lines: input.toString(), ...fields });
  const body = build.parseBody(build.scheduleSettingsSchema, JSON.parse(text));
  const sent = { body, bytes: Buffer.from(text) };
  return build.toSettings(sent, by, wall, undefined, (head) => head).settings;
}

function entriesOf(build: Build, ...requests: Request[]) {
  const state = Object.assign(build.createState("test"), { term: 1, featureLevel: lowestLevelCap });
  const turn = build.openTurn(state, 1, 1_000, wall);
  for (const request of requests) {
    const answer = build.decide(turn, request);
    if (!answer.ok) throw Object.assign(new Error(answer.message), answer);
  }
  return turn.entries;
}
