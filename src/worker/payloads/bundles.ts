// Caches bundles of user code on the worker's disk, by hash. Each is fetched and verified once. A file's
// modification time records its last use.
//
// The SDK bundles a task's module and uploads it, and the job names its hash. The worker fetches the bundle from
// a master or from other workers when a slot starts, and the slot imports it.

import { createHash } from "node:crypto";
import { readdirSync, rmSync, statSync, utimesSync } from "node:fs";
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { writeWhole } from "../../lib/files/whole-file.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { hashPattern, type PayloadHash } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import type { MasterHttp } from "./master-http.ts";

export interface BundlesOptions {
  readonly folder: string;
  readonly http: MasterHttp;
  readonly signal: AbortSignal;
  /** Returns checked bytes from other workers, or undefined if a master should send them. */
  readonly fromPeers?: (hash: PayloadHash) => Promise<Uint8Array | undefined>;
}

export class Bundles {
  readonly #o: BundlesOptions;
  /** Finished and pending fetches. A failed fetch is removed so that the next slot retries. */
  readonly #paths = new Map<PayloadHash, Promise<string>>();

  constructor(options: BundlesOptions) {
    this.#o = options;
  }

  /** Resolves with the path of a bundle's module. Rejects if the cluster does not have the bundle. */
  path(hash: PayloadHash): Promise<string> {
    if (!hashPattern.test(hash)) {
      return Promise.reject(new SkeinError("bad_request", `${hash} is not a valid hash`));
    }
    touch(this.#file(hash));
    const known = this.#paths.get(hash);
    if (known) return known;
    const path = this.#fetch(hash);
    this.#paths.set(hash, path);
    path.catch(() => this.#paths.delete(hash));
    return path;
  }

  /**
   * Removes bundles that have not been used for a long time, including temporary files left by a crash. This is
   * synchronous so that `path` cannot return a file that is about to be removed.
   */
  removeUnused(needed: ReadonlySet<PayloadHash>, wall: number): void {
    const { folder } = this.#o;
    for (const name of namesIn(folder)) {
      const hash = name.slice(0, name.indexOf("."));
      const usedAt = statSync(join(folder, name)).mtimeMs;
      if (needed.has(hash) || usedAt > wall - limits.bundleUnusedMs) continue;
      this.#paths.delete(hash);
      rmSync(join(folder, name), { force: true });
    }
  }

  #file(hash: PayloadHash): string {
    return join(this.#o.folder, `${hash}.mjs`);
  }

  async #fetch(hash: PayloadHash): Promise<string> {
    const { folder, fromPeers } = this.#o;
    const file = this.#file(hash);
    if (await isThere(file, hash)) return file;
    const bytes = (await fromPeers?.(hash)) ?? (await this.#fromMaster(hash));
    await mkdir(folder, { recursive: true });
    // A slot must never see half a file, and a crash must not leave one under this name.
    await writeWhole(file, bytes);
    return file;
  }

  async #fromMaster(hash: PayloadHash): Promise<Uint8Array> {
    const { http, signal } = this.#o;
    const answer = await http.request(
      { method: "GET", path: `/v1/payloads/${hash}`, signal },
      (body) => body.bytes(),
    );
    if (answer.kind !== "ok") {
      throw new SkeinError("payload_missing", `Could not fetch bundle ${hash}: ${answer.message}`);
    }
    if (hashOf(answer.value) !== hash) {
      throw new SkeinError("payload_differs", `Bundle ${hash} does not match its hash`);
    }
    return answer.value;
  }
}

function touch(file: string): void {
  const now = new Date();
  try {
    utimesSync(file, now, now);
  } catch {
    // The file does not exist yet, or the disk is read-only. Either way it cannot be removed.
  }
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    // No bundle was ever needed here.
    return [];
  }
}

async function isThere(file: string, hash: PayloadHash): Promise<boolean> {
  try {
    return hashOf(await readFile(file)) === hash;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw error;
  }
}

function hashOf(bytes: Uint8Array): PayloadHash {
  return createHash("sha256").update(bytes).digest("hex");
}
