// Registers the promises of Skein's own calls with the step engine, so that a workflow may continue after awaiting them
// (Q10).

import { isProxy } from "node:util/types";
import { handledIf } from "../../../lib/handled.ts";
import type { EffectVerdict } from "../../steps/step-call.ts";
import { isOfEndedAttempt } from "./attempt-over.ts";

/** Settles as the call does. Call it before the function yields to the event loop. Only a child's calls name their method. */
export type Track = <T>(call: Promise<T>, method?: string) => Promise<T>;

/** What an attempt's submits and enqueues need of its steps. */
export interface EffectPorts {
  readonly track: Track;
  /** As `ctx.stepKey`. */
  readonly keyOf: (step: string) => string;
  /** Puts an effect into the history of a workflow. It must not begin until the returned promise resolves. */
  readonly declare: (name: string, isIdempotent: boolean) => Promise<EffectVerdict> | undefined;
  /** As `StepRun.inOrder`. */
  readonly inOrder: <T>(request: Promise<T>, effect: string, method: string) => Promise<T>;
  /** Call this when a declared effect throws. */
  readonly failed: (name: string, error: unknown) => void;
}

/** The errors with which the steps have rejected effects. The attempt fails with such an error anyway. */
const rejections = new WeakSet<object>();

export function declared(
  { declare }: Pick<EffectPorts, "declare">,
  name: string,
  isIdempotent: boolean,
) {
  return noteRejection(declare(name, isIdempotent));
}

export function noteRejection(declaring: Promise<EffectVerdict> | undefined) {
  declaring?.catch((error: unknown) => rejections.add(Object(error)));
  return declaring;
}

/** A call that the task has not awaited yet must not end the process only because its attempt is ending. */
export function trackCall<T>(call: Promise<T>, track: Track, method?: string): Promise<T> {
  return handledIf(
    track(call, method),
    (error) => isOfEndedAttempt(error) || rejections.has(Object(error)),
  );
}

/** Also tracks the calls of the handle or the stream that the call resolves to. */
export function trackDeeply<T>(call: Promise<T>, track: Track, method?: string): Promise<T> {
  return trackCall(
    call.then((value) => withTracking(value, track)),
    track,
    method,
  );
}

export function trackStream<Items extends AsyncGenerator>(items: Items, track: Track): Items {
  const [next, close] = [items.next.bind(items), items.return.bind(items)];
  return Object.assign(items, {
    next: () => trackCall(next(), track),
    return: (value: unknown) => trackCall(close(value), track),
  });
}

const handleTracks = new WeakMap<object, Track>();
const trackingPrototypes = new WeakMap<object, object>();

/** Returns the same value. If it is a handle or a stream, its calls are tracked from now on. */
export function withTracking<T>(value: T, track: Track): T {
  // A result that could not be stored throws when it is inspected.
  if (typeof value !== "object" || value === null || isProxy(value)) return value;
  if (isStream(value)) return trackStream(value, track);
  if (!isHandle(value) || handleTracks.has(value)) return value;
  handleTracks.set(value, track);
  withTracking(Reflect.get(value, "job"), track);
  // A proxy would lack the handle's private fields, and a parent may have thousands of handles.
  return Object.setPrototypeOf(value, trackingPrototype(Object.getPrototypeOf(value)));
}

function isStream<T>(value: T): value is T & AsyncGenerator {
  return Symbol.asyncIterator in Object(value) && "next" in Object(value);
}

/** A result or a view is data, and has no method. */
function isHandle<T>(value: T): value is T & object {
  const prototype: unknown = Object.getPrototypeOf(Object(value));
  return ["wait", "cancel"].every(
    (name) => typeof Reflect.get(Object(prototype), name) === "function",
  );
}

function trackingPrototype(original: object): object {
  const known = trackingPrototypes.get(original);
  if (known) return known;
  const prototype: object = Object.create(original);
  for (const [name, { value: method }] of Object.entries(
    Object.getOwnPropertyDescriptors(original),
  )) {
    if (typeof method !== "function" || name === "constructor") continue;
    const value = function (this: object, ...given: unknown[]): unknown {
      const track = isInMethod ? undefined : handleTracks.get(this);
      if (!track) return method.apply(this, given);
      const result = inMethod((): unknown => method.apply(this, given));
      if (result instanceof Promise) return trackDeeply(result, track, name);
      return withTracking(result, track);
    };
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
  trackingPrototypes.set(original, prototype);
  return prototype;
}

/** A method of a handle may call another one, which must not count as a second request. */
let isInMethod = false;

function inMethod<T>(act: () => T): T {
  isInMethod = true;
  try {
    return act();
  } finally {
    isInMethod = false;
  }
}
