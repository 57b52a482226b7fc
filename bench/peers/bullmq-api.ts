/** Local types for the parts of BullMQ that the benchmark uses. */
import { loadPeer } from "./install.ts";

interface RedisConnection {
  readonly host: string;
  readonly port: number;
  readonly password: string;
  readonly tls?: { readonly ca: string; readonly servername: string };
  /** BullMQ's workers require null. */
  readonly maxRetriesPerRequest: null;
}

interface PostgresConnection {
  readonly connectionString: string;
  readonly schema: string;
  readonly migrate: boolean;
  /** The size of the pool. */
  readonly max?: number;
}

export type BullmqStore = RedisConnection | PostgresConnection;

export interface BullmqJob<Data> {
  readonly data: Data;
  readonly returnvalue: unknown;
  readonly finishedOn?: number;
  updateProgress(progress: number): Promise<void>;
  updateData(data: Data): Promise<void>;
  waitUntilFinished(events: BullmqEvents, ttlMs: number): Promise<unknown>;
}

interface BullmqQueue<Data> {
  add(name: string, data: Data, options: object): Promise<BullmqJob<Data>>;
  addBulk(jobs: readonly { name: string; data: Data }[]): Promise<unknown>;
  remove(id: string): Promise<number>;
  retryJobs(): Promise<void>;
  drain(alsoDelayed: boolean): Promise<void>;
  clean(graceMs: number, limit: number, state: string): Promise<string[]>;
  obliterate(): Promise<void>;
  getJob(id: string): Promise<BullmqJob<Data> | undefined>;
  getJobs(states: string[], first: number, last: number): Promise<BullmqJob<Data>[]>;
  setMaxListeners(most: number): this;
  setGlobalConcurrency(most: number): Promise<unknown>;
  pause(): Promise<void>;
  resume(): Promise<void>;
  getJobCounts(...states: string[]): Promise<Readonly<Record<string, number>>>;
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}

interface BullmqEvents {
  on(event: "completed", listener: (job: { jobId: string }) => void): unknown;
  on(event: "progress", listener: (progress: { data: unknown }) => void): unknown;
  close(): Promise<void>;
  setMaxListeners(most: number): this;
  waitUntilReady(): Promise<unknown>;
}

interface BullmqWorker {
  on(event: "error", listener: (error: unknown) => void): unknown;
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}

type WithConnection = { readonly connection: BullmqStore };

interface Bullmq {
  readonly Queue: new <Data>(
    name: string,
    options: WithConnection & { readonly streams?: object },
    backend?: unknown,
  ) => BullmqQueue<Data>;
  readonly QueueEvents: new (
    name: string,
    options: WithConnection & { readonly lastEventId?: string },
  ) => BullmqEvents;
  readonly Worker: new <Data>(
    name: string,
    run: (job: BullmqJob<Data>) => Promise<unknown>,
    options: WithConnection & { readonly concurrency: number; readonly limiter?: object },
    backend?: unknown,
  ) => BullmqWorker;
  readonly createPostgresBackend: unknown;
}

export function loadBullmq(): Promise<Bullmq> {
  return loadPeer<Bullmq>("bullmq", ["Queue", "QueueEvents", "Worker", "createPostgresBackend"]);
}

/** The last argument of BullMQ's constructors. Without one, they use Redis. */
export async function backendOf(store: BullmqStore): Promise<unknown> {
  return "connectionString" in store ? (await loadBullmq()).createPostgresBackend : undefined;
}
