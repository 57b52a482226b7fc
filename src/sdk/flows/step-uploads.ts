// Uploads what the value of a step refers to: its JSON, if that is too long for the journal, and the files of
// `ctx.put` in it. The small values of parallel steps share a request, and with it a write to the leader's disk.

import { hash } from "node:crypto";
import type { CallerOptions } from "../../client/calls.ts";
import { createClient } from "../../client/client.ts";
import type { Client } from "../../client/index.ts";
import { indexOfParts } from "../../values/list-parts.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { filesIn } from "../../protocol/lines.ts";
import { put } from "../data/put.ts";
import { smallUploads, type SmallUploads } from "../data/small-files.ts";
import { storedLine } from "../values/stored-line.ts";
import { PutFiles } from "./put-files.ts";
import type { AttemptAccess } from "./slot-transport.ts";

export class StepUploads {
  readonly #client: Client;
  readonly #files: PutFiles;
  readonly #small: SmallUploads;
  /**
   * The JSON of each line that is not recorded yet. It may be needed again, because an unreferenced upload can be freed
   * during an outage.
   */
  readonly #unrecorded = new Map<string, readonly Uint8Array[]>();

  constructor(options: CallerOptions, access: AttemptAccess) {
    this.#client = createClient(options);
    this.#files = new PutFiles(this.#client, access);
    this.#small = smallUploads(this.#client, undefined);
  }

  store(json: string, name: string): Promise<string> {
    return this.#store(json, name, []);
  }

  storeParts(jsons: readonly string[], name: string): Promise<string> {
    const parts = jsons.map((json) => Buffer.from(json));
    const stored = parts.map((part) => ({ hash: hash("sha256", part), size: part.length }));
    const files = parts.flatMap((part) => filesIn(part));
    return this.#store(indexOfParts(stored, files), name, parts);
  }

  async #store(text: string, name: string, parts: readonly Buffer[]): Promise<string> {
    const bytes = Buffer.from(text);
    // Build the line first, so that a value with too many files is rejected before the upload.
    const what = `The value of step ${JSON.stringify(name)}`;
    const line = storedLine(bytes, hash("sha256", bytes), what);
    const all = [...parts, bytes];
    for (const one of all) await this.#put(one);
    this.#unrecorded.set(line, all);
    return line;
  }

  async #put(bytes: Buffer): Promise<void> {
    const isSmall = bytes.length <= limits.blobBytesAbove;
    const stored = isSmall ? await this.#small.add(bytes, bytes.length) : undefined;
    if (!stored?.includes(hash("sha256", bytes))) await put(this.#client, bytes);
  }

  /** Calls `send`, which records the lines. On `payload_missing`, uploads what they name and calls it again. */
  async sendWith<T>(lines: readonly string[], send: () => Promise<T>): Promise<T> {
    const stored = lines.flatMap((line) => this.#unrecorded.get(line) ?? []);
    for (const line of lines) this.#unrecorded.delete(line);
    const sendWithFiles = () => this.#files.sendWith(lines.join("\n"), send);
    try {
      return await sendWithFiles();
    } catch (error) {
      const isMissing = error instanceof SkeinError && error.code === "payload_missing";
      if (!isMissing || stored.length === 0) throw error;
      await Promise.all(stored.map((json) => put(this.#client, json)));
      return sendWithFiles();
    }
  }
}
