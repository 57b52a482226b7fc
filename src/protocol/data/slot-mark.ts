// The global through which a slot tells the SDK that it runs inside a task. The slot and the bundle or app in it
// can come from different versions of Skein, so only add members, and make them optional. This file is part of
// every bundle.

export const slotKey: unique symbol = Symbol.for("skein.slot");

/** What a slot provides. `Connection` is the type of `ctx.skein`, which this layer cannot import. */
export interface SlotMark<Connection = unknown> {
  /** True while the top level of a bundle or an app runs. `connect()` then throws `inside_task`. */
  readonly loading: boolean;
  /** An app is not bundled, so it imports the full SDK, whose `connect` must behave like that of a bundle. */
  readonly isApp?: boolean;
  /** It enforces the `uses` of steps, which a slot of 0.11.0 would ignore. */
  readonly hasLimits?: true;
  /** Registers a definition, so that the slot can find a child task that is not exported. */
  readonly note?: (task: { readonly name: string }) => void;
  /** Returns the running attempt's `ctx.skein`. Absent until a replica has offered it. */
  readonly connect?: (
    options: ConnectTarget & { readonly [skeinCurrent]?: true },
  ) => Promise<Connection>;
  /**
   * Returns the calls about named jobs for a producer with this token, or with none. In an app, they work at any
   * time, also while `loading`. It is offered together with `connect`.
   */
  readonly producer?: (token: string | undefined) => Connection;
  /** Set by `runTask`. It takes the calls of every producer, whatever cluster that was created for. */
  readonly sink?: Connection;
  /** Set if `sink` reaches no cluster. It then also takes the calls about schedules of what `connect()` returned earlier. */
  readonly isOffline?: boolean;
}

/**
 * Marks the definitions and the calls of `connect` of an SDK from 0.12.0 on. A slot gives any other code the names of
 * 0.11.0 (worker/slots/child/old-bundles.ts).
 */
export const skeinCurrent: unique symbol = Symbol.for("skein.current");

export interface ConnectTarget {
  readonly url?: string | undefined;
  readonly token?: string | undefined;
}

/** Returns undefined outside a slot. The prefix avoids collisions with users' names at the top level of a bundle. */
export const skeinSlot = <Connection = unknown>(): SlotMark<Connection> | undefined =>
  (globalThis as { [slotKey]?: SlotMark<Connection> })[slotKey]; // only a slot sets this key

/** The method of `NamedCalls` that sends a call about queues or schedules. It is not public. */
export const sendNamed: unique symbol = Symbol.for("skein.sendNamed");

/** The option with which a slot passes the `seed` of a job that a task enqueues. It is not public. */
export const jobSeed: unique symbol = Symbol.for("skein.jobSeed");

/** The option with which a slot passes a `SameJob` to `result`. It is not public. */
export const sameJob: unique symbol = Symbol.for("skein.sameJob");

/** Ties the replays of a `result` to one job, because another job may take over the caller's id. */
export interface SameJob {
  /** The job whose result an earlier attempt has got. */
  readonly jobId: string | undefined;
  /** Called with the job whose result or error the call settles with. */
  readonly onEnd: (jobId: string) => void;
}

/** The option with which a slot passes the `SenderFields` of such a job. It is not public. */
export const jobSender: unique symbol = Symbol.for("skein.jobSender");
