// Runs uploads and downloads for a command: it shows their progress, and lets Ctrl-C clean up after them.

import type { Client } from "../../client/index.ts";
import {
  type PutSource,
  pythonEnvironmentOf,
  readSmallFile,
  type SourceOptions,
} from "../../files/source.ts";
import type { StoredFile } from "../../files/stored-file.ts";
import { quoted, TarError } from "../../lib/tar/format.ts";
import type { Listing } from "../../lib/tar/pack.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { filesOf } from "../../sdk/data/files.ts";
import { put, type PutProgress } from "../../sdk/data/put.ts";
import type { FilesToSave, SavedFile } from "../../sdk/data/save-files.ts";
import { type SmallUploads, smallUploads } from "../../sdk/data/small-files.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { Quit } from "../text/errors.ts";
import { duration, sizeText } from "../../text/format.ts";
import { truncate } from "../text/render.ts";

const redrawMs = 100;

export class Transfer implements Disposable {
  readonly signal: AbortSignal;
  readonly #cli: Cli;
  readonly #client: Client;
  readonly #stops: readonly (() => void)[];
  readonly #small: SmallUploads;
  #step = { title: "", began: 0, drawn: -Infinity };

  constructor(cli: Cli, client: Client) {
    const stop = new AbortController();
    this.#cli = cli;
    this.#client = client;
    this.signal = AbortSignal.any([stop.signal, cli.io.signal]);
    this.#small = smallUploads(client, this.signal);
    this.#stops = [
      cli.io.onInterrupt(() => stop.abort(new Quit(exitCodes.interrupted))),
      cli.io.onTerminate(() => stop.abort(new Quit(exitCodes.terminated))),
    ];
    // A second signal ends the process, even if a write is stuck.
    stop.signal.addEventListener("abort", () => this[Symbol.dispose]());
  }

  async put(
    source: PutSource,
    { isQuiet = false, ...options }: SourceOptions & { readonly isQuiet?: boolean } = {},
  ): Promise<FileRef> {
    const onProgress = ({ name, step, bytes: done, size }: PutProgress) => {
      if (step === "hashing") this.#show("Reading", name, done, size);
      else if (done !== size) this.#show("Sending", name, done, size);
      else this.#cli.progress(`Waiting for the cluster to store ${oneLine(name)}`);
    };
    let listing: Listing | undefined;
    const file = await put(this.#client, source, {
      ...options,
      onListed: (listed) => {
        listing = listed;
        options.onListed?.(listed);
      },
      signal: this.signal,
      onProgress: isQuiet ? undefined : onProgress,
    }).catch(suggestExclude);
    if (!isQuiet) this.#cli.progress("");
    for (const socket of listing?.sockets ?? [])
      this.#cli.say(`${quoted(socket)} was skipped, because it is a socket.`);
    return file;
  }

  /** Stores a small file in a request that it shares with others. Returns undefined if the path is anything else. */
  putSmall(path: string, name: string): Promise<FileRef> | undefined {
    const small = readSmallFile(path, name);
    if (!small) return undefined;
    const { ref, bytes } = small;
    return this.#small
      .add(bytes, bytes.length)
      .then((stored) =>
        stored?.includes(ref.hash) ? ref : this.put({ path }, { name, isQuiet: true }),
      );
  }

  file(ref: FileRef, { isQuiet = false } = {}): StoredFile {
    const onProgress = isQuiet ? undefined : this.#fetched;
    return filesOf(this.#client, { signal: this.signal, onProgress })(ref);
  }

  async save(files: FilesToSave): Promise<SavedFile[]> {
    const onNote = (text: string) => this.#cli.say(oneLine(text));
    const { signal } = this;
    const saved = await files.save(this.#client, { signal, onProgress: this.#fetched, onNote });
    this.#cli.progress("");
    return saved;
  }

  readonly #fetched = ({ name, size }: FileRef, done: number): void =>
    done === size ? this.#cli.progress("") : this.#show("Fetching", name, done, size);

  [Symbol.dispose](): void {
    this.#cli.progress("");
    for (const stop of this.#stops) stop();
  }

  #show(verb: string, name: string, done: number, size: number | undefined): void {
    const cli = this.#cli;
    if (!cli.canShowProgress) return;
    const now = cli.io.now();
    const title = `${verb} ${truncate(oneLine(name), 24, cli.err)}`;
    if (title !== this.#step.title) this.#step = { title, began: now, drawn: -Infinity };
    if (now - this.#step.drawn < redrawMs) return;
    this.#step.drawn = now;
    const parts = [size ? `${sizeText(done)} of ${sizeText(size)}` : sizeText(done)];
    const spentMs = now - this.#step.began;
    // The first second only fills buffers, so its speed means nothing.
    if (spentMs >= 1_000) {
      parts.push(`${sizeText((done / spentMs) * 1_000)}/s`);
      if (size) parts.push(`${duration(((size - done) / done) * spentMs)} left`);
    }
    cli.progress(`${title}: ${parts.join(", ")}`);
  }
}

function suggestExclude(error: unknown): never {
  if (!(error instanceof SkeinError && error.cause instanceof TarError)) throw error;
  const environment = pythonEnvironmentOf(error.cause);
  const how =
    environment === undefined
      ? "You can also skip it with --exclude NAME."
      : `Add --exclude ${shellWord(environment)}.`;
  throw new SkeinError(error.code, error.message, { hint: `${error.hint} ${how}` });
}

/** The name of a file may contain newlines and escape sequences. */
export function oneLine(name: string): string {
  return name.replaceAll(/[\p{Cc}\p{Bidi_Control}]/gu, "?");
}
