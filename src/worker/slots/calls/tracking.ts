// Registers the promises of Skein's own calls with the step engine, so that a workflow may continue after awaiting them
// (Q10).

import { isProxy } from "node:util/types";
import { handledIf } from "../../../lib/handled.ts";
import type { Track } from "../../steps/bursts.ts";
import type { EffectVerdict } from "../../steps/step-call.ts";
import { isOfEndedAttempt } from "./attempt-over.ts";

/** What an attempt's submits and enqueues need of its steps. */
export interface EffectPorts {
  readonly track: Track;
  /** As `ctx.stepKey`. */
  readonly keyOf: (step: string) => string;
  /** Puts an effect into the history of a workflow. It must not begin until the returned promise resolves. */
  readonly declare: (name: string, isIdempotent: boolean) => Promise<EffectVerdict> | undefined;
  /** Call this when a declared effect throws. */
  readonly failed: (name: string, error: unknown) => void;
}

/** The errors with which the steps have rejected effects. The attempt fails with such an error anyway. */
const rejections = new WeakSet<object>();

/** These streams have the same items in every replay, unlike those of a job's progress or the chunks of a log. */
const repeatableStreams = new Set(["outcomes", "results", "resultsInOrder", "stream"]);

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

/** For the calls about one subject, such as a job. */
export function trackOf(subject: string, track: Track, effect?: string): Track {
  return (start, name) => track(start, name && `${subject}.${name}`, effect);
}

export function trackCall<T>(track: Track, ...[start, name, effect]: Request<T>): T {
  const result = track(start, name, effect);
  // It has the type of `result`.
  return result instanceof Promise ? (handledIfEnding(result) as T) : result;
}

/** A call that the task has not awaited yet must not end the process only because its attempt is ending. */
export function handledIfEnding<T>(call: Promise<T>): Promise<T> {
  return handledIf(call, (error) => isOfEndedAttempt(error) || rejections.has(Object(error)));
}

type Request<T> = [start: () => T, name: string | undefined, effect?: string | undefined];

/** Also tracks the calls of the handle or the stream that the method returns or resolves to. */
export function trackDeeply<T>(track: Track, start: () => T, method: string): T {
  const tracked = <Value>(value: Value) => withTracking(value, track, method);
  const request = () => {
    const result = start();
    // It resolves to the same value.
    return result instanceof Promise ? (result.then(tracked) as T) : tracked(result);
  };
  return trackCall(track, request, method);
}

function trackStream<Items extends AsyncGenerator>(items: Items, track: Track, method: string) {
  const [next, close] = [items.next.bind(items), items.return.bind(items)];
  const name = repeatableStreams.has(method) ? `${method}.item` : undefined;
  return Object.assign(items, {
    next: () => trackCall(track, next, name),
    return: (value: unknown) => trackCall(track, () => close(value), `${method}.return`),
  });
}

const handleTracks = new WeakMap<object, Track>();
const trackingPrototypes = new WeakMap<object, object>();

/** Returns the same value. If it is a handle or a stream, its calls are tracked from now on. */
function withTracking<T>(value: T, track: Track, method: string): T {
  // A result that could not be stored throws when it is inspected.
  if (typeof value !== "object" || value === null || isProxy(value)) return value;
  if (isStream(value)) return trackStream(value, track, method);
  if (!isHandle(value) || handleTracks.has(value)) return value;
  handleTracks.set(value, track);
  withTracking(Reflect.get(value, "job"), track, method);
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
      const track = handleTracks.get(this);
      const start = (): unknown => method.apply(this, given);
      return track ? trackDeeply(track, start, name) : start();
    };
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
  trackingPrototypes.set(original, prototype);
  return prototype;
}
