// What an archive is taken back to: see take-back.ts.

/** The cluster's state at the last batch that the archive keeps. */
export interface Agreed {
  readonly index: number;
  readonly wall: number;
  /** The number that the next job gets. */
  readonly nextJob: number;
  /** Jobs in the state, with how many tasks each has. */
  readonly jobs: readonly {
    readonly number: number;
    readonly tasks: number;
    readonly hasEnded: boolean;
  }[];
}
