// Sets the parallelism and timeouts of the tests. test/suites/projects.ts assigns the files to projects.
import { availableParallelism } from "node:os";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { passes } from "./test/suites/passes.ts";
import { globsOf, type Project } from "./test/suites/projects.ts";
import { CostSequencer } from "./test/suites/sequencer.ts";

/** Each file gets a core, because leases and timeouts run on real time. */
const maxWorkers = Math.min(availableParallelism(), 4);
const withProcesses = { globalSetup: ["test/processes/no-process-left.ts"] };
const inSweep = { ...withProcesses, testTimeout: 900_000 };
/** A seed cannot be interrupted, so this timeout only reports a slow run afterward. */
const inVirtualTime = { testTimeout: 3_600_000 };

// Node parses these certificates in every process. Only npm needs them.
if (process.env["NODE_EXTRA_CA_CERTS"]) {
  process.env["TEST_REGISTRY_CERTS"] = process.env["NODE_EXTRA_CA_CERTS"];
  delete process.env["NODE_EXTRA_CA_CERTS"];
}

export default defineConfig({
  plugins: mutantPlugins(),
  test: {
    pool: "forks",
    maxWorkers,
    // Files share a process so that common imports load once. So each file must clean up.
    isolate: false,
    // Tests make much short-lived garbage, and a larger young generation collects it less often.
    execArgv: ["--max-semi-space-size=64"],
    // Node loads the source several times faster than Vite, which only a mutant needs.
    experimental: { viteModuleRunner: process.env["SKEIN_MUTANT"] !== undefined },
    // Node imports `dist` directly, which is faster than through Vite.
    server: { deps: { external: [/\/dist\/.*\.js$/] } },
    setupFiles: ["test/each-file.ts"],
    sequence: { sequencer: CostSequencer },
    ...(passes && { reporters: ["default", passes], passWithNoTests: true }),
    // These timeouts only catch hangs. A busy machine makes a healthy test many times slower.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    projects: [
      project("unit", 10, { setupFiles: ["test/no-process.ts"], testTimeout: 90_000 }),
      project("smoke", 45, withProcesses),
      project("seeds", 10, inVirtualTime),
      project("releases", 20, withProcesses),
      project("slow-unit", 20, { setupFiles: ["test/no-process.ts"] }),
      project("components", 20, withProcesses),
      project("clusters", 45, withProcesses),
      project("sweep-seeds", 10, inVirtualTime),
      project("sweep", 60, inSweep),
      project("sweep-serial", 60, { ...inSweep, maxWorkers: 1 }),
    ].map(afterEarlierProjects),
  },
});

/** A poll that never holds fails after `pollSeconds`. A test that really waits longer names its own timeout. */
function project(
  name: Project,
  pollSeconds: number,
  more: TestProjectInlineConfiguration["test"] = {},
): TestProjectInlineConfiguration {
  const expect = { poll: { timeout: pollSeconds * 1_000 } };
  return { extends: true, test: { name, ...globsOf(name), expect, ...more } };
}

/** Runs one project at a time, so that tests that only compute never compete with a cluster. */
function afterEarlierProjects(
  config: TestProjectInlineConfiguration,
  position: number,
): TestProjectInlineConfiguration {
  return { ...config, test: { ...config.test, sequence: { groupOrder: position + 1 } } };
}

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
