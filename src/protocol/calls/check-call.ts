// Checks the arguments of every public call against its signature, so that none is dropped in silence (Y8). It never
// changes an argument.
//
// Calls are checked where a program enters Skein. Further in, options carry extra members on purpose.

import { SkeinError } from "../errors.ts";
import { typeOf } from "../data/values.ts";
import { adviceFor, adviceForArgument, adviceForValue, listAdvice } from "./advice.ts";
import { offered, ordinal, type Place } from "./advice.ts";
import { changeByJson } from "./changed-values.ts";
import { allowsScalar, copiedNames, isLiteral, names, onUnknown } from "./signature.ts";
import type { AnyNames, AnyShape, AnySignatures, OnUnknown } from "./signature.ts";
import { warnCaller } from "./warn-caller.ts";

/** Set while a call runs that has just warned, because it may pass its arguments on to another public call. */
let isMuted = false;

/**
 * Warns about each argument or option that the call would ignore or change, and returns whether there was one.
 *
 * @throws SkeinError `invalid` for an unknown option, if the signature refuses those
 */
export function checkCall(
  call: string,
  signature: readonly AnyShape[],
  given: ArrayLike<unknown>,
): boolean {
  const faults: Walk["faults"] = [];
  try {
    const count = isCallback(given) ? 1 : given.length;
    for (let at = 0; at < count; at++) {
      const value = given[at];
      const shape = signature[at];
      if (value === undefined || value === null || shape === "data") continue;
      if (shape === "scalar" && !isLiteral(value)) continue;
      checkArgument(value, shape, { signature, at, path: "", faults });
    }
  } catch {
    // A getter of an argument has thrown. The call meets that error too, if it reads this member.
  }
  for (const fault of faults) {
    if (typeof fault !== "string") throw fault;
    if (!isMuted) warnCaller(`${call}() ${fault}`);
  }
  return faults.length > 0;
}

/** As in `ids.map(job)` or `set.forEach(emit)`, which also pass a key and the collection. */
function isCallback(given: ArrayLike<unknown>): boolean {
  if (given.length !== 3) return false;
  const [item, key, all] = [given[0], given[1], given[2]];
  if (Array.isArray(all)) return typeof key === "number" && Object.is(all[key], item);
  return (all instanceof Set || all instanceof Map) && all.has(key);
}

interface Walk extends Place {
  /** Warnings, and errors for the options that the call refuses. */
  readonly faults: (string | SkeinError)[];
}

function checkArgument(value: unknown, shape: AnyShape | undefined, walk: Walk): void {
  const { faults, signature, at } = walk;
  if (shape === undefined || shape === "scalar") {
    // A call without parameters may be a listener, which gets an event or the name of a signal.
    if (signature.length === 0 && !isLiteral(value)) return;
    const fault = shape ? "takes no options in" : "ignores";
    faults.push(`${fault} its ${ordinal(at)} argument. ${adviceForArgument(value, walk)}`);
    return;
  }
  // `isUrgent && { priority: 1 }` is a way to pass no options.
  if (value === false) return;
  if (!isMismatch(value, shape)) return checkValue(value, shape, "ignore", walk);
  faults.push(mismatchText(value, shape, `its ${ordinal(at)} argument`));
}

const isList = (shape: AnyShape): shape is readonly [AnyShape] => Array.isArray(shape);

type Container = AnyNames | "record" | "list";

/** Whether the shape asks for an object or an array, and the value is something else. */
function isMismatch(value: unknown, shape: AnyShape): shape is Container {
  if (shape === "list") return !Array.isArray(value);
  if (shape !== "record") {
    if (typeof shape !== "object" || isList(shape)) return false;
    if (typeof value !== "object") return !shape[allowsScalar];
    if (value && "signal" in shape && isContext(value)) return false;
  }
  return !isLiteral(value) && typeOf(value) !== "Object";
}

function mismatchText(value: unknown, shape: Container, place: string): string {
  const expected = shape === "list" ? "an array" : "a plain object";
  return `expects ${expected} as ${place}. ${adviceForValue(value, shape)}`;
}

function checkValue(value: unknown, shape: AnyShape, action: OnUnknown, walk: Walk): void {
  if (typeof value !== "object" || value === null) return;
  if (typeof shape === "function") return checkValue(value, shape(value), action, walk);
  if (typeof shape === "string") {
    const change = shape === "json" && changeByJson(value, walk.path.slice(0, -1));
    if (change) walk.faults.push(`sends JSON, but ${change}`);
  } else if (!isList(shape)) checkOptions(value, shape, shape[onUnknown] ?? action, walk);
  // Reading any other iterable would consume it.
  else if (Array.isArray(value)) for (const item of value) checkValue(item, shape[0], action, walk);
}

/** A large record in the wrong place must not cost a search for each of its keys. */
const faultsMax = 5;

function checkOptions(given: object, known: AnyNames, action: OnUnknown, walk: Walk): void {
  const { faults, path } = walk;
  for (const name of Object.keys(given)) {
    const shape = Object.hasOwn(known, name) ? known[name] : undefined;
    if (shape === true || (shape === undefined && action === "validate")) continue;
    if (!shape && action === "refuse") return void faults.push(refusal(name, known, walk));
    const value: unknown = Reflect.get(given, name);
    if (value === undefined || (shape && value === null) || faults.length >= faultsMax) continue;
    if (!shape) noteUnknown(given, name, known, action, walk);
    else if (isMismatch(value, shape))
      faults.push(mismatchText(value, shape, `the option ${path}${name}`));
    else checkValue(value, shape, action, { ...walk, path: `${path}${name}.` });
  }
  if (Object.getPrototypeOf(given) === Object.prototype) return;
  for (const name of known[copiedNames] ?? []) {
    if (Object.hasOwn(given, name) || Reflect.get(given, name) === undefined) continue;
    if (faults.length >= faultsMax) return;
    faults.push(
      `ignores the option ${path}${name}, because it is inherited or a getter of a class. Copy it into a plain object.`,
    );
  }
}

function noteUnknown(given: object, name: string, known: AnyNames, action: OnUnknown, walk: Walk) {
  if (action !== "keep" && isContext(given)) return;
  const advice = adviceFor(name, known, walk);
  if (action === "keep" && !advice) return;
  const option = JSON.stringify(walk.path + name.slice(0, 64));
  const effect = action === "defer" ? "a cluster rejects" : "is ignored";
  walk.faults.push(
    Object.hasOwn(known, name)
      ? `ignores the option ${option}. Remove it.`
      : `has the unknown option ${option}, which ${effect}. ${advice ?? listAdvice(known, walk.path)}`,
  );
}

/** A task's context and a framework's request fit the type `{ signal }`, and their other members are not options. */
function isContext(given: object): boolean {
  if (!("signal" in given)) return false;
  return !Object.hasOwn(given, "signal") || ("log" in given && "worker" in given);
}

function refusal(name: string, known: AnyNames, place: Place): SkeinError {
  const all = offered(known).map((one) => place.path + one);
  const hint = adviceFor(name, known, place) ?? `Use one of ${all.join(", ")}.`;
  return new SkeinError("invalid", `Unknown option ${place.path}${name}.`, { hint });
}

/**
 * The same refusal for a converter, whose options also come from a manifest, a request or a row of the outbox.
 *
 * @throws SkeinError `invalid`
 */
export function checkNames(
  path: string,
  given: object,
  known: readonly string[],
  unlisted: readonly string[] = [],
): void {
  const wrong = Object.keys(given).find(
    (name) => !known.includes(name) && !unlisted.includes(name),
  );
  if (wrong !== undefined) throw refusal(wrong, names(...known), { signature: [], at: 0, path });
}

/** Adds `checkCall` to a function. If the signature refuses unknown options, the function must return a promise. */
export function checked<Call extends (...given: never) => unknown>(
  name: string,
  signature: readonly AnyShape[],
  call: Call,
): Call {
  function checkedCall(this: unknown, ...given: unknown[]): unknown {
    const wasMuted = isMuted;
    try {
      if (checkCall(name, signature, given)) isMuted = true;
    } catch (error) {
      return Promise.reject(error);
    }
    try {
      return Reflect.apply(call, this, given);
    } finally {
      isMuted = wasMuted;
    }
  }
  // It passes on all arguments and the result.
  return checkedCall as unknown as Call;
}

/** Adds `checkCall` to the own methods of an object or a prototype, including those that a getter returns. */
export function checkMethods<T extends object>(
  target: T,
  signatures: AnySignatures,
  prefix = "",
): T {
  for (const [name, signature] of Object.entries(signatures)) {
    const member = Object.getOwnPropertyDescriptor(target, name);
    const call = prefix + name;
    if (member?.value) Reflect.set(target, name, checked(call, signature, member.value));
    else if (member?.get) {
      Object.defineProperty(target, name, {
        get() {
          return checked(call, signature, member.get?.call(this));
        },
      });
    }
  }
  return target;
}
