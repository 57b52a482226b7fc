// Remembers which test files have passed on which inputs, so that `.ci/run release` repeats only what a change can affect.

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import type { Reporter, TestModule, TestRunEndReason, TestSpecification } from "vitest/node";
import { TestInputs } from "./inputs.ts";
import { leakExitCode, root } from "./projects.ts";

type TestFile = TestSpecification | TestModule;

export class Passes implements Reporter {
  readonly #directory = join(root, ".cache", "release", `node-${process.versions.node}`);
  readonly #commit: string;
  #inputs: TestInputs | undefined;

  /** `commit` is the one from which `dist` was built. */
  constructor(commit: string) {
    this.#commit = commit;
  }

  has(spec: TestSpecification): boolean {
    return isRecorded(spec) && existsSync(this.#markerOf(spec));
  }

  onTestRunEnd(
    modules: readonly TestModule[],
    unhandledErrors: readonly unknown[],
    reason: TestRunEndReason,
  ): void {
    // An interrupted file counts as passed if the tests that it has reached did.
    if (reason === "interrupted" || unhandledErrors.length > 0) return;
    const passed = modules.filter((module) => isRecorded(module) && module.state() === "passed");
    // The search for leftover processes follows this hook.
    process.once("exit", (code) => {
      if (code === leakExitCode || !this.#isCheckedOut()) return;
      mkdirSync(this.#directory, { recursive: true });
      for (const module of passed) writeFileSync(this.#markerOf(module), fileOf(module));
    });
  }

  /** After an edit or a commit, the sources would be credited with the results of an earlier build. */
  #isCheckedOut(): boolean {
    return git("rev-parse", "HEAD").trim() === this.#commit && git("status", "--porcelain") === "";
  }

  #markerOf(test: TestFile): string {
    this.#inputs ??= readInputs();
    return join(this.#directory, this.#inputs.fingerprintOf(fileOf(test)));
  }
}

export function fileOf({ moduleId }: TestFile): string {
  return relative(root, moduleId).replaceAll("\\", "/");
}

/** Unit tests always run, because some of them check every file of the repository. */
function isRecorded(test: TestFile): boolean {
  return test.project.name !== "unit";
}

function readInputs(): TestInputs {
  const paths = git("ls-files", "-z").split("\0").filter(Boolean);
  return new TestInputs(new Map(paths.map((path) => [path, contentOf(join(root, path))])));
}

/** Begins with the file's mode, because a script that is no longer executable fails. */
function contentOf(path: string): Buffer {
  return Buffer.concat([Buffer.from(`${statSync(path).mode}\n`), readFileSync(path)]);
}

function git(...args: readonly string[]): string {
  return execFileSync("git", args, { cwd: root, encoding: "utf8" });
}

/** Only `.ci/run release` sets this variable. */
const commit = process.env["TEST_RELEASE_COMMIT"];

export const passes: Passes | undefined = commit ? new Passes(commit) : undefined;
