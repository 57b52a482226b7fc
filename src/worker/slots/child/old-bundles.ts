// Everything that the bundles of Skein 0.11.0 and earlier need from a slot, and newer code does not get. Jobs, schedules
// and services store their code together with its SDK, so these bundles are stored data, and must run unchanged
// (test/released/stored-bundles.test.ts). An app that still imports 0.11.0 is served in the same way.
//
// Code is old unless it carries `skeinCurrent`. A definition of 0.1.0 also lacks a codec, and gets plain JSON wherever
// the slot looks for `codecMark`.

import { offerJudge, type InvalidCall } from "../../../options/checker/invalid-call.ts";
import type { Verdict } from "../../../options/checker/invalid-call.ts";
import { setBufferFields } from "../../../values/binary.ts";
import { sendNamed, skeinCurrent } from "../../../protocol/data/slot-mark.ts";
import { valueRules } from "../../../values/value-rules.ts";
import { begunIn, type StepRecord } from "../../../protocol/model/steps.ts";
import { eitherName, withOlderNames } from "../../../options/older-names.ts";
import {
  callsInTask,
  enqueueSql,
  type HasNamedCalls,
  namedCalls,
  namedQueue,
  selectedJobs,
} from "../calls/slot-sdk.ts";

type Method = (...values: unknown[]) => unknown;

/** Without these flags in the slot's mark, an old bundle assumes an even older slot, and refuses steps and files. */
export const oldSlotFlags = { codecs: true, aliases: true, stepOptions: true };

/** The same for a context, where there is no slot's mark. */
const stepOptionsMark = Symbol.for("skein.stepOptions");

/** An old workflow cannot be corrected, so it may also await anything between its steps. */
export function isOld(definitionOrCall: object): boolean {
  return !(skeinCurrent in definitionOrCall);
}

/** Adds the old names to the context of an old definition. */
export function contextFor<Context extends object>(task: object, ctx: Context): Context {
  if (!isOld(task)) return ctx;
  const define = (name: string, get: () => unknown) => {
    const set = (value: unknown) => Object.defineProperty(ctx, name, { value, writable: true });
    Object.defineProperty(ctx, name, { get, set, configurable: true });
  };
  const inherited = (name: string) => Reflect.get(Object.getPrototypeOf(ctx), name, ctx);
  // A service call has it as a field.
  const skein = Object.hasOwn(ctx, "skein") && Reflect.get(ctx, "skein");
  define("skein", () => withOldCalls(skein || inherited("skein")));
  define("save", () => inherited("checkpoint"));
  define("saved", () => inherited("lastCheckpoint"));
  for (const name of ["invoke", "invokeAll", "invokeAllSettled"])
    define(name, () => withOldOptions(inherited(name), 3));
  return Object.defineProperty(ctx, stepOptionsMark, { value: true });
}

/** Adds the names of the `once` steps that have a recorded start to the third argument of an old undo. */
export function undoneFor(task: object, undone: object, records: readonly StepRecord[]): object {
  return isOld(task) ? Object.assign(undone, { begun: begunIn(records) }) : undone;
}

/** What `connect(options)` returns. */
export function connectionFor(options: object, skein: unknown): unknown {
  if (!isOld(options)) return skein;
  noteDefinition(options);
  return withOldCalls(Object(skein));
}

export function noteDefinition(task: object): void {
  if (isOld(task)) noteOldCode();
  chooseValueRules(task);
}

/** An app may share its codec with the slot, so one old task from a library must not change the values of the others. */
let hasCurrentCode = false;

/** The slot encodes the inputs of a bundle's calls, and decodes their results. */
export function chooseValueRules(task: object): void {
  hasCurrentCode ||= !isOld(task);
  valueRules.areOld = !hasCurrentCode;
}

let judgesOutsideAttempts = false;

function noteOldCode(): void {
  // A bundle decodes its own inputs, but the slot decodes checkpoints, kept values and the results of other jobs.
  setBufferFields(bufferFields);
  // A `setup` and a service's calls belong to no attempt.
  if (!judgesOutsideAttempts)
    offerJudge((invalid) => judgeOldCall(invalid, (text) => console.warn(`[skein] ${text}`)));
  judgesOutsideAttempts = true;
}

/** 0.11.0 refused the unknown options of these calls too. */
const strictCalls = /^(where\(\)\.\w+|schedule|serve|call|saveOutputs|keep)$/;
const warnedOf = new Set<string>();
const warningsMax = 20;

/** No deploy can correct a stored bundle, so a call that has always ignored an argument still does, with a warning. */
export function judgeOldCall({ call, error }: InvalidCall, warn: (text: string) => void): Verdict {
  if (strictCalls.test(call)) return error;
  if (warnedOf.size < warningsMax && !warnedOf.has(error.message)) {
    warnedOf.add(error.message);
    warn(
      `${error.message} Only code that was built with Skein 0.11.0 or earlier may continue. ${error.hint}`,
    );
  }
  return "proceed";
}

const connections = new WeakMap<object, object>();

function withOldCalls(skein: HasNamedCalls): object {
  const known = connections.get(skein);
  if (known) return known;
  const old = oldCallsOf(skein);
  const get = (_: object, name: string | symbol): unknown =>
    Object.hasOwn(old, name) ? Reflect.get(old, name) : memberOf(skein, name);
  const connection = new Proxy(skein, { get });
  connections.set(skein, connection);
  return connection;
}

function oldCallsOf(skein: HasNamedCalls): object {
  const named = (name: string | symbol): Method => memberOf(callsInTask(skein[namedCalls]), name);
  const send = (...values: unknown[]) => Promise.resolve(named(sendNamed)(...values));
  const client: object = memberOf(skein, "client");
  return {
    enqueue: (...values: unknown[]) => named("enqueue")(...values),
    enqueueMany: (...values: unknown[]) => named("enqueueMany")(...values),
    sql: enqueueSql,
    queue: (name: string) => namedQueue(send, name),
    where: (selection: object) => selectedJobs(send, selection),
    job: (first: string, id: unknown) =>
      typeof id === "string" ? named("job")(first, id) : memberOf(skein, "job")(first),
    [sendNamed]: send,
    payload: ({ hash }: { hash: string }, options: unknown) =>
      memberOf(client, "payload")(hash, options),
    client: new Proxy(client, {
      get: (_, name) => Reflect.get(client, name === "endTokens" ? "revokeTokens" : name),
    }),
    submit: withOldOptions(memberOf(skein, "submit"), 2),
    run: withOldOptions(memberOf(skein, "run"), 2),
    map: withOldOptions(memberOf(skein, "map"), 2),
    schedule: withOldOptions(memberOf(skein, "schedule"), 4),
  };
}

/** Methods are bound, because they read private fields, which a proxy lacks. */
function memberOf(owner: object, name: string | symbol): Method {
  const member = Reflect.get(owner, name);
  return typeof member === "function" ? member.bind(owner) : member;
}

/** The call's own promise is returned, because the slot has marked it as handled. */
function withOldOptions(call: Method, position: number): Method {
  return (...values) => {
    try {
      return call(...values.map((value, at) => (at === position ? renamed(value) : value)));
    } catch (error) {
      return Promise.reject(error);
    }
  };
}

function renamed(options: unknown): unknown {
  const given = Object(options);
  if (!("outlive" in given) && given.timeouts?.silence === undefined && given.onFailure !== "ask")
    return options;
  const { outlive, ...rest } = withOlderNames(given);
  const { silence, ...timeouts } = rest.timeouts ?? {};
  const detached = eitherName(["detached", rest.detached], ["outlive", outlive]);
  return {
    ...rest,
    ...(detached !== undefined && { detached }),
    ...(silence !== undefined && { timeouts: { ...timeouts, idle: silence } }),
    ...(rest.onFailure === "ask" && { onFailure: "hold" }),
  };
}

/** The fields of a Buffer's JSON. They are hidden from comparisons and from printing. */
const bufferFields: PropertyDescriptorMap = {
  type: { value: "Buffer", writable: true, configurable: true },
  data: {
    configurable: true,
    // A loop over `data[i]` must not copy the bytes each time.
    get(this: Buffer) {
      return setData(this, Array.from(this));
    },
    set(this: Buffer, data: unknown) {
      setData(this, data);
    },
  },
};

function setData(bytes: Buffer, value: unknown): unknown {
  Reflect.defineProperty(bytes, "data", { value, writable: true, configurable: true });
  return value;
}
