// Values that are hard to inspect or to serialize, and what Skein promises for each. A recipe is plain JSON, so a task
// in any process can build the value from its input.

import { createReadStream } from "node:fs";
import { Readable } from "node:stream";

/** "plain" and "tagged" values arrive unchanged, "lossy" ones as docs/reference/values.md says, and "unusable" ones not at all. */
export type Fate = "plain" | "tagged" | "lossy" | "unusable";

interface Leaf {
  readonly make: () => unknown;
  readonly fate: Fate;
  /** Its fate inside a field, if that differs. */
  readonly inField?: Fate;
  /** What `await` makes of it, if it is a thenable. */
  readonly awaited?: Fate | "rejects";
}

export const secret = "hunter2";

function fail(): never {
  throw new Error("trap");
}

function revoked(target: object = {}): object {
  const { proxy, revoke } = Proxy.revocable(target, {});
  revoke();
  return proxy;
}

function throwRevoked(): never {
  throw revoked();
}

function withGetter(target: object, name: PropertyKey, get: () => unknown): object {
  return Object.defineProperty(target, name, { get, enumerable: true });
}

function cyclic(target: object): object {
  return Object.assign(target, { self: { target } });
}

function thenable(then: (resolve: (value: unknown) => void) => unknown): object {
  return withGetter({}, "then", () => then);
}

function endlessThenable(): object {
  return thenable((resolve) => resolve(endlessThenable()));
}

function errorWith(fields: object): Error {
  return Object.assign(new Error("odd"), fields);
}

class RequestOptions {
  readonly internals = { body: secret };
  toJSON(): object {
    return this.internals;
  }
}

const credentials = () => ({
  status: 401,
  apiKey: secret,
  config: { auth: secret },
  response: { status: 401, headers: { "x-session": secret }, data: [{ access_token: secret }] },
  options: new RequestOptions(),
  url: new URL(`http://ada:${secret}@127.0.0.1/`),
});

const unusable = (make: () => unknown): Leaf => ({ make, fate: "unusable" });
const lossy = (make: () => unknown): Leaf => ({ make, fate: "lossy" });

export const leaves = {
  record: { make: () => ({ a: [1, null], b: "\ud800\n" }), fate: "plain" },
  protoKey: { make: (): unknown => JSON.parse('{"__proto__":{"a":1}}'), fate: "plain" },
  lookalike: { make: () => 'unusable "no"', fate: "plain" },
  transparentProxy: { make: () => new Proxy({ a: 1 }, {}), fate: "plain" },
  bigint: { make: () => 2n ** 70n, fate: "tagged" },
  nan: { make: () => Number.NaN, fate: "tagged" },
  map: { make: () => new Map([[1n, new Set([Uint8Array.of(1)])]]), fate: "tagged" },
  tagKey: { make: () => ({ $skein: "BigInt", of: "1" }), fate: "tagged" },
  symbol: { ...unusable(() => Symbol("odd")), inField: "lossy" },
  function: { ...unusable(() => fail), inField: "lossy" },
  response: { ...unusable(() => new Response("ok")), inField: "lossy" },
  invalidDate: lossy(() => new Date(Number.NaN)),
  revoked: unusable(revoked),
  revokedArray: unusable(() => revoked([])),
  hostileProxy: unusable(() => new Proxy({}, new Proxy({}, { get: () => fail }))),
  hiddenPrototype: unusable(() => new Proxy({ a: 1n }, { getPrototypeOf: fail })),
  getter: unusable(() => withGetter({}, "a", fail)),
  getterOfRevoked: unusable(() => withGetter({}, "a", throwRevoked)),
  toJson: unusable(() => ({ toJSON: fail, toString: fail })),
  asyncToJson: unusable(() => ({ toJSON: async () => fail() })),
  thenGetter: unusable(() => withGetter({}, "then", fail)),
  throwingThenable: { ...lossy(() => thenable(fail)), awaited: "rejects" },
  rejectingThenable: { ...lossy(() => thenable(async () => fail())), awaited: "rejects" },
  repeatingThenable: { ...lossy(() => thenable((go) => [go(1), go(2), fail()])), awaited: "lossy" },
  endlessThenable: { ...lossy(endlessThenable), awaited: "unusable" },
  cycle: unusable(() => cyclic({})),
  deep: unusable(() => Array.from({ length: 20_000 }).reduce((inner) => ({ inner }), {})),
  webStream: unusable(() => new ReadableStream()),
  nodeStream: unusable(() => Readable.from(["a"])),
  iterator: unusable(() => [1].values()),
  httpError: lossy(() => errorWith(credentials())),
  httpErrorWithToJson: lossy(() => errorWith({ ...credentials(), toJSON: credentials })),
  wrappedHttpError: lossy(
    () => new AggregateError([errorWith({ cause: errorWith(credentials()) })]),
  ),
  oddError: lossy(() => errorWith({ name: 7n, message: Symbol("odd"), stack: {}, hint: [] })),
  oddCause: lossy(() => errorWith({ cause: errorWith({ name: null, message: 7 }) })),
  longError: lossy(() => new Error("long ".repeat(10_000))),
  cyclicError: unusable(() => cyclic(new Error("odd"))),
  revokedCause: unusable(() => errorWith({ cause: revoked() })),
  revokedErrors: unusable(() => errorWith({ name: "AggregateError", errors: revoked([]) })),
  messageGetter: unusable(() => withGetter(new Error("odd"), "message", fail)),
  finalGetter: unusable(() => withGetter(new Error("odd"), "final", fail)),
  codeGetter: unusable(() => withGetter(new Error("odd"), "code", throwRevoked)),
} satisfies Record<string, Leaf>;

/** These are too costly, or too dangerous when a call only refuses them, to go through every call. */
const rareLeaves = {
  huge: unusable(() => "x".repeat(17 * 2 ** 20)),
  failingStream: unusable(() => createReadStream("a-file-that-does-not-exist")),
  asyncGetter: unusable(() => withGetter({}, "a", async () => fail())),
};

export const wrappers = {
  field: (inner: unknown) => ({ inner }),
  list: (inner: unknown) => ({ list: [0, inner] }),
  getter: (inner: unknown) => withGetter({}, "inner", () => inner),
  twice: (inner: unknown) => ({ a: inner, b: inner }),
};

export interface Recipe {
  readonly leaf: keyof typeof leaves | keyof typeof rareLeaves;
  readonly around: readonly (keyof typeof wrappers)[];
}

const all: Record<Recipe["leaf"], Leaf> = { ...leaves, ...rareLeaves };

export function build({ leaf, around }: Recipe): unknown {
  return around.reduce((value, name) => wrappers[name](value), all[leaf].make());
}

export function fateOf({ leaf, around }: Recipe): Fate {
  const { fate, inField = fate } = all[leaf];
  return around.length > 0 ? inField : fate;
}

export function awaitedFateOf(recipe: Recipe): Fate | "rejects" {
  return (recipe.around.length === 0 && all[recipe.leaf].awaited) || fateOf(recipe);
}
