// Copies what a step has thrown into JSON, and builds it again for a replay: its class, its own data, and the
// values of its getters, which may depend on private state that a rebuilt error lacks.
//
// A copy has gaps: secrets, large and deep fields, and classes that the task has not declared. A replay that looks
// into a gap may take another branch than the first run did, so the rebuilt error reports that.

import { fieldOf, orElse } from "../../../lib/untrusted.ts";
import { redactField } from "../../../protocol/data/redact.ts";
import { ignoreFailure } from "../../../protocol/data/values.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { processMask } from "../common/process-secrets.ts";

export type Shape =
  | string
  | number
  | boolean
  | null
  | { readonly is: "undefined" }
  | { readonly is: "date" | "bigint" | "number"; readonly text: string }
  | { readonly is: "array"; readonly items: readonly Shape[] }
  | ObjectShape;

interface ObjectShape {
  readonly is: "object" | "error";
  /** Its class and those above it. A plain object has none. */
  readonly classes: readonly string[];
  readonly own: readonly (readonly [name: string, value: Shape, isEnumerable: boolean])[];
  readonly dropped: readonly string[];
  /** The message differs from the thrown one, because it repeated a secret. */
  readonly isRedacted?: true;
  /** The other fields in which a secret was masked. */
  readonly masked?: readonly string[];
  /** Its own `Symbol.for` keys with the value true. Some libraries recognize their errors by these. */
  readonly marks?: readonly string[];
}

export type ErrorClass = abstract new (...parameters: never[]) => unknown;

const bytesMax = 8_192;
const depthMax = 5;
const fieldsMax = 64;
const textCharsMax = 1_024;
/** Getters often repeat fields, so they have their own budget, and never displace one. */
const getterBytesMax = 2_048;
/** A `Response` has these as getters, and a `catch` is most likely to ask for them. */
const statusFields = ["status", "statusText", "ok"];

const builtIn: readonly ErrorClass[] = [
  Error,
  AggregateError,
  DOMException,
  EvalError,
  RangeError,
  ReferenceError,
  SyntaxError,
  TypeError,
  URIError,
  SkeinError,
];

/** Keeps as many levels as fit, and at least the first. Returns undefined for what cannot be kept. */
export function shapeOf(thrown: unknown): Shape | undefined {
  for (let depth = depthMax; depth > 0; depth--) {
    const room = { bytes: bytesMax, getters: { bytes: getterBytesMax } };
    try {
      const shape = copy(thrown, depth, room);
      if (room.bytes >= 0) return shape;
      // The names of the dropped fields take room too.
      if (depth === 1 && JSON.stringify(shape ?? null).length <= 2 * bytesMax) return shape;
    } catch {
      // A proxy or a getter has thrown, and fewer levels may avoid it.
    }
  }
  return undefined;
}

interface ByteBudget {
  bytes: number;
  /** Absent inside the value of a getter, where no further getter is called. */
  readonly getters?: ByteBudget;
}

/** Returns undefined for what cannot be kept. */
function copy(value: unknown, depth: number, room: ByteBudget): Shape | undefined {
  room.bytes -= 16;
  if (typeof value === "string") {
    const text = processMask().hide(value);
    if (text.length > textCharsMax) return undefined;
    room.bytes -= Buffer.byteLength(JSON.stringify(text));
    return room.bytes < 0 ? undefined : text;
  }
  if (value === null || typeof value === "boolean") return value;
  if (value === undefined) return { is: "undefined" };
  if (typeof value === "number")
    return Number.isFinite(value) ? value : { is: "number", text: `${value}` };
  if (typeof value === "bigint")
    return copy(`${value}`, depth, room) === undefined
      ? undefined
      : { is: "bigint", text: `${value}` };
  if (value instanceof Date) return { is: "date", text: `${value.getTime()}` };
  if (typeof value !== "object" || depth === 0 || room.bytes < 0) return undefined;
  if (!Array.isArray(value)) return copyObject(value, depth, room);
  if (value.length > fieldsMax) return undefined;
  const items = Array.from(value, (item) => copy(item, depth - 1, room));
  return items.every((item) => item !== undefined) ? { is: "array", items } : undefined;
}

function copyObject(value: object, depth: number, room: ByteBudget): ObjectShape | undefined {
  const isError = value instanceof Error;
  const classes = classesOf(value);
  const inherited = isError ? ["name", "message"] : value instanceof Response ? statusFields : [];
  const getters = isError ? gettersOf(value).filter((name) => !inherited.includes(name)) : [];
  const names = new Set([...inherited, ...Object.getOwnPropertyNames(value), ...getters]);
  // The record has the stack of the outermost error.
  if (isError) names.delete("stack");
  if (ArrayBuffer.isView(value) || (names.size > fieldsMax && !isError)) return undefined;
  const own: [string, Shape, boolean][] = [];
  const dropped: string[] = [];
  const changed: string[] = [];
  const copyField = (name: string) => {
    const field = inherited.includes(name)
      ? { value: Reflect.get(value, name) }
      : Object.getOwnPropertyDescriptor(value, name);
    const isData = field !== undefined && "value" in field;
    const getterRoom = isError && !isData ? room.getters : undefined;
    // The getter of any other object than an error may have an effect, such as locking the body of a response.
    if (!isData && !getterRoom) return undefined;
    const given: unknown = isData ? field.value : Reflect.get(value, name);
    if (!isData) ignoreFailure(given);
    const { value: kept, isKept } = redactField(value, name, given);
    if (!isKept) return undefined;
    const shape = (getterRoom ? copyGetter : copy)(kept, depth - 1, getterRoom ?? room);
    // A message that is too long for the shape is restored from the record.
    const isReadable = shape !== undefined || name === "message";
    if (isReadable && (!Object.is(kept, given) || holdsSecret(kept))) changed.push(name);
    return shape;
  };
  for (const name of names) {
    room.bytes -= name.length + 8;
    const shape = orElse(() => copyField(name), undefined);
    if (shape === undefined) dropped.push(processMask().hide(name));
    else
      own.push([
        processMask().hide(name),
        shape,
        Object.prototype.propertyIsEnumerable.call(value, name),
      ]);
  }
  const marks = marksOf(value);
  room.bytes -= [...classes, ...marks].join().length + 48;
  const masked = changed
    .filter((name) => name !== "message")
    .map((name) => processMask().hide(name));
  const is = isError ? "error" : "object";
  return {
    is,
    classes,
    own,
    dropped,
    ...(changed.includes("message") && { isRedacted: true }),
    ...(masked.length > 0 && { masked }),
    ...(marks.length > 0 && { marks }),
  };
}

/** An object lists its own masked fields, so only strings and arrays count here. */
function holdsSecret(value: unknown): boolean {
  if (Array.isArray(value)) return value.some(holdsSecret);
  return typeof value === "string" && processMask().hide(value) !== value;
}

/** The getters that an error inherits. Those of the built-in classes work on a rebuilt error. */
function gettersOf(value: object): string[] {
  const above = Reflect.getPrototypeOf(value);
  if (!above || builtIn.some(({ name }) => name === above.constructor.name)) return [];
  const fields = Object.entries(Object.getOwnPropertyDescriptors(above));
  const getters = fields.filter(([, field]) => field.get !== undefined).map(([name]) => name);
  return [...getters, ...gettersOf(above)];
}

/** A partial copy is not kept, because it would hide the getter of a declared class, which may still work. */
function copyGetter(value: unknown, depth: number, room: ByteBudget): Shape | undefined {
  const left = { bytes: room.bytes };
  const shape = copy(value, depth, left);
  if (left.bytes < 0 || hasGaps(shape)) return undefined;
  room.bytes = left.bytes;
  return shape;
}

function marksOf(value: object): string[] {
  return Object.getOwnPropertySymbols(value)
    .filter((key) => Object.getOwnPropertyDescriptor(value, key)?.value === true)
    .flatMap((key) => Symbol.keyFor(key) ?? []);
}

function classesOf(value: object): string[] {
  const classes: string[] = [];
  let prototype = Reflect.getPrototypeOf(value);
  for (
    ;
    prototype && Reflect.getPrototypeOf(prototype);
    prototype = Reflect.getPrototypeOf(prototype)
  )
    classes.push(String(fieldOf(prototype.constructor, "name")));
  return classes;
}

/** Whether a rebuilt value would lack anything that the thrown one has. */
export function hasGaps(shape: Shape | undefined): boolean {
  if (typeof shape !== "object" || shape === null) return shape === undefined;
  if (shape.is === "array") return shape.items.some(hasGaps);
  if (!("own" in shape)) return false;
  return (
    shape.dropped.length > 0 ||
    lostClass(shape, []) !== undefined ||
    shape.own.some(([, value]) => hasGaps(value))
  );
}

function lostClass(
  { classes: [own] }: ObjectShape,
  declared: readonly ErrorClass[],
): string | undefined {
  return [...declared, ...builtIn].some(({ name }) => name === own) ? undefined : own;
}

export interface RebuildOptions {
  readonly declared: readonly ErrorClass[];
  /** Called with what the function has looked for, such as "the class CardError". Without it, gaps are not watched. */
  readonly onGap?: ((what: string, isInstanceOf?: true) => void) | undefined;
}

export function rebuild(shape: Shape, how: RebuildOptions): unknown {
  if (typeof shape !== "object" || shape === null) return shape;
  switch (shape.is) {
    case "undefined":
      return undefined;
    case "number":
      return Number(shape.text);
    case "bigint":
      return BigInt(shape.text);
    case "date":
      return new Date(Number(shape.text));
    case "array":
      return shape.items.map((item) => rebuild(item, how));
    case "object":
    case "error":
      return rebuildObject(shape, how);
  }
}

function rebuildObject(shape: ObjectShape, how: RebuildOptions): object {
  const fields = new Map(shape.own.map(([name, value]) => [name, rebuild(value, how)]));
  const known = [...how.declared, ...builtIn];
  const [nearest] = shape.classes.flatMap((name) => known.find((one) => one.name === name) ?? []);
  const made = instanceOf(shape.is === "error" ? (nearest ?? Error) : nearest, fields);
  for (const [name, , enumerable] of shape.own) {
    const value = fields.get(name);
    Object.defineProperty(made, name, { value, enumerable, writable: true, configurable: true });
  }
  for (const mark of shape.marks ?? [])
    Object.defineProperty(made, Symbol.for(mark), { value: true });
  for (const name of [...(shape.isRedacted ? ["message"] : []), ...(shape.masked ?? [])])
    if (how.onGap && fields.has(name)) watchField(made, name, fields.get(name), how.onGap);
  const lost = lostClass(shape, how.declared);
  if (how.onGap && (lost !== undefined || shape.dropped.length > 0))
    watchGaps(made, { lost, dropped: shape.dropped }, how.onGap);
  return made;
}

/** No constructor of the task's is called, because its parameters are unknown. */
function instanceOf(kind: ErrorClass | undefined, fields: ReadonlyMap<string, unknown>): object {
  if (kind === DOMException)
    return new DOMException(String(fields.get("message")), String(fields.get("name")));
  const base = kind === Error || kind?.prototype instanceof Error ? Error : Object;
  // Both return an object.
  return Reflect.construct(base, [], kind ?? Object) as object;
}

function watchField(
  made: object,
  name: string,
  kept: unknown,
  onGap: (what: string) => void,
): void {
  Object.defineProperty(made, name, {
    get() {
      onGap(name === "message" ? "the complete message" : `the secret in the field ${name}`);
      return kept;
    },
    set(value: unknown) {
      Object.defineProperty(made, name, { value, writable: true });
    },
  });
}

/** `instanceof` and a lookup that misses both reach the prototype. So the error itself can remain a real one. */
function watchGaps(
  made: object,
  { lost, dropped }: { readonly lost: string | undefined; readonly dropped: readonly string[] },
  onGap: NonNullable<RebuildOptions["onGap"]>,
): void {
  // `Object.create` is declared to return any.
  const above = Object.create(Reflect.getPrototypeOf(made)) as object;
  const look = (name: string | symbol) => {
    // `await` and the language's own conversions look for these.
    if (typeof name === "symbol" ? Symbol.keyFor(name) === undefined : name === "then") return;
    const isOfClass = name === "constructor" || !(name in above);
    if (typeof name === "string" && dropped.includes(name)) onGap(`the field ${name}`);
    else if (lost !== undefined && isOfClass) onGap(`the class ${lost}`);
  };
  const traps: ProxyHandler<object> = {
    get(target, name, receiver): unknown {
      look(name);
      return Reflect.get(target, name, receiver);
    },
    has(target, name) {
      look(name);
      return Reflect.has(target, name);
    },
    getPrototypeOf(target) {
      if (lost !== undefined) onGap(`the class ${lost}`, true);
      return Reflect.getPrototypeOf(target);
    },
  };
  Reflect.setPrototypeOf(made, new Proxy(above, traps));
}
