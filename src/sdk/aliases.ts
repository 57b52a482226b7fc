// Five things have a usual name and an older one. Masters, workers and `task.policy` know the older one, so it
// is what gets passed on. This file is part of every bundle, so keep its imports small.
//
//   onFailure: "hold"  "ask"        timeouts.idle       timeouts.silence      detached  outlive
//   ctx.checkpoint     ctx.save     ctx.lastCheckpoint  ctx.saved

import { skeinSlot } from "../protocol/data/slot-mark.ts";
import { eitherName, withOlderNames } from "../protocol/policy/older-names.ts";
import type { TaskPolicy } from "../protocol/policy/policy.ts";
import type { Cores } from "../protocol/policy/units.ts";

interface Options extends TaskPolicy<Cores> {
  readonly detached?: boolean | undefined;
  readonly outlive?: boolean | undefined;
}

export function isDetached({ detached, outlive }: Options): boolean {
  return eitherName(["detached", detached], ["outlive", outlive]) ?? false;
}

// ── workers up to 0.6.0: `ctx` and `ctx.skein` are their code, so the bundle translates ─────

function isOlderSlot(): boolean {
  const slot = skeinSlot();
  return slot !== undefined && !slot.aliases;
}

type Run = (input: never, ctx: never) => unknown;

/** A slot recognizes a definition by its functions, so each gets only one wrapper. */
const wrappers = new WeakMap<Run, Run>();

/** Returns the function itself, except in an older slot. */
export function runWithAliases(run: Run): Run {
  if (!isOlderSlot() || typeof run !== "function") return run;
  const wrapper: Run = wrappers.get(run) ?? ((input, ctx) => run(input, contextWithAliases(ctx)));
  wrappers.set(run, wrapper);
  return wrapper;
}

function contextWithAliases<Context extends object>(ctx: Context): Context {
  const get = (_: Context, name: string | symbol): unknown => {
    if (name === "checkpoint") return Reflect.get(ctx, "save");
    if (name === "lastCheckpoint") return Reflect.get(ctx, "saved");
    if (/^(step|sleep|waitFor|stopWaiting|invoke(All)?)$/.test(String(name))) {
      const message = `This worker is too old for ctx.${String(name)}: upgrade it to Skein 0.7.0 or later`;
      return () => Promise.reject(new Error(message));
    }
    const value: unknown = Reflect.get(ctx, name);
    if (name === "skein") return skeinWithAliases(value);
    // This method reads private fields, which a proxy does not have.
    return name === "progress" && typeof value === "function" ? value.bind(ctx) : value;
  };
  return ctx && new Proxy(ctx, { get });
}

/** The position of the submit options among a method's arguments. */
const optionsAt = new Map<string | symbol, number>([
  ["submit", 2],
  ["run", 2],
  ["map", 2],
  ["schedule", 4],
]);

/** Returns the connection itself, except in an older slot. */
export function skeinWithAliases(skein: unknown): unknown {
  if (!isOlderSlot() || typeof skein !== "object" || skein === null) return skein;
  const get = (_: object, name: string | symbol): unknown => {
    const member: unknown = Reflect.get(skein, name);
    const position = optionsAt.get(name);
    if (position === undefined || typeof member !== "function") return member;
    return async (...values: Options[]): Promise<unknown> =>
      member(...values.map((value, at) => (at === position && value ? forOlder(value) : value)));
  };
  return new Proxy(skein, { get });
}

function forOlder(given: Options): Options {
  const { detached: _, ...options } = withOlderNames(given);
  return { ...options, outlive: isDetached(given) };
}
