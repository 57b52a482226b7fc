// Lets the hosted workers of a process find each other, because a dev server evaluates their module again at each edit.
//
// Among the started workers with one app and reload key, only the one that was created last takes jobs (H10). The order
// of the calls of `start` would not do, because an earlier evaluation may reach its call later.

import { processRegistry } from "../../link/process-registry.ts";

export interface SiblingWorker {
  readonly app: string;
  readonly reloadKey: string | undefined;
  readonly start: () => Promise<void>;
  /** Returns a promise while the leader does not know all of the worker's tasks. */
  readonly registering: () => Promise<unknown> | undefined;
  /** Makes the worker drain in favor of a newer one. */
  readonly retire: () => void;
  /** Closes only this worker. It never rejects. */
  readonly leave: (graceMs: number) => Promise<void>;
}

interface Entry extends SiblingWorker {
  readonly number: number;
  /** Its data directory, its database, or the addresses of its masters. */
  cluster: readonly string[];
  tasks: ReadonlySet<string>;
}

/** An application's bundles may hold different versions of Skein, so this shape and `Entry` must stay compatible. */
interface Registry {
  created: number;
  readonly entries: Set<Entry>;
}

const registryKey = Symbol.for("skein.workers.1");

/** One worker's view of the others. */
export class Siblings {
  readonly #entries: Set<Entry>;
  readonly #own: Entry;

  constructor(worker: SiblingWorker) {
    const registry = processRegistry<Registry>(registryKey, () => ({
      created: 0,
      entries: new Set(),
    }));
    this.#entries = registry.entries;
    this.#own = { ...worker, number: ++registry.created, cluster: [], tasks: new Set() };
  }

  /** The started workers with this app and reload key that have not finished closing, oldest first. */
  get generations(): SiblingWorker[] {
    const { app, reloadKey } = this.#own;
    if (reloadKey === undefined) return [];
    return [...this.#entries]
      .filter((one) => one.app === app && one.reloadKey === reloadKey)
      .toSorted((a, b) => a.number - b.number);
  }

  /** The newest generation, unless that is this worker. */
  get successor(): SiblingWorker | undefined {
    const newest = this.generations.at(-1);
    return newest === this.#own ? undefined : newest;
  }

  /** Retires all generations but the newest, which need not be this worker. */
  takeOver(): void {
    if (this.#own.reloadKey === undefined) return;
    this.#entries.add(this.#own);
    for (const older of this.generations.slice(0, -1)) older.retire();
  }

  /** Records which tasks the worker runs, and returns the new ones that another worker may be running by accident. */
  serve(cluster: readonly string[], tasks: readonly string[]): string[] {
    const own = this.#own;
    const added = tasks.filter((task) => !own.tasks.has(task));
    own.cluster = cluster;
    own.tasks = new Set(tasks);
    this.#entries.add(own);
    const rivals = [...this.#entries].filter((other) => other !== own && areRivals(own, other));
    return added.filter((task) => rivals.some((other) => other.tasks.has(task)));
  }

  stopServing(): void {
    this.#own.tasks = new Set();
  }

  remove(): void {
    this.#entries.delete(this.#own);
  }
}

/** Two workers that both have a reload key are assumed to coexist deliberately. */
function areRivals(a: Entry, b: Entry): boolean {
  if (a.reloadKey !== undefined && b.reloadKey !== undefined) return false;
  return a.app === b.app && a.cluster.some((location) => b.cluster.includes(location));
}
