// An app whose task `probe` passes one awkward value to one call, and returns what became of it.

import { orElse } from "../../src/lib/untrusted.ts";
import { isLiteral } from "../../src/options/checker/signature.ts";
import { inspect, isDeepStrictEqual } from "node:util";
import { createProducer } from "../../src/producer/index.ts";
import { defineTask } from "../../src/sdk/define-task.ts";
import type { TaskContext } from "../../src/sdk/index.ts";
import { build, fateOf, secret, type Recipe } from "./awkward.ts";

export interface Probe extends Recipe {
  readonly call: keyof typeof calls;
}

type Call = (ctx: TaskContext, value: never, recipe: Recipe) => unknown;

/** Compares what has arrived with what was sent. */
export function judge(read: () => unknown, recipe: Recipe): string {
  try {
    Object.keys(read() ?? {});
  } catch (error) {
    return /cannot be recorded|could not be stored/.test(String(error))
      ? "unusable"
      : String(error);
  }
  if (inspect(read(), { depth: 20 }).includes(secret)) return "leaked";
  const fate = fateOf({ ...recipe, around: ["field"] });
  if (fate === "lossy") return fate;
  // A proxy does not equal its target in every version of Node.
  const sent: unknown =
    fate === "plain" ? JSON.parse(JSON.stringify(build(recipe))) : build(recipe);
  return isDeepStrictEqual(read(), sent) ? fate : "changed";
}

export const give = defineTask({ name: "give", run: (recipe: Recipe) => build(recipe) });

export const take = defineTask({
  name: "take",
  run: ({ value, recipe }: { value: unknown; recipe: Recipe }) => judge(() => value, recipe),
});

function raise(value: unknown): never {
  throw value;
}

async function received(promise: Promise<unknown>, recipe: Recipe): Promise<string> {
  return promise.then(
    (value) => judge(() => value, recipe),
    () => "rejects",
  );
}

/** The input is changed as soon as the call has returned, so a call that reads it late sends the wrong value. */
function sending(
  send: (ctx: TaskContext, input: { value: unknown; recipe: Recipe }) => unknown,
): Call {
  return async (ctx, value, recipe) => {
    const input = { value: value as unknown, recipe: { ...recipe } };
    try {
      const sent = send(ctx, input);
      input.value = secret;
      return await sent;
    } catch {
      return "refused";
    }
  };
}

/** A call refuses a plain object as misplaced options before it reads the value (Y8). */
function unlikeOptions(value: never): never {
  return orElse(() => isLiteral(value), false) ? ([value] as never) : value;
}

export const calls = {
  return: (_, value) => value,
  returnStep: (ctx, value) => ctx.step("a", () => value),
  throw: (_, value) => raise(value),
  throwAfterStep: (ctx, value) => ctx.step("a", () => 1).then(() => raise(value)),
  uncaughtStepError: (ctx, value) => ctx.step("a", () => raise(value)),
  stepValue: (ctx, value, recipe) =>
    received(
      ctx.step("a", () => value),
      recipe,
    ),
  async stepError(ctx, value, recipe) {
    const seen = await received(
      ctx.step("a", () => raise(value)),
      recipe,
    );
    await ctx.sleep("b", 0);
    return seen;
  },
  invokeResult: (ctx, _, recipe) => received(ctx.invoke("a", give, recipe), recipe),
  runResult: (ctx, _, recipe) => received(ctx.skein.run(give, recipe), recipe),
  log(ctx, value) {
    ctx.log.info("field", { value });
    ctx.log.warn("fields", value);
    ctx.log.error(value);
    return "accepted";
  },
  progress(ctx, value) {
    ctx.progress(unlikeOptions(value), unlikeOptions(value));
    ctx.progress(50, unlikeOptions(value));
    return "accepted";
  },
  invoke: sending((ctx, input) => ctx.invoke("a", take, input)),
  invokeAll: sending(async (ctx, input) => (await ctx.invokeAll("a", take, [input]))[0]),
  run: sending((ctx, input) => ctx.skein.run(take, input)),
  submit: sending(async (ctx, input) => (await ctx.skein.submit(take, input)).result()),
  map: sending(async (ctx, input) => (await (await ctx.skein.map(take, [input])).results())[0]),
  checkpoint: sending(async (ctx, input) => {
    await ctx.checkpoint(1, input);
    const saved = await ctx.lastCheckpoint<typeof input>();
    return judge(() => saved?.value.value, input.recipe);
  }),
  emit: sending((ctx, input) => {
    ctx.emit(input);
    return "plain";
  }),
  enqueue: sending(async ({ skein }, input) =>
    createProducer({ skein })
      .job("take", (await createProducer({ skein }).enqueue("take", input)).id)
      .result(),
  ),
  enqueueMany: sending(async ({ skein }, input) => {
    const [job] = await createProducer({ skein }).enqueueMany([{ task: "take", input }]);
    return createProducer({ skein })
      .job("take", job?.id ?? "")
      .result();
  }),
  send: sending(async (ctx, input) => {
    await createProducer({ skein: ctx.skein }).job("probe", ctx.id).send("a", input);
    const event = await ctx.waitFor<typeof input>("a", { timeout: "1h" });
    return judge(() => event?.value, input.recipe);
  }),
  options: (ctx, value, recipe) => ctx.invoke("a", give, recipe, { priority: [value] as never }),
  duration: (ctx, value) => ctx.sleep("a", unlikeOptions(value)),
  /** These hand the value to the undo or to the `wrap`. */
  undoReturn: (ctx, value) => ctx.step("a", () => value).then(() => raise(new Error("undo"))),
  undoThrow: () => raise(new Error("undo")),
  wrapThrow: (ctx, value) => void thrownByWrap.set(ctx, [value]),
} satisfies Record<string, Call>;

const thrownByWrap = new WeakMap<object, [unknown]>();

export async function wrap(ctx: object, next: () => Promise<void>): Promise<void> {
  await next();
  for (const value of thrownByWrap.get(ctx) ?? []) raise(value);
}

export const probe = defineTask({
  name: "probe",
  run: ({ call, ...recipe }: Probe, ctx): unknown =>
    calls[call](ctx, build(recipe) as never, recipe),
  undo({ call, ...recipe }: Probe, _ctx, { values }): unknown {
    if (call === "undoThrow") raise(build(recipe));
    if (call !== "undoReturn") return undefined;
    if ("a" in values && values["a"] === undefined) raise(new Error("the step has no value"));
    return { value: build(recipe) };
  },
});
