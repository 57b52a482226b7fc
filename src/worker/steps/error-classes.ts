// Restores the class of a rebuilt error. A record has only the names of classes, and a replay cannot look those up. So
// each class that the task has not declared gets a stub, until an `instanceof` test reveals the real class.
//
// The first run gets the same stubs. It consults the real classes only where a replay would be refused, so the two
// cannot differ silently (Q3).

import { createHash } from "node:crypto";
import { fieldOf, isInstance, orElse } from "../../lib/untrusted.ts";
import { SkeinError } from "../../protocol/errors.ts";

export type ErrorClass = abstract new (...parameters: never[]) => unknown;

/** What a record says about one class, besides its name. */
export interface ClassFacts {
  /** Its methods and getters. */
  readonly members?: readonly string[];
  /** Its index among the known classes with the same name. An index past the end means that it is none of them. */
  readonly rank?: number;
  /** An `instanceof` test does not reveal this class, because it does not inherit from `Error` with `extends`. */
  isOpaque?: true;
  /** The digests of its source and of the other classes of its name that the first run tested for. */
  namesakes?: { readonly own: string; readonly others: readonly string[] };
}

/** A value's class and its superclasses. A plain object has none. */
export interface Ancestry {
  readonly classes: readonly string[];
  /** One for each class. Absent in records of 0.11.0, and for an object that is neither an error nor thrown. */
  readonly facts?: readonly ClassFacts[];
}

export interface ClassOptions {
  readonly declared: readonly ErrorClass[];
  /** Called if only the real class could give the answer. `use` is a clause such as "reads its member isRetryable". */
  readonly onUnknown?: ((className: string, use: string) => void) | undefined;
}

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

const membersMax = 64;
/** Loggers and the language read these from any error, so they must not need its class. */
// oxfmt-ignore
const generalMembers = new Set(["constructor", "name", "message", "stack", "then", "toJSON", "toString", "valueOf"]);
/** What loggers read from an error's `constructor`. */
const generalStatics = new Set(["name", "prototype", "isBuffer"]);

/** The real prototypes, by the `classes` of an ancestry that has not been through JSON. */
const livePrototypes = new WeakMap<readonly string[], readonly object[]>();
const stubChains = new WeakMap<object, StubChain>();
let isHooked = false;
let isQuiet = false;

/** Runs code that inspects errors without affecting the task's control flow. */
export function quietly<T>(act: () => T): T {
  const before = isQuiet;
  isQuiet = true;
  try {
    return act();
  } finally {
    isQuiet = before;
  }
}

export function prototypesOf(value: object): object[] {
  const above = Reflect.getPrototypeOf(value);
  return above && Reflect.getPrototypeOf(above) ? [above, ...prototypesOf(above)] : [];
}

export function classNamesOf(value: object): string[] {
  return prototypesOf(value).map(({ constructor }) => String(fieldOf(constructor, "name")));
}

/** Another realm or another copy of Skein has its own built-in classes. */
function isBuiltIn({ constructor: kind }: object): boolean {
  if (!builtIn.some(({ name }) => name === fieldOf(kind, "name"))) return false;
  const isKnown = builtIn.some((one) => one === kind) || kind.name === "SkeinError";
  return isKnown || !isInstance(kind, Function);
}

/** What an error inherits from its own classes. The members of built-in classes work on any rebuilt error. */
export function inheritedFields(error: object): string[] {
  if (stubChains.get(error)?.hasAny) return [];
  return prototypesOf(error)
    .filter((prototype) => !isBuiltIn(prototype))
    .flatMap((prototype) => namesIn(prototype, ({ value }) => typeof value !== "function"));
}

function namesIn(prototype: object, isWanted: (field: PropertyDescriptor) => boolean): string[] {
  return Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(([name, field]) => !generalMembers.has(name) && isWanted(field))
    .map(([name]) => name);
}

export function ancestryOf(value: object, declared: readonly ErrorClass[]): Ancestry {
  const rebuilt = stubChains.get(value);
  if (rebuilt?.hasAny) return rebuilt.ancestry;
  const [classes, prototypes] = [classNamesOf(value), prototypesOf(value)];
  livePrototypes.set(classes, prototypes);
  const facts = prototypes.map((prototype, level): ClassFacts => {
    if (isBuiltIn(prototype)) return {};
    const isMember = (field: PropertyDescriptor) =>
      "get" in field || typeof field.value === "function";
    const members = namesIn(prototype, isMember).slice(0, membersMax);
    const known = knownAs(classes[level], declared);
    const own = known.findIndex((kind) => kind.prototype === prototype);
    const rank = own < 0 ? known.length : own;
    const isPlain = known.length === 0 || (known.length === 1 && own === 0);
    return { ...(members.length > 0 && { members }), ...(!isPlain && { rank }) };
  });
  return { classes, facts };
}

/** Marks the classes that would not recognize `replayed()`, a copy of the error that is built from the record alone. */
export function findOpaque({ classes, facts = [] }: Ancestry, replayed: () => unknown): void {
  for (const [level, prototype] of livePrototypes.get(classes)?.entries() ?? []) {
    const own = facts[level];
    // `isInstance` accepts whatever it is given.
    const kind = prototype.constructor as ErrorClass;
    if (own && !isBuiltIn(prototype) && !isInstance(replayed(), kind)) own.isOpaque = true;
  }
}

function knownAs(name: string | undefined, declared: readonly ErrorClass[]): ErrorClass[] {
  return [...new Set([...builtIn, ...declared])].filter((kind) => kind.name === name);
}

function digestOf(kind: unknown): string {
  const source = orElse(() => Function.prototype.toString.call(kind), "");
  return createHash("sha256").update(source).digest("base64url").slice(0, 8);
}

/**
 * Distinguishes a class from others of the same name by its source. Returns undefined if the source equals theirs, or
 * has changed.
 */
function hasSource(kind: ErrorClass, { namesakes }: ClassFacts): boolean | undefined {
  if (!namesakes) return true;
  const digest = digestOf(kind);
  const isOwn = digest === namesakes.own;
  return isOwn === namesakes.others.includes(digest) ? undefined : isOwn;
}

/** Makes an object without fields. No constructor of the task's is called, because its parameters are unknown. */
export function emptyInstance(
  ancestry: Ancestry,
  error: { readonly name: string; readonly message: string } | undefined,
  options: ClassOptions,
): object {
  const { classes, facts } = ancestry;
  const known = classes.map((name, level) => {
    const own = facts?.[level] ?? {};
    const kinds = knownAs(name, options.declared);
    if (own.rank !== undefined) return kinds[own.rank];
    // Zod's `ZodError` does not extend `Error`, unlike the class of the same name that Zod throws.
    const fits = (kind: ErrorClass) => !error || kind === Error || kind.prototype instanceof Error;
    return kinds.findLast((kind) => fits(kind) && hasSource(kind, own) !== false);
  });
  const nearest = known.find((kind) => kind !== undefined) ?? (error ? Error : Object);
  const base = nearest === Error || nearest.prototype instanceof Error ? Error : Object;
  const made: object =
    error && nearest === DOMException
      ? new DOMException(error.message, error.name)
      : Reflect.construct(base, [], nearest);
  const level = known.includes(nearest) ? known.indexOf(nearest) : classes.length;
  if (facts && level > 0) new StubChain(made, { classes, facts }, options).link(level, nearest);
  return made;
}

/**
 * Hooks `Symbol.hasInstance`, which every subclass of `Error` inherits, to learn which class an `instanceof` tests for.
 */
function hookInstanceOf(): void {
  // It may be that of another copy of Skein.
  const usual = Error[Symbol.hasInstance];
  function hasInstance(this: ErrorClass, value: object): boolean {
    const rebuilt = stubChains.get(value);
    if (!rebuilt) return usual.call(this, value);
    return quietly(() => usual.call(this, value)) || rebuilt.adopt(this);
  }
  const field = { value: hasInstance, writable: true, configurable: true };
  // This fails if `Error` is frozen, which makes every class opaque.
  isHooked = Reflect.defineProperty(Error, Symbol.hasInstance, field);
}

/** The prototypes between one rebuilt error and the nearest of its classes that is known. */
class StubChain {
  readonly ancestry: Required<Ancestry>;
  readonly #error: object;
  readonly #options: ClassOptions;
  /** Set in the first run. */
  readonly #live: readonly object[] | undefined;
  #count = 0;

  constructor(error: object, ancestry: Required<Ancestry>, options: ClassOptions) {
    this.ancestry = ancestry;
    this.#error = error;
    this.#options = options;
    this.#live = livePrototypes.get(ancestry.classes);
    stubChains.set(error, this);
    if (!isHooked) hookInstanceOf();
  }

  get hasAny(): boolean {
    return this.#count > 0;
  }

  /** Gives the error `count` stubs, followed by a real class. */
  link(count: number, known: ErrorClass): void {
    this.#count = count;
    let above: object = known.prototype;
    const opaque = this.ancestry.facts.findIndex(({ isOpaque }) => isOpaque ?? !isHooked);
    if (opaque >= 0 && opaque < count) above = this.#tripwire(opaque, above);
    for (let level = count - 1; level >= 0; level--) above = this.#stub(level, above);
    Reflect.setPrototypeOf(this.#error, count > 0 ? this.#constructorGuard(above) : above);
  }

  /** Whether the error is of this class, which then replaces its stub, so that its methods work. */
  adopt(kind: ErrorClass): boolean {
    const { classes, facts } = this.ancestry;
    // A subclass may have the name of its superclass.
    const levels = [...classes.keys()].filter(
      (at) => at < this.#count && classes[at] === kind.name,
    );
    if (levels.length === 0) return false;
    const above = classNamesOf(kind.prototype).join();
    const exact = levels.find((at) => classes.slice(at + 1).join() === above);
    const level = exact ?? levels[0];
    const own = facts[level ?? -1];
    if (level === undefined || !own) return false;
    // The record's rank has already ruled it out.
    if (knownAs(kind.name, this.#options.declared).includes(kind)) return false;
    const live = this.#live?.[level];
    if (live && live !== kind.prototype) {
      const others = new Set(own.namesakes?.others).add(digestOf(kind));
      own.namesakes = { own: digestOf(live.constructor), others: [...others] };
      return false;
    }
    const byName = exact !== undefined || undefined;
    const isOwn = live !== undefined || (own.namesakes ? hasSource(kind, own) : byName);
    if (isOwn === undefined)
      this.#unknown(level, "tests for a class that may only have the same name");
    if (isOwn) this.link(level, kind);
    return isOwn === true;
  }

  #unknown(level: number, use: string): void {
    if (!isQuiet) this.#options.onUnknown?.(this.ancestry.classes[level] ?? "", use);
  }

  #stub(level: number, above: object): object {
    const prototype: object = Object.create(above);
    const constructor = Object.assign(function () {}, { prototype });
    Object.defineProperty(constructor, "name", { value: this.ancestry.classes[level] });
    Object.defineProperty(prototype, "constructor", { value: constructor, writable: true });
    const live = this.#live?.[level];
    for (const name of this.ancestry.facts[level]?.members ?? []) {
      this.#intercept(prototype, name, () =>
        live
          ? Reflect.get(live, name, this.#error)
          : this.#unknown(level, `uses its member ${name}`),
      );
    }
    return prototype;
  }

  #intercept(prototype: object, name: string, read: () => unknown): void {
    const error = this.#error;
    Object.defineProperty(prototype, name, {
      get(this: object): unknown {
        return this === error ? read() : Reflect.get(Object.getPrototypeOf(prototype), name, this);
      },
      set(this: object, value: unknown) {
        Object.defineProperty(this, name, { value, writable: true, configurable: true });
      },
    });
  }

  /** An `instanceof` that bypasses the hook walks the prototype chain without revealing which class it tests for. */
  #tripwire(level: number, above: object): object {
    let isListed = false;
    return new Proxy<object>(Object.create(above), {
      // A `for...in` loop walks them too, but lists each one first.
      ownKeys() {
        isListed = true;
        return [];
      },
      getPrototypeOf: () => {
        const isTest = !isListed && !isQuiet;
        isListed = false;
        if (!isTest) return above;
        if (!this.#live) this.#unknown(level, "tests its class with instanceof");
        return this.#live?.[0] ?? above;
      },
    });
  }

  /** A comparison cannot be observed, so a `constructor` counts as compared unless its name is read right away. */
  #constructorGuard(stub: object): object {
    let isCompared = false;
    const constructor = new Proxy(stub.constructor, {
      get(target, name): unknown {
        if (typeof name === "symbol" || generalStatics.has(name)) isCompared = false;
        return Reflect.get(target, name);
      },
    });
    const guard: object = Object.create(stub);
    this.#intercept(guard, "constructor", () => {
      if (this.#live) return this.#live[0]?.constructor;
      isCompared ||= !isQuiet;
      queueMicrotask(() => isCompared && this.#unknown(0, "uses its constructor"));
      return constructor;
    });
    return guard;
  }
}
