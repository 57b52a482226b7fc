// skein join [ADDRESS] [TOKEN]: joins a cluster, or rejoins the one that this machine has joined.

import { dirname } from "node:path";
import { InvalidArgumentError, type Command } from "commander";
import { readJoinedMaster, type JoinedMaster } from "../../../locations/joined-master.ts";
import { shellWord } from "../../../text/shell/command-line.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { shortAddress, urlOfAddress } from "../../../client/address.ts";
import {
  clusterName,
  rememberMasters,
  urlsOf,
  writeJoined,
  type Joined,
} from "../../../sdk/joined.ts";
import { defaultDataDir, hostOf } from "../../../sdk/locate.ts";
import { findCluster } from "../../connection/connection.ts";
import { hashOfToken } from "../../connection/invitation.ts";
import { logsAsText, makeLog } from "../../daemon/daemon.ts";
import {
  checkWorkerFlags,
  runWorker,
  workerOptions,
  type WorkerFlags,
} from "../../daemon/run-worker.ts";
import type { Cli } from "../../invocation/cli.ts";
import { described, jsonOption, showOptions } from "../../invocation/options.ts";
import { hideInvitation, parseJoinCommand } from "../../joining/join-command.ts";
import { chooseWorkerFile } from "../../joining/own-worker.ts";
import { givenFlags } from "../../invocation/flag-rules.ts";
import { refuseForPerson, renamed, workerRuns } from "../../joining/join-target.ts";
import { canJoinBeside, clientAt, redeem } from "../../joining/redeem.ts";
import { joinedBy, moveTo, resume } from "../../joining/resume.ts";
import { rememberedFlags } from "../../joining/worker-args.ts";
import { exitCodes } from "../../process/exit-codes.ts";
import { usageError } from "../../text/errors.ts";
import { masterOptions, refuseMasterOptions, runJoinedMaster, storeMaster } from "./join-master.ts";

export interface JoinOptions extends WorkerFlags {
  readonly as?: string;
}

export function defineJoin(join: Command, cli: Cli): void {
  described(
    join,
    "Join a cluster with an invitation from `skein invite`.\n" +
      "The invitation determines whether this machine becomes a worker, a master, or a\nuser's client.",
    [
      "skein join 10.0.0.5 TOKEN --cpus 4",
      'SKEIN_JOIN="10.0.0.5 TOKEN" skein join   hide the token from other users',
      "skein join                               rejoin with the saved options",
      "skein join 10.0.0.9                      rejoin at the cluster's new address",
    ],
  );
  jsonOption(join, "when ready, print one line of JSON")
    .argument("[address]", "a master's address")
    .argument("[token]", "an invitation, or a token from `skein token create`")
    // A token that a line break has split gets a better message than "too many arguments".
    .allowExcessArguments()
    .option(
      "--as <name>",
      "for a user: local name of the cluster, for --url (default: its address)",
      alias,
    )
    .option("--data <dir>", "data directory of the worker or master (SKEIN_DATA)");
  masterOptions(showOptions(workerOptions(join))).action(() => runJoin(join, cli));
}

const flagsOfPerson = ["--json", "--as", "--data", "--no-color", "--ascii", "--debug"];

function machineFlagOf(join: Command): string | undefined {
  return givenFlags(join).find((flag) => !flagsOfPerson.includes(flag));
}

function alias(text: string): string {
  if (/^(?!skn_)\w[\w.-]{0,38}$/.test(text)) return text;
  throw new InvalidArgumentError("Use a short name of letters, digits, _, . and -.");
}

async function runJoin(command: Command, cli: Cli): Promise<void> {
  const options = command.opts<JoinOptions>();
  const { env } = cli.io;
  const line = parseJoinCommand(command.args.join(" ") || (env["SKEIN_JOIN"] ?? ""));
  // An option with several values, such as --label, takes the words that follow it.
  if (/skn_[\w-]{16}/.test(JSON.stringify(options))) {
    throw usageError(
      "A token was passed as an option's value.",
      "Put the options after the address and the token.",
    );
  }
  hideInvitation();
  const dataDir = options.data ?? defaultDataDir(env);
  const chosenFile = await chooseWorkerFile({
    dataDir,
    env,
    id: options.id,
    canJoinBeside: async (first) => line.kind === "new" && canJoinBeside(first, line, cli),
  });
  const target = { dataDir, env, as: options.as, machineFlag: machineFlagOf(command), chosenFile };
  const serve = (joined: JoinedMaster, url?: string) =>
    runJoinedMaster({ dataDir, joined, url, command }, cli);
  const master = readJoinedMaster(dataDir);
  if (master && line.kind === "again")
    return serve(master, line.address && urlOfAddress(line.address));
  if (line.kind === "again") return proceed(await resume(line.address, target, cli), command, cli);
  if (master?.invitation === hashOfToken(line.token)) return serve(master, line.url);
  const offer = { ...target, ...line, id: options.id };
  const before = joinedBy(offer);
  if (before) return proceed(await repeated(before, line.url, cli), command, cli);
  // A wrong option must not use up the invitation.
  await checkWorkerFlags(options, cli);
  const redeemed = await redeem(offer, cli);
  if (redeemed.kind === "master") {
    const stored = await storeMaster(redeemed.answer, offer);
    redeemed.stored();
    return serve(stored);
  }
  const { joined } = redeemed;
  await (joined.role === "worker" ? work(joined, command, cli) : welcome(joined, options, cli));
}

/** An old join command, as in a unit file, must still work after the cluster has moved to another address. */
function repeated(before: Joined, url: string, cli: Cli): Promise<Joined[]> {
  return moveTo(url, [before], cli).catch((error: unknown) => {
    if (!(error instanceof SkeinError) || error.kind.exit !== exitCodes.unreachable) throw error;
    cli.say(
      `${cli.err.symbols.warn} ${error.message} The address remains ${shortAddress(before.url)}.`,
    );
    return [before];
  });
}

async function proceed(all: readonly Joined[], command: Command, cli: Cli): Promise<void> {
  const options = command.opts<JoinOptions>();
  const worker = all.find(({ role }) => role === "worker");
  if (worker && (options.id ?? worker.name) !== worker.name) {
    throw usageError(
      `This machine has joined as ${worker.name}, and its token is valid only for that id.`,
      `Get a new invitation from \`skein invite\`, and join with --id ${options.id}.`,
    );
  }
  if (worker) return work(worker, command, cli);
  refuseForPerson(machineFlagOf(command));
  for (const person of all) {
    await (await clientAt(urlsOf(person), person.token, cli)).whoami();
    await welcome(
      all.length === 1 ? renamed(person, options.as, cli.io.env) : person,
      options,
      cli,
    );
  }
}

async function work(stored: Joined, command: Command, cli: Cli): Promise<void> {
  const options = command.opts<JoinOptions>();
  refuseMasterOptions(command);
  const notify = (text: string) =>
    logsAsText(options, cli) ? cli.say(text) : makeLog(options, cli).info(text);
  const joined = { ...stored, host: hostOf(cli.io.env) };
  if (stored.host !== joined.host && !(await workerRuns(dirname(joined.file), joined.name))) {
    if (stored.host)
      notify(`Continuing as worker ${joined.name}, which last ran on ${stored.host}.`);
    writeJoined(joined);
  }
  const flags = await rememberedFlags(joined, command, cli, notify);
  return runWorker({ ...flags, id: joined.name }, cli, {
    masters: urlsOf(joined),
    token: joined.token,
    onMasters: (urls) => rememberMasters(joined, urls),
    onConnected: ({ id, url, offer }) => {
      const text = `worker ${id} joined ${shortAddress(url)}`;
      if (!logsAsText(options, cli)) return notify(text);
      const again = `skein join${options.data === undefined ? "" : ` --data ${shellWord(options.data)}`}`;
      cli.sayNext(`${cli.err.symbols.ok} ${text}   ${offer}`, ["End", "Ctrl-C"], ["Again", again]);
    },
  });
}

const rights: Readonly<Record<string, string>> = {
  viewer: "watch",
  submitter: "submit",
  operator: "operate the cluster",
  admin: "manage the cluster",
};

async function welcome(joined: Joined, { json }: JoinOptions, cli: Cli): Promise<void> {
  const { name, role, file, url } = joined;
  if (json) return cli.jsonLine({ ready: true, name, role, cluster: clusterName(file), url, file });
  const cluster = shellWord(clusterName(file));
  // The suggested commands must name the cluster if they would otherwise find another one, or several.
  const usual = await findCluster({}, cli.io.env).catch(() => undefined);
  const flag = usual?.token === joined.token ? "" : ` --url ${cluster}`;
  cli.sayNext(
    `${cli.err.symbols.ok} ${name} can now ${rights[role] ?? "work"} from this machine.`,
    ["status", `skein status${flag}`],
    ["dashboard", `skein ui${flag}`],
    ["program", `SKEIN_URL=${cluster} npx tsx main.ts`],
  );
}
