/** Looks at the living cluster to see whether a fault has taken effect. Nothing here reads a report. */
import { setTimeout as sleep } from "node:timers/promises";
import { createClient, type Client, type StatusView } from "skein/client";
import type { World } from "../chaos/world.ts";
import { until } from "../processes/tools.ts";

export class Probes {
  /** It goes around the gates, so no partition cuts it off. */
  readonly client: Client;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    const masters = world.masters.map(({ url }) => url);
    this.client = createClient({ masters, token: world.cluster.token });
  }

  /** Whether the status of any master fulfils the condition. */
  async status(holds: (status: StatusView) => boolean): Promise<boolean> {
    const living = this.#world.masters.filter(({ lives }) => lives);
    const all = await Promise.all(living.map((master) => master.status()));
    return all.some((status) => status !== undefined && holds(status));
  }

  /** Whether a term has followed the first. */
  deposed(): Promise<boolean> {
    return this.status(({ master }) => master.term > 1);
  }

  mastersDead(): boolean {
    return this.#world.masters.every(({ lives }) => !lives);
  }

  masterMissed(): Promise<boolean> {
    const all = this.#world.masters.length - 1;
    return this.status(({ master, masters }) => master.leads && masters.standingBy.length < all);
  }

  workersMissed(count = 1): Promise<boolean> {
    return this.status(({ workers }) => workers.suspect + workers.lost >= count);
  }

  says(words: string): Promise<boolean> {
    return this.status(({ verdict }) => verdict.includes(words));
  }

  /** Whether at least five attempts have failed on each of these workers. */
  async failedOn(...ids: readonly string[]): Promise<boolean> {
    const { items } = await this.client.workers({}, { signal: AbortSignal.timeout(3_000) });
    return ids.every((id) => items.some((one) => one.id === id && one.lastHour.failed >= 5));
  }

  /** Whether a submit takes at least this long. */
  async submitTakes(ms: number): Promise<boolean> {
    const began = performance.now();
    await this.run(["true"], 0, ms + 100).catch(() => undefined);
    return performance.now() - began >= ms;
  }

  /** Submits a command, and returns the id of its job. */
  async run(argv: readonly string[], waitMs = 0, boundMs = 10_000): Promise<string> {
    const spec = { task: argv[0] ?? "", code: { kind: "command" as const, argv: [...argv] } };
    const signal = AbortSignal.timeout(boundMs);
    const job = await this.client.submit({ spec, inputs: [null] }, { waitMs, signal });
    return job.id;
  }
}

/** Waits for a condition, and looks so seldom that the masters do not notice. */
export async function slowly(holds: () => Promise<boolean>, otherwise: string): Promise<void> {
  await until(async () => (await holds().catch(() => false)) || sleep(500, false), 90_000).catch(
    (cause: unknown) => {
      throw new Error(otherwise, { cause });
    },
  );
}
