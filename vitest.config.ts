// Divides the tests into projects, and sets their order, parallelism and timeouts.
import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** These tests take minutes each. They run with `npm run test:long` and on every merge. */
const long = [
  "test/chaos/rounds.test.ts",
  "test/processes/{master,worker,both}-killed.test.ts",
  "test/processes/{snapshot-restart,stopped-in-commit}.test.ts",
  // This test runs about thirty processes in sequence.
  "test/processes/commands-document.test.ts",
  "test/{operations,fleet}/long-*.test.ts",
  "test/simulator/work/long-work.test.ts",
];
const processes = [
  "test/{processes,faults,operations,fleet,fuzz}/**/*.test.ts",
  "test/released/{data,program}.test.ts",
  "test/incidents/round.test.ts",
  // These tests live next to the code, but they start whole clusters.
  "src/cli/{up,compiled}.test.ts",
];
const browser = ["test/{browser,acceptance}/**/*.test.ts"];
/** These tests download other versions of Node. They run with `npm run versions`. */
const versions = ["test/versions/**/*.test.ts"];
const cluster = ["test/{simulator,scenarios,golden}/**/*.test.ts"];

/** Small but slow files. Vitest starts with the largest files, so these would otherwise run alone at the end. */
const slow = ["clients-follow"];

class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isSlow = ({ moduleId }: TestSpecification) =>
      slow.some((name) => moduleId.includes(name));
    const sorted = await super.sort(files);
    return sorted.toSorted((a, b) => Number(isSlow(b)) - Number(isSlow(a)));
  }
}

/** One extra worker keeps the cores busy while a test waits. */
const busyWorkers = Math.min(availableParallelism(), 4) + 1;

// `npm test` runs the first four projects, in two consecutive groups.
// - unit: everything not listed below. Files share a process so that common imports load once, so each must
//   clean up.
// - cluster: simulator seeds, scenarios and golden journals. They are deterministic, and each file keeps one
//   core busy.
// - processes: real masters and workers that are killed and disconnected.
// - browser: the dashboard of a real cluster in Chromium.
// - long: repeated kills of masters and workers, and a chaos round for every nemesis.
// - long-versions: a cluster whose masters and workers run on different versions of Node.
// Within a group, Vitest starts projects in alphabetical order, so the one with the slowest files must sort
// first.
export default defineConfig({
  plugins: mutantPlugins(),
  test: {
    pool: "forks",
    setupFiles: ["test/seed.ts"],
    sequence: { sequencer: SlowFirst },
    // These timeouts only catch hangs. A busy machine makes a healthy test many times slower.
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
          exclude: [...long, "**/node_modules/**"],
          // A seed cannot be interrupted, so this timeout only reports a slow run afterward.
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
          // These tests depend on timing, so each file runs alone.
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

/** Applies a generated mutant to a source file as it is loaded. See test/simulator/mutant-units.ts. */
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
