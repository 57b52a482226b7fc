// Typed calls to a worker thread. Both sides share one interface of methods:
//
//     interface Sums { add(a: number, b: number): number }
//     thread:  serveCalls<Sums, string>({ add: (a, b) => a + b }, { encodeError: String });
//     parent:  await new ThreadCaller<Sums, string>(startThread(url), options).call("add", 1, 2);
//
// - Order: the thread starts calls and one-way messages in the order they were sent. A synchronous method
//   responds before the next one starts. An asynchronous method lets others run while it waits.
// - Death: when the thread exits, all pending and later calls reject with the same error.
// - Errors: an error loses its class between threads, so each user encodes its errors as a plain `Failure`.

import { parentPort, type MessagePort, type Worker } from "node:worker_threads";
import { systemClock, type CancelTimer, type Clock } from "./clock.ts";
import { bufferCollector } from "./garbage.ts";

export type ArgsOf<Method> = Method extends (...args: infer Args) => unknown ? Args : never;
export type ResultOf<Method> = Method extends (...args: never) => infer R ? Awaited<R> : never;

/** The thread's implementation of an interface. Any method may be synchronous or asynchronous. */
export type ThreadHandlers<Methods> = {
  readonly [K in keyof Methods]: (
    ...args: ArgsOf<Methods[K]>
  ) => ResultOf<Methods[K]> | Promise<ResultOf<Methods[K]>>;
};

export interface ThreadCallerOptions<Failure, Notice> {
  /** Rebuilds an error from the result of the thread's `encodeError`. */
  readonly decodeError: (failure: Failure) => Error;
  /** Called once when the thread crashes, exits or is terminated. Returns the error for all calls. */
  readonly onDeath?: (cause: Error) => Error;
  /** Receives the messages that the thread sends with `notifyParent`. */
  readonly onNotice?: (notice: Notice) => void;
  readonly timeoutError?: (method: string, limitMs: number) => Error;
  readonly clock?: Clock;
}

export interface ServeCallsOptions<Methods, Failure> {
  readonly encodeError: (error: unknown, method: keyof Methods) => Failure;
  /** Returns the buffers of a result that move to the parent instead of being copied. */
  readonly transfer?: (result: unknown, method: keyof Methods) => ArrayBuffer[];
}

interface Request<Methods> {
  /** Absent in a one-way message. */
  readonly id?: number;
  readonly method: keyof Methods;
  readonly args: readonly unknown[];
}

type Response<Failure, Notice> =
  | { readonly kind: "result"; readonly id: number; readonly result: unknown }
  | { readonly kind: "failure"; readonly id: number; readonly failure: Failure }
  | { readonly kind: "notice"; readonly notice: Notice };

interface Pending {
  resolve(result: unknown): void;
  reject(error: Error): void;
  readonly cancelTimer: CancelTimer | undefined;
}

/** The parent's side. It owns the thread. */
export class ThreadCaller<Methods, Failure, Notice = never> implements AsyncDisposable {
  readonly #thread: Worker;
  readonly #options: ThreadCallerOptions<Failure, Notice>;
  readonly #pending = new Map<number, Pending>();
  readonly #exited: Promise<void>;
  #lastId = 0;
  #death: Error | undefined;

  constructor(thread: Worker, options: ThreadCallerOptions<Failure, Notice>) {
    this.#thread = thread;
    this.#options = options;
    thread.on("message", (response: Response<Failure, Notice>) => this.#receive(response));
    thread.on("error", (error: Error) => this.#die(error));
    this.#exited = new Promise((resolve) => {
      thread.once("exit", (code) => {
        this.#die(new Error(`the thread exited with code ${code}`));
        resolve();
      });
    });
  }

  /** Calls a method without a time limit. The arguments are copied. */
  call<K extends keyof Methods>(
    method: K,
    ...args: ArgsOf<Methods[K]>
  ): Promise<ResultOf<Methods[K]>> {
    return this.callWithin(Infinity, method, ...args);
  }

  /** Like `call`, but rejects after `limitMs`. The thread may still do the work; its response is dropped. */
  callWithin<K extends keyof Methods>(
    limitMs: number,
    method: K,
    ...args: ArgsOf<Methods[K]>
  ): Promise<ResultOf<Methods[K]>> {
    return new Promise((resolve, reject) => {
      if (this.#death) return reject(this.#death);
      const id = ++this.#lastId;
      // Posting comes first: it throws if an argument cannot be cloned, and then nothing needs cleaning up.
      this.#thread.postMessage({ id, method, args } satisfies Request<Methods>);
      const { clock = systemClock, timeoutError = timedOut } = this.#options;
      const expire = () => this.#take(id)?.reject(timeoutError(String(method), limitMs));
      const cancelTimer = limitMs === Infinity ? undefined : clock.after(limitMs, expire);
      this.#pending.set(id, { resolve, reject, cancelTimer });
    });
  }

  /**
   * Sends a one-way message and moves the buffers in `transfer` to the thread. If the method throws, the
   * thread dies, because no caller is waiting for the error.
   */
  send<K extends keyof Methods>(
    method: K,
    args: ArgsOf<Methods[K]>,
    transfer: ArrayBuffer[] = [],
  ): void {
    this.#thread.postMessage({ method, args } satisfies Request<Methods>, transfer);
  }

  /** Terminates the thread and waits for it to exit. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#thread.terminate();
    await this.#exited;
  }

  #receive(response: Response<Failure, Notice>): void {
    if (response.kind === "notice") this.#options.onNotice?.(response.notice);
    else if (response.kind === "result") this.#take(response.id)?.resolve(response.result);
    else this.#take(response.id)?.reject(this.#options.decodeError(response.failure));
  }

  #take(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    pending?.cancelTimer?.();
    return pending;
  }

  #die(cause: Error): void {
    this.#death ??= this.#options.onDeath?.(cause) ?? cause;
    for (const id of this.#pending.keys()) this.#take(id)?.reject(this.#death);
  }
}

function timedOut(method: string, limitMs: number): Error {
  return new Error(`the thread did not respond to "${method}" within ${limitMs} ms`);
}

/** The thread's side. Handles the parent's calls until the thread is terminated. */
export function serveCalls<Methods, Failure>(
  handlers: ThreadHandlers<Methods>,
  { encodeError, transfer }: ServeCallsOptions<Methods, Failure>,
): void {
  // The parent's side is typed by the same interface, so the arguments fit the method.
  const run = ({ method, args }: Request<Methods>): unknown =>
    Reflect.apply(handlers[method], handlers, args);
  const respond = async (id: number, request: Request<Methods>): Promise<void> => {
    try {
      const returned = run(request);
      const result: unknown = returned instanceof Promise ? await returned : returned;
      post({ kind: "result", id, result }, transfer?.(result, request.method));
    } catch (error) {
      post({ kind: "failure", id, failure: encodeError(error, request.method) });
    }
  };
  const collectBuffers = bufferCollector();
  port().on("message", (request: Request<Methods>) => {
    if (request.id === undefined) run(request);
    else void respond(request.id, request);
    collectBuffers();
  });
}

/** Sends a one-way message to the parent's `onNotice`, in order with the responses. */
export function notifyParent(notice: unknown): void {
  post({ kind: "notice", notice });
}

function post(response: Response<unknown, unknown>, transfer: ArrayBuffer[] = []): void {
  port().postMessage(response, transfer);
}

function port(): MessagePort {
  if (!parentPort) throw new Error("this module only runs as a worker thread");
  return parentPort;
}
