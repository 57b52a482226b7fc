// The `ctx.skein` of `runTask`. It notes the jobs that a task enqueues, through whichever producer.

import { namedCalls, type NamedCalls, namedCallsOf } from "../client/named/named-calls.ts";
import { namedSignatures } from "../client/named/signatures.ts";
import { checkMethods } from "../protocol/calls/check-call.ts";
import { removed, removedMembers } from "../protocol/removed-names.ts";
import { sendNamed, skeinSlot, slotKey, type SlotMark } from "../protocol/data/slot-mark.ts";
import { AsyncLocalStorage } from "node:async_hooks";
import { NamedJobs } from "../client/named/named-jobs.ts";
import type { JobToEnqueue } from "../client/named/types.ts";
import { checkInputSize } from "../protocol/apps/input-size.ts";
import { SkeinError, toProblem } from "../protocol/errors.ts";
import type { Skein } from "../sdk/index.ts";
import type { TaskProducer } from "../worker/slots/calls/task-producer.ts";
import { decodeValue } from "../protocol/data/decode.ts";
import { encodeValue } from "../protocol/data/encode.ts";
import { withAddress } from "./memory-topics.ts";
import { conflictWith, type Sent } from "./memory-ids.ts";

const inMemory = new WeakSet<Skein>();

export function memorySkein(enqueued: JobToEnqueue[]): Skein {
  const jobs = new NamedJobs(async ({ path, body = "" }) => {
    if (path !== "/v1/enqueue") throw noCluster("read or change a job");
    // `NamedJobs` wrote it, and gave each job an id.
    const sent = decodeValue(body) as { jobs: Sent[] };
    for (const { input = null } of sent.jobs) checkInputSize(Buffer.byteLength(encodeValue(input)));
    const items = sent.jobs
      .map(withAddress)
      .map(({ callKey: _random, tagged: _tags, converted: _how, seed, ...job }) => {
        const known = enqueued.findIndex(({ task, id }) => task === job.task && id === job.id);
        const conflict = conflictWith(enqueued[known], job, seed);
        if (conflict) return { problem: toProblem(conflict) };
        const number = known < 0 ? enqueued.push(job) : known + 1;
        const jobId = (number + 1).toString(16).padStart(16, "0");
        return { id: job.id, jobId, created: known < 0, state: "waiting" };
      });
    return { items };
  });
  const calls: NamedCalls = {
    enqueue: jobs.enqueue.bind(jobs),
    enqueueMany: jobs.enqueueMany.bind(jobs),
    job: jobs.job.bind(jobs),
    [sendNamed]: () => Promise.reject(noCluster("manage queues or schedules")),
  };
  const own: Record<string | symbol, unknown> = {
    [namedCalls]: checkMethods(calls, namedSignatures),
    job(_: string, id: unknown) {
      throw typeof id === "string"
        ? removed("skein.job(task, id)")
        : noCluster("read or change a job");
    },
  };
  Object.defineProperties(own, removedMembers("skein"));
  // `await` looks for `then`.
  const get = (_: object, name: string | symbol) =>
    name in own || name === "then" || typeof name === "symbol"
      ? own[name]
      : () => Promise.reject(noCluster(`use ctx.skein.${name}`));
  // Every other member refuses.
  const skein = new Proxy({}, { get }) as Skein;
  inMemory.add(skein);
  return skein;
}

function noCluster(act: string): SkeinError {
  return new SkeinError("usage", `runTask has no cluster, so the task cannot ${act}.`, {
    hint: "Pass a mock or the connection of startTestCluster() as { context: { skein } }.",
  });
}

const running = new AsyncLocalStorage<SlotMark | undefined>();

/** A producer and `connect()` find their attempt by the mark of a slot. Only the code that `act` runs sees this one. */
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
  const [sink, connection] = [producer.once(unclosable(namedCallsOf(skein))), unclosable(skein)];
  const calls = { sink, isOffline: inMemory.has(skein), connect: async () => connection };
  return running.run({ loading: false, isApp: true, ...calls }, act);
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
