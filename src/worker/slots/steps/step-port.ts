// What the steps of an attempt need from outside. A slot connects this to the leader, and `runTask` to memory.

import type { StepAsk, StepRecord } from "../../../protocol/model.ts";

/** The body of POST /v1/attempt/steps. */
export interface StepRequest {
  readonly after: number;
  readonly request?: number;
  readonly add?: StepAsk[];
  readonly wait?: number;
}

export interface StepAnswer {
  readonly records: readonly StepRecord[];
  readonly holdsUp: boolean;
}

/** The arguments of `ctx.invoke`, or with `isMany` those of `ctx.invokeAll`. */
export interface Invocation {
  readonly name: string;
  readonly task: unknown;
  readonly input: unknown;
  readonly options: unknown;
  readonly isMany: boolean;
}

export interface StepPort {
  exchange(request: StepRequest): Promise<StepAnswer>;
  /** Stores JSON that is too long for the journal, and returns the line that refers to it. */
  store(json: string, name: string): Promise<string>;
  /** Reads the JSON that such a line refers to. */
  load(line: string): Promise<string>;
  /** Returns the id of the child. */
  submit(invocation: Invocation): Promise<string>;
  /** The results of a child that has ended. @throws SkeinError `task_failed` */
  results(child: string): Promise<readonly unknown[]>;
  /**
   * Call this before a step's function. It returns a promise only if the step may not be recordable now. That
   * resolves when recording works again, and rejects if the attempt is aborted or over.
   */
  ready?(): Promise<void> | undefined;
}

export interface StepTimers {
  /** Calls `fire` in a later task of the event loop. */
  soon(fire: () => void): void;
  /** Returns a function that cancels the call. */
  after(ms: number, fire: () => void): () => void;
}

export interface StepHost {
  readonly port: StepPort;
  /** The simulator has its own. */
  readonly timers?: StepTimers;
  readonly encode: (value: unknown) => string;
  readonly decode: (json: string) => unknown;
  readonly finalErrors: readonly string[];
  readonly lingerMs: number;
  /** Whether an error would now be the task's last. */
  readonly isLast: () => boolean;
  /** Whether the code that is being executed is the app's `wrap`, and not the function. */
  readonly isWrap?: () => boolean;
  /** Called when a step is newly recorded, which gives the task all its attempts again. */
  readonly onFinished: () => void;
  /** Called at most once. The function's promise then never counts. */
  readonly onHalt: (halt: Halt) => void;
}

/** The end of an attempt whose function neither returns nor throws. */
export class Halt {
  /** An end reason's code, and the JSON that goes with it. */
  readonly code: number;
  readonly value: string;

  constructor(code: number, value: string) {
    this.code = code;
    this.value = value;
  }
}

/** The reason of `ctx.signal` when the attempt is suspended. */
export class Suspended extends Error {
  override readonly name = "AbortError";

  constructor() {
    super("the task is suspended, and a later attempt goes on with it");
  }
}

/** Node's own functions wrap the reason of a signal. */
export function isSuspension(error: unknown): boolean {
  return error instanceof Suspended || (error instanceof Error && error.cause instanceof Suspended);
}

/** Each is a new promise, so that those who wait for it can be collected. */
export function never(): Promise<never> {
  return new Promise(() => {});
}
