/** The options and result rows of the peer benchmarks. */

export interface PeerOptions {
  /** No-op tasks per throughput round. */
  readonly tasks: number;
  /** Operations before the clock starts, for each throughput and round-trip series. */
  readonly warmup: number;
  /** Measured throughput rounds per arrangement of processes. */
  readonly rounds: number;
  /** Measured round trips; default 5,000. */
  readonly roundTrips?: number;
  /** The time limit for a series of round trips. Defaults to 20 s each for warm-up and measurement. */
  readonly roundTripMsMax?: number;
  /** Only peers whose name is listed; default all. */
  readonly only?: readonly PeerName[];
  /** Gets BullMQ's warm round trip with `appendfsync always`, to measure it in turns with another. */
  readonly pairTrips?: (trip: (index: number) => Promise<unknown>) => Promise<void>;
  /** Receives one progress line per step. */
  readonly log?: (line: string) => void;
}

export type PeerName = "bullmq" | "graphile-worker";

/** One line of the table: `what` says which numbers it carries. */
export type PeerRow = ThroughputRow | RoundTripRow | SkippedRow;

export interface PeerSubject {
  readonly name: PeerName;
  readonly version: string;
  /** The preset or fsync mode: two rows with one `name` differ here. */
  readonly variant: string;
  readonly server: "Redis" | "PostgreSQL";
  readonly serverVersion: string;
  /** A description of the settings, which are verified against the running server. */
  readonly durability: string;
}

export interface ThroughputRow extends PeerSubject {
  readonly what: "throughput";
  /** Tasks per second, from the first submit until the server has stored the last outcome. */
  readonly median: number;
  readonly min: number;
  readonly max: number;
  /** Tasks per round. Every one of them was seen exactly once, or there is no row. */
  readonly n: number;
  readonly rounds: number;
  /** The arrangement of processes that was fastest, and the median of each one tried. */
  readonly arrangement: string;
  readonly tried: Readonly<Record<string, number>>;
}

export interface RoundTripRow extends PeerSubject {
  readonly what: "roundtrip";
  /** Milliseconds, one operation in flight. */
  readonly p50: number;
  readonly p99: number;
  readonly n: number;
  readonly warmup: number;
  /** Describes which span was timed, and in which processes. */
  readonly arrangement: string;
}

export interface SkippedRow {
  readonly what: "skipped";
  readonly name: PeerName;
  readonly reason: string;
}
