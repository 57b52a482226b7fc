// Remembers which test files have passed on which inputs, so that `.ci/run release` repeats only what a change can affect.

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import type { Reporter, TestModule, TestSpecification } from "vitest/node";
import { TestInputs } from "./inputs.ts";
import { leakExitCode, root } from "./projects.ts";

function readInputs(): TestInputs {
  const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  const paths = execFileSync("git", args, { cwd: root, encoding: "utf8" })
    .split("\0")
    .filter((path) => path !== "" && existsSync(join(root, path)));
  return new TestInputs(new Map(paths.map((path) => [path, readFileSync(join(root, path))])));
}

export function fileOf({ moduleId }: TestSpecification | TestModule): string {
  return relative(root, moduleId).replaceAll("\\", "/");
}

export class Passes implements Reporter {
  readonly #directory: string;
  /** `has` reads these before the run, so an edit during it is not credited with its result. */
  #inputs: TestInputs | undefined;

  constructor(directory: string) {
    this.#directory = join(directory, `node-${process.versions.node}`);
  }

  has(spec: TestSpecification): boolean {
    return isRecorded(spec) && existsSync(this.#markerOf(spec));
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    if (unhandledErrors.length > 0) return;
    const passed = modules.filter((module) => isRecorded(module) && module.state() === "passed");
    // The search for leftover processes follows this hook.
    process.once("exit", (code) => {
      if (code === leakExitCode) return;
      mkdirSync(this.#directory, { recursive: true });
      for (const module of passed) writeFileSync(this.#markerOf(module), fileOf(module));
    });
  }

  #markerOf(test: TestSpecification | TestModule): string {
    this.#inputs ??= readInputs();
    return join(this.#directory, this.#inputs.fingerprintOf(fileOf(test)));
  }
}

/** Unit tests always run, because some of them check every file of the repository. */
function isRecorded({ project }: TestSpecification | TestModule): boolean {
  return project.name !== "unit";
}

/** Only `.ci/run release` sets this variable. */
const directory = process.env["TEST_PASSES"];

export const passes: Passes | undefined = directory ? new Passes(directory) : undefined;
