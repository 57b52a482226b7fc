// Chooses where a result is stored, and holds it there until its outcome is recorded.
//
// - A blob stays on this worker, and `store` waits until the leader confirms that it is secured (B3). A later leader is
//   notified of the blob before the registration, so the report never has to wait again.
// - Everything else goes to the leader (../payloads/results.ts): a small result, any result of a worker that
//   keeps no blobs, and a blob that this worker cannot store.

import { unlessAborted } from "../../lib/abort.ts";
import type { Log } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type { ResultKeeper, Results, StoreResultOptions } from "../payloads/results.ts";
import { type ResultSource, sizeOf } from "../payloads/upload.ts";
import type { SessionNumber } from "../sessions/session.ts";
import type { Blobs, SecureOutcome } from "./blobs.ts";
import type { BlobRef } from "./ports.ts";
import type { DataThread } from "./thread.ts";

export interface ResultRouterOptions {
  readonly blobs: Blobs;
  readonly thread: Pick<DataThread, "put">;
  readonly uploads: Results;
  /** One hash per reference in the reports of an earlier incarnation. */
  readonly inherited: readonly string[];
  readonly log: Log;
  readonly signal: AbortSignal;
}

export class ResultRouter implements ResultKeeper {
  readonly #o: ResultRouterOptions;
  /**
   * The references that `uploads` does not count. Those with a claim are listed first, so that they are released last.
   */
  readonly #references = new Map<string, ((() => void) | undefined)[]>();
  #puttingBytes = 0;

  constructor(options: ResultRouterOptions) {
    this.#o = options;
    const { blobs, uploads, inherited } = options;
    for (const hash of inherited) {
      const size = uploads.holds(hash) ? undefined : blobs.sizeOf(hash);
      if (size !== undefined) this.refer(hash, blobs.claim({ hash, size }, false));
    }
  }

  /** Takes one reference, unless it rejects. The caller still owns a source file. */
  async store(source: ResultSource, wishes: StoreResultOptions): Promise<BlobRef> {
    const blob = await this.putBlob(source);
    if (blob && (await this.secure(blob, wishes))) return blob;
    return this.#o.uploads.store(source, wishes);
  }

  /** Returns undefined if the bytes belong with the leader. Otherwise the caller must claim them at once. */
  async putBlob(source: ResultSource): Promise<BlobRef | undefined> {
    const { blobs, thread, log } = this.#o;
    if (!blobs.isOn) return undefined;
    const size = await sizeOf(source);
    if (size <= limits.blobBytesAbove) return undefined;
    if (size > blobs.allowedBytes - this.#puttingBytes) return undefined;
    this.#puttingBytes += size;
    try {
      return await thread.put(source);
    } catch (error) {
      log.warn("failed to store a result locally; uploading it to the leader", { size, error });
      return undefined;
    } finally {
      this.#puttingBytes -= size;
    }
  }

  /** Takes one reference to a blob on this worker. Returns false, and takes none, if it cannot be secured. */
  async secure(blob: BlobRef, wishes: StoreResultOptions): Promise<boolean> {
    const { blobs, signal } = this.#o;
    let release: (() => void) | undefined;
    const answer = new Promise<SecureOutcome>((done) => {
      release = blobs.claim(blob, wishes.scratch === true, done);
    });
    wishes.onCopying?.();
    let isSecured = false;
    try {
      isSecured = (await unlessAborted(unlessAborted(answer, wishes.signal), signal)) === "secured";
      return isSecured;
    } finally {
      if (isSecured) this.refer(blob.hash, release);
      else release?.();
    }
  }

  /** Without a claim, this counts a file that is stored elsewhere. The leader checks that it still is. */
  refer(hash: string, releaseClaim?: () => void): void {
    const references = this.#references.get(hash) ?? [];
    this.#references.set(hash, references);
    if (releaseClaim) references.unshift(releaseClaim);
    else references.push(undefined);
  }

  forget(hashes: readonly string[]): void {
    for (const hash of hashes) {
      const references = this.#references.get(hash);
      if (!references) this.#o.uploads.forget([hash]);
      references?.pop()?.();
      if (references?.length === 0) this.#references.delete(hash);
    }
  }

  /** Blobs do not count, or one large result would stop the worker. */
  get bytes(): number {
    return this.#o.uploads.bytes;
  }

  begin(session: SessionNumber): void {
    this.#o.uploads.begin(session);
  }

  end(): void {
    this.#o.uploads.end();
  }

  areDelivered(hashes: readonly string[]): boolean {
    return hashes.length === 0 || this.#o.uploads.areDelivered(this.#uploaded(hashes));
  }

  bring(hashes: readonly string[], done: () => void): void {
    this.#o.uploads.bring(this.#uploaded(hashes), done);
  }

  #uploaded(hashes: readonly string[]): string[] {
    return hashes.filter((hash) => this.#o.uploads.holds(hash) || !this.#references.has(hash));
  }
}
