/**
 * The BullMQ worker, and local types for the parts of BullMQ and ioredis that the benchmark uses. The
 * packages may not be installed during the type check.
 */
import { loadPeer } from "./install.ts";
import type { PrivateServer } from "./launch.ts";

export interface BullmqConnection {
  readonly host: string;
  readonly port: number;
  readonly password: string;
  /** BullMQ's workers require null. */
  readonly maxRetriesPerRequest: null;
}

/** Redis, or a schema in PostgreSQL. */
export type BullmqStore =
  | BullmqConnection
  | { readonly connectionString: string; readonly schema: string; readonly migrate: boolean };

interface Indexed {
  readonly index: number;
}

export interface BullmqJob<Data = Indexed> {
  readonly name: string;
  readonly data: Data;
  readonly returnvalue: unknown;
  updateData(data: Data): Promise<void>;
  log(line: string): Promise<unknown>;
  getChildrenValues(): Promise<Readonly<Record<string, number>>>;
  waitUntilFinished(events: BullmqEvents, ttlMs: number): Promise<unknown>;
}

interface BullmqJobOptions {
  readonly jobId: string;
  readonly delay?: number;
}

export interface BullmqQueue<Data = Indexed> {
  add(name: string, data: Data, options?: BullmqJobOptions): Promise<BullmqJob<Data>>;
  addBulk(jobs: readonly { name: string; data: Data }[]): Promise<unknown>;
  getJob(id: string): Promise<BullmqJob<Data> | undefined>;
  getJobLogs(id: string): Promise<{ readonly logs: readonly string[] }>;
  setMaxListeners(most: number): this;
  pause(): Promise<void>;
  resume(): Promise<void>;
  getJobCounts(...states: string[]): Promise<Readonly<Record<string, number>>>;
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}

export interface BullmqEvents {
  setMaxListeners(most: number): this;
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}

interface BullmqWorker {
  on(event: "completed", listener: (job: BullmqJob) => void): unknown;
  on(event: "failed" | "error", listener: (...values: unknown[]) => void): unknown;
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}

interface BullmqFlow {
  readonly name: string;
  readonly queueName: string;
  readonly data: object;
  readonly opts: BullmqJobOptions;
  readonly children?: readonly BullmqFlow[];
}

interface BullmqFlowProducer {
  add(flow: BullmqFlow): Promise<unknown>;
}

type WithConnection = { readonly connection: BullmqStore };

interface Bullmq {
  readonly FlowProducer: new (options: WithConnection) => BullmqFlowProducer;
  readonly Queue: new <Data = Indexed>(
    name: string,
    options: WithConnection,
    backend?: unknown,
  ) => BullmqQueue<Data>;
  readonly QueueEvents: new (name: string, options: WithConnection) => BullmqEvents;
  readonly Worker: new <Data>(
    name: string,
    run: (job: BullmqJob<Data>) => Promise<number>,
    options: WithConnection & { readonly concurrency: number; readonly limiter?: object },
    backend?: unknown,
  ) => BullmqWorker;
  readonly createPostgresBackend: unknown;
}

interface Ioredis {
  readonly Redis: new (options: BullmqConnection) => {
    call(command: string, ...values: string[]): Promise<unknown>;
    disconnect(): void;
  };
}

export interface BullmqWorkerSettings {
  readonly kind: "bullmq";
  readonly connection: BullmqConnection;
  readonly queue: string;
  readonly concurrency: number;
}

export function loadBullmq(): Promise<Bullmq> {
  return loadPeer<Bullmq>("bullmq", ["FlowProducer", "Queue", "QueueEvents", "Worker"]);
}

/** The last argument of BullMQ's constructors. Without one, they use Redis. */
export async function backendOf(store: BullmqStore): Promise<unknown> {
  if (!("connectionString" in store)) return undefined;
  return (await loadPeer<Bullmq>("bullmq", ["createPostgresBackend"])).createPostgresBackend;
}

export function connectionTo(server: PrivateServer): BullmqConnection {
  const { host, port, password } = server;
  return { host, port, password, maxRetriesPerRequest: null };
}

export async function startBullmqWorker(
  settings: BullmqWorkerSettings,
  onDone: (index: number) => void,
): Promise<AsyncDisposable> {
  const { Worker } = await loadBullmq();
  const { queue, connection, concurrency } = settings;
  const noop = (job: BullmqJob): Promise<number> => Promise.resolve(job.data.index);
  const worker = new Worker(queue, noop, { connection, concurrency });
  // "completed" comes after Redis has acknowledged the outcome.
  worker.on("completed", (job) => onDone(job.data.index));
  worker.on("failed", (...values) => console.error("bullmq: a job failed", values[1]));
  worker.on("error", (error) => console.error("bullmq:", error));
  await worker.waitUntilReady();
  return { [Symbol.asyncDispose]: () => worker.close() };
}

/** Reads the version and fsync mode from the running server. */
export async function readRedisFacts(
  connection: BullmqConnection,
): Promise<{ readonly version: string; readonly fsync: string }> {
  const { Redis } = await loadPeer<Ioredis>("ioredis", ["Redis"]);
  const redis = new Redis(connection);
  try {
    const version = /redis_version:(\S+)/.exec(String(await redis.call("INFO", "server")))?.[1];
    const setting = async (name: string): Promise<string> => {
      const answer = await redis.call("CONFIG", "GET", name);
      return Array.isArray(answer) ? String(answer[1]) : "unknown";
    };
    const appends = (await setting("appendonly")) === "yes";
    return { version: version ?? "?", fsync: appends ? await setting("appendfsync") : "off" };
  } finally {
    redis.disconnect();
  }
}
