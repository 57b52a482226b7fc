// What a seed with hosted workers adds to a seed with an app: applications that change their limits, block their event
// loop and restart for a deploy, and jobs that crash them.

import { hasTask } from "../apps/knobs.ts";
import { hashText, type Random } from "../random.ts";
import type { SimApps, World } from "../world.ts";
import { HostedChecker } from "./checker.ts";
import { drawLimits } from "./knobs.ts";
import { HostProcess } from "./process.ts";

/**
 * A worker runs one suspect at a time, with a delay after each loss (H7). So each job that crashes its application
 * takes up to a minute to become poison, and more of them could outlast the five minutes in which a run must settle.
 */
const crashersMax = 4;

export class SimHosts {
  readonly world: World;
  readonly random: Random;
  readonly checker = new HostedChecker(this);
  /** How often each situation arose. A test fails if one never does. */
  readonly counts = {
    ...{ fullPermits: 0, lentPermits: 0, changedLimits: 0, besideAppWorkers: 0, hookStarts: 0 },
    sentAhead: 0,
    ...{ suspectStarts: 0, besideSuspects: 0, clearedSuspects: 0, poisoned: 0, forgotten: 0 },
  };
  readonly #apps: SimApps;
  readonly #crashPercent: number;
  readonly #crashers = new Set<string>();
  /** Otherwise an application keeps its id, as it does when only its thread restarts. */
  readonly #hasNewIds: boolean;
  readonly #hasBursts: boolean;

  constructor(apps: SimApps) {
    const { world } = apps;
    const random = (this.random = world.random.hosted);
    this.world = world;
    this.#apps = apps;
    this.#crashPercent = world.knobs.profile === "everything" ? random.pick([0, 5, 10]) : 0;
    this.#hasNewIds = random.chance(0.8);
    this.#hasBursts = random.chance(0.5);
    const [ordinary, ...hosted] = world.workers.map(({ plan }) => plan.id);
    const first = apps.installed.get(ordinary ?? "");
    for (const node of hosted) if (first) apps.installed.set(node, first);
    if (random.chance(0.6)) apps.installed.delete(ordinary ?? "");
    this.#keepActing();
  }

  /** Returns undefined for the ordinary worker. */
  start(node: string, life: number): HostProcess | undefined {
    const manifest = this.#apps.installed.get(node);
    if (!manifest || node === this.world.workers[0]?.node) return undefined;
    const id = this.#hasNewIds ? `${node}-${life}` : node;
    const offers = (task: string) => hasTask(manifest, task);
    return new HostProcess(this, { node, id, manifest, offers, limits: this.#drawLimits() });
  }

  #drawLimits() {
    return drawLimits(this.random, this.world.calm ? 1 : 0);
  }

  /** How long each attempt of the job runs before it crashes its application. Undefined for most jobs. */
  crashesAfterMs(job: string): number | undefined {
    const hash = hashText(job);
    if (hash % 100 < this.#crashPercent && this.#crashers.size < crashersMax)
      this.#crashers.add(job);
    if (!this.#crashers.has(job)) return undefined;
    return hash % 3 === 0 ? 400 : 0;
  }

  #keepActing(): void {
    this.world.timeline.after(this.random.float() * 2_000, "an application acts", () => {
      this.#keepActing();
      if (this.#hasBursts && !this.world.calm && this.random.chance(0.25)) this.#apps.burst(20);
      for (const { life, node } of this.world.workers) {
        const host = life?.host;
        if (!life || !host || life.leaves) continue;
        const { queues, tasks } = host.limits;
        const isClosed = [...Object.values(queues), ...Object.values(tasks)].includes(0);
        if (host.manifest !== this.#apps.installed.get(node)) life.leave(2_000);
        else if (this.world.calm ? isClosed : this.random.chance(0.15)) {
          life.setConcurrency(this.#drawLimits());
        } else if (!this.world.calm && this.random.chance(0.03)) life.block(2_000);
      }
    });
  }
}
