// Checks the arguments of every public call against its signature, so that none is dropped in silence (Y8). It never
// changes an argument: applying an option that a release has ignored would change what released programs do.
//
// Calls are checked where a program enters Skein. Further in, options carry extra members on purpose.

import { SkeinError } from "../errors.ts";
import { adviceFor, adviceForArgument, ordinal, type Place } from "./advice.ts";
import { changeByJson } from "./changed-values.ts";
import { isLiteral, names, onUnknown } from "./signature.ts";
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
  const faults: string[] = [];
  const count = isArrayCallback(given) ? 1 : given.length;
  for (let at = 0; at < count; at++) {
    const value = given[at];
    const shape = signature[at];
    if (value === undefined || value === null || shape === "data") continue;
    if (shape === "scalar" && !isLiteral(value)) continue;
    checkArgument(value, shape, { signature, at, path: "", faults });
  }
  if (!isMuted) for (const fault of faults) warnCaller(`${call}() ${fault}`);
  return faults.length > 0;
}

/** As in `ids.map(job)`, which also passes an index and the array. */
function isArrayCallback(given: ArrayLike<unknown>): boolean {
  const index = given[1];
  const list = given[2];
  return typeof index === "number" && Array.isArray(list) && list[index] === given[0];
}

interface Walk extends Place {
  readonly faults: string[];
}

function checkArgument(value: unknown, shape: AnyShape | undefined, walk: Walk): void {
  const fault = argumentFault(value, shape, walk);
  if (fault)
    walk.faults.push(
      `${fault} its ${ordinal(walk.at)} argument. ${adviceForArgument(value, walk)}`,
    );
  else if (shape) checkValue(value, shape, "ignore", walk);
}

function argumentFault(
  value: unknown,
  shape: AnyShape | undefined,
  { signature }: Place,
): string | undefined {
  // A call without parameters may be a listener, which gets an event or the name of a signal.
  if (shape === undefined) return signature.length > 0 || isLiteral(value) ? "ignores" : undefined;
  if (shape === "scalar") return "takes no options in";
  if (typeof shape !== "object" || isList(shape)) return undefined;
  // `isUrgent && { priority: 1 }` is a way to pass no options.
  const isOptions =
    value === false ||
    isLiteral(value) ||
    Object.prototype.toString.call(value) === "[object Object]";
  return isOptions ? undefined : "expects an object of options as";
}

const isList = (shape: AnyShape): shape is readonly [AnyShape] => Array.isArray(shape);

function checkValue(value: unknown, shape: AnyShape, action: OnUnknown, walk: Walk): void {
  if (typeof value !== "object" || value === null) return;
  if (typeof shape === "function") return checkValue(value, shape(value), action, walk);
  if (typeof shape === "string") {
    const change = shape === "json" && changeByJson(value);
    if (change) walk.faults.push(change);
  } else if (!isList(shape)) checkOptions(value, shape, shape[onUnknown] ?? action, walk);
  // Reading any other iterable would consume it.
  else if (Array.isArray(value)) for (const item of value) checkValue(item, shape[0], action, walk);
}

/** A large record in the wrong place must not cost a search for each of its keys. */
const faultsMax = 5;

function checkOptions(given: object, known: AnyNames, action: OnUnknown, walk: Walk): void {
  for (const name of Object.keys(given)) {
    const shape = Object.hasOwn(known, name) ? known[name] : undefined;
    if (shape === true || (shape === undefined && action === "validate")) continue;
    if (!shape && action === "refuse") throw refusal(name, known, walk);
    const value: unknown = Reflect.get(given, name);
    if (shape) checkValue(value, shape, action, { ...walk, path: `${walk.path}${name}.` });
    else if (value !== undefined && walk.faults.length < faultsMax && !carriesSignal(given)) {
      const { text, isSpecific } = adviceFor(name, known, walk);
      if (action === "keep" && !isSpecific) continue;
      const effect = action === "defer" && shape === undefined ? "a cluster rejects" : "is ignored";
      const option = JSON.stringify(walk.path + name.slice(0, 64));
      walk.faults.push(`has the unknown option ${option}, which ${effect}. ${text}`);
    }
  }
}

/** A task's context or a framework's request fits the type `{ signal }`. */
function carriesSignal(given: object): boolean {
  return "signal" in given && !isLiteral(given);
}

function refusal(name: string, known: AnyNames, place: Place): SkeinError {
  const hint = adviceFor(name, known, place).text;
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
      // Any other error comes from a getter of an argument. The call meets it too, if it reads that member.
      if (error instanceof SkeinError) return Promise.reject(error);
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
