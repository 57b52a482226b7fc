// The handle of a started master. `skein/testing` exposes it, so it imports nothing: the package ships every
// declaration that a public type reaches.

export interface RunningMaster extends AsyncDisposable {
  /** The address for programs on this machine: plain HTTP on loopback. */
  readonly url: string;
  /** The address for other machines, if this master listens for them. */
  readonly address: string | undefined;
  /** The workers that have joined, but cannot reach this master because it listens only on loopback. */
  readonly shutOut: readonly string[];
  readonly token: string;
  /** Resolves with the reason when the master halts or is told to stop. */
  readonly closed: Promise<string>;
  /** Counts the work that is still to be done, as far as this master has read the journal. */
  unfinished(): Unfinished;
  /** How long no client or worker has been connected. */
  unusedMs(): number;
  hasHostedWorkers(): boolean;
  /** The estimated memory of the state, without its packed jobs. */
  stateBytes(): number;
  stop(): Promise<void>;
}

export interface Unfinished {
  /** The last batch that was counted. */
  readonly index: number;
  readonly jobs: number;
  readonly schedules: number;
}
