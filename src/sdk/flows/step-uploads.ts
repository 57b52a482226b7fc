// Uploads what the value of a step refers to: its JSON, if that is too long for the journal, and the files of
// `ctx.put` in it.

import type { CallerOptions } from "../../client/calls.ts";
import { createClient } from "../../client/client.ts";
import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { lineFor } from "../data/names.ts";
import { put } from "../data/put.ts";
import { PutFiles } from "./put-files.ts";
import type { AttemptAccess } from "./slot-transport.ts";

export class StepUploads {
  readonly #client: Client;
  readonly #files: PutFiles;
  /** The JSON of each line that is not recorded yet. An upload that nothing names may not outlast an outage. */
  readonly #unrecorded = new Map<string, Uint8Array>();

  constructor(options: CallerOptions, access: AttemptAccess) {
    this.#client = createClient(options);
    this.#files = new PutFiles(this.#client, access);
  }

  async store(json: string, name: string): Promise<string> {
    const bytes = Buffer.from(json);
    const what = `The value of step ${JSON.stringify(name)}`;
    const line = Buffer.from(await lineFor(this.#client, bytes, what)).toString();
    this.#unrecorded.set(line, bytes);
    return line;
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
