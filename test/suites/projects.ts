// Assigns every test file to one Vitest project. CONTRIBUTING.md says where a new test belongs.

import { globSync } from "node:fs";
import { fileURLToPath } from "node:url";

export const root: string = fileURLToPath(new URL("../..", import.meta.url));

/** The exit code of a run whose processes have outlived it. Any of its files may have left them. */
export const leakExitCode = 3;

/** A file belongs to the first project that matches it. Keep the gate's lists free of wildcards. */
const patterns = {
  /** `npm test`: real processes that need only Node, and tolerate a busy machine. */
  smoke: ["test/processes/smoke.test.ts"],

  /** The gate: fixed seeds and mutants, in virtual time. */
  seeds: [
    "test/simulator/gate-{seeds,mutants}.test.ts",
    "test/steps/differential.test.ts",
    "test/combinations/gate-seeds.test.ts",
    "test/combinations/liveness/gate-seeds.test.ts",
  ],

  /** The gate: the programs, types and data of each release. */
  releases: [
    "test/released/{data,hosted,interface,job-options,packed-jobs,program,steps,stored-bundles}.test.ts",
    "test/processes/cloud/released.test.ts",
  ],

  /** The gate: tests without a process that need a real timer, or take too long for `npm test`. */
  "slow-unit": [
    // These use real timers.
    "src/testing/{deploys,enqueues,foreign-awaits,stubs,undo-outages}.test.ts",
    "src/cli/{commands/drain,commands/masters,data/transfer,doctor/any-master,program,task-output/job-lines}.test.ts",
    "src/cli/connection/first-contact.test.ts",
    "src/client/{client,failover,liveness}.test.ts",
    "src/gateway/{gateway,http-table}.test.ts",
    "src/lib/{http/pool,port/shared-port}.test.ts",
    "src/master/{api/public-port,health/metrics/metrics}.test.ts",
    "src/master/{api/tokens/over-tls,storage/disk/own-folder,storage/history/history-size}.test.ts",
    "src/master/deciding/recovery/{catch-up,reconcile-folder}.test.ts",
    "src/{link/node-transport,producer/silence}.test.ts",
    "src/sdk/{skein,services/calling}.test.ts",
    "src/worker/{logs/log-shipper,payloads/results,sessions/session,slots/gang/frames,slots/gang/mesh}.test.ts",
    "test/{cancelled-readers,follow,kept-values,links,mounted-dashboard,multiplexing,named-waits,recovery,submit-groups,task-stream}.test.ts",
    // These are expensive.
    "src/core/{flows/ends,packing/pack,steps/causes}.test.ts",
    "src/master/api/{named/large-inputs,tasks/large-jobs}.test.ts",
    "src/master/{deciding/watched-waits,health/progress/workloads}.test.ts",
    "src/values/exact-numbers.test.ts",
    "src/master/storage/snapshots/snapshot-keeper.test.ts",
    "src/payloads/transfer/fetch-blob.test.ts",
  ],

  /** The gate: components that start a process. */
  components: [
    "src/sdk/bundling/bundle.test.ts",
    "src/testing/{cluster,run-task}.test.ts",
    "src/worker/slots/{app-slot,command-slot}.test.ts",
    "src/cli/{completion/completion,daemon/footprint,data/command-output,golden/golden,inputs/glob,inputs/inputs,systemd/systemd}.test.ts",
    "src/files/save.test.ts",
    "src/journal/{sqlite,sqlite/files}.test.ts",
    "src/lib/{files/foreign-files,files/lock-holders,files/make-dir,own-process,proc,tar/tar}.test.ts",
    "src/lib/commands/start-command.test.ts",
    "src/master/api/{http/package-download,incidents/incidents,point-in-time/reads,services/services}.test.ts",
    "src/master/api/tokens/{roles,task-tokens}.test.ts",
    "src/master/point-in-time/point-in-time-client.test.ts",
    "src/master/storage/{archive/sqlite/sqlite-archive,backup/backup,backup/quiet-days,disk/data-dir}.test.ts",
    "src/master/{two-masters,worker-clones,wrong-clock}.test.ts",
    "src/payloads/payload-store.test.ts",
    "src/producer/size.test.ts",
    "src/text/shell/command-line.test.ts",
    "src/sdk/laptop.test.ts",
    "src/worker/hosted/port-link.test.ts",
    "src/worker/slots/{child/slot-trace,parent/result-uploads,parent/slot-folder,common/real-pipes}.test.ts",
    "test/values/{awkward-values,calls,endless-waits,every-path,ordered-keys,public-calls}.test.ts",
    "test/{deploy,chaos/whims,incidents/score,point-in-time/look-back,reference/reference}.test.ts",
  ],

  /** The gate: real clusters, including those that docs/internals/guarantee-tests.md names. */
  clusters: [
    "test/package.test.ts",
    "test/acceptance/find-and-mend.test.ts",
    "test/chaos/gate-rounds.test.ts",
    "test/counts/{command,master}.test.ts",
    "test/connections/gate-cases.test.ts",
    "test/faults/{disks,sudden-disk}.test.ts",
    "test/fleet/joining.test.ts",
    "test/operations/{upgrade,read-only,long-power-cut}.test.ts",
    "test/processes/{backup,etcd-journal}.test.ts",
    "test/processes/cloud/outbox.test.ts",
    "test/processes/data/task-files.test.ts",
    "test/processes/hosted/database.test.ts",
    "test/processes/jobs/flow-soak.test.ts",
    "test/processes/services/under-load.test.ts",
  ],

  /** The sweep: seeds, mutants and long random histories, in virtual time. */
  "sweep-seeds": [
    "test/{simulator,scaling,steps,combinations}/**/*.test.ts",
    "examples/film/film.test.ts",
    "src/core/*/histories.test.ts",
    "src/worker/agent/agent-property.test.ts",
  ],

  /** The sweep: files that use every core, and therefore run one at a time. */
  "sweep-serial": [
    "test/fleet/deploys/long-*.test.ts",
    "test/processes/{overload,hosted/starved-master}.test.ts",
  ],

  /** The sweep: all other tests that start a process, and components that the gate has no room for. */
  sweep: [
    "test/{acceptance,browser,connections,faults,fleet,fuzz,operations,processes,released}/**/*.test.ts",
    "test/{chaos/rounds,incidents/round,point-in-time/damage,values/lent-permits}.test.ts",
    "src/cli/{commands/ui,compiled,invocation/database-flag,tunnel/tunnel,up,watch/watch}.test.ts",
    "src/{core/footprint,gateway/proxy,lib/port/accept-bursts,worker/worker}.test.ts",
    "src/master/{api/cluster/peer-files,feature-level,masters/keying,point-in-time/replay/what-if}.test.ts",
    "src/master/storage/{archive/archive,archive/sqlite/eraser,history/history}.test.ts",
    "src/{sdk/bundling,testing,worker/slots}/*.test.ts",
    "src/worker/replicas/*-replica.test.ts",
  ],

  /** `npm test`: everything else. These tests may not start a process. */
  unit: ["{src,dashboard/src,examples,bench,test}/**/*.test.ts"],
};

export type Project = keyof typeof patterns;

export const gate: readonly Project[] = [
  "unit",
  "smoke",
  "seeds",
  "releases",
  "slow-unit",
  "components",
  "clusters",
];
export const sweep: readonly Project[] = ["sweep-seeds", "sweep-serial", "sweep"];

const inProcess: readonly Project[] = ["unit", "seeds", "slow-unit", "sweep-seeds"];

/** Only the files of such a project have rows in the cost table. */
export const startsProcesses = (project: Project): boolean => !inProcess.includes(project);

export function globsOf(project: Project): { include: string[]; exclude: string[] } {
  const earlier = Object.values(patterns).slice(0, Object.keys(patterns).indexOf(project));
  return { include: patterns[project], exclude: [...earlier.flat(), "**/node_modules/**"] };
}

/** Returns the projects' files, relative to the root. */
export function filesOf(projects: readonly Project[]): string[] {
  return projects
    .map(globsOf)
    .flatMap(({ include, exclude }) => globSync(include, { cwd: root, exclude }));
}
