// Serves the producers of an app, which may be called at any time in the life of its process (U8).
//
// A call that is made during an attempt uses that attempt's task token, so that its job has the same owner, and the attempt
// succeeds only after the call. But the call may not be the attempt's own: a timer, an event emitter or a rate limiter
// runs code in whichever context it has inherited. So a call that outlasts the attempt is repeated with the task token of the
// app, which every call outside an attempt uses.

import { randomUUID } from "node:crypto";
import { generatedId } from "../../../protocol/apps/generated-id.ts";
import { capture } from "../../../values/capture.ts";
import { sendNamed } from "../../../protocol/data/slot-mark.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { TaskToken } from "../common/file-questions.ts";
import { type AttemptHost, type RunnerAttempt, skeinOf } from "./slot-attempt.ts";
import { namedProxy } from "../calls/named-proxies.ts";
import { load, type NamedCalls, namedCallsOf, type Skein } from "../calls/slot-sdk.ts";
import { checkList } from "../../../options/checker/plain-json.ts";

interface ProducerHost extends AttemptHost {
  readonly isInSetup: boolean;
  /** The suspended attempt whose abandoned code is being executed. */
  readonly halted?: RunnerAttempt | undefined;
}

type Token = string | undefined;
type Act<T> = (jobs: NamedCalls) => T;
type JobOptions = NonNullable<Parameters<NamedCalls["enqueue"]>[2]>;
type Enqueued = Awaited<ReturnType<NamedCalls["enqueue"]>>;

const holdMs = 60_000;

export class AppProducer {
  readonly #host: ProducerHost;
  readonly #connections = new Map<Token, Promise<NamedCalls>>();
  /** The calls that are in progress, except for waits. */
  readonly #calls = new Set<Promise<unknown>>();
  #asking: Promise<TaskToken> | undefined;
  #lastTaskToken = "";

  constructor(host: ProducerHost) {
    this.#host = host;
  }

  get isBusy(): boolean {
    return this.#calls.size > 0;
  }

  /** Resolves when the calls that have been made so far have ended. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#calls);
  }

  /** What `connect()` returns if it cannot return the `ctx.skein` of an attempt. */
  async connect(token: Token): Promise<unknown> {
    return openForApp(await this.#pass(), token);
  }

  /** Each job gets its id and its key here, so that repeating a call cannot create it twice. */
  callsWith(token: Token): NamedCalls {
    return {
      enqueue: async (task, value, given?: JobOptions) => {
        const [input, options] = [capture(value), capture(given ?? {})];
        const own = withId(options);
        const result = await this.#change(token, (jobs) => jobs.enqueue(task, input, own));
        return asFirstTry(result, options);
      },
      enqueueMany: async (all, options) => {
        const given = Array.from(checkList(all), capture);
        const own = given.map(withId);
        const results = await this.#change(token, (jobs) => jobs.enqueueMany(own, options));
        return results.map((result, i) => asFirstTry(result, given[i]));
      },
      [sendNamed]: (...all) => this.#change(token, (jobs) => jobs[sendNamed](...all)),
      job: (task, id) => {
        const changing = namedProxy(task, id, (act) => this.#change(token, act));
        const waiting = namedProxy(task, id, (act) => this.#call(token, act, { isWait: true }));
        return {
          task,
          id,
          view: (...args) => changing.view(...args),
          cancel: (...args) => changing.cancel(...args),
          retry: (...args) => changing.retry(...args),
          change: (...args) => changing.change(...args),
          send: (...args) => changing.send(...args),
          delete: (...args) => changing.delete(...args),
          result: (...args) => waiting.result(...args),
          stream: (options) => waiting.stream(options),
        };
      },
    };
  }

  async #change<T>(token: Token, act: Act<T>): Promise<Awaited<T>> {
    const call = this.#call(token, act, { isWait: false });
    this.#calls.add(call);
    try {
      return await call;
    } finally {
      this.#calls.delete(call);
    }
  }

  async #call<T>(token: Token, act: Act<T>, { isWait }: { isWait: boolean }): Promise<Awaited<T>> {
    const host = this.#host;
    const attempt = host.isInSetup ? undefined : host.running;
    if (attempt) {
      const skein = skeinOf(host, attempt);
      const made = await skein.produce(token, act);
      if (made) return made.value;
      // A task that waits for a result must still stop when it is cancelled, so this throws `attempt_over`.
      if (isWait && attempt.abort) return await act(namedCallsOf(skein.skein));
    }
    (attempt ?? host.halted)?.abandoned?.acted();
    try {
      return await act(await this.#connection(token));
    } catch (error) {
      throw token === undefined ? explainRefusal(error) : error;
    }
  }

  /** The task token is requested for every call, because it changes when the cluster gets its certificate. */
  async #connection(token: Token): Promise<NamedCalls> {
    const pass = await this.#pass();
    if (pass.token !== this.#lastTaskToken) this.#connections.clear();
    this.#lastTaskToken = pass.token;
    const connection = this.#connections.get(token) ?? openForApp(pass, token).then(namedCallsOf);
    this.#connections.set(token, connection);
    return connection;
  }

  #pass(): Promise<TaskToken> {
    if (this.#asking) return this.#asking;
    // During the clean-up, the pipe to the worker no longer keeps the process alive.
    const hold = setTimeout(() => {}, holdMs);
    return (this.#asking = this.#host.files.askForSlot({ kind: "appPass" }).finally(() => {
      clearTimeout(hold);
      this.#asking = undefined;
    }));
  }
}

/** Returns a connection of an app that belongs to no attempt. Without `token`, it uses the app's task token. */
async function openForApp(pass: TaskToken, token: Token): Promise<Skein> {
  return (await load.appClient()).openForApp(pass, token);
}

function withId<Job extends JobOptions>(job: Job): Job {
  const random = randomUUID().replaceAll("-", "");
  return {
    ...job,
    id: job.id === undefined && !job.keepFirst ? generatedId(Date.now(), random) : job.id,
    ...(job.reuseId && { callKey: job.callKey ?? random }),
  };
}

/** Only this call can have created a job with a random id. */
function asFirstTry(result: Enqueued, given: { readonly id?: string | undefined } = {}): Enqueued {
  return given.id === undefined && !result.skipped ? { ...result, created: true } : result;
}

function explainRefusal(error: unknown): unknown {
  if (!(error instanceof SkeinError) || error.code !== "unauthorized") return error;
  const message = "The leader rejected the task token that an app uses outside its attempts.";
  return new SkeinError("unauthorized", message, {
    hint: "Pass a token to createProducer.",
    cause: error,
  });
}
