// Decides which environment layers to evict. A layer that a slot or a build is using is never evicted.

import { statfs } from "node:fs/promises";
import { sizeText } from "../../text/format.ts";
import { type DiskSpace, excessBytes, isTooFullForTasks } from "../data/room.ts";
import type { LayerStore, StoredLayer } from "./layer-store.ts";

export interface LayerUser {
  /** A held layer keeps its base layers too. The list need not name them. */
  readonly folders: readonly string[];
  /** An idle slot that holds the layers can be retired to make space for a new layer. */
  readonly slot?: { readonly isIdle: boolean; retire(): Promise<void> };
}

const unusedMs = 7 * 86_400_000;
/** A command with a device leaves no warm slot, so nothing holds its layers between two tasks. */
const recentMs = 300_000;

export class LayerEvictor {
  readonly #store: LayerStore;
  readonly #bytesMax: number;
  readonly #holders = new Set<LayerUser>();
  #admitting: Promise<unknown> = Promise.resolve();

  constructor(store: LayerStore, bytesMax: number) {
    this.#store = store;
    this.#bytesMax = bytesMax;
  }

  /** Protects the holder's layers from eviction. Returns a function that releases them. */
  hold(holder: LayerUser): () => void {
    this.#holders.add(holder);
    return () => void this.#holders.delete(holder);
  }

  /**
   * Marks a built layer as ready if it fits. Calls are serialized, so that two builds do not count on the same free
   * space.
   */
  admit(layer: StoredLayer): Promise<void> {
    const admit = () => this.#admit(layer);
    return (this.#admitting = this.#admitting.then(admit, admit));
  }

  async #admit(layer: StoredLayer): Promise<void> {
    const isShort = () => this.#store.bytes + layer.bytes > this.#bytesMax;
    const busy = this.#store.all.filter((one) => !this.#isSpare(one));
    const needed = busy.reduce((sum, { bytes }) => sum + bytes, layer.bytes);
    if (needed <= this.#bytesMax) await this.clear(isShort);
    if (!isShort()) return this.#store.commit(layer);
    throw new Error(
      `it needs ${sizeText(layer.bytes)}, and the layers in use would exceed ${sizeText(this.#bytesMax)}. Raise the worker's --environments-max`,
    );
  }

  /** Removes layers in which nothing runs, the least recently used first. */
  async clear(isShort = () => true): Promise<void> {
    for (const layer of this.#leavesFirst()) {
      if (!isShort() || !this.#isSpare(layer)) continue;
      await Promise.all(this.#holdersOf(layer).map((holder) => this.#retire(holder)));
      await this.#removeUnheld(layer);
    }
  }

  /** A process that outlives its kill never runs again, so it does not need its layers. */
  async #retire(holder: LayerUser): Promise<void> {
    await holder.slot?.retire();
    this.#holders.delete(holder);
  }

  /** Removes the layers that are old, or whose room the disk needs. Never rejects. */
  async sweep(wall: number): Promise<void> {
    let isShort = true;
    for (const layer of this.#leavesFirst()) {
      isShort &&= excessBytes({ disk: await this.#disk(), bytes: 0, bytesMax: Infinity }) > 0;
      const isOld = wall - layer.usedAt > (isShort ? recentMs : unusedMs);
      if (isOld || (isShort && (await this.isDiskFull()))) await this.#removeUnheld(layer);
    }
  }

  async isDiskFull(): Promise<boolean> {
    return isTooFullForTasks(await this.#disk());
  }

  /** Leaves come first, because removing the layers built on top of a base may free enough space. */
  #leavesFirst(): Set<StoredLayer> {
    const { all } = this.#store;
    const withUpper = (layer: StoredLayer): StoredLayer[] => [
      ...all.filter(({ base }) => base === layer.folder).flatMap(withUpper),
      layer,
    ];
    return new Set(all.flatMap(withUpper));
  }

  #holdersOf({ folder }: StoredLayer): LayerUser[] {
    const own = [...this.#holders].filter(({ folders }) => folders.includes(folder));
    const upper = this.#store.all.filter(({ base }) => base === folder);
    return [...new Set(own.concat(upper.flatMap((layer) => this.#holdersOf(layer))))];
  }

  #isSpare(layer: StoredLayer): boolean {
    return this.#holdersOf(layer).every(({ slot }) => slot?.isIdle);
  }

  async #removeUnheld(layer: StoredLayer): Promise<void> {
    if (this.#holdersOf(layer).length === 0) await this.#store.remove(layer.folder);
  }

  async #disk(): Promise<DiskSpace> {
    // A disk that cannot be measured is no reason to delete anything.
    const found = await statfs(this.#store.root).catch(() => ({ blocks: 1, bavail: 1, bsize: 1 }));
    return { size: found.blocks * found.bsize, free: found.bavail * found.bsize };
  }
}
