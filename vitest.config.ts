// Divides the tests into projects, and sets their order, parallelism and timeouts. CONTRIBUTING.md says which
// command runs which project.
import { availableParallelism } from "node:os";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { isRelease } from "./test/tools/run-mode.ts";

/** A file belongs to the first project that names it. */
const files = {
  /** A cluster whose masters and workers run on different versions of Node. */
  versions: ["test/versions/**/*.test.ts"],
  /** The longest tests, which only `.ci/run release` runs. */
  longest: [
    "test/fleet/long-{film,machine-lost,upgrade,zones}.test.ts",
    "test/fleet/{autoscale,drill,worker-lives,data/spread}.test.ts",
    "test/operations/long-memory.test.ts",
    "bench/failover/world.test.ts",
  ],
  /** Repeated kills, lost machines, upgrades under load, and a chaos round for every nemesis. */
  long: [
    "test/chaos/rounds.test.ts",
    "test/processes/{master,worker,both}-killed.test.ts",
    "test/processes/{snapshot-restart,stopped-in-commit,commands-document}.test.ts",
    "test/processes/compute/real-programs.test.ts",
    "test/{operations,fleet}/long-*.test.ts",
  ],
  /** The dashboard of a real cluster in Chromium. */
  browser: ["test/{browser,acceptance}/**/*.test.ts"],
  /** Real masters and workers that are killed, cut off and given bad disks, and what is too slow for `npm test`. */
  clusters: [
    "test/{processes,faults,operations,fleet,fuzz}/**/*.test.ts",
    "test/incidents/round.test.ts",
    "src/{cli/up,journal/sqlite,testing/step-retries,testing/undos}.test.ts",
    "src/worker/{replicas/module-replica,slots/slot-outage}.test.ts",
    "src/master/{storage/history/history,past/replay/what-if}.test.ts",
    "test/past/damage.test.ts",
    "test/package.test.ts",
  ],
  /** The simulator's mutants and longest runs. */
  "simulator-long": [
    "test/{simulator,steps}/**/long-*.test.ts",
    "test/simulator/more-seeds.test.ts",
  ],
  /** Seeds and long random histories. CI gives both projects only spare CPU time, so they must not depend on real time. */
  simulator: [
    "test/{simulator,scaling,steps}/**/*.test.ts",
    "examples/film/film.test.ts",
    "src/core/*/histories.test.ts",
    "src/worker/agent/agent-property.test.ts",
  ],
  /** The programs, types and data of each release. */
  releases: ["test/released/*.test.ts"],
  /** Parts that start a process: slots, commands, a compiler, or a small cluster. */
  processes: [
    "src/cli/{compiled,commands/ui,completion/completion,golden/golden,inputs/inputs,systemd/systemd}.test.ts",
    "src/files/save.test.ts",
    "src/journal/sqlite/files.test.ts",
    "src/lib/{files/foreign-files,files/lock-holders,files/make-dir,own-process,port/accept-bursts,proc,tar/tar}.test.ts",
    "src/master/api/{http/package-download,incidents/incidents,past/moments,services/services}.test.ts",
    "src/master/api/tokens/{passes,roles}.test.ts",
    "src/master/past/past-client.test.ts",
    "src/master/storage/{archive/archive,archive/sqlite/sqlite-archive,backup/backup,backup/quiet-days,disk/data-dir}.test.ts",
    "src/master/{two-masters,worker-clones,wrong-clock,masters/keying}.test.ts",
    "src/payloads/payload-store.test.ts",
    "src/producer/size.test.ts",
    "src/protocol/command-line.test.ts",
    "src/sdk/{laptop,bundling/*}.test.ts",
    "src/testing/*.test.ts",
    "src/worker/{worker,hosted/port-link,replicas/*-replica}.test.ts",
    "src/worker/slots/{*,child/slot-trace,parent/result-uploads,parent/slot-folder,common/real-pipes}.test.ts",
    "test/{deploy,readme,chaos/whims,incidents/score,past/look-back,reference/reference}.test.ts",
  ],
  /** Everything else. These tests may start no process. */
  unit: ["{src,dashboard/src,examples,bench,test}/**/*.test.ts"],
};

/** Files that take a minute or more. Vitest starts with the largest files, so these would run alone at the end. */
const slow =
  /rounds|machine-lost|master-killed|long-film|zones|clients-follow|more-seeds|long-work|mutants|vanishing|released|golden|rebuilt-states|unattended|master-joins|up-services|networks|fuzz|fleet\/package|long-next|every-action/;

class SlowFirst extends BaseSequencer {
  override async sort(specs: TestSpecification[]): Promise<TestSpecification[]> {
    const isSlow = ({ moduleId }: TestSpecification) => Number(slow.test(moduleId));
    return (await super.sort(specs)).toSorted((a, b) => isSlow(b) - isSlow(a));
  }
}

/** One extra worker keeps the cores busy while a test waits. */
const maxWorkers = Math.min(availableParallelism(), 4) + 1;
const noProcessLeft = ["test/processes/no-process-left.ts"];
/** These tests depend on timing, so by default they get a core each. */
const longTests = {
  globalSetup: noProcessLeft,
  maxWorkers: 2,
  testTimeout: 900_000,
  sequence: { groupOrder: 1 },
};

// Node 20 parses these certificates at every start, which triples its time. Only npm needs them.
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
    // Node imports `dist` directly, which is faster than through Vite.
    server: { deps: { external: [/\/dist\/.*\.js$/] } },
    setupFiles: ["test/each-file.ts"],
    // Such a test runs before a release, or when `-t` names it. A cheaper test must check the same promise.
    ...(!isRelease && { testNamePattern: /^(?!.*\(release only\))/ }),
    sequence: { sequencer: SlowFirst },
    // These timeouts only catch hangs. A busy machine makes a healthy test many times slower.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    projects: [
      project("unit", 10, { setupFiles: ["test/no-process.ts"], testTimeout: 90_000 }),
      project("processes", 20, { globalSetup: noProcessLeft }),
      project("releases", 20, { globalSetup: noProcessLeft }),
      // A seed cannot be interrupted, so this timeout only reports a slow run afterward.
      project("simulator", 10, { testTimeout: 3_600_000 }),
      project("simulator-long", 10, { testTimeout: 3_600_000 }),
      project("clusters", 45, { globalSetup: noProcessLeft }),
      project("browser", 45, { globalSetup: noProcessLeft }),
      project("long", 60, longTests),
      project("longest", 60, longTests),
      project("versions", 60, { globalSetup: noProcessLeft }),
    ],
  },
});

/** A poll that never holds fails after `pollSeconds`. A test that really waits longer names its own timeout. */
function project(
  name: keyof typeof files,
  pollSeconds: number,
  more: TestProjectInlineConfiguration["test"] = {},
): TestProjectInlineConfiguration {
  const earlier = Object.values(files).slice(0, Object.keys(files).indexOf(name));
  const exclude = [...earlier.flat(), "**/node_modules/**"];
  const expect = { poll: { timeout: pollSeconds * 1_000 } };
  return { extends: true, test: { name, include: files[name], exclude, expect, ...more } };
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
