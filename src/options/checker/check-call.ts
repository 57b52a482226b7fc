// Checks the arguments of every public call against its signature, and refuses whatever the call would ignore (Y8). It
// never changes an argument.
//
// Calls are checked only at Skein's public entry points. Internal calls pass options with extra members on purpose.

import { SkeinError } from "../../protocol/errors.ts";
import { typeOf } from "../../values/inspect.ts";
import { adviceFor, adviceForArgument, adviceForValue, ordinal, type CallSite } from "./advice.ts";
import { changeByJson } from "./changed-values.ts";
import { askTask, type Judge } from "./invalid-call.ts";
import { allowsScalar, copiedNames, isLiteral, names } from "./signature.ts";
import { ownRule, surplusRule, throwsAtOnce } from "./signature.ts";
import type { AnyNames, AnyShape, AnySignatures } from "./signature.ts";

/** @throws SkeinError `invalid` for an argument or an option that the call would ignore or change */
export function checkCall(
  call: string,
  signature: readonly AnyShape[],
  given: ArrayLike<unknown>,
  judge: Judge = askTask,
): void {
  try {
    const count = isCallback(given) ? 1 : given.length;
    for (let at = 0; at < count; at++) {
      const value = given[at];
      const shape = signature[at];
      if (value === undefined || value === null || shape === "data") continue;
      if (shape === "scalar" && !isLiteral(value)) continue;
      checkArgument(value, shape, { call, signature, at, path: "" });
    }
  } catch (error) {
    // Any other error comes from a getter of an argument. The call itself will throw it too, if it reads that member.
    if (!(error instanceof SkeinError)) return;
    const verdict = judge({ call, error }) ?? error;
    if (verdict !== "proceed") throw verdict;
  }
}

/** As in `ids.map(job)` or `set.forEach(emit)`, which also pass a key and the collection. */
function isCallback(given: ArrayLike<unknown>): boolean {
  if (given.length !== 3) return false;
  const [item, key, all] = [given[0], given[1], given[2]];
  if (Array.isArray(all)) return typeof key === "number" && Object.is(all[key], item);
  return (all instanceof Set || all instanceof Map) && all.has(key);
}

interface Walk extends CallSite {
  readonly call: string;
}

function invalid({ call }: Walk, fault: string, hint: string): SkeinError {
  return new SkeinError("invalid", `${call}() ${fault}.`, { hint });
}

function checkArgument(value: unknown, shape: AnyShape | undefined, walk: Walk): void {
  const { signature, at } = walk;
  if (shape === undefined || shape === "scalar") {
    // A call without parameters may be a listener, which gets an event or the name of a signal.
    if (signature.length === 0 && !isLiteral(value)) return;
    Object(signature)[surplusRule]?.(value);
    const fault = `takes no ${shape ? "options in its " : ""}${ordinal(at)} argument`;
    throw invalid(walk, fault, adviceForArgument(value, walk));
  }
  // `isUrgent && { priority: 1 }` is a way to pass no options.
  if (value === false) return;
  if (isMismatch(value, shape)) throw mismatch(value, shape, `the ${ordinal(at)} argument`, walk);
  checkValue(value, shape, walk);
}

const isList = (shape: AnyShape): shape is readonly [AnyShape] => Array.isArray(shape);

type Container = AnyNames | "record" | "list";

/** Whether the shape asks for an object or an array, and the value is something else. */
function isMismatch(value: unknown, shape: AnyShape): shape is Container {
  if (shape === "list") return !Array.isArray(value);
  if (shape !== "record") {
    if (typeof shape !== "object" || isList(shape)) return false;
    if (typeof value !== "object") return !shape[allowsScalar];
    if (value && "signal" in shape && "signal" in value) return false;
  }
  return !isLiteral(value) && typeOf(value) !== "Object";
}

function mismatch(value: unknown, shape: Container, where: string, walk: Walk): SkeinError {
  const object = typeof value === "object" ? "a plain object" : "an object";
  const message = `In ${walk.call}(), ${where} must be ${shape === "list" ? "an array" : object}.`;
  return new SkeinError("invalid", message, { hint: adviceForValue(value, shape) });
}

function checkValue(value: unknown, shape: AnyShape, walk: Walk): void {
  if (typeof value !== "object" || value === null) return;
  if (typeof shape === "function") return checkValue(value, shape(value), walk);
  if (typeof shape === "string") {
    const change = shape === "json" && changeByJson(value, walk.path.slice(0, -1));
    if (change) throw new SkeinError("invalid", `${walk.call}() sends JSON, but ${change}`);
  } else if (!isList(shape)) checkOptions(value, shape, walk);
  // Reading any other iterable would consume it.
  else if (Array.isArray(value)) for (const item of value) checkValue(item, shape[0], walk);
}

function checkOptions(given: object, known: AnyNames, walk: Walk): void {
  const { call, path } = walk;
  // Any object can be read by name.
  known[ownRule]?.(given as Readonly<Record<string, unknown>>);
  for (const name of Object.keys(given)) {
    const shape = Object.hasOwn(known, name) ? known[name] : undefined;
    if (!shape && "signal" in known && isContext(given)) continue;
    const value: unknown = Reflect.get(given, name);
    if (value === undefined || (shape && value === null)) continue;
    if (!shape) throw unknownOption(name, known, walk, ` in ${call}()`);
    checkScalar(name, value, shape, walk);
    if (shape === true) continue;
    if (isMismatch(value, shape)) throw mismatch(value, shape, path + name, walk);
    checkValue(value, shape, { ...walk, path: `${path}${name}.` });
  }
  if (Object.getPrototypeOf(given) === Object.prototype) return;
  for (const name of known[copiedNames] ?? []) {
    if (Object.hasOwn(given, name) || Reflect.get(given, name) === undefined) continue;
    const fault = `cannot read the option ${path}${name}, because it is inherited or a getter of a class`;
    throw invalid(walk, fault, "Copy it into a plain object.");
  }
}

/**
 * These options are used in the caller's process, so no master validates them. A number of milliseconds has its unit in
 * its name.
 */
function checkScalar(name: string, value: unknown, shape: true | AnyShape, walk: Walk): void {
  const refusal = (kind: string, hint: string) =>
    new SkeinError("invalid", `In ${walk.call}(), ${walk.path}${name} must be ${kind}.`, { hint });
  if (shape === "boolean" && typeof value !== "boolean")
    throw refusal("true or false", 'Convert a string with value === "true".');
  if (name.endsWith("Ms") && (typeof value !== "number" || Number.isNaN(value)))
    throw refusal("a number", "Pass milliseconds, such as 5000.");
  if (name === "signal" && !("aborted" in Object(value)))
    throw refusal("an AbortSignal", "Pass controller.signal.");
}

/** A task's context and a framework's request fit the type `{ signal }`, and their other members are not options. */
export function isContext(given: object): boolean {
  if (!("signal" in given)) return false;
  return ("log" in given && "worker" in given) || ("url" in given && "headers" in given);
}

function unknownOption(name: string, known: AnyNames, site: CallSite, where = ""): SkeinError {
  const message = `Unknown option ${site.path}${name.slice(0, 64)}${where}.`;
  return new SkeinError("invalid", message, { hint: adviceFor(name, known, site) });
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
  if (wrong !== undefined)
    throw unknownOption(wrong, names(...known), { signature: [], at: 0, path });
}

/** Wraps a function with `checkCall`. A failed check rejects, or throws if the signature comes from `atOnce`. */
export function checked<Call extends (...given: never) => unknown>(
  name: string,
  signature: readonly AnyShape[],
  call: Call,
  judge?: Judge,
): Call {
  function checkedCall(this: unknown, ...given: unknown[]): unknown {
    try {
      checkCall(name, signature, given, judge);
    } catch (error) {
      if (throwsAtOnce in signature) throw error;
      return Promise.reject(error);
    }
    return Reflect.apply(call, this, given);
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
