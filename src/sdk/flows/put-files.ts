// Sends the files of `ctx.put` to the cluster when a child or a kept value needs them. Until then such a file
// may exist only on the parent's worker, and the masters do not know of it.

import type { Client } from "../../client/index.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { filesIn } from "../../protocol/lines.ts";
import { limitPerClient } from "../data/client-limit.ts";
import type { Parent } from "../submit/parent.ts";

type Source = Pick<Parent, "hasPut" | "readPut">;

const limitUploads = limitPerClient(4);

export class PutFiles {
  readonly #client: Client;
  readonly #parent: Source;
  /** Many children may name one file at the same time. */
  readonly #underWay = new Map<string, Promise<unknown>>();

  constructor(client: Client, parent: Source) {
    this.#client = client;
    this.#parent = parent;
  }

  /** Calls `send`. On `payload_missing`, uploads the put files among the lines and calls it once more. */
  async sendWith<T>(lines: Uint8Array | string, send: () => Promise<T>): Promise<T> {
    try {
      return await send();
    } catch (error) {
      if (!(error instanceof SkeinError && error.code === "payload_missing")) throw error;
      const files = filesIn(Buffer.from(lines)).filter(({ hash }) => this.#parent.hasPut(hash));
      if (files.length === 0) throw error;
      await Promise.all(files.map((file) => this.#underWay.get(file.hash) ?? this.#upload(file)));
      return send();
    }
  }

  #upload(file: FileRef): Promise<unknown> {
    const { hash, size } = file;
    const open = () => this.#parent.readPut(file);
    const upload = limitUploads(this.#client, undefined, () =>
      this.#client.upload({ open, hash, size }),
    ).finally(() => this.#underWay.delete(hash));
    this.#underWay.set(hash, upload);
    return upload;
  }
}
