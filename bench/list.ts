/** The list of parts. Each loads its code only when it runs, because that code needs a build. */
import type { Dependency } from "./conditions.ts";
import type { Row } from "./lib/rows.ts";

export interface Part {
  /** Also the name of its table in docs/performance.md. */
  readonly name: string;
  /** An estimate for two slow cores. */
  readonly minutes: number;
  readonly purpose: string;
  readonly needs: readonly Dependency[];
  /** Its rows must meet the target of target.ts. */
  readonly hasTarget?: boolean;
  /** A quick run is too small to measure anything, and only shows that the part works. */
  readonly load: () => Promise<(quick: boolean) => Promise<Row[]>>;
}

export const parts: readonly Part[] = [
  {
    name: "production",
    minutes: 6,
    purpose: "a production day: twelve quiet instances on PostgreSQL",
    needs: ["BullMQ", "pg-boss", "DBOS", "PostgreSQL", "Redis", "previous release"],
    load: async () => (await import("./parts/production/production.ts")).productionDay,
  },
  {
    name: "day",
    minutes: 7,
    purpose: "an ordinary day: up to 100 single jobs per second, on SQLite",
    needs: ["BullMQ", "Redis", "previous release"],
    load: async () => (await import("./parts/day/day.ts")).sqliteDay,
  },
  {
    name: "postgres-day",
    minutes: 4,
    purpose: "an ordinary day on PostgreSQL",
    needs: ["BullMQ", "pg-boss", "DBOS", "PostgreSQL"],
    load: async () => (await import("./parts/day/day.ts")).postgresDay,
  },
  {
    name: "rates",
    minutes: 12,
    purpose: "jobs at full speed, on SQLite",
    needs: ["BullMQ", "Redis", "previous release"],
    load: async () => (await import("./parts/rates.ts")).sqliteRates,
  },
  {
    name: "postgres-rates",
    minutes: 6,
    purpose: "jobs at full speed, on PostgreSQL",
    needs: ["BullMQ", "graphile-worker", "pg-boss", "PostgreSQL"],
    load: async () => (await import("./parts/rates.ts")).postgresRates,
  },
  {
    name: "topics",
    minutes: 5,
    purpose: "messages to four subscribers, on PostgreSQL",
    needs: ["pg-boss", "PostgreSQL"],
    load: async () => (await import("./parts/rates.ts")).topicRates,
  },
  {
    name: "workflows",
    minutes: 6,
    purpose: "workflows of five steps, on PostgreSQL",
    needs: ["DBOS", "PostgreSQL", "previous release"],
    load: async () => (await import("./parts/rates.ts")).workflowRates,
  },
  {
    name: "calls",
    minutes: 4,
    purpose: "reads and bulk changes of 1,000 and 100,000 jobs",
    needs: ["BullMQ", "Redis", "previous release"],
    load: async () => (await import("./parts/calls/calls.ts")).jobCalls,
  },
  {
    name: "single-jobs",
    minutes: 1,
    purpose: "one job with large values, a stream or many steps",
    needs: ["BullMQ", "DBOS", "PostgreSQL", "Redis", "previous release"],
    load: async () => (await import("./parts/calls/single-jobs.ts")).singleJobs,
  },
  {
    name: "starts",
    minutes: 1,
    purpose: "short programs and CLI commands, from start to exit",
    needs: ["BullMQ", "Redis", "previous release"],
    load: async () => (await import("./parts/starts/starts.ts")).programStarts,
  },
  {
    name: "data",
    minutes: 1,
    purpose: "skein data put and get, beside cp",
    needs: ["previous release"],
    load: async () => (await import("./parts/data.ts")).dataTransfers,
  },
  {
    name: "gateway",
    minutes: 1,
    purpose: "requests through the gateway and nginx",
    needs: ["nginx", "wrk", "previous release"],
    load: async () => (await import("./parts/gateway/gateway.ts")).gatewayRates,
  },
  {
    name: "limits",
    minutes: 5,
    purpose: "1,000 and 100,000 jobs under a concurrency and a rate",
    needs: ["BullMQ", "Redis"],
    load: async () => (await import("./parts/limits-and-batches.ts")).limitedRates,
  },
  {
    name: "batches",
    minutes: 3,
    purpose: "1,000 and 100,000 jobs in batches of 100, on PostgreSQL",
    needs: ["pg-boss", "PostgreSQL"],
    load: async () => (await import("./parts/limits-and-batches.ts")).batchRates,
  },
  {
    name: "follow",
    minutes: 4,
    purpose: "one reader follows 1,000 and 100,000 jobs",
    needs: ["BullMQ", "Redis"],
    load: async () => (await import("./parts/follow.ts")).followedJobs,
  },
  {
    name: "replays",
    minutes: 3,
    purpose: "a workflow's CPU time for ten times the steps and waits",
    needs: [],
    load: async () => (await import("./parts/replays/replays.ts")).replayGrowth,
  },
  {
    name: "commands",
    minutes: 5,
    purpose: "short commands and tiny files with skein map",
    needs: ["GNU parallel", "previous release"],
    load: async () => (await import("./parts/commands/commands.ts")).shortCommands,
  },
  {
    name: "releases",
    minutes: 4,
    purpose: "three rates; guards 0.95 of the previous release's speed",
    needs: ["previous release", "PostgreSQL"],
    hasTarget: true,
    load: async () => (await import("./parts/releases.ts")).ratesOfReleases,
  },
  {
    name: "failover",
    minutes: 2,
    purpose: "failovers; guards the same target",
    needs: ["previous release", "PostgreSQL"],
    hasTarget: true,
    load: async () => (await import("./parts/releases.ts")).failoversOfReleases,
  },
  {
    name: "functions",
    minutes: 1,
    purpose: "a map of functions",
    needs: ["Dask"],
    load: async () => (await import("./parts/map/map.ts")).mapOfFunctions,
  },
  {
    name: "idle",
    minutes: 2,
    purpose: "the load of two idle masters on PostgreSQL",
    needs: ["PostgreSQL"],
    load: async () => (await import("./parts/idle.ts")).idleLoad,
  },
  {
    name: "waiting",
    minutes: 7,
    purpose: "a master's memory and restarts with a million waiting jobs",
    needs: [],
    load: async () => (await import("./parts/waiting/waiting.ts")).waitingJobs,
  },
  {
    name: "erase",
    minutes: 3,
    purpose: "erasing a tenant with 1,000 and 100,000 waiting jobs",
    needs: ["BullMQ", "Redis"],
    load: async () => (await import("./parts/erase.ts")).erasureTimes,
  },
  {
    name: "restore",
    minutes: 15,
    purpose: "a new master on an empty disk, with a million finished jobs",
    needs: ["PostgreSQL"],
    load: async () => (await import("./parts/restore/restore.ts")).newMaster,
  },
];
