// Finds out what kind of value a program has passed. It may come from another realm, or from another copy of Skein.

/** Marks a `StoredFile`. Each bundle has its own copy of the class. */
export const fileMark: unique symbol = Symbol.for("skein.file");
/** Marks a reference to the output of a job, which has the fields of an `OutputRef`. */
export const referenceMark: unique symbol = Symbol.for("skein.reference");

/** Marks a decoded object that has lost members. It holds the contents of their Unsent tag. */
export const unsentMark: unique symbol = Symbol.for("skein.unsent");

/** The name of a built-in type, or "Object". Unlike instanceof, it is also right in another realm (node:vm). */
export function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

export function isError(value: unknown): value is Error {
  if (typeof value !== "object" || value === null) return false;
  return value instanceof Error || typeOf(value) === "Error";
}

/** For an object with a `toJSON`: whether it is a stream that refers to its request, as superagent's response is. */
export function isHttpResponse(value: object): boolean {
  return "req" in value && "pipe" in value;
}

export function hasToJson(value: unknown): value is { toJSON(key: string): unknown } {
  return typeof (value as { toJSON?: unknown } | null | undefined)?.toJSON === "function";
}

const knownGetters = new WeakMap<object, readonly string[]>();

/** The getters of a class and of its superclasses. An inherited field, as after `Object.create`, is lost in the same way. */
export function gettersOf(prototype: object | null): readonly string[] {
  const above = prototype && Reflect.getPrototypeOf(prototype);
  if (!prototype || !above) return [];
  const known = knownGetters.get(prototype);
  if (known) return known;
  const members = Object.entries(Object.getOwnPropertyDescriptors(prototype));
  const own = members
    .filter(([, member]) => typeof member.value !== "function")
    .map(([name]) => name);
  const names = [...own, ...gettersOf(above)];
  knownGetters.set(prototype, names);
  return names;
}

const knownMembers = new WeakMap<object, readonly string[]>();

/** The methods and getters of a class and of its superclasses. Libraries mark their internals with `_` or `$`. */
export function publicMembersOf(prototype: object | null): readonly string[] {
  const above = prototype && Reflect.getPrototypeOf(prototype);
  if (!prototype || !above) return [];
  const known = knownMembers.get(prototype);
  if (known) return known;
  const own = Object.getOwnPropertyNames(prototype).filter(
    (name) => name !== "constructor" && !/^[_$]/.test(name),
  );
  const names = [...own, ...publicMembersOf(above)];
  knownMembers.set(prototype, names);
  return names;
}

/** Whether the value is a stored file or a reference. */
export function isMarked(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return fileMark in value || referenceMark in value;
}

/** A stream of Node has public fields, but they are not its data. */
export function isNodeStream(value: object): boolean {
  return "_readableState" in value || "_writableState" in value;
}

/** A promise or a stream that fails before anything reads it would end the process. A later reader still gets the error. */
export function ignoreFailure(value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  // A subclass may be lazy, and start its work in `then`.
  if (value instanceof Promise) void Promise.prototype.then.call(value, undefined, () => {});
  if (!isNodeStream(value) || watchedStreams.has(value)) return;
  watchedStreams.add(value);
  if ("on" in value && typeof value.on === "function") value.on("error", () => {});
}

/** A pooled socket may be part of many values, and must not get a listener for each. */
const watchedStreams = new WeakSet<object>();
