/** Local types for the parts of pg-boss that the benchmark uses. */
import { poolSize, type Input } from "../lib/application.ts";
import { loadPeer } from "./install.ts";

export interface BossSettings {
  readonly connectionString: string;
  readonly schema: string;
  readonly useListenNotify?: boolean;
}

interface Boss {
  start(): Promise<unknown>;
  stop(): Promise<void>;
  createQueue(queue: string, options?: object): Promise<void>;
  insert(queue: string, jobs: { data: object }[]): Promise<unknown>;
  work(queue: string, options: object, run: (jobs: { data: Input }[]) => unknown): Promise<string>;
  send(queue: string, data: object, options: { id: string }): Promise<string | null>;
  subscribe(event: string, queue: string): Promise<void>;
  publish(event: string, data: object, options: { id: string }): Promise<void>;
  fetch(queue: string, options: object): Promise<{ id: string; data: Input }[]>;
  complete(queue: string, ids: string[]): Promise<unknown>;
}

/** One queue for all twenty names gives the largest batches. */
export const queue = "jobs";

/** A caller's id must be a UUID. */
export const idOf = (n: number): string => `00000000-0000-4000-8000-${String(n).padStart(12, "0")}`;

export async function openBoss(settings: BossSettings): Promise<Boss> {
  const loaded = await loadPeer<{ PgBoss: new (options: object) => Boss }>("pg-boss", ["PgBoss"]);
  const boss = new loaded.PgBoss({ ...settings, max: poolSize, schedule: false });
  await boss.start();
  return boss;
}
