/** What the benchmark needs of Skein and of each peer: servers, and a caller that another process can open. */
import type { Installed } from "../../test/released/releases.ts";
import type { Work } from "../lib/application.ts";

/** These are also the titles of the columns. `Skein` has a hosted worker, and `BullMQ` runs on PostgreSQL. */
export type SystemName =
  | "Skein"
  | "Skein `--app`"
  | "Skein in SQL"
  | "BullMQ"
  | "BullMQ on Redis"
  | "graphile-worker"
  | "pg-boss"
  | "DBOS"
  | "floor";

export interface Database {
  readonly url: string;
  readonly pid: number;
}

export interface Setup {
  readonly work: Work;
  /** The worker's concurrency. The default is 200. graphile-worker and pg-boss have their own settings. */
  readonly concurrency?: number;
  /** The number of Skein's masters. The default is 1. */
  readonly masters?: number;
  /** Skein's servers, app and producer are of this release, instead of this checkout. */
  readonly release?: Pick<Installed, "folder" | "cli">;
  /** A PostgreSQL server, which systems may share. Without one, Skein uses SQLite. */
  readonly database?: Database;
  /** Added to the environment of masters and workers. */
  readonly env?: Readonly<Record<string, string>>;
}

export interface Servers<Address = unknown> {
  /** Plain data, with which a caller finds the servers. */
  readonly address: Address;
  /** The processes that store and run the jobs. They may have children. */
  pids(): number[];
  /**
   * How many of the `sent` jobs have not reached their end: stored for delayed jobs, and succeeded for all others.
   * It is negative if there are too many. One call is one cheap request.
   */
  missing(sent: number): Promise<number>;
  /** The journal index of the newest snapshot that the first master has taken, or 0. Only Skein has it. */
  lastSnapshot?(): number;
  setPaused?(paused: boolean): Promise<unknown>;
  /** Throws if the work was not done, where `missing` and the callers cannot tell. */
  check?(sent: number): Promise<void>;
}

export interface Caller {
  /** Enqueues job `n`, and returns its id. If the work is awaited, it also checks the result. */
  send(n: number): Promise<string>;
  /** Throws unless the job has the right result. It is absent if the system keeps none. */
  check?(n: number, id: string): Promise<void>;
}
