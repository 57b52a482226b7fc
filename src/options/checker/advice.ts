// Suggests a replacement for an option or an argument that a call does not accept.

import { typeOf } from "../../values/inspect.ts";
import { distance, nearest } from "../../text/format.ts";
import { isLiteral, type AnyNames, type AnyShape } from "./signature.ts";

export interface CallSite {
  readonly signature: readonly AnyShape[];
  /** The index of the argument. */
  readonly at: number;
  /** The path within that argument, such as "" or "retry.". */
  readonly path: string;
}

export function ordinal(at: number): string {
  return ["first", "second", "third", "fourth", "fifth"][at] ?? `${at + 1}th`;
}

/** The names that BullMQ, pg-boss, Graphile Worker, Inngest or another Skein call use for each option. */
const synonyms: Readonly<Record<string, readonly string[]>> = {
  "retry.attempts": ["attempts", "maxAttempts", "retries", "retryLimit"],
  "retry.backoff": ["backoff", "retryDelay"],
  "timeouts.run": ["timeout", "expireInSeconds"],
  "concurrency.rate": ["limiter", "rateLimit", "throttle"],
  id: ["jobId", "idempotencyKey", "key"],
  key: ["jobId", "idempotencyKey", "id"],
  name: ["id"],
  at: ["runAt", "startAfter"],
  delay: ["runAt", "startAfter", "at"],
  unique: ["debounce", "deduplication", "jobKey", "singletonKey"],
  input: ["data", "payload"],
  cron: ["pattern"],
  timezone: ["tz"],
  url: ["connection"],
};

/** Advice for options of other job queues that Skein does not have. */
const alternatives: readonly (readonly [options: RegExp, advice: string])[] = [
  [
    /^batch(Size|Events)?$/,
    "To take many inputs in one call, give the definition of the task batch: { size: 100 }.",
  ],
];

export function adviceFor(name: string, known: AnyNames, site: CallSite): string {
  const meant = Object.keys(synonyms).filter((option) => synonyms[option]?.includes(name));
  const ask = (option?: string) => option && `Did you mean ${site.path}${option}?`;
  return (
    ask(meant.find((option) => hasOption(known, option))) ??
    moveAdvice(name, site) ??
    alternatives.find(([options]) => options.test(name))?.[1] ??
    ask(misspelled(name, offered(known))) ??
    meant.flatMap((option) => moveAdvice(option.replace(/.*\./, ""), site) ?? [])[0] ??
    listAdvice(known, site.path)
  );
}

function hasOption(known: AnyNames, path: string): boolean {
  const [outer = "", inner] = path.split(".");
  const shape = known[outer];
  return inner !== undefined && typeof shape === "object" ? inner in shape : Boolean(shape);
}

/** The one of these names that the caller has probably misspelled. */
export function misspelled(name: string, valid: readonly string[]): string | undefined {
  // Two swapped letters are too large a part of a short name for `nearest`.
  const isShuffled = (one: string) =>
    one.length === name.length && lettersOf(one) === lettersOf(name);
  // A guess that changes half of a short name, as from batch to scratch, would mislead.
  const isNear = (one: string) =>
    distance(name.toLowerCase().slice(0, 64), one.toLowerCase()) <= Math.ceil(name.length / 3);
  return nearest(name, valid.filter(isNear)) ?? valid.find(isShuffled);
}

const lettersOf = (name: string) => name.split("").toSorted().join("");

/** Internal names, which calls accept but no message recommends. */
const unlisted = new Set(["keysFrom"]);

function offered(known: AnyNames): string[] {
  return Object.keys(known).filter((name) => !unlisted.has(name));
}

function listAdvice(known: AnyNames, path = ""): string {
  const all = offered(known).map((name) => path + name);
  return `The ${all.length > 1 ? "options are" : "only option is"} ${all.join(", ")}.`;
}

/** For a value that should be an object of these options, a record or a list. */
export function adviceForValue(value: unknown, shape: AnyNames | "record" | "list"): string {
  const type = typeOf(value);
  if (type === "Promise") return "Await it.";
  if (shape === "list") return type === "Set" ? "Pass [...set]." : "Put the value in brackets.";
  if (type === "Map") return "Pass Object.fromEntries(map).";
  if (shape === "record") return "Write { name: value }.";
  return type === "AbortSignal" && "signal" in shape ? "Write { signal }." : listAdvice(shape);
}

/** For an argument that is surplus, or that has options in place of a scalar. */
export function adviceForArgument(value: unknown, site: CallSite): string {
  if (Object(value).kind === "topic") return "This is a topic, so pass it to publish().";
  const isSignal = typeOf(value) === "AbortSignal";
  const options = isLiteral(value) ? Object.keys(value) : isSignal ? ["signal"] : [];
  const moves = options.slice(0, 5).flatMap((name) => moveAdvice(name, site) ?? []);
  return moves.join(" ") || (site.signature[site.at] ? "Pass the value itself." : "Remove it.");
}

/** Finds another argument or nested object of the same call that accepts this option, and prefers the least nested. */
function moveAdvice(name: string, { signature }: CallSite): string | undefined {
  const open = signature.map((shape, at) => ({
    shape,
    path: "",
    where: `the ${ordinal(at)} argument`,
  }));
  for (const { shape, path, where } of open) {
    if (typeof shape !== "object") continue;
    for (const [key, inner] of Object.entries<true | AnyShape>(shape)) {
      if (key === name) return `Pass ${path}${name} in ${where}.`;
      if (typeof inner !== "object") continue;
      if (!Array.isArray(shape)) open.push({ shape: inner, path: `${path}${key}.`, where });
      else
        open.push({ shape: inner, path: "", where: `each item of ${path.slice(0, -1) || where}` });
    }
  }
  return undefined;
}
