// A slot whose worker has stored files. The store is in memory, and records what the slot asked of it.

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { archiveOf, type TestEntry } from "../../lib/tar/archive.fixture.ts";
import { type FileRef, fileTag } from "../../protocol/data/values.ts";
import { NoInputError, type TaskFiles } from "../payloads/task-files.ts";
import { Trial, type TrialOptions } from "./slot-trial.fixture.ts";

export class FakeStore {
  readonly bytes = new Map<string, Buffer>();
  readonly names = new Map<string, unknown>();
  /** The name of each file that was needed, with the range of a slice. */
  readonly needs: string[] = [];
  readonly secured: string[] = [];
  /** The number of attempts that hold files. */
  holders = 0;
  /** `need` and `secure` wait for this. */
  gate = Promise.resolve();

  file(name: string, content: string | Buffer, encoding: FileRef["encoding"] = "bytes") {
    const bytes = Buffer.from(content);
    const hash = createHash("sha256").update(bytes).digest("hex");
    this.bytes.set(hash, bytes);
    return fileTag({ hash, size: bytes.length, encoding, name });
  }

  folder(name: string, ...entries: TestEntry[]) {
    return this.file(name, archiveOf(...entries), "tar");
  }

  /** Returns the function that opens the gate again. */
  shut(): () => void {
    let open = (): void => {};
    this.gate = new Promise((resolve) => (open = resolve));
    return open;
  }

  open(): TaskFiles {
    this.holders++;
    let abort: (error: Error) => void = () => {};
    const released = new Promise((_, reject) => (abort = reject));
    released.catch(() => {});
    return {
      need: async ({ hash, name }, { target, range }) => {
        this.needs.push(range ? `${name} ${range.from}-${range.to}` : `${name}`);
        await Promise.race([this.gate, released]);
        const bytes = this.bytes.get(hash);
        if (!bytes) throw new NoInputError(hash, `nobody has ${name}`);
        // A real store fetches whole chunks, so its file can start before the range.
        const offset = range ? range.from - (range.from % 4) : 0;
        writeFileSync(target, bytes.subarray(offset, range?.to), { mode: 0o444 });
        return offset;
      },
      put: async (path) => this.file("", readFileSync(path)),
      kept: async (name) =>
        this.names.has(name) ? Buffer.from(JSON.stringify(this.names.get(name))) : undefined,
      secure: (files) => {
        this.secured.push(...files.map(({ hash }) => hash));
        return this.gate;
      },
      release: () => {
        this.holders--;
        abort(new Error("released"));
      },
    };
  }
}

export function filesTrial(store: FakeStore, options: TrialOptions): Trial {
  return new Trial({
    ...options,
    executor: { openFiles: () => store.open(), ...options.executor },
  });
}

/**
 * A task that runs the `code` of its input, so that one slot can serve many cases. The code sees `file`,
 * `ctx`, `fs`, and what `prelude` declares. The task's codec knows only files.
 */
export function evaluating(setup = "", prelude = ""): TrialOptions {
  const module = `import * as fs from "node:fs"; ${prelude}
    export const t = task("t", ({ code, file }, ctx) => eval("(async () => {" + code + "})()"), {
      setup: async (ctx) => { ${setup} },
      [Symbol.for("skein.task.codec")]: {
        decode: (text, make) => JSON.parse(text, (_, v) => (v?.$skein ? make(v) : v)),
        encode: (value) => JSON.stringify(value, (_, v) => (v?.stream ? { $skein: "File", ...v } : v)),
      },
    });`;
  return { module };
}

/** The number of files and unpacked folders that the worker holds for its slots. */
export function countInputs({ dataDir }: Trial): number {
  const folder = join(dataDir, "slots", "inputs");
  return existsSync(folder) ? readdirSync(folder).length : 0;
}
