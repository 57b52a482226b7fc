// Describes the parameters of public calls to `checkCall`. The compiler requires a signature for every method of a
// type, a shape for every parameter, and an entry for every option.

/**
 * - "scalar": a string, a number or a function. An object literal in its place holds misplaced options.
 * - "data": any value. The call stores it faithfully or rejects it.
 * - "json": a value that is sent with `JSON.stringify`, and whose names the master validates.
 * - "record": an object with any keys, such as labels.
 * - "list": an array of values.
 * - "boolean": true or false, and not a text such as "false" from a variable or a query string.
 */
type ValueShape = "scalar" | "data" | "json" | "record" | "list" | "boolean";

export const copiedNames: unique symbol = Symbol("copiedNames");
export const allowsScalar: unique symbol = Symbol("allowsScalar");
export const ownRule: unique symbol = Symbol("ownRule");
export const surplusRule: unique symbol = Symbol("surplusRule");
export const throwsAtOnce: unique symbol = Symbol("throwsAtOnce");

/** Throws a `SkeinError` for options that do not fit together, or that deserve a better reason than "unknown". */
type Rule = (given: Readonly<Record<string, unknown>>) => void;

export interface AnyNames {
  readonly [name: string]: true | AnyShape;
  readonly [copiedNames]?: readonly string[];
  readonly [allowsScalar]?: true;
  readonly [ownRule]?: Rule;
}

export interface AllowsScalar {
  readonly [allowsScalar]: true;
}

/** A tuple describes the items of a list, and a function chooses the shape of an object. */
export type AnyShape = ValueShape | AnyNames | readonly [AnyShape] | ((value: object) => AnyShape);

type KeyOf<T> = T extends unknown ? keyof T & string : never;
type FieldOf<T, Key> = T extends unknown ? T[Key & keyof T] : never;

/** All options of a type. True leaves an option's value to the call. */
export type Names<T> = {
  readonly [Key in KeyOf<T>]: Unchecked<NonNullable<FieldOf<T, Key>>> | Shape<FieldOf<T, Key>>;
};

/** These need a shape, because a call would take a Set or a Map for an empty list or record, and "false" for true. */
type Unchecked<T> = unknown extends T
  ? true
  : [T] extends [readonly unknown[]] | [boolean]
    ? never
    : string extends keyof T
      ? never
      : true;

type Shape<T> =
  | ValueShape
  | ((value: object) => AnyShape)
  | ObjectShape<Extract<T, object>, Extract<T, string | number | boolean>>;

type ObjectShape<T, Scalar> = [T] extends [never]
  ? never
  : [T] extends [Iterable<infer Item>]
    ? readonly [Shape<Item>]
    : Names<T> & ([Scalar] extends [never] ? unknown : AllowsScalar);

type Shapes<Given extends readonly unknown[]> = {
  readonly [At in keyof Given]-?: Shape<Given[At]>;
};

export interface ThrowsAtOnce {
  readonly [throwsAtOnce]: true;
}

export type Signature<Call> = Call extends (...given: infer Given) => infer Result
  ? Shapes<Given> &
      ([Result] extends [PromiseLike<unknown>] ? { readonly [throwsAtOnce]?: never } : ThrowsAtOnce)
  : never;

export type Signatures<T> = {
  readonly [
    Name in keyof T & string as NonNullable<T[Name]> extends (...given: never) => unknown
      ? Name
      : never
  ]: Signature<T[Name]>;
};

export type AnySignatures = Readonly<Record<string, readonly AnyShape[]>>;

export function names<const Name extends string>(...all: Name[]): Record<NoInfer<Name>, true> {
  // Object.fromEntries loses the types of the keys.
  return Object.fromEntries(all.map((name) => [name, true])) as Record<Name, true>;
}

export function booleans<const Name extends string>(
  ...all: Name[]
): Record<NoInfer<Name>, "boolean"> {
  // Object.fromEntries loses the types of the keys.
  return Object.fromEntries(all.map((name) => [name, "boolean"])) as Record<Name, "boolean">;
}

export function without<T extends object, const Name extends keyof T>(
  all: T,
  ...omitted: Name[]
): Omit<T, NoInfer<Name>> {
  const rest = { ...all };
  for (const name of omitted) Reflect.deleteProperty(rest, name);
  return rest;
}

/** For a call that returns no promise, and so cannot reject one. */
export function atOnce<const Given extends readonly AnyShape[]>(
  ...shapes: Given
): NoInfer<Given> & ThrowsAtOnce {
  return Object.assign(shapes, { [throwsAtOnce]: true } as const);
}

/** The rule may throw a better reason than "takes no such argument". */
export function withSurplusRule<const Given extends readonly AnyShape[]>(
  shapes: Given,
  rule: (surplus: unknown) => void,
): NoInfer<Given> {
  return Object.assign(shapes, { [surplusRule]: rule });
}

/** The rule applies before the names are checked, and after any rule that they already have. */
export function withRule<const T extends object>(known: T, rule: Rule): NoInfer<T> {
  const earlier: Rule | undefined = Object(known)[ownRule];
  const both: Rule = (given) => {
    earlier?.(given);
    rule(given);
  };
  return { ...known, [ownRule]: both };
}

/** For options that the call copies with a spread, which loses inherited properties such as a class's getters. */
export function copied<const T extends object>(known: T): NoInfer<T> {
  return { ...known, [copiedNames]: Object.keys(known) };
}

/** For an option that is either an object or a scalar, such as `cache: true`. */
export function orScalar<const T extends object>(known: T): NoInfer<T> & AllowsScalar {
  return { ...known, [allowsScalar]: true };
}

/** Whether this is an object literal, including one from another realm. */
export function isLiteral(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== "object" || value === null) return false;
  const parent: unknown = Object.getPrototypeOf(value);
  return parent === null || Object.getPrototypeOf(parent) === null;
}
