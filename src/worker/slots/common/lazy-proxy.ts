// Creates a proxy for an object whose code is not loaded yet. `ctx.skein` must be available immediately, but the SDK
// behind it takes longer to load than most tasks take to run.

import { delegating } from "../../../lib/delegating.ts";
import { capture } from "../../../values/capture.ts";

type Method = (...values: unknown[]) => unknown;

/** The names of the methods that return a stream instead of a promise. */
export type Streams<T> = {
  [Name in keyof T as T[Name] extends (...values: never) => AsyncGenerator ? Name : never]: true;
};

/** The members that neither return a promise nor a stream, and so cannot wait for the real object. */
export type AtOnce<T> = {
  [
    Name in keyof T as T[Name] extends (...values: never) => Promise<unknown> | AsyncGenerator
      ? never
      : Name
  ]: T[Name];
};

/** Any method that `own` lacks is passed on to the object that `use` provides, with copies of its arguments. */
export function lazyProxy<T extends object>(
  own: AtOnce<T> & Partial<T>,
  streams: Streams<T>,
  use: <Result>(act: (real: T) => Result, method: string) => Promise<Awaited<Result>>,
): T {
  const call = (name: string, values: unknown[]) =>
    use((real) => (Reflect.get(real, name) as Method).apply(real, values), name);
  const stream = (name: string, values: unknown[]) =>
    delegating(() => call(name, values) as Promise<AsyncGenerator>);
  const methodOf = (name: string): Method => {
    const passOn = name in streams ? stream : call;
    return (...values) => passOn(name, values.map(capture));
  };
  // `await` and JSON look for these two, and must not find them.
  const isOwn = (name: string) => name in own || name === "then" || name === "toJSON";
  const get = (_: unknown, name: string | symbol): unknown =>
    typeof name === "symbol" || isOwn(name) ? Reflect.get(own, name) : methodOf(name);
  // The types of the parameters make sure that every member is either there or passed on.
  return new Proxy<object>(own, { get }) as T;
}
