// Bundles of user code on this worker's disk, by hash. Fetched once, verified, then loaded by
// slots. A file's time of change says when it was last asked for.

import { createHash } from "node:crypto";
import { readdirSync, rmSync, statSync, utimesSync } from "node:fs";
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { writeWhole } from "../lib/whole-file.ts";
import { SkeinError } from "../protocol/errors.ts";
import { hashPattern, type PayloadHash } from "../protocol/ids.ts";
import { limits } from "../protocol/limits.ts";
import type { MasterHttp } from "./master-http.ts";

export interface BundlesOptions {
  readonly folder: string;
  readonly http: MasterHttp;
  readonly signal: AbortSignal;
}

export class Bundles {
  readonly #o: BundlesOptions;
  /** Ready or on their way. A failure is forgotten, so that the next slot tries again. */
  readonly #paths = new Map<PayloadHash, Promise<string>>();

  constructor(options: BundlesOptions) {
    this.#o = options;
  }

  /** The path of a bundle's module, once it is there; rejects when the cluster does not have it. */
  path(hash: PayloadHash): Promise<string> {
    if (!hashPattern.test(hash)) {
      return Promise.reject(new SkeinError("bad_request", `${hash} is no hash`));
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
   * Removes what nobody has asked for in a long time, drafts of a crash included. At once, so that nobody is told a path
   * whose file then goes.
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
    const { folder, http, signal } = this.#o;
    const file = this.#file(hash);
    if (await isThere(file, hash)) return file;
    const answer = await http.request(
      { method: "GET", path: `/v1/payloads/${hash}`, signal },
      (body) => body.bytes(),
    );
    if (answer.kind !== "ok") {
      throw new SkeinError(
        "payload_missing",
        `The bundle ${hash} is not stored: ${answer.message}`,
      );
    }
    if (hashOf(answer.value) !== hash) {
      throw new SkeinError("payload_differs", `What came as bundle ${hash} has another hash`);
    }
    await mkdir(folder, { recursive: true });
    // A slot must never see half a file, and a crash must not leave one under this name.
    await writeWhole(file, answer.value);
    return file;
  }
}

function touch(file: string): void {
  const now = new Date();
  try {
    utimesSync(file, now, now);
  } catch {
    // It is not there yet, or the disk is read-only: then nothing is removed either.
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
