/** What the benchmark needs of Skein and of each peer: servers, and a caller that another process can open. */
import type { Installed } from "../../test/released/releases.ts";
import type { Work } from "../application.ts";
import type { HostCost } from "./host-cost.ts";

export const systemNames = ["Skein", "BullMQ", "graphile-worker"] as const;
export type SystemName = (typeof systemNames)[number] | "pg-boss" | "DBOS" | "Skein in SQL";

export interface Setup {
  readonly work: Work;
  /** How many jobs run at once in one process, for work that waits. */
  readonly atOnce?: number;
  /** Skein's jobs are enqueued by name. `varied` jobs have many names and tenants. */
  readonly named?: "plain" | "varied" | undefined;
  /** Skein's worker runs inside an application's process, with `atOnce` as its concurrency. */
  readonly isHosted?: boolean;
  /** The number of Skein's masters. The default is 1. */
  readonly masters?: number;
  /** Skein's servers, app and producer are of this release, instead of this checkout. */
  readonly release?: Pick<Installed, "folder" | "cli">;
  /** Leaves out the keys, of which a cluster of Skein remembers only so many. Named jobs get random ids. */
  readonly withoutKeys?: boolean;
  /** A PostgreSQL, which sides may share. Skein has its journal there, and BullMQ uses it instead of Redis. */
  readonly database?: { readonly url: string; readonly pid: number };
  /** Added to the environment of all servers. */
  readonly env?: Readonly<Record<string, string>>;
}

export interface Servers<Address = unknown> {
  /** Plain data, with which a caller finds the servers. */
  readonly address: Address;
  /** Set if the worker is a library inside a process. */
  readonly host?: HostCost | undefined;
  /** The process that stores the jobs, and the worker. Both may have children. */
  pids(): number[];
  /**
   * How many of the `sent` jobs or flows have not reached their end: stored for delayed jobs, and succeeded for
   * all others. It is negative if there are too many. One call is one cheap request.
   */
  missing(sent: number): Promise<number>;
  /** The journal index of the newest snapshot that this master has taken, or 0. Only Skein has it. */
  lastSnapshot?(): number;
  setPaused?(paused: boolean): Promise<unknown>;
  /** Throws if the work was not done, where `missing` and the callers cannot tell. */
  check?(sent: number): Promise<void>;
}

/** Why a side cannot run. */
export interface Absent {
  readonly absent: string;
}

export interface Caller {
  /** Submits job or flow `n`, and returns its id. If the work is awaited, it also checks the result. */
  send(n: number): Promise<string>;
  /** Throws unless the job has the right result, and the right log. It is absent if the system keeps neither. */
  check?(n: number, id: string): Promise<void>;
}

let schemas = 0;

/** New servers on a shared database must not find the jobs of earlier ones. */
export const newSchema = (): string => `jobs_${++schemas}`;
