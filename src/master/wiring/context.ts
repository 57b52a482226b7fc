// What the files of this folder need to create their parts: the options of a master, and access to the other parts.

import type { ScalingTimes } from "../../autoscaler/times.ts";
import type { LoadedState } from "../deciding/state-machine/state-machine.ts";
import type { Neighbors } from "../storage/disk/neighbors.ts";
import type { UsageWatch } from "../storage/disk/usage-watch.ts";
import type { Master, Stores } from "./parts.ts";

export interface WiringOptions extends Pick<
  Master,
  "identity" | "version" | "token" | "dialer" | "journalUrl" | "settings" | "log" | "clock"
> {
  /** The master's own folder. */
  readonly dir: string;
  /** Where the workers of the same data directory have their folders. */
  readonly workersDir?: string;
  readonly stores: Stores;
  readonly usage: Pick<UsageWatch, "usage" | "dispatchMax">;
  /** Overrides the memory that the master finds. */
  readonly memoryBytes?: number | undefined;
  readonly hasTemporaryDisk?: boolean | undefined;
  readonly lostAfterMs?: number | undefined;
  readonly scalingTimes?: ScalingTimes | undefined;
  readonly loadState: () => Promise<LoadedState>;
  /** The addresses of other masters from outside the state: --join and the data directory. */
  readonly others: () => readonly string[];
  readonly neighbors?: Neighbors;
  readonly halt: (why: Error) => void;
}

/** The options, and the few parts that exist before all others. */
export interface Wiring extends WiringOptions, Pick<Master, "loop" | "metrics" | "nearest"> {
  /** Returns the complete master. It does not exist until `wire` returns, so call this only from inside a port. */
  readonly parts: () => Master;
  /** The addresses at which this process can dial the other masters. */
  readonly otherAddresses: () => readonly string[];
}
