// The command tree. It holds only names and summaries. Each command's module is imported on use, to keep
// startup fast. To add a command, write its `define` function in commands/ and list it in `tree`.

import { Command, CommanderError, Help, type Argument } from "commander";
import { Cli, type CliFlags } from "./invocation/cli.ts";
import { describeError, exitCodeOf } from "./text/errors.ts";
import { exitCodes } from "./process/exit-codes.ts";
import type { Io } from "./process/io.ts";
import { checkFlags, checkPaths, refuseRepeats } from "./invocation/flag-rules.ts";
import { described, passOptionsDown, showOptions } from "./invocation/options.ts";

type Define = (command: Command, cli: Cli) => void;

interface Entry {
  readonly name: string;
  readonly summary: string;
  readonly load: () => Promise<Define>;
}

const tree: Readonly<Record<string, readonly Entry[]>> = {
  "Common commands:": [
    {
      name: "up",
      summary: "run a master and workers on this machine, in the foreground",
      load: async () => (await import("./commands/up.ts")).defineUp,
    },
    {
      name: "enqueue",
      summary: "enqueue a job by task name",
      load: async () => (await import("./commands/enqueue.ts")).defineEnqueue,
    },
    {
      name: "job",
      summary: "list, get, cancel, retry, recover jobs; group errors",
      load: async () => (await import("./commands/job.ts")).defineJob,
    },
    {
      name: "why",
      summary: "explain why a task is waiting or has failed",
      load: async () => (await import("./commands/why.ts")).defineWhy,
    },
    {
      name: "logs",
      summary: "print a task's output",
      load: async () => (await import("./commands/logs.ts")).defineLogs,
    },
    {
      name: "status",
      summary: "show a summary of the cluster",
      load: async () => (await import("./commands/status.ts")).defineStatus,
    },
    {
      name: "app",
      summary: "list apps, and show the health of their tasks",
      load: async () => (await import("./commands/app.ts")).defineAppCommand,
    },
    {
      name: "topic",
      summary: "list and remove the subscriptions to topics",
      load: async () => (await import("./commands/topic.ts")).defineTopicCommand,
    },
    {
      name: "limit",
      summary: "list limits on calls, and end their pauses",
      load: async () => (await import("./commands/limit.ts")).defineLimitCommand,
    },
    {
      name: "queue",
      summary: "list, get, set, pause, resume queues",
      load: async () => (await import("./commands/queue.ts")).defineQueue,
    },
    {
      name: "schedule",
      summary: "run a command or a task on a schedule",
      load: async () => (await import("./commands/schedules/schedule.ts")).defineSchedule,
    },
    {
      name: "tenant",
      summary: "erase a tenant's jobs and schedules",
      load: async () => (await import("./commands/tenant.ts")).defineTenant,
    },
    {
      name: "ui",
      summary: "open the dashboard in a browser",
      load: async () => (await import("./commands/ui.ts")).defineUi,
    },
  ],
  "Start a cluster:": [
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
      name: "task",
      summary: "list, get, cancel, retry tasks of a job",
      load: async () => (await import("./commands/task.ts")).defineTaskCommand,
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
      load: async () => (await import("./commands/point-in-time/incident.ts")).defineIncident,
    },
    {
      name: "what-if",
      summary: "simulate a past workload with different workers or queues",
      load: async () => (await import("./commands/point-in-time/what-if.ts")).defineWhatIf,
    },
    {
      name: "doctor",
      summary: "check for common problems and suggest fixes",
      load: async () => (await import("./commands/doctor.ts")).defineDoctor,
    },
    {
      name: "drill",
      summary: "test that the cluster survives a failure, without affecting other work",
      load: async () => (await import("./commands/point-in-time/drill.ts")).defineDrill,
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

/** Runs one command line (without "node" and "skein") and returns the exit code. */
export async function runCli(argv: readonly string[], io: Io): Promise<number> {
  const cli = io.env["SKEIN_PASS_URL"] ? await cliInside(argv, io) : new Cli(io, earlyFlags(argv));
  try {
    const program = await buildProgram(commandNames(argv), cli);
    if (argv.length === 0) {
      program.outputHelp();
      return exitCodes.ok;
    }
    const [noun = "-", verb = "-"] = argv;
    if (!noun.startsWith("-") && !verb.startsWith("-"))
      (await import("./invocation/usage-errors.ts")).checkVerb(noun, verb);
    if (argv.some((word) => /^--database(=|$)/.test(word)))
      (await import("./invocation/database-flag.ts")).prepareForDatabase(program, argv, cli);
    await program.parseAsync(argv, { from: "user" }).catch(async (error: unknown) => {
      if (!(error instanceof CommanderError)) throw error;
      const { brokenToken, calledOf, fromCommander } = await import("./invocation/usage-errors.ts");
      throw brokenToken(error, argv) ?? (await fromCommander(error, calledOf(program, argv)));
    });
    // A failed write to a file is reported on the next turn of the event loop.
    await new Promise((resolve) => setImmediate(resolve));
    io.signal.throwIfAborted();
    return cli.exitCode;
  } catch (error) {
    // If stdout failed, report that instead of the errors it caused.
    const said = io.signal.aborted ? io.signal.reason : error;
    cli.progress("");
    cli.raw(describeError(cli.past?.localError(said) ?? said, cli.err, cli.flags.debug));
    return exitCodeOf(said);
  } finally {
    cli.progress("");
    cli.endColours();
  }
}

/** In a task, no command sees the task token in its environment. Otherwise `skein up` would take it as its token. */
async function cliInside(argv: readonly string[], io: Io): Promise<Cli> {
  const { commandTaskToken, withoutTaskToken } = await import("../sdk/command-task-token.ts");
  const taskToken = commandTaskToken(io.env);
  const command = argv.filter((arg) => !arg.startsWith("-")).join(" ");
  return new Cli(
    { ...io, env: withoutTaskToken(io.env) },
    earlyFlags(argv),
    taskToken && { taskToken, command },
  );
}

/** Flags that shape every message, even one about a wrong command line. */
function earlyFlags(argv: readonly string[]): CliFlags {
  const end = argv.indexOf("--");
  const seen = new Set(end < 0 ? argv : argv.slice(0, end));
  return {
    noColor: seen.has("--no-color"),
    ascii: seen.has("--ascii"),
    debug: seen.has("--debug"),
    behindDashes: end < 0 ? undefined : argv.slice(end + 1),
  };
}

/** Builds the program with every command loaded, for tests that visit them all. */
export function wholeProgram(cli: Cli): Promise<Command> {
  const names = Object.values(tree).flatMap((entries) => entries.map(({ name }) => name));
  return buildProgram(new Set(names), cli);
}

/** Loads only the commands in `wanted`. The others get just a name and a summary. */
async function buildProgram(wanted: ReadonlySet<string>, cli: Cli): Promise<Command> {
  const program = new Command("skein");
  described(program, "A master-worker cluster for TypeScript teams, from a laptop to a fleet.", [
    `skein enqueue order '{"id": 7}'             enqueue a job of your application`,
    "skein why 4f2a                              find out why a job is waiting",
    "skein up                                    start a local cluster",
    "skein run -- echo hi                        run a command",
    "skein map ./square.ts --input 1..1000       run a function on each input",
  ]);
  showOptions(program.option("-V, --version", "same as `skein version`"))
    .enablePositionalOptions()
    .helpCommand(false)
    .configureOutput({
      writeOut: (text) => void cli.print(text),
      writeErr: (text) => void cli.raw(text),
      // runCli prints these like any other error.
      outputError: () => {},
      getOutHelpWidth: () => cli.io.stdout.columns ?? 80,
      getErrHelpWidth: () => cli.io.stderr.columns ?? 80,
      getOutHasColors: () => cli.out.colours,
      getErrHasColors: () => cli.err.colours,
    })
    .configureHelp({
      styleTitle: (title) => cli.out.bold(title),
      formatHelp: (command, helper) => {
        const text = Help.prototype.formatHelp.call(helper, command, helper);
        return command === program ? withOptionsLast(text) : text;
      },
      // Omit "[options]", which every command would show.
      subcommandTerm: (command) =>
        [command.name(), ...command.registeredArguments.map(argumentTerm)].join(" "),
    })
    .addHelpText("after", "\nFor more, see `skein help COMMAND` and `skein help exit-codes`.")
    .hook("preAction", (_, command) => checkPaths(command))
    .hook("preAction", (_, command) => checkFlags(command))
    .exitOverride();
  for (const [heading, entries] of Object.entries(tree)) {
    for (const { name, summary, load } of entries) {
      const command = program.command(name).summary(summary).helpGroup(heading);
      command.helpCommand(false);
      command.hook("preSubcommand", (_, child) => passOptionsDown(command, child));
      if (wanted.has(name)) (await load())(command, cli);
    }
  }
  refuseRepeats(program);
  if (wanted.has("__complete")) {
    const { defineComplete } = await import("./commands/completion.ts");
    const complete = program.command("__complete", { hidden: true }).helpCommand(false);
    defineComplete(complete, cli, (words) => buildProgram(commandNames(words), cli));
  }
  if (wanted.size === 0) {
    program.action(async (options: { readonly version?: boolean }) => {
      if (!options.version) return program.outputHelp();
      const { showVersion } = await import("./commands/version.ts");
      await showVersion(cli, {});
    });
  }
  return program;
}

/** Commander lists options first, which would push the common commands off the first screen. */
function withOptionsLast(help: string): string {
  const rank = (section: string) => Number(/^.*\n +-/.test(section));
  const sections = help.trimEnd().split("\n\n");
  return `${sections.toSorted((a, b) => rank(a) - rank(b)).join("\n\n")}\n`;
}

/** Returns the invoked command and, for `help`, its topic. */
function commandNames(argv: readonly string[]): ReadonlySet<string> {
  const [first, second] = argv.filter((arg) => !arg.startsWith("-"));
  return new Set(
    [first, first === "help" ? second : undefined].filter((name) => name !== undefined),
  );
}

function argumentTerm(argument: Argument): string {
  const name = argument.variadic ? `${argument.name()}...` : argument.name();
  return argument.required ? `<${name}>` : `[${name}]`;
}
