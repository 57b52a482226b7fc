// The command tree. It holds only names and summaries. Each command's module is imported on use, to keep
// startup fast. To add a command, write its `define` function in commands/ and list it in `tree`.

import type { Command } from "commander";
import type { Cli } from "./invocation/cli.ts";

type Define = (command: Command, cli: Cli) => void;

interface Entry {
  readonly name: string;
  readonly summary: string;
  readonly load: () => Promise<Define>;
}

export const tree: Readonly<Record<string, readonly Entry[]>> = {
  "Start a cluster:": [
    {
      name: "up",
      summary: "run a master and workers on this machine, in the foreground",
      load: async () => (await import("./commands/up.ts")).defineUp,
    },
    {
      name: "master",
      summary: "run a master, list masters, or hand over leadership",
      load: async () => (await import("./commands/master.ts")).defineMaster,
    },
    {
      name: "worker",
      summary: "run a worker, or list and manage workers",
      load: async () => (await import("./commands/worker.ts")).defineWorker,
    },
    {
      name: "gateway",
      summary: "run a gateway, which routes calls to services",
      load: async () => (await import("./commands/services/gateway.ts")).defineGateway,
    },
  ],
  "Add machines and users:": [
    {
      name: "invite",
      summary: "create an invitation for a machine or a user",
      load: async () => (await import("./commands/fleet/invite.ts")).defineInvite,
    },
    {
      name: "join",
      summary: "join a cluster with an invitation",
      load: async () => (await import("./commands/fleet/join.ts")).defineJoin,
    },
    {
      name: "leave",
      summary: "remove this machine from its cluster",
      load: async () => (await import("./commands/fleet/leave.ts")).defineLeave,
    },
    {
      name: "autoscale",
      summary: "add and remove machines to match the load",
      load: async () => (await import("./commands/fleet/autoscale.ts")).defineAutoscale,
    },
    {
      name: "token",
      summary: "create, list, revoke tokens",
      load: async () => (await import("./commands/fleet/token.ts")).defineToken,
    },
    {
      name: "secrets",
      summary: "generate secrets for a containerized cluster",
      load: async () => (await import("./commands/fleet/secrets.ts")).defineSecrets,
    },
    {
      name: "journal",
      summary: "move the journal, or acknowledge lost batches",
      load: async () => (await import("./commands/fleet/journal.ts")).defineJournal,
    },
    {
      name: "systemd",
      summary: "print a unit file that runs a master or worker at boot",
      load: async () => (await import("./commands/fleet/systemd.ts")).defineSystemd,
    },
  ],
  "Submit work:": [
    {
      name: "run",
      summary: "run a command on the cluster and stream its output",
      load: async () => (await import("./commands/run.ts")).defineRun,
    },
    {
      name: "map",
      summary: "run a TypeScript task or a command once for each input",
      load: async () => (await import("./commands/map.ts")).defineMap,
    },
    {
      name: "enqueue",
      summary: "enqueue a job by task name",
      load: async () => (await import("./commands/enqueue.ts")).defineEnqueue,
    },
    {
      name: "schedule",
      summary: "run a command or a task on a schedule",
      load: async () => (await import("./commands/schedules/schedule.ts")).defineSchedule,
    },
    {
      name: "hook",
      summary: "run a task or call a webhook when a job fails",
      load: async () => (await import("./commands/hooks/hook.ts")).defineHook,
    },
  ],
  "Serve requests:": [
    {
      name: "serve",
      summary: "run a web server or functions, or deploy a new version",
      load: async () => (await import("./commands/services/serve.ts")).defineServe,
    },
    {
      name: "service",
      summary: "list, get, set, restart, roll back, remove services",
      load: async () => (await import("./commands/services/service.ts")).defineService,
    },
    {
      name: "call",
      summary: "call a function or a service once",
      load: async () => (await import("./commands/services/call.ts")).defineCall,
    },
  ],
  "Inspect and manage:": [
    {
      name: "job",
      summary: "list, get, cancel, retry, recover jobs; group errors",
      load: async () => (await import("./commands/job.ts")).defineJob,
    },
    {
      name: "task",
      summary: "list, get, cancel, retry tasks of a job",
      load: async () => (await import("./commands/task.ts")).defineTaskCommand,
    },
    {
      name: "logs",
      summary: "print a task's output",
      load: async () => (await import("./commands/logs.ts")).defineLogs,
    },
    {
      name: "output",
      summary: "print a job's output, as map does",
      load: async () => (await import("./commands/output.ts")).defineOutput,
    },
    {
      name: "results",
      summary: "print a job's results as lines of JSON",
      load: async () => (await import("./commands/results.ts")).defineResults,
    },
    {
      name: "data",
      summary: "put, get, list, remove files and named values",
      load: async () => (await import("./commands/data.ts")).defineData,
    },
    {
      name: "why",
      summary: "explain why a task is waiting or has failed",
      load: async () => (await import("./commands/why.ts")).defineWhy,
    },
    {
      name: "app",
      summary: "list apps, and show the health of their tasks",
      load: async () => (await import("./commands/app.ts")).defineAppCommand,
    },
    {
      name: "queue",
      summary: "list, get, set, pause, resume queues",
      load: async () => (await import("./commands/queue.ts")).defineQueue,
    },
    {
      name: "ui",
      summary: "open the dashboard in a browser",
      load: async () => (await import("./commands/ui.ts")).defineUi,
    },
    {
      name: "status",
      summary: "show a summary of the cluster",
      load: async () => (await import("./commands/status.ts")).defineStatus,
    },
    {
      name: "watch",
      summary: "show the cluster or a job live",
      load: async () => (await import("./commands/watch.ts")).defineWatch,
    },
    {
      name: "events",
      summary: "show the cluster's events",
      load: async () => (await import("./commands/events.ts")).defineEvents,
    },
    {
      name: "incident",
      summary: "list incidents, or report on one",
      load: async () => (await import("./commands/past/incident.ts")).defineIncident,
    },
    {
      name: "what-if",
      summary: "simulate a past workload with different workers or queues",
      load: async () => (await import("./commands/past/what-if.ts")).defineWhatIf,
    },
    {
      name: "doctor",
      summary: "check for common problems and suggest fixes",
      load: async () => (await import("./commands/doctor.ts")).defineDoctor,
    },
    {
      name: "drill",
      summary: "test that the cluster survives a failure, without affecting other work",
      load: async () => (await import("./commands/past/drill.ts")).defineDrill,
    },
  ],
  "Back up and restore:": [
    {
      name: "backup",
      summary: "back up the entire cluster to a file",
      load: async () => (await import("./commands/backup.ts")).defineBackup,
    },
    {
      name: "restore",
      summary: "create a data directory from a backup",
      load: async () => (await import("./commands/backup.ts")).defineRestore,
    },
    {
      name: "cluster",
      summary: "discard or take over the jobs in a copy of a database",
      load: async () => (await import("./commands/cluster.ts")).defineCluster,
    },
  ],
  "About skein:": [
    {
      name: "version",
      summary: "show the versions of this CLI and the cluster",
      load: async () => (await import("./commands/version.ts")).defineVersion,
    },
    {
      name: "explain",
      summary: "explain an error code",
      load: async () => (await import("./commands/explain.ts")).defineExplain,
    },
    {
      name: "completion",
      summary: "print a completion script for bash, zsh or fish",
      load: async () => (await import("./commands/completion.ts")).defineCompletion,
    },
    {
      name: "help",
      summary: "show help for a command, exit-codes or environment",
      load: async () => (await import("./commands/help.ts")).defineHelp,
    },
  ],
};
