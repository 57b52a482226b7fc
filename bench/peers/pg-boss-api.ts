/** Local types for the parts of pg-boss that the benchmark uses. Its version 10 is the last for Node 20. */
import type { Input } from "../application.ts";
import { TUNED } from "./graphile-variants.ts";
import { loadPeer } from "./install.ts";

export interface BossSettings {
  readonly connectionString: string;
  readonly schema: string;
}

interface Boss {
  start(): Promise<unknown>;
  createQueue(queue: string): Promise<void>;
  send(queue: string, data: object, options: { id: string }): Promise<string | null>;
  fetch(queue: string, options: object): Promise<{ id: string; data: Input }[]>;
  complete(queue: string, ids: string[]): Promise<unknown>;
}

/** One queue for all twenty names gives the largest batches. */
export const queue = "jobs";

export async function openBoss(settings: BossSettings): Promise<Boss> {
  const loaded = await loadPeer<{ default: new (options: object) => Boss }>("pg-boss", ["default"]);
  const boss = new loaded.default({ ...settings, max: TUNED.maxPoolSize, schedule: false });
  await boss.start();
  return boss;
}
