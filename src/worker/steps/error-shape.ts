// Copies what a step has thrown into JSON, and builds it again: its own data, the data that it inherits, and the values
// of its getters, which may depend on private state that a rebuilt error lacks. Secrets, and large and deep fields, are
// left out.

import { fieldOf, orElse } from "../../lib/untrusted.ts";
import { redactField } from "../../values/redact.ts";
import { ignoreFailure } from "../../values/inspect.ts";
import { processMask } from "../secrets/process-secrets.ts";
import {
  ancestryOf,
  classNamesOf,
  emptyInstance,
  findOpaque,
  inheritedFields,
  prototypesOf,
  type Ancestry,
  type ClassOptions,
  type ErrorClass,
} from "./error-classes.ts";

export type { ErrorClass };

export type Shape =
  | string
  | number
  | boolean
  | null
  | { readonly is: "undefined" }
  | { readonly is: "date" | "bigint" | "number"; readonly text: string }
  | { readonly is: "array"; readonly items: readonly Shape[] }
  | ObjectShape;

interface ObjectShape extends Ancestry {
  readonly is: "object" | "error";
  readonly own: readonly (readonly [name: string, value: Shape, isEnumerable: boolean])[];
  readonly dropped: readonly string[];
  /** Zod 4 recognizes its errors by these, and keeps them among internals that are not copied. */
  readonly zodTraits?: readonly string[];
  /** Its `Symbol.for` keys with the value true. Some libraries recognize their errors by these. */
  readonly marks?: readonly string[];
}

const bytesMax = 8_192;
const depthMax = 5;
const fieldsMax = 64;
const textCharsMax = 1_024;
/** Getters often repeat fields, so they have their own budget, and never displace one. */
const getterBytesMax = 2_048;
/** A `Response` has these as getters, and a `catch` is most likely to ask for them. */
const statusFields = ["status", "statusText", "ok"];

/** Keeps as many levels as fit, and at least the first. Returns undefined for what cannot be kept. */
export function shapeOf(thrown: unknown, declared: readonly ErrorClass[]): Shape | undefined {
  for (let depth = depthMax; depth > 0; depth--) {
    const getters = { bytes: getterBytesMax, thrown, declared };
    const room = { bytes: bytesMax, getters, thrown, declared };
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

interface Room {
  bytes: number;
  /** Absent inside the value of a getter, where no further getter is called. */
  readonly getters?: Room;
  readonly thrown: unknown;
  readonly declared: readonly ErrorClass[];
}

/** Returns undefined for what cannot be kept. */
function copy(value: unknown, depth: number, room: Room): Shape | undefined {
  room.bytes -= 16;
  if (typeof value === "string") {
    const text = processMask().hide(value);
    if (text.length > textCharsMax) return undefined;
    room.bytes -= Buffer.byteLength(JSON.stringify(text));
    return room.bytes < 0 ? undefined : text;
  }
  if (value === null || typeof value === "boolean") return value;
  if (value === undefined) return { is: "undefined" };
  // JSON has no negative zero.
  if (typeof value === "number")
    return Number.isFinite(value) ? value || 0 : { is: "number", text: `${value}` };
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

function copyObject(value: object, depth: number, room: Room): ObjectShape | undefined {
  const isError = value instanceof Error;
  const hasClass = isError || value === room.thrown;
  const ancestry = hasClass ? ancestryOf(value, room.declared) : { classes: classNamesOf(value) };
  const inherited = isError ? ["name", "message"] : value instanceof Response ? statusFields : [];
  const getters = isError ? inheritedFields(value) : [];
  const names = new Set([...inherited, ...Object.getOwnPropertyNames(value), ...getters]);
  // The record has the stack of the outermost error.
  if (isError) names.delete("stack");
  const zodTraits = isError ? zodTraitsOf(value) : undefined;
  if (zodTraits) names.delete("_zod");
  if (ArrayBuffer.isView(value) || (names.size > fieldsMax && !isError)) return undefined;
  const own: [string, Shape, boolean][] = [];
  const dropped: string[] = [];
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
    return (getterRoom ? copyGetter : copy)(kept, depth - 1, getterRoom ?? room);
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
  const marks = marksOf(value, isError);
  room.bytes -= JSON.stringify([ancestry, marks, zodTraits]).length + 48;
  const shape: ObjectShape = {
    is: isError ? "error" : "object",
    ...ancestry,
    own,
    dropped,
    ...(zodTraits && { zodTraits }),
    ...(marks.length > 0 && { marks }),
  };
  findOpaque(ancestry, () => rebuild({ ...shape, classes: [...shape.classes] }, { declared: [] }));
  return shape;
}

/** A partial copy is not kept, because it would hide the getter of a declared class, which may still work. */
function copyGetter(value: unknown, depth: number, room: Room): Shape | undefined {
  const left = { ...room };
  const shape = copy(value, depth, left);
  if (left.bytes < 0 || isPartial(shape)) return undefined;
  room.bytes = left.bytes;
  return shape;
}

function marksOf(value: object, isError: boolean): string[] {
  const owners = isError ? [value, ...prototypesOf(value)] : [value];
  const isMark = (key: symbol) =>
    (isError
      ? orElse(() => Reflect.get(value, key), false)
      : Object.getOwnPropertyDescriptor(value, key)?.value) === true;
  return [...new Set(owners.flatMap((owner) => Object.getOwnPropertySymbols(owner)))]
    .filter((key) => Symbol.keyFor(key) !== undefined && isMark(key))
    .flatMap((key) => Symbol.keyFor(key) ?? []);
}

/**
 * `instanceof ZodError` reads this private field. The class is the user's, so a rebuilt error has no other way to pass
 * that test.
 */
function zodTraitsOf(error: object): string[] | undefined {
  const traits = fieldOf(Object.getOwnPropertyDescriptor(error, "_zod")?.value, "traits");
  return traits instanceof Set ? Array.from(traits, String) : undefined;
}

function isPartial(shape: Shape | undefined): boolean {
  if (typeof shape !== "object" || shape === null) return shape === undefined;
  if (shape.is === "array") return shape.items.some(isPartial);
  if (!("own" in shape)) return false;
  const hasLostClass = shape.classes.length > 0 && !shape.facts;
  return hasLostClass || shape.dropped.length > 0 || shape.own.some(([, one]) => isPartial(one));
}

export interface RebuildOptions extends ClassOptions {
  /** A worker of 0.11.0 gave the first run the error itself, and recorded nothing about its classes but their names. */
  readonly wasLive?: boolean | undefined;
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
  const textOf = (field: string) => {
    const text = fields.get(field);
    return typeof text === "string" ? text : "";
  };
  const error =
    shape.is === "error" ? { name: textOf("name"), message: textOf("message") } : undefined;
  const made = emptyInstance(how.wasLive && error ? withOpaqueClasses(shape) : shape, error, how);
  for (const [name, , enumerable] of shape.own) {
    const value = fields.get(name);
    Object.defineProperty(made, name, { value, enumerable, writable: true, configurable: true });
  }
  for (const mark of shape.marks ?? [])
    Object.defineProperty(made, Symbol.for(mark), { value: true });
  if (shape.zodTraits)
    Object.defineProperty(made, "_zod", { value: { traits: new Set(shape.zodTraits) } });
  if (error) setStack(made, `${error.name}: ${error.message}`);
  return made;
}

/** A record of 0.11.0 does not say which of its classes are opaque, so any may be. */
export function withOpaqueClasses<T extends Ancestry>(shape: T): T {
  return { ...shape, facts: shape.classes.map(() => ({ isOpaque: true })) };
}

export function setStack(error: object, value: string | undefined): void {
  Object.defineProperty(error, "stack", { value, writable: true, configurable: true });
}
