// The `ctx.skein` of `runTask`. It forwards the enqueues and changes that a task makes, whichever producer the task uses.

import { namedCalls, type NamedCalls, namedCallsOf } from "../client/named/named-calls.ts";
import { SkeinError } from "../protocol/errors.ts";
import { producerPaths } from "../protocol/producer-paths.ts";
import { namedSignatures } from "../client/named/signatures.ts";
import { checkMethods } from "../options/checker/check-call.ts";
import { removed, removedMembers } from "../options/checker/removed-names.ts";
import { sendNamed, skeinSlot, slotKey, type SlotMark } from "../protocol/data/slot-mark.ts";
import { AsyncLocalStorage } from "node:async_hooks";
import { NamedJobs } from "../client/named/named-jobs.ts";
import { checkInputSize } from "../protocol/apps/input-size.ts";
import type { Skein } from "../sdk/index.ts";
import type { TaskProducer } from "../worker/slots/calls/task-producer.ts";
import { decodeValue } from "../values/decode.ts";
import { encodeValue } from "../values/encode.ts";
import { withAddress } from "./memory-topics.ts";
import { enqueueIn, type Sent } from "./memory-ids.ts";
import { noCluster, type MemoryJobs } from "./memory-jobs.ts";

const inMemory = new WeakSet<Skein>();

export function memorySkein(others: MemoryJobs): Skein {
  const jobs = new NamedJobs(async (request) => {
    if (request.path !== "/v1/enqueue") return others.respond(request);
    // The cast is safe, because `NamedJobs` encoded this body and gave each job an id.
    const sent = decodeValue(request.body ?? "") as { jobs: Sent[] };
    for (const { input = null } of sent.jobs) checkInputSize(Buffer.byteLength(encodeValue(input)));
    return { items: sent.jobs.map((job) => enqueueIn(others, withAddress(withTenant(job)))) };
  });
  const calls: NamedCalls = {
    enqueue: jobs.enqueue.bind(jobs),
    enqueueMany: jobs.enqueueMany.bind(jobs),
    job: jobs.job.bind(jobs),
    [sendNamed]: jobs[sendNamed].bind(jobs),
  };
  const own: Record<string | symbol, unknown> = {
    [namedCalls]: checkMethods(calls, namedSignatures),
    job(_: string, id: unknown) {
      throw typeof id === "string"
        ? removed("skein.job(task, id)")
        : noCluster("use ctx.skein.job");
    },
  };
  Object.defineProperties(own, removedMembers("skein"));
  // `await` looks for `then`.
  const get = (_: object, name: string | symbol) =>
    name in own || name === "then" || typeof name === "symbol"
      ? own[name]
      : () => Promise.reject(noCluster(`use ctx.skein.${name}`));
  // Every other member is a function that rejects.
  const skein = new Proxy({}, { get }) as Skein;
  inMemory.add(skein);
  return skein;
}

const running = new AsyncLocalStorage<SlotMark | undefined>();

/**
 * A producer and `connect()` find their attempt through the slot's mark. This mark is visible only to the code that `act`
 * runs.
 */
export function asInSlot<T>(skein: Skein, producer: TaskProducer, act: () => T): T {
  if (!Object.hasOwn(Object.getOwnPropertyDescriptor(globalThis, slotKey) ?? {}, "get")) {
    let outside: unknown = skeinSlot();
    Object.defineProperty(globalThis, slotKey, {
      configurable: true,
      get: () => running.getStore() ?? outside,
      set(mark: unknown) {
        outside = mark;
      },
    });
  }
  const plain = sparingTenant(unclosable(namedCallsOf(skein)), producer.sender?.senderTenant);
  const [sink, connection] = [producer.once(plain), unclosable(skein)];
  const calls = { sink, isOffline: inMemory.has(skein), connect: async () => connection };
  return running.run({ loading: false, isApp: true, hasLimits: true, ...calls }, act);
}

/** A cluster refuses an erasure that would cancel its caller. */
function sparingTenant(calls: NamedCalls, tenant: string | undefined): NamedCalls {
  const send: NamedCalls[typeof sendNamed] = async (request, ...rest) => {
    const isErasure = request.path.startsWith(producerPaths.eraseTenant);
    if (!isErasure || JSON.parse(request.body ?? "{}").tenant !== tenant)
      return calls[sendNamed](request, ...rest);
    const message = `The task cannot erase tenant ${JSON.stringify(tenant)}, because it would itself be cancelled and erased.`;
    throw new SkeinError("conflict", message, { hint: "Erase from a job that has no tenant." });
  };
  return new Proxy(calls, {
    get: (_, name) => (name === sendNamed ? send : Reflect.get(calls, name)),
  });
}

/** As in a slot, closing does nothing. The connection may be the test's own. */
function unclosable<Connection extends object>(skein: Connection): Connection {
  const get = (_: object, name: string | symbol): unknown => {
    if (name === "close" || name === Symbol.asyncDispose) return async () => {};
    const member: unknown = Reflect.get(skein, name);
    if (typeof member !== "function") return member;
    // A mock may pass the call on to a producer, which must not hand it back.
    return (...given: unknown[]) =>
      running.run(undefined, (): unknown => member.apply(skein, given));
  };
  // Every member is passed on.
  return new Proxy({}, { get }) as Connection;
}

/** The definition of an enqueued task is not known here, so a tenant that would come from the input cannot be determined. */
function withTenant({ sender: _job, senderTenant, ...job }: Sent): Sent {
  return senderTenant === undefined ? job : { ...job, tenant: senderTenant };
}
