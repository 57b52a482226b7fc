// The channel through which a slot adapts a producer's line to the running attempt (attempt-line.ts). It reaches
// every copy of Skein in the process, and adds no global to an application that hosts a worker.

import type { Line } from "./named-job.ts";

/** The slot and the producer may be of different versions, so only add optional members to `Line` and `Limit`. */
export interface LineRequest {
  /** A subscriber replaces it. */
  line: Line;
}

interface Channel {
  publish(request: LineRequest): void;
  subscribe(adapt: (request: LineRequest) => void): void;
  unsubscribe(adapt: (request: LineRequest) => void): void;
}

interface Runtime {
  readonly process?: {
    getBuiltinModule?(name: string): { channel(name: string): Channel } | undefined;
  };
}

/** A runtime without Node's modules has no channel, and runs no attempts either. */
export const lineChannel: Channel | undefined = (globalThis as unknown as Runtime).process
  ?.getBuiltinModule?.("diagnostics_channel")
  ?.channel("skein.line");
