// Finds the files on which the result of a test file depends, so that a change invalidates only the results that it can affect.
//
// Every test depends on the whole product and on the harness. Among the other files, it depends on those that it names
// in a string, as an import or as a path, and on those that they name in turn. A helper that no test names may be read
// under a computed path, so every test depends on it.
//
// The analysis misses a file that one test names, and that another reaches only under a computed path. So spell a
// computed path with its directory in one string, as in `../frameworks/${app}`.

import { hash } from "node:crypto";
import { posix } from "node:path";
import { isTest, servesTests } from "../tidy/source.ts";

/** The contents of the repository's files, by their paths from the root. */
export type Files = ReadonlyMap<string, Buffer>;

/** Vitest loads these and their imports for every test. */
const harness = [
  "vitest.config.ts",
  "test/each-file.ts",
  "test/no-process.ts",
  "test/processes/no-process-left.ts",
];

const isScript = (path: string) => /\.[cm]?[jt]sx?$/.test(path);

const isHelper = (path: string) =>
  !isTest(path) && (servesTests(path) || path.startsWith("src/cli/golden/"));

const isDocument = (path: string) =>
  !path.startsWith("test/") && (path.endsWith(".md") || path.startsWith("docs/"));

const isProduct = (path: string) =>
  !isTest(path) && !isHelper(path) && !isDocument(path) && !/^(bench|site|\.github)\//.test(path);

/** Unlike the rest of the product, an example may import helpers. */
const isFollowed = (path: string) =>
  !isTest(path) && (!isProduct(path) || path.startsWith("examples/"));

const relativeImport = /\b(?:from |import[ (])"(\.[^"]+)"/g;
/** A string that may be a path, or a template up to its last fixed directory. */
const pathLike = /["'`](?:([\w./-]+)["'`]|([\w./-]+\/)[\w.-]*\$\{)/g;
const ownDirectory = /import\.meta\.dirname|new URL\((?:"\."|\w+), import\.meta\.url/;

export class TestInputs {
  readonly #files: Files;
  readonly #documents: readonly string[];
  /** The followed files below each directory. */
  readonly #below = new Map<string, string[]>();
  readonly #digests = new Map<string, string>();
  readonly #named = new Map<string, readonly string[]>();
  readonly #ownInputs: ReadonlyMap<string, ReadonlySet<string>>;
  readonly #sharedHash: string;

  constructor(files: Files) {
    const paths = [...files.keys()];
    this.#files = files;
    this.#documents = paths.filter(isDocument);
    for (const path of paths.filter(isFollowed))
      for (let above = posix.dirname(path); above !== "."; above = posix.dirname(above))
        this.#below.set(above, [...this.#filesIn(above), path]);
    this.#ownInputs = new Map(paths.filter(isTest).map((test) => [test, this.#inputsOf(test)]));
    const named = new Set([...this.#ownInputs.values()].flatMap((own) => [...own]));
    const loaded = closureOf(harness, (path) => this.#importsOf(path));
    this.#sharedHash = this.#hash(
      paths.filter(
        (path) => isProduct(path) || loaded.has(path) || (isHelper(path) && !named.has(path)),
      ),
    );
  }

  /** Changes whenever a file on which the test depends does. */
  fingerprintOf(test: string): string {
    return this.#hash([...(this.#ownInputs.get(test) ?? [test])], this.#sharedHash);
  }

  #inputsOf(test: string): Set<string> {
    const inputs = closureOf([test], (path) => this.#namedBy(path));
    // A test that reads one document may follow its links.
    return [...inputs].some(isDocument) ? new Set([...inputs, ...this.#documents]) : inputs;
  }

  #namedBy(path: string): readonly string[] {
    if (!isScript(path)) return [];
    const named = this.#named.get(path) ?? [
      ...this.#targetsIn(path).flatMap((target) =>
        this.#files.has(target) ? [target].filter(isFollowed) : this.#filesIn(target),
      ),
      ...this.#dataBeside(path),
    ];
    this.#named.set(path, named);
    return named;
  }

  /** Resolves each string that may be a path, both from the file and from the root. */
  #targetsIn(path: string): string[] {
    const text = this.#textOf(path);
    // `join` takes a path in segments.
    const strings = `${text}\n${text.replaceAll('", "', "/")}`.matchAll(pathLike);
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

  /** A file that locates its own directory may read any data in it, such as golden files. */
  #dataBeside(path: string): string[] {
    if (!ownDirectory.test(this.#textOf(path))) return [];
    return this.#filesIn(posix.dirname(path)).filter((file) => !file.endsWith(".ts"));
  }

  #importsOf(path: string): string[] {
    const imports = this.#textOf(path).matchAll(relativeImport);
    return [...imports].map(([, name = ""]) => posix.join(posix.dirname(path), name));
  }

  #filesIn(directory: string): string[] {
    return this.#below.get(directory) ?? [];
  }

  #textOf(path: string): string {
    return this.#files.get(path)?.toString() ?? "";
  }

  #hash(paths: readonly string[], salt = ""): string {
    const lines = paths.toSorted().map((path) => `${this.#digestOf(path)} ${path}`);
    return hash("sha256", [salt, ...lines].join("\n"));
  }

  #digestOf(path: string): string {
    const digest = this.#digests.get(path) ?? hash("sha256", this.#files.get(path) ?? "");
    this.#digests.set(path, digest);
    return digest;
  }
}

function closureOf(
  roots: readonly string[],
  next: (path: string) => readonly string[],
): Set<string> {
  const reached = new Set(roots);
  for (const path of reached) for (const other of next(path)) reached.add(other);
  return reached;
}
