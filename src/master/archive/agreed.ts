// The point that an archive is rewound to: see take-back.ts.

/** The cluster's state at the last batch that the archive keeps. */
export interface Agreed {
  readonly index: number;
  readonly wall: number;
  /** The jobs in the state, each with its number of tasks. */
  readonly nextJob: number;
  /** Jobs in the state, with how many tasks each has. */
  readonly jobs: readonly {
    readonly number: number;
    readonly tasks: number;
    readonly hasEnded: boolean;
  }[];
}
