import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { BaseSequencer } from "vitest/node";
import type { TestSpecification } from "vitest/node";

/** Minutes each: `npm run test:long`, and each merge. */
const long = [
  "test/chaos/rounds.test.ts",
  "test/processes/{master,worker,both}-killed.test.ts",
  "test/processes/{snapshot-restart,stopped-in-commit}.test.ts",
  // Some thirty processes one after the other.
  "test/processes/commands-document.test.ts",
  "test/operations/long-*.test.ts",
];
const processes = [
  "test/{processes,faults,operations}/**/*.test.ts",
  "test/released/{data,program}.test.ts",
  // Beside the code, and yet they start whole clusters.
  "src/cli/{up,compiled}.test.ts",
];
const browser = ["test/{browser,acceptance}/**/*.test.ts"];
/** They fetch other versions of Node: `npm run versions`. */
const versions = ["test/versions/**/*.test.ts"];
const cluster = ["test/{simulator,scenarios,golden}/**/*.test.ts"];

/** Small files that take long. Vitest begins with the largest, and would run these alone in the end. */
const slow = ["clients-follow"];

class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isSlow = ({ moduleId }: TestSpecification) =>
      slow.some((name) => moduleId.includes(name));
    const sorted = await super.sort(files);
    return sorted.toSorted((a, b) => Number(isSlow(b)) - Number(isSlow(a)));
  }
}

/** One more than there are cores, for some tests wait. */
const busyWorkers = Math.min(availableParallelism(), 4) + 1;

// Four projects in two groups, one group after the other, and two that `npm test` leaves out:
//   unit       what stands beside the code, conformance of the engines, tidy, examples: all the rest.
//              Its files share a process, so that what many import is loaded once: no file may leave anything behind
//   cluster    the simulator's seeds, scenarios, golden journals: deterministic, busy on one core each
//   processes  real masters and workers, killed and cut off
//   browser    the dashboard of such a cluster in Chromium
//   long       masters and workers killed many times, a round of chaos for every nemesis
//   long-versions  a cluster whose masters and workers run on different versions of Node
// In a group vitest begins with the project whose name comes first: it has the longest files.
export default defineConfig({
  plugins: mutantPlugins(),
  test: {
    pool: "forks",
    sequence: { sequencer: SlowFirst },
    // Bounds for what hangs. On a busy machine a sound test takes many times as long as on a quiet one.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 240_000 } },
    projects: [
      {
        extends: true,
        test: {
          name: "unit",
          include: ["{src,dashboard/src,examples,bench,test}/**/*.test.ts"],
          exclude: [
            ...long,
            ...processes,
            ...cluster,
            ...browser,
            ...versions,
            "**/node_modules/**",
          ],
          isolate: false,
          maxWorkers: busyWorkers,
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: "cluster",
          include: cluster,
          // A seed cannot be interrupted: this only says afterwards that it took long.
          testTimeout: 900_000,
          maxWorkers: busyWorkers,
          sequence: { groupOrder: 0 },
        },
      },
      {
        extends: true,
        test: {
          name: "processes",
          include: processes,
          exclude: [...long, "**/node_modules/**"],
          globalSetup: ["test/processes/no-process-left.ts"],
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: "browser",
          include: browser,
          globalSetup: ["test/processes/no-process-left.ts"],
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
      {
        extends: true,
        test: {
          name: "long",
          include: long,
          globalSetup: ["test/processes/no-process-left.ts"],
          // The machine to itself: these are about clocks.
          maxWorkers: 1,
          sequence: { groupOrder: 2 },
        },
      },
      {
        extends: true,
        test: {
          name: "long-versions",
          include: versions,
          globalSetup: ["test/processes/no-process-left.ts"],
          maxWorkers: 1,
          sequence: { groupOrder: 3 },
        },
      },
    ],
  },
});

/** A hunt for generated mutants changes a source as it is loaded: see test/simulator/mutant-units.ts. */
function mutantPlugins() {
  const text = process.env["SKEIN_MUTANT"];
  if (text === undefined) return [];
  const { file, find, replace } = JSON.parse(text) as Record<"file" | "find" | "replace", string>;
  return [
    {
      name: "mutant",
      enforce: "pre" as const,
      transform(code: string, id: string) {
        return id.endsWith(`/${file}`) ? code.replace(find, () => replace) : undefined;
      },
    },
  ];
}
