// The global through which a slot tells the SDK that it runs inside a task. The slot and the bundle or app in it
// can come from different versions of Skein, so only add members, and make them optional. This file is part of
// every bundle.

export const slotKey: unique symbol = Symbol.for("skein.slot");

/** What a slot of any version provides. `Connection` is the type of `ctx.skein`, which this layer cannot import. */
export interface SlotMark<Connection = unknown> {
  /** True while the top level of a bundle or an app runs. `connect()` then throws `inside_task`. */
  readonly loading: boolean;
  /** An app is not bundled, so it imports the full SDK, whose `connect` must behave like that of a bundle. */
  readonly isApp?: boolean;
  /** The slot calls a definition's codec. Absent up to 0.2.0. */
  readonly codecs?: true;
  /** `ctx` supports the names in src/sdk/aliases.ts, and producers. Absent up to 0.6.0. */
  readonly aliases?: true;
  /** `ctx.step` supports options. Absent up to 0.9.0. */
  readonly stepOptions?: true;
  /** Registers a definition, so that the slot can find a child task that is not exported. */
  readonly note?: (task: { readonly name: string }) => void;
  /** Returns the running attempt's `ctx.skein`. Absent before 0.5.0, and until a replica has offered it. */
  readonly connect?: (options: ConnectTarget) => Promise<Connection>;
  /**
   * Returns the calls about named jobs for a producer with this token, or with none. In an app, they work at any
   * time, also while `loading`. The slot of an app has it from 0.8.0 on, and any other from 0.9.0 on.
   */
  readonly producer?: (token: string | undefined) => Connection;
  /** Set by `runTask`. It takes the calls of every producer, whatever cluster that was created for. */
  readonly sink?: Connection;
  /** Set if `sink` reaches no cluster. It then also takes the named calls of what `connect()` returned earlier. */
  readonly isOffline?: boolean;
}

/** Marks a context whose `step` supports options. A hosted worker has no `SlotMark` that could say so. */
export const stepOptionsMark: unique symbol = Symbol.for("skein.stepOptions");

export interface ConnectTarget {
  readonly url?: string | undefined;
  readonly token?: string | undefined;
}

/** Returns undefined outside a slot. The prefix avoids collisions with users' names at the top level of a bundle. */
export const skeinSlot = <Connection = unknown>(): SlotMark<Connection> | undefined =>
  (globalThis as { [slotKey]?: SlotMark<Connection> })[slotKey]; // only a slot sets this key

/** The method by which a producer sends its calls about queues and schedules through any connection. It is not public. */
export const sendNamed: unique symbol = Symbol.for("skein.sendNamed");
