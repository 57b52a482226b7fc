// Finds the files on which the result of a test file depends, so that a change invalidates only the results that it can affect.
//
// Every test depends on the whole product. Among the other files, it depends on those that it names in a string, as an
// import or as a path, and on those that they name in turn. A file that no test names may be read under a computed
// path, so every test depends on it.

import { createHash } from "node:crypto";
import { posix } from "node:path";
import { isCode, isTest, servesTests } from "../tidy/source.ts";

/** The contents of the repository's files, by their paths from the root. */
export type Files = ReadonlyMap<string, Buffer>;

/** Vitest loads these for every test. */
const harness = new Set([
  "test/each-file.ts",
  "test/no-process.ts",
  "test/processes/no-process-left.ts",
]);

const isDocument = (path: string) =>
  !path.startsWith("test/") && (path.endsWith(".md") || path.startsWith("docs/"));

const isProduct = (path: string) =>
  !servesTests(path) &&
  !isDocument(path) &&
  !/^(bench|site|\.github|src\/cli\/golden)\//.test(path);

export class TestInputs {
  readonly #files: Files;
  readonly #candidates: readonly string[];
  readonly #named = new Map<string, readonly string[]>();
  readonly #ownInputs: ReadonlyMap<string, ReadonlySet<string>>;
  readonly #sharedHash: string;

  constructor(files: Files) {
    const paths = [...files.keys()];
    this.#files = files;
    this.#candidates = paths.filter((path) => !isProduct(path) && !isTest(path));
    this.#ownInputs = new Map(paths.filter(isTest).map((test) => [test, this.#reach(test)]));
    const claimed = new Set([...this.#ownInputs.values()].flatMap((own) => [...own]));
    const isUnclaimed = (path: string) => servesTests(path) && !claimed.has(path);
    this.#sharedHash = this.#hash(
      paths.filter((path) => isProduct(path) || harness.has(path) || isUnclaimed(path)),
    );
  }

  /** Changes whenever a file on which the test depends does. */
  fingerprintOf(test: string): string {
    return this.#hash([...(this.#ownInputs.get(test) ?? [])], this.#sharedHash);
  }

  #reach(test: string): Set<string> {
    const reached = new Set([test]);
    for (const path of reached) for (const named of this.#namedBy(path)) reached.add(named);
    // A test that reads one document may follow its links.
    if ([...reached].some(isDocument))
      for (const path of this.#candidates.filter(isDocument)) reached.add(path);
    return reached;
  }

  #namedBy(path: string): readonly string[] {
    if (!isCode(path)) return [];
    const named =
      this.#named.get(path) ??
      this.#targetsIn(path).flatMap((target) =>
        this.#files.has(target)
          ? [target].filter((file) => !isProduct(file) && !isTest(file))
          : this.#candidates.filter((file) => file.startsWith(`${target}/`)),
      );
    this.#named.set(path, named);
    return named;
  }

  /** Resolves each string that may be a path. A template counts up to its last fixed directory. */
  #targetsIn(path: string): string[] {
    const strings = this.#textOf(path).matchAll(
      /["'`](?:([\w./-]+)["'`]|([\w./-]+\/)[\w.-]*\$\{)/g,
    );
    const targets = [...strings].flatMap(([, whole, prefix]) => {
      const name = whole ?? prefix ?? "";
      return [posix.join(posix.dirname(path), name), posix.normalize(name)];
    });
    // Such a directory is only the base of other paths.
    const isBase = (target: string) =>
      [".", "src", "test"].includes(target) || path.startsWith(`${target}/`);
    return [...new Set(targets.map((target) => target.replace(/\/$/, "")))].filter(
      (target) => !isBase(target),
    );
  }

  #textOf(path: string): string {
    return this.#files.get(path)?.toString() ?? "";
  }

  #hash(paths: readonly string[], salt = ""): string {
    const hash = createHash("sha256").update(salt);
    for (const path of paths.toSorted()) {
      const content = this.#files.get(path) ?? Buffer.alloc(0);
      hash.update(`${path}\0${content.length}\0`).update(content);
    }
    return hash.digest("hex");
  }
}
