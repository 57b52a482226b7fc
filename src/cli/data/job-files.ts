// Saves the files of all succeeded tasks of a job, for `skein map --out` and `skein data get JOB`.
//
// - Names are given in the order in which outcomes were recorded, and a file with the right hash is not
//   fetched. So a second run finishes the first one, without a state file.
// - An error that affects one task does not stop the other downloads. A disk or cluster error stops them all.

import { join } from "node:path";
import type { Client } from "../../client/index.ts";
import { DownloadTimes } from "../../files/download-times.ts";
import { quoted } from "../../lib/tar/format.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { withoutKept } from "../../protocol/data/kept-files.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { count, plural, shortId, sizeText } from "../../text/format.ts";
import {
  FilesToSave,
  folderContent,
  isOneNameIn,
  type SavedFile,
} from "../../sdk/data/save-files.ts";
import { smallDownloads } from "../../sdk/data/small-files.ts";
import { readOutcomes } from "../../sdk/results/outcomes.ts";
import { lineageOf, wholeOutcomes } from "../../sdk/results/whole.ts";
import { asArgument } from "../inputs/input-file.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import type { Suggestion } from "../text/wrap.ts";
import { NameClaims } from "./name-claims.ts";
import { addValue, makeFolder, saySaved, withOutputsAsFiles } from "./save-files.ts";
import { recordOutputs } from "./saved-outputs.ts";
import { checkStaleFiles } from "./stale-files.ts";
import { oneLine } from "./transfer.ts";

interface Reading {
  /** Waits for the job's end. */
  readonly follow: boolean;
  readonly signal: AbortSignal;
}

const tasksAtOnce = 16;
/** Further problems of a kind are only counted. */
const namedMax = 5;
const taskProblems = new Set(["conflict", "invalid", "not_found", "payload_differs"]);

export class JobFiles {
  readonly saved: SavedFile[] = [];
  /** The part of the folder's path that all tasks share. */
  readonly root: string;
  /** A map uses the progress line itself until its tasks have ended. */
  showsProgress = false;
  /** The number of results that name files besides their outputs. */
  resultsWithKept = 0;
  readonly #cli: Cli;
  readonly #client: Client;
  readonly #folder: string;
  readonly #fetched = new WeakMap<FileRef, number>();
  readonly #written: string[] = [];
  #fetchedBytes = 0;
  #kept = 0;
  #moved = 0;
  #merged = 0;
  #unsaved = 0;
  #isEmpty = true;

  /** {#} in `folder` stands for the number of a task's input. */
  constructor(cli: Cli, client: Client, folder: string) {
    this.#cli = cli;
    this.#client = client;
    this.#folder = folder;
    this.root = folder.replace(/[^/]*\{#\}.*/s, ".");
  }

  /** The command that saves what is still missing. */
  step(job: string, folder = this.#folder): Suggestion {
    return ["files", `skein data get ${shortId(job)} ${shellWord(asArgument(folder))} -f`];
  }

  async save(job: string, reading: Reading): Promise<void> {
    await makeFolder(this.root);
    const failed = new AbortController();
    const signal = AbortSignal.any([reading.signal, failed.signal]);
    const options = {
      signal,
      times: new DownloadTimes(),
      downloads: smallDownloads(this.#client, signal),
      onNote: (text: string) => this.#cli.say(oneLine(text)),
      onProgress: (file: FileRef, bytes: number) => this.#progress(file, bytes),
      resuming: { swept: new Set<string>(), onKept: () => void this.#kept++ },
    };
    const tasks = this.#tasks(job, { ...reading, signal });
    const work = async () => {
      for (let next = await tasks.next(); !next.done; next = await tasks.next()) {
        signal.throwIfAborted();
        const { name, files } = next.value;
        for (const path of files.paths) this.#written.push(path);
        await files.save(this.#client, options).then(
          (saved) => saved.forEach((file) => this.saved.push(file)),
          (error: unknown) => this.#problem(name, error),
        );
      }
    };
    // p-limit's queue has no bound, whereas these loops read the next outcome only when they are free to save it.
    // Every download must have removed its temporary file before the process exits.
    const stop = (error: unknown) => failed.abort(error);
    await Promise.all(Array.from({ length: tasksAtOnce }, () => work().catch(stop)));
    recordOutputs(this.root, this.#written, this.#cli.io.env);
    await options.times.apply();
    this.#cli.progress("");
    signal.throwIfAborted();
  }

  /** Reports what was saved, and sets the exit code. `isQuiet` omits the success message. */
  conclude(job: string, { isQuiet }: { readonly isQuiet: boolean }): void {
    const cli = this.#cli;
    const { fail, warn } = cli.err.symbols;
    if (this.#isEmpty && this.#unsaved === 0)
      cli.say("Nothing was saved: no task has succeeded with output files.");
    if (!isQuiet && this.saved.length > 0) saySaved(this.saved, this.#folder, cli);
    if (!isQuiet && this.#kept > 0)
      cli.say(`${plural(this.#kept, "file was", "files were")} already present.`);
    const [, command] = this.step(job, join(this.#folder, "{#}"));
    if (this.#merged > 0) {
      const text = `${warn} ${plural(this.#merged, "file was", "files were")} not saved separately, because another task wrote the same name and content.`;
      if (this.#moved > 0) cli.say(text);
      else cli.sayNext(text, ["one directory per task", command]);
    }
    if (this.#moved > 0) {
      const text = `${fail} ${plural(this.#moved, "file")} saved to task-N/ because of a name conflict. Scratch files belong in $TMPDIR, or can be omitted with --exclude.`;
      cli.sayNext(text, ["one directory per task", command]);
    }
    if (this.#unsaved > 0)
      cli.sayNext(
        `${fail} Files from ${plural(this.#unsaved, "task")} are missing.`,
        this.step(job),
      );
    if (this.#moved + this.#unsaved > 0) cli.exitCode = exitCodes.failed;
  }

  checkOthers(): void {
    checkStaleFiles(this.#cli, this.root, this.#written);
  }

  async *#tasks(job: string, reading: Reading) {
    const isShared = this.root === this.#folder;
    const claims = isShared && new NameClaims((a, b) => isOneNameIn(this.root, a, b));
    // A retry renumbers its tasks, so on its own it would overwrite the files of other tasks.
    const lineage = await lineageOf(this.#client, job, { signal: reading.signal }).catch(
      (error: unknown) => {
        if (!(error instanceof SkeinError) || error.code !== "not_found") throw error;
        const hint = "Save each task of the retry separately: skein data get JOB/TASK DIR";
        throw new SkeinError("not_found", error.message, { cause: error, hint });
      },
    );
    const outcomesOf = (id: string) =>
      readOutcomes(this.#client, id, { ...reading, asText: true }, (task, error) =>
        this.#problem(`${shortId(id)}/${task}`, error),
      );
    for await (const outcome of wholeOutcomes(lineage, outcomesOf)) {
      if (outcome.state !== "succeeded") continue;
      const { task, ranAs = { job, task }, value } = outcome;
      const name = `${shortId(ranAs.job)}/${ranAs.task}`;
      const files = new FilesToSave(this.#folder.replaceAll("{#}", String(task + 1)));
      if (typeof value === "string" && withoutKept(value) !== value) this.resultsWithKept++;
      try {
        if (typeof value === "string") addValue(withOutputsAsFiles(value), files);
      } catch (error) {
        this.#problem(name, error);
        continue;
      }
      if (files.isEmpty) continue;
      this.#isEmpty = false;
      if (claims) {
        const displaced = claims.displaced(files.contents);
        files.share((wanted, content) => {
          const got = claims.claim(task, wanted, content, displaced.has(wanted));
          if (got.name !== wanted && ++this.#moved <= namedMax)
            this.#cli.say(`${quoted(wanted)} from task ${name} was saved as ${quoted(got.name)}.`);
          if (!got.isNew && content !== folderContent) this.#merged++;
          return got;
        });
      }
      yield { name, files };
    }
  }

  /** Records an error of one task. Rethrows an error that would affect the other tasks too. */
  #problem(task: string, error: unknown): void {
    if (!(error instanceof SkeinError && taskProblems.has(error.code))) throw error;
    if (++this.#unsaved > namedMax) return;
    const { message, hint } = error;
    this.#cli.say(oneLine(`Not all files from task ${task} were saved: ${message} ${hint}`));
  }

  #progress(file: FileRef, bytes: number): void {
    this.#fetchedBytes += bytes - (this.#fetched.get(file) ?? 0);
    this.#fetched.set(file, bytes);
    if (!this.showsProgress) return;
    const size = sizeText(this.#fetchedBytes);
    this.#cli.progress(`Fetching files: ${count(this.saved.length)} saved, ${size}`);
  }
}
