// The layers on a worker's disk.
//
//   environments/HASH-PLATFORM/             the layer. It is built in place, because installers write its path into it.
//   environments/HASH-PLATFORM.ready        its record. The file's time is that of the last use.
//   environments/HASH-PLATFORM.downloads/   exists only during the build
//
// The record is written last and deleted first, and a layer without a record is deleted. The record is stored beside
// the layer, so that no file of a build can be mistaken for it.

import { existsSync, readdirSync, readFileSync, realpathSync, statSync, utimesSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { syncFolder, writeWhole } from "../../lib/files/whole-file.ts";
import type { Log } from "../../lib/log.ts";
import { isLinux, platform } from "../../lib/platform.ts";
import type { Labels } from "../../protocol/model.ts";
import { environmentsFolder } from "../slots/parent/slot-folder.ts";
import { removeTree } from "../slots/common/remove-tree.ts";

export interface StoredLayer {
  readonly folder: string;
  /** The folder of the layer that it was built on. */
  readonly base: string | undefined;
  readonly bytes: number;
  readonly variables: Labels;
  usedAt: number;
}

/** The path must stay short, because it is written into the shebang line of scripts. */
const hashChars = 24;
let ownPlatform: string | undefined;

export class LayerStore {
  readonly root: string;
  readonly #log: Log;
  readonly #layers = new Map<string, StoredLayer>();
  /** Removals are serialized, so that a late removal cannot delete a new build in the same folder. */
  #removals: Promise<void> = Promise.resolve();

  constructor(dataDir: string, log: Log) {
    this.root = environmentsFolder(realpathSync(dataDir));
    this.#log = log;
  }

  /** Call this once the processes of an earlier worker are dead. */
  open(): void {
    const names = existsSync(this.root) ? readdirSync(this.root) : [];
    const stems = names.map((name) => name.replace(/\.(?:downloads|ready)$/, ""));
    const folders = [...new Set(stems)].map((name) => join(this.root, name));
    for (const layer of folders.flatMap(readRecord)) this.#layers.set(layer.folder, layer);
    for (const folder of folders) if (!this.#layers.has(folder)) void this.remove(folder);
  }

  folderOf(hash: string): string {
    return join(this.root, `${hash.slice(0, hashChars)}-${(ownPlatform ??= platformName())}`);
  }

  /** The layer that has been unused for longest comes first. */
  get all(): StoredLayer[] {
    return [...this.#layers.values()].sort((a, b) => a.usedAt - b.usedAt);
  }

  get bytes(): number {
    return this.all.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Returns a ready layer, and notes its use. Somebody may have deleted it by hand. */
  use(folder: string, wall: number): StoredLayer | undefined {
    const layer = this.#layers.get(folder);
    if (!layer || !existsSync(folder)) return undefined;
    layer.usedAt = wall;
    try {
      utimesSync(`${folder}.ready`, wall / 1_000, wall / 1_000);
    } catch {
      // At worst, the next worker builds the layer again.
    }
    return layer;
  }

  /** Makes the empty folders of a build. It fails if an earlier one could not be removed. */
  async begin(folder: string): Promise<void> {
    await mkdir(this.root, { recursive: true });
    await this.remove(folder);
    await mkdir(folder);
    await mkdir(downloadsOf(folder), { mode: 0o700 });
  }

  /** The layer's files must be on the disk by now. */
  async commit(layer: StoredLayer): Promise<void> {
    await writeWhole(`${layer.folder}.ready`, JSON.stringify(layer));
    this.#layers.set(layer.folder, layer);
  }

  /**
   * Removes a complete or unfinished layer, after the layers built on it. All become unusable immediately. Never
   * rejects.
   */
  remove(folder: string): Promise<void> {
    this.#layers.delete(folder);
    for (const layer of this.all) if (layer.base === folder) void this.remove(layer.folder);
    return (this.#removals = this.#removals.then(async () => {
      try {
        await rm(`${folder}.ready`, { force: true });
        await syncFolder(this.root);
        await removeTree(downloadsOf(folder));
        await removeTree(folder);
      } catch (error) {
        this.#log.warn("failed to remove a layer; delete it manually", { folder, error });
      }
    }));
  }

  settled(): Promise<void> {
    return this.#removals;
  }
}

export function downloadsOf(folder: string): string {
  return `${folder}.downloads`;
}

function readRecord(folder: string): StoredLayer[] {
  try {
    // Only `commit` writes this file.
    const layer = JSON.parse(readFileSync(`${folder}.ready`, "utf8")) as StoredLayer;
    // After a move or a copy of the worker's folder, the layer's scripts would still lead to the old location.
    if (layer.folder !== folder || !existsSync(folder)) return [];
    return [{ ...layer, usedAt: statSync(`${folder}.ready`).mtimeMs }];
  } catch {
    return []; // The build did not finish.
  }
}

/** Names what compiled code depends on, such as `linux-x64-glibc2.36-abi115`. */
function platformName(): string {
  // Otherwise the report looks up the name of each open connection.
  Object.assign(process.report, { excludeNetwork: true });
  // Node's types do not describe the report.
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } };
  const glibc = header.glibcVersionRuntime;
  const library = isLinux ? [glibc ? `glibc${glibc}` : "musl"] : [];
  return [platform, process.arch, ...library, `abi${process.versions.modules}`].join("-");
}
