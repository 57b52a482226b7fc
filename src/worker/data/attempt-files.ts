// The stored files of one attempt: those that it reads, and those that it puts.
//
// Each file that is put stays linked in puts/ until the attempt ends. If it is not stored as a blob on this worker, it
// is read from that folder, and is sent to the leader only if the result refers to it.

import { randomUUID } from "node:crypto";
import { constants } from "node:fs";
import { chmod, copyFile, mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { SmallDownloads } from "../../files/small-downloads.ts";
import { isNoSpace } from "../../lib/files/no-space.ts";
import { mapLimited } from "../../lib/map-limited.ts";
import { limits } from "../../protocol/limits.ts";
import { filesIn } from "../../protocol/lines.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { busyController } from "../payloads/busy-signal.ts";
import type { InputResolver } from "../payloads/inputs.ts";
import { linkOrCopy, type Results, type StoreResultOptions } from "../payloads/results.ts";
import {
  NoInputError,
  type NeedOptions,
  type TaskFiles,
  type WantedFile,
} from "../payloads/task-files.ts";
import { identify } from "../payloads/upload.ts";
import type { BlobReader } from "./blob-reader.ts";
import type { Blobs } from "./blobs.ts";
import type { AttemptsView, EarlyFetches } from "./early-fetches.ts";
import type { BlobRef } from "./ports.ts";
import type { ResultRouter } from "./result-router.ts";

export interface FileServices {
  readonly putsDir: string;
  readonly blobs: Blobs;
  readonly reader: BlobReader;
  readonly inputs: InputResolver;
  readonly results: ResultRouter;
  readonly uploads: Results;
  readonly early: EarlyFetches;
  readonly downloads: SmallDownloads;
  readonly attempts: () => AttemptsView;
  readonly signal: AbortSignal;
}

interface Put extends BlobRef {
  readonly file: string;
  readonly releaseClaim: (() => void) | undefined;
}

/**
 * A request for a small file prefetches the small files of this many queued attempts, up to this many files in total.
 */
const lookAhead = 64;

/** Shared, because an error for each attempt would capture a stack. */
const attemptEnded = new Error("the attempt has ended");

export class AttemptFiles implements TaskFiles {
  readonly #s: FileServices;
  readonly #job: JobDescriptor;
  readonly #ending: AbortController;
  readonly #puts = new Map<string, Put>();
  readonly #readWhole = new Set<string>();

  constructor(job: JobDescriptor, services: FileServices) {
    this.#s = services;
    this.#job = job;
    this.#ending = busyController(services.signal);
  }

  async need(file: WantedFile, options: NeedOptions): Promise<number> {
    const { blobs, reader, early } = this.#s;
    const { target, range, exposed } = options;
    const { signal } = this.#ending;
    const put = this.#puts.get(file.hash);
    if (put && !blobs.has(file.hash)) {
      if (exposed) await copyFile(put.file, target, constants.COPYFILE_FICLONE);
      else await linkOrCopy(put.file, target);
      await chmod(target, 0o444);
      return 0;
    }
    if (file.size <= limits.blobBytesAbove) {
      const bytes = await this.#smallBytes(file);
      await writeFile(target, bytes, { mode: 0o444 }).catch((error: unknown) => {
        throw isNoSpace(error) ? new NoInputError(file.hash, "the worker's disk is full") : error;
      });
      return 0;
    }
    if (!put && range) early.readsSlices(this.#job);
    else if (!put) early.readsWhole(this.#job, this.#readWhole.add(file.hash).size);
    await reader.file(file, options, signal);
    return range?.from ?? 0;
  }

  async read(file: WantedFile, from: number, to: number): Promise<Uint8Array> {
    if (file.size > limits.blobBytesAbove)
      throw new Error("this worker passes large files on its disk");
    return (await this.#smallBytes(file)).subarray(from, to);
  }

  #smallBytes(file: WantedFile): Promise<Uint8Array> {
    const { inputs, downloads, attempts } = this.#s;
    const likely = () =>
      attempts()
        .upcoming(lookAhead)
        .flatMap(({ job, input }) => (job.id === this.#job.id ? filesIn(input) : []))
        .slice(0, lookAhead);
    return inputs.smallPayload(file, { downloads, likely }, this.#ending.signal);
  }

  async put(path: string): Promise<BlobRef> {
    const { putsDir, blobs, results } = this.#s;
    const file = join(putsDir, randomUUID());
    await mkdir(putsDir, { recursive: true });
    await linkOrCopy(path, file);
    try {
      const blob = await results.putBlob({ file });
      const releaseClaim = blob && blobs.claim(blob, this.#job.scratch === true);
      const { hash, size } = blob ?? (await identify({ file }));
      const put = { hash, size, file, releaseClaim };
      if (this.#ending.signal.aborted || this.#puts.has(hash)) drop(put);
      else this.#puts.set(hash, put);
      return { hash, size };
    } catch (error) {
      await rm(file, { force: true });
      throw error;
    }
  }

  kept(name: string): Promise<Uint8Array | undefined> {
    return this.#s.inputs.kept(name, this.#ending.signal);
  }

  async secure(files: readonly BlobRef[], wishes: StoreResultOptions): Promise<void> {
    const taken: string[] = [];
    try {
      await mapLimited(files, async ({ hash }) => {
        await this.#secureOne(hash, wishes);
        taken.push(hash);
      });
    } catch (error) {
      this.#s.results.forget(taken);
      throw error;
    }
  }

  async #secureOne(hash: string, wishes: StoreResultOptions): Promise<void> {
    const { blobs, results, uploads } = this.#s;
    const put = this.#puts.get(hash);
    if (!put) return results.refer(hash);
    if (put.releaseClaim && blobs.has(hash) && (await results.secure(put, wishes))) return;
    const stored = await uploads.store({ file: put.file }, wishes);
    if (stored.hash === hash) return;
    uploads.forget([stored.hash]);
    throw new Error("a file was corrupted after the task stored it");
  }

  release(): void {
    this.#ending.abort(attemptEnded);
    for (const put of this.#puts.values()) drop(put);
    this.#puts.clear();
  }
}

function drop({ file, releaseClaim }: Put): void {
  releaseClaim?.();
  // The next start clears the folder.
  rm(file, { force: true }).catch(() => {});
}
