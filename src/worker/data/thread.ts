// The worker's end of its data thread.
//
// The notice that a blob is stored can race with the request to remove it. The thread sends removal confirmations and
// notices in order, so a notice that arrives before the confirmation is stale, and is dropped.

import type { Log } from "../../lib/log.ts";
import { ThreadCaller } from "../../lib/thread-calls.ts";
import { startThread } from "../../lib/thread.ts";
import type { ResultSource } from "../payloads/upload.ts";
import type { Blobs } from "./blobs.ts";
import type { BlobRef, DiskPort } from "./ports.ts";
import type { DataCalls, DataFailure, DataNotice } from "./thread-wire.ts";

export interface ThreadListener {
  readonly blobs: Blobs;
  readonly onReading: () => void;
  readonly onDeath: (cause: Error) => void;
}

export class DataThread implements AsyncDisposable {
  readonly calls: ThreadCaller<DataCalls, DataFailure, DataNotice>;
  listener: ThreadListener | undefined;
  readonly #log: Log;
  /** Blobs whose removal the thread has not confirmed. */
  readonly #removing = new Set<string>();

  constructor(log: Log) {
    this.#log = log;
    const thread = startThread(new URL("./data-thread.ts", import.meta.url), { name: "data" });
    this.calls = new ThreadCaller(thread, {
      decodeError: ({ code, message }) => Object.assign(new Error(message), { code }),
      onNotice: (notice) => this.#hear(notice),
      onDeath: (cause) => {
        this.listener?.onDeath(cause);
        return cause;
      },
    });
  }

  readonly disk: DiskPort = {
    fetch: (...args) => this.calls.send("fetch", args),
    addPeers: (...args) => this.calls.send("addPeers", args),
    cancel: (...args) => this.calls.send("cancel", args),
    remove: (hashes) => {
      for (const hash of hashes) this.#removing.add(hash);
      const confirmed = () => hashes.forEach((hash) => this.#removing.delete(hash));
      this.calls.call("remove", hashes).then(confirmed, confirmed);
    },
  };

  /** The caller must claim the blob before it waits for anything else, or the leader could free it. */
  async put(source: ResultSource): Promise<BlobRef> {
    for (let tries = 0; tries < 3; tries++) {
      const blob = await this.calls.call("put", source);
      if (blob && !this.#removing.has(blob.hash)) return blob;
    }
    throw new Error("the file is repeatedly removed from the store right after it is written");
  }

  #hear(notice: DataNotice): void {
    const blobs = this.listener?.blobs;
    switch (notice.kind) {
      case "stored":
        if (!this.#removing.has(notice.blob.hash)) blobs?.stored(notice.blob, notice.disk);
        return;
      case "lost":
        return blobs?.lost(notice.hashes);
      case "ended":
        return blobs?.fetches.ended(notice.id, notice.fetched);
      case "reading":
        blobs?.tick(notice.reading);
        return this.listener?.onReading();
      case "log":
        return this.#log[notice.level](notice.message, notice.fields);
      default:
        notice satisfies never;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.listener = undefined;
    await this.calls[Symbol.asyncDispose]();
  }
}
