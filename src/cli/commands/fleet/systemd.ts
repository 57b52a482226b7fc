// skein systemd: prints a unit file that runs a master, a worker, both, or a gateway at every boot.

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { Command, InvalidArgumentError } from "commander";
import { readJoinedMaster } from "../../../locations/joined-master.ts";
import { silentLog } from "../../../lib/log.ts";
import { checkPosix } from "../../../sdk/posix-only.ts";
import { readIntact, workerFile } from "../../../sdk/joined.ts";
import { defaultDataDir, type Environment } from "../../../sdk/locate.ts";
import { parseMemoryMiB } from "../../../protocol/units/sizes.ts";
import { checkSharedFlags, type ListenFlags } from "../../daemon/listen-flags.ts";
import { checkWorkerAddress, checkWorkerFlags, type WorkerFlags } from "../../daemon/run-worker.ts";
import { withSkeinCode } from "../../../protocol/errors.ts";
import { gpuNames } from "../../../worker/slots/common/kept-environment.ts";
import type { Cli } from "../../invocation/cli.ts";
import { described, oneOf, showOptions, wholeNumber } from "../../invocation/options.ts";
import {
  lasting,
  lastingPath,
  logoutWarning,
  skeinFile,
  userName,
} from "../../systemd/installation.ts";
import { checkNoSecret, serviceWords } from "../../systemd/service-command.ts";
import { unitText } from "../../systemd/unit-file.ts";
import { withoutSecrets } from "../../../sdk/secret-names.ts";

const services = {
  join: { is: "worker", load: async () => (await import("./join.ts")).defineJoin },
  master: { is: "master", load: async () => (await import("../master.ts")).defineMaster },
  worker: { is: "worker", load: async () => (await import("../worker.ts")).defineWorker },
  gateway: {
    is: "gateway",
    load: async () => (await import("../services/gateway.ts")).defineGateway,
  },
  up: { is: "cluster", load: async () => (await import("../up.ts")).defineUp },
};

type Service = keyof typeof services;
type Flags = WorkerFlags & ListenFlags & { readonly masters?: number };

interface Ceilings {
  readonly memoryMax?: string;
  readonly tasksMax?: number;
}

/** The share of the machine that tasks may use. The rest lets an operator log in. */
const ceilingDefault = "90%";
/** A unit has another working directory, so these paths become absolute. */
const pathNames = ["XDG_CONFIG_HOME", "NODE_EXTRA_CA_CERTS"];
/** Variables that change what the command does, and that hold no secret. */
const copiedNames = [
  ...["SKEIN_PASS_ENV", "SKEIN_HOSTNAME", ...pathNames],
  ...["SKEIN_LISTEN", "SKEIN_ADVERTISE", "SKEIN_DATABASE_MAX", "SKEIN_PROXY_PORT", "SKEIN_GRACE"],
  "SKEIN_MASTER_MEMORY",
  "SKEIN_FEATURE_LEVEL",
  "SKEIN_CLUSTER",
  "SKEIN_DISK",
  ...gpuNames,
];

export function defineSystemd(systemd: Command, cli: Cli): void {
  described(systemd, "Print a systemd unit that runs a command at boot, as the current user.", [
    "skein systemd join | sudo tee /etc/systemd/system/skein-worker.service",
    "skein systemd master --listen",
    "skein systemd gateway --listen --url 10.0.0.5 --token-file gateway.token",
    "skein systemd --memory-max 48GiB join --sandbox --label zone=b",
  ]);
  const names = Object.keys(services);
  const share = `(default with a worker: ${ceilingDefault})`;
  systemd
    .argument("<command>", names.join(", "), oneOf(...names))
    .argument("[options...]", "options to pass to that command")
    .option("--memory-max <size>", `total memory limit for all tasks ${share}`, memoryCeiling)
    .option("--tasks-max <n>", `total limit on processes and threads ${share}`, wholeNumber(64))
    .passThroughOptions();
  showOptions(systemd).action(async (name: Service, words: string[], ceilings: Ceilings) => {
    checkPosix("systemd");
    const command = new Command(name).copyInheritedSettings(systemd).helpCommand(false);
    (await services[name].load())(command, cli);
    const args = serviceWords(command, words);
    const flags = command.opts<Flags>();
    await checkFlags(name, flags, cli);
    const dataDir = resolve(flags.data ?? defaultDataDir(cli.io.env));
    const kind = name === "join" && readJoinedMaster(dataDir) ? "master" : services[name].is;
    const ceiling = hasWorker(name) ? ceilingDefault : undefined;
    const text = unitText({
      description: `Skein ${kind}`,
      user: userName(),
      program: lasting(process.execPath),
      args: [skeinFile(), ...args],
      remembered: name === "join" ? rememberedWords(dataDir, cli.io.env) : [],
      dataDir,
      env: environmentOf(name, cli),
      // Only a gateway gets this capability, because a worker's tasks would inherit it.
      bindsLowPort: name === "gateway" && (flags.port || Infinity) < 1_024,
      memoryMax: ceilings.memoryMax ?? ceiling,
      tasksMax: ceilings.tasksMax?.toString() ?? ceiling,
    });
    cli.print(text);
    for (const warning of warnings(name, flags, dataDir, cli)) cli.say(`warning: ${warning}`);
    const unit = `skein-${kind}`;
    cli.say(`Save this as /etc/systemd/system/${unit}.service, then start it:`);
    cli.raw(`  sudo systemctl daemon-reload && sudo systemctl enable --now ${unit}\n`);
  });
}

function rememberedWords(dataDir: string, env: Environment): readonly string[] {
  const joined = readJoinedMaster(dataDir) ?? readIntact([workerFile(dataDir, env)])[0];
  return joined?.workerWords ?? [];
}

function hasWorker(name: Service): boolean {
  return name !== "master" && name !== "gateway";
}

async function checkFlags(name: Service, flags: Flags, cli: Cli): Promise<void> {
  const files = { certFile: flags.cert, keyFile: flags.key };
  if (name === "gateway") {
    const { planGateway } = await import("../../../gateway/listen.ts");
    return void (await planGateway({ ...flags, ...files }, silentLog));
  }
  if (hasWorker(name)) await checkWorkerFlags(flags, cli);
  if (name === "worker") return checkWorkerAddress(flags);
  checkSharedFlags(flags, flags.masters ?? 1);
  const { planListening } = await import("../../../lib/port/listen-options.ts");
  // A machine that has joined as a master listens even without --listen.
  const listen = flags.listen ?? name === "join";
  await planListening({ ...flags, ...files, listen }, silentLog).catch(withSkeinCode);
}

function memoryCeiling(text: string): string {
  if (/^(?:[1-9]\d?|100)%$/.test(text)) return text;
  const mib = text.endsWith("%") ? 0 : Math.floor(parseMemoryMiB(text, "--memory-max"));
  if (mib >= 256) return `${mib}M`;
  throw new InvalidArgumentError("It must be at least 256MiB, or a percentage from 1% to 100%.");
}

function environmentOf(name: Service, { io }: Cli): Record<string, string> {
  const path = lastingPath(io.env["PATH"] ?? "");
  const env: Record<string, string> = path === "" ? {} : { PATH: path };
  const takesUrl = name === "worker" || name === "gateway";
  for (const variable of takesUrl ? [...copiedNames, "SKEIN_URL"] : copiedNames) {
    const value = io.env[variable];
    // An empty list of GPUs means none, and a missing one means all.
    if (value === undefined || (value === "" && !gpuNames.includes(variable))) continue;
    checkNoSecret(value);
    env[variable] = pathNames.includes(variable) ? resolve(value) : value;
  }
  return env;
}

/** These are not errors, because a script may write the unit before it sets up the rest. */
function* warnings(name: Service, flags: WorkerFlags, dataDir: string, { io }: Cli) {
  const has = (file: string) => existsSync(join(dataDir, file));
  const hasJoined = existsSync(workerFile(dataDir, io.env));
  if (name === "join" && !hasJoined && !readJoinedMaster(dataDir)) {
    yield `This machine has not joined a cluster with the data directory ${dataDir}. Run \`skein join ADDRESS TOKEN\` before you start the unit.`;
  }
  if (name === "worker" && flags.tokenFile === undefined && !has("token") && !hasJoined) {
    yield `${dataDir} has no token yet. Start a master there before you start the unit, or use --token-file.`;
  }
  if (name === "gateway" && flags.tokenFile === undefined && !has("token")) {
    yield "A gateway needs a token from `skein token create NAME --role gateway`. Put it in a file with mode 0600, and use --token-file.";
  }
  const passed = flags.passEnv ?? io.env["SKEIN_PASS_ENV"]?.split(",") ?? [];
  const harmless = new Set([...copiedNames, ...Object.keys(withoutSecrets(io.env))]);
  const ofCluster = Object.keys(io.env).filter((one) => !harmless.has(one));
  const secrets = [...ofCluster, "SKEIN_JOIN", ...passed, ...(flags.prepareEnv ?? [])].filter(
    (one) => io.env[one],
  );
  if (secrets.length > 0) {
    yield `Unit files are world-readable, so this one omits ${secrets.join(", ")}. If needed, add an EnvironmentFile= with mode 0600.`;
  }
  if (hasWorker(name) && process.getuid?.() === 0) {
    yield "Tasks will run as root. To avoid that, run this command as another user.";
  }
  if (hasWorker(name)) yield* logoutWarning(process.getuid?.() ?? 0, userName());
}
