// Starts the processes of `skein up`, reports on them, and stops them. `skein join` uses it for a master too.

import { writeSync } from "node:fs";
import { rm } from "node:fs/promises";
import { resolve } from "node:path";
import { systemClock } from "../../lib/clock.ts";
import { readJoinedMaster } from "../../locations/joined-master.ts";
import { isPostgresUrl, shownUrl } from "../../locations/journal-url.ts";
import { readJournalUrl } from "../../locations/journal-file.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { defaultDataDir, type Environment } from "../../sdk/locate.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import { appWords, type AppFlags } from "./app-flags.ts";
import { AppConsole, type AppConsoleOptions } from "./app-console.ts";
import { ChildFailed, type Child, type Exit } from "./children.ts";
import { deviceWords, type DeviceFlag } from "./device-flag.ts";
import { featureLevelOf, type LevelFlag } from "./level-flag.ts";
import type { Cli } from "../invocation/cli.ts";
import { listenForShutdown } from "./daemon.ts";
import type { ShutdownRequests } from "./daemon.ts";
import { Quit } from "../text/errors.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { duration, plural, timeSpan } from "../../text/format.ts";
import { spaceWords, type SpaceFlags } from "./space-flags.ts";
import { graceMsOf, withGrace } from "./grace-flag.ts";
import { LaptopCluster } from "./laptop-cluster.ts";
import { checkSharedFlags, listenWords, shutOutText, type ListenFlags } from "./listen-flags.ts";
import { lifetimeWords, type LifetimeFlags } from "./lifetime-flags.ts";
import { limitWords, type LimitFlags } from "./limit-flags.ts";
import { offerWords, type OfferFlags } from "./offer-flags.ts";
import { prepareWords, type PrepareFlags } from "./prepare-flags.ts";
import { proxyPortOf, type ProxyFlag } from "./proxy-flag.ts";
import { checkDefaultFolder } from "./default-folder.ts";
import { journalKeys, sandboxWords, type SandboxFlags } from "./sandbox-flag.ts";
import { storeWords, type StoreFlags } from "./store-flags.ts";
import { failuresMax, Supervisor, type Service } from "./supervisor.ts";
import { takesWords, type TakesFlags } from "./takes-flags.ts";
import { firstJob, joinedText, lossText } from "./up-texts.ts";
import { idOfHost, offer } from "./worker-offer.ts";
import { homePath } from "../text/render.ts";
import { secretFiles } from "../../sdk/secret-names.ts";
import { defaultMasterId, isOnPostgres } from "./master-id.ts";
import { givenJournal, givenJournalFile, withListenVariables } from "./variables.ts";

export interface UpOptions
  extends
    ListenFlags,
    LevelFlag,
    ProxyFlag,
    SandboxFlags,
    LimitFlags,
    SpaceFlags,
    StoreFlags,
    AppFlags,
    DeviceFlag,
    OfferFlags,
    TakesFlags,
    LifetimeFlags,
    PrepareFlags {
  readonly logLevel: string;
  readonly appOutput?: AppConsoleOptions["mode"];
  readonly allowHost?: readonly string[];
  readonly data?: string;
  readonly journal?: string | undefined;
  /** The file that `journal` was read from. */
  readonly journalFile?: string | undefined;
  readonly port: number;
  readonly gatewayPort?: number;
  readonly masters: number;
  readonly workers: number;
  readonly json?: boolean;
  readonly exitWithStdin?: boolean;
  readonly removeData?: boolean;
  readonly lossFd?: number;
  readonly restart: boolean;
  /** More options for each worker, from `skein join`. */
  readonly workerWords?: readonly string[];
}

export function runUp(options: UpOptions, cli: Cli): Promise<void> {
  const { env } = cli.io;
  const journal = givenJournal(options.journal, env);
  checkDefaultFolder({ data: options.data, journal }, env);
  // The workers do not get the variables that name these files.
  const secrets = options.sandbox ? [...secretFiles(env), ...journalKeys(journal)] : [];
  const hide = [...(options.hide ?? []), ...secrets];
  const journalFile = givenJournalFile(options.journal, env);
  return new Up(cli, { ...withListenVariables(options, env), journal, journalFile, hide }).run();
}

/** The URL may hold a password, so it does not go into the masters' arguments. */
function envForMasters(env: Environment, dataDir: string, options: UpOptions): Environment {
  const { journal, journalFile = "" } = options;
  const token = secretVariable(env, "SKEIN_TOKEN") ?? "";
  // Otherwise the token in the environment is a user's, and the masters must use the token in their data directory.
  const isForMasters =
    isOnPostgres(dataDir, journal) || journal || secretVariable(env, "SKEIN_KEY");
  const own = isForMasters && !parseToken(token) ? {} : { SKEIN_TOKEN: "", SKEIN_TOKEN_FILE: "" };
  return {
    ...env,
    ...own,
    SKEIN_JOURNAL: journalFile ? "" : journal,
    SKEIN_JOURNAL_FILE: journalFile,
  };
}

function wordsForMasters(options: UpOptions, { io }: Cli): string[] {
  const hosts = (options.allowHost ?? []).flatMap((name) => ["--allow-host", name]);
  const level = featureLevelOf(options, io.env);
  const cap = level === undefined ? [] : ["--feature-level", String(level)];
  return [...spaceWords(options), ...storeWords(options), ...hosts, ...cap];
}

function wordsForWorkers(options: UpOptions, env?: Cli["io"]["env"]): string[] {
  // A cluster that is confined to one network must not serve its data on the others.
  const listen = typeof options.listen === "string" ? ["--listen", options.listen] : [];
  const grace = options.grace === undefined ? [] : ["--grace", `${graceMsOf(options)}ms`];
  return [
    ...grace,
    ...sandboxWords(options),
    ...limitWords(options),
    ...prepareWords(options),
    ...deviceWords(options, env),
    ...offerWords(options),
    ...takesWords(options),
    ...lifetimeWords(options),
    ...appWords(options),
    ...listen,
  ];
}

class Up {
  readonly #cli: Cli;
  readonly #options: UpOptions;
  readonly #dataDir: string;
  readonly #cluster: LaptopCluster;
  readonly #appConsole: AppConsole | undefined;
  readonly #ending = new AbortController();
  readonly #supervisor: Supervisor;

  constructor(cli: Cli, options: UpOptions) {
    checkSharedFlags(options, options.masters);
    this.#cli = cli;
    this.#options = options;
    this.#dataDir = resolve(options.data ?? defaultDataDir(cli.io.env));
    const joinedId = readJoinedMaster(this.#dataDir)?.id;
    // Two machines may share a host name, but master ids are unique. The first machine's master is m1.
    const host = joinedId === undefined || joinedId === "m1" ? idOfHost() : joinedId;
    const hasApp = options.app !== undefined || options.workerWords?.includes("--app");
    const { appOutput: mode, json } = options;
    const shown = { mode, json, clock: systemClock, client: () => this.#cluster.client };
    this.#appConsole = hasApp ? new AppConsole(cli, shown) : undefined;
    this.#cluster = new LaptopCluster({
      dataDir: this.#dataDir,
      port: options.port,
      proxyPort: proxyPortOf(options, cli.io.env),
      firstId: joinedId ?? defaultMasterId(this.#dataDir, options.journal),
      workerWords: [
        ...(options.workerWords ?? []),
        ...wordsForWorkers(withGrace(options, cli.io.env), cli.io.env),
      ],
      listening: options,
      masterWords: [
        ...wordsForMasters(options, cli),
        ...(options.removeData ? ["--tell-unfinished"] : []),
      ],
      masters: options.masters,
      workers: options.workers,
      host: options.id ?? host,
      // A cluster on any free port, as in a test, must not take the gateway's usual port either.
      gatewayPort: options.gatewayPort ?? (options.port === 0 ? 0 : undefined),
      logLevel: options.logLevel,
      env: envForMasters(cli.io.env, this.#dataDir, options),
      appConsole: this.#appConsole,
      onLine: (child, line) => {
        // During shutdown, warnings about lost connections are noise, but an app's clean-up may also fail.
        const isOfApp = hasApp && child.startsWith("worker");
        if (this.#ending.signal.aborted && !isOfApp && / warn /.test(line)) return;
        cli.say(`${cli.err.dim(`${child} |`)} ${line}`);
      },
    });
    this.#supervisor = this.#createSupervisor();
  }

  async run(): Promise<void> {
    using shutdown = listenForShutdown(this.#cli, this.#options.exitWithStdin ?? false);
    const cluster = this.#cluster;
    try {
      const started = this.#start();
      const first = await Promise.race([started.then(() => "ready" as const), shutdown.asked]);
      // Children that are still starting are stopped with the rest.
      if (first !== "ready") started.catch(() => {});
      const lost = first === "ready" ? await this.#untilOver(shutdown) : undefined;
      await this.#end(shutdown);
      if (lost) throw new Quit(lost.code || exitCodes.failed);
    } catch (error) {
      this.#ending.abort();
      await cluster.endNow();
      // The child has already printed its error.
      if (error instanceof ChildFailed) throw new Quit(error.exit.code || exitCodes.failed);
      throw error;
    } finally {
      await this.#appConsole?.flush();
      if (this.#options.removeData) await this.#removeData();
    }
  }

  /** Reports lost work first, because an exiting parent program waits only until the directory is gone. */
  async #removeData(): Promise<void> {
    const { lossFd } = this.#options;
    const loss = lossText(this.#cluster.masters.filter(({ url }) => url !== ""));
    try {
      if (loss && lossFd !== undefined) writeSync(lossFd, `${loss}\n`);
      else if (loss) this.#cli.say(loss);
    } catch {
      // Nobody reads the program's stderr any more.
    }
    await rm(this.#dataDir, { recursive: true, force: true, maxRetries: 5 });
  }

  async #start(): Promise<void> {
    const cluster = this.#cluster;
    await cluster.mastersReady();
    const shutOut = (await cluster.masters[0]?.child.ready)?.shutOut;
    this.#printMasters((await cluster.leader())?.id);
    const { symbols } = this.#cli.err;
    const journal = this.#options.journal ?? readJournalUrl(this.#dataDir) ?? "";
    if (isPostgresUrl(journal)) {
      this.#note(`${symbols.ok} journal in ${shownUrl(journal)}`);
      await cluster.avoidTakenNames();
    }
    cluster.startWorkers();
    const ready = await cluster.workersReady();
    for (const [i, service] of cluster.workers.entries()) {
      const { id } = service;
      this.#note(`${symbols.ok} worker ${id}   ${offer(ready[i]?.amounts ?? {}, ready[i]?.app)}`);
      this.#watch(service, [
        "Its tasks will restart elsewhere. To restart it:",
        this.#workerCommand(id),
      ]);
    }
    if (shutOut) this.#cli.say(`${symbols.warn} ${shutOutText(shutOut, "up")}`);
    if (this.#options.listen !== undefined && !this.#options.json) await this.#printHowToJoin();
    await this.#printReady(ready[0]?.app?.name);
    void this.#keepGateway();
  }

  async #keepGateway(): Promise<void> {
    const { signal } = this.#ending;
    const service = await this.#cluster.startGateway(signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    if (!service) return;
    const ready = await service.child.ready.catch(() => undefined);
    if (signal.aborted) return;
    const { symbols } = this.#cli.err;
    const again = `skein gateway --data ${this.#dataDir}`;
    if (ready) this.#note(`${symbols.ok} gateway ready  ${ready.address ?? ready.url}`);
    else {
      const what = `${symbols.warn} Without a gateway, services cannot be called.`;
      this.#cli.sayNext(what, ["if its port is taken", "skein up --gateway-port 0"]);
    }
    this.#watch(service, ["Services cannot be called. To restart it:", again]);
  }

  /** An invitation is a secret, so it is printed only to a terminal and never to a log. */
  async #printHowToJoin(): Promise<void> {
    const { data } = this.#options;
    const later = `Add a machine:  skein invite${data === undefined ? "" : ` --data ${this.#dataDir}`}`;
    if (!this.#cli.io.stderr.isTTY) return this.#note(later);
    try {
      const lines = await this.#cluster.inviteWorkers();
      // The commands are not wrapped, so that they can be copied.
      this.#cli.raw(`Add a machine (valid for one hour):\n  ${lines.join("\n  ")}\n`);
    } catch (error) {
      if (!(error instanceof SkeinError)) throw error;
      this.#note(
        `${this.#cli.err.symbols.warn} Could not create an invitation. ${error.message} ${error.hint}`,
      );
      this.#note(later);
    }
  }

  #printMasters(leader: string | undefined): void {
    const { masters } = this.#cluster;
    const { symbols } = this.#cli.err;
    const dataNote = `(data: ${homePath(this.#dataDir, this.#cli.io.env["HOME"])})`;
    const joined = readJoinedMaster(this.#dataDir);
    const room = Math.max(...masters.map(({ url, address = url }) => address.length));
    for (const [i, service] of masters.entries()) {
      const { id, url, address = url } = service;
      const several = masters.length > 1;
      const name = several
        ? `master ${id} ready  ${address.padEnd(room)}`
        : `master ready  ${address}`;
      const role = several ? `   ${id === leader ? "leader" : "standby"}` : "";
      const where = i === 0 ? `   ${dataNote}` : "";
      const text = id === joined?.id ? joinedText(joined, leader, address) : `${name}${role}`;
      this.#note(`${symbols.ok} ${text}${where}`);
      const only = `--data ${this.#dataDir}${several ? ` --id ${id}` : ""}`;
      this.#watch(service, [
        several
          ? "The other masters continue without it. To restart it:"
          : "Workers continue their current tasks. To restart it:",
        [
          `skein master ${only} --port ${new URL(url).port}`,
          ...listenWords(this.#options),
          ...wordsForMasters(this.#options, this.#cli),
        ].join(" "),
      ]);
    }
  }

  async #printReady(app: string | undefined): Promise<void> {
    const cluster = this.#cluster;
    if (!this.#options.json) {
      const first = await firstJob(cluster.client, app);
      return this.#note(`First job:  ${first}     Dashboard:  skein ui     Stop:  Ctrl-C`);
    }
    const masters = cluster.masters.map(({ id, url, address, child }) => ({
      id,
      url,
      address,
      pid: child.pid,
    }));
    const pids = {
      master: masters[0]?.pid,
      workers: cluster.workers.map(({ id, child }) => ({ id, pid: child.pid })),
    };
    const { urls, token } = cluster;
    const ready = { ready: true, url: urls[0], token, data: this.#dataDir, masters, pids };
    this.#cli.jsonLine(ready);
  }

  /** Reports every exit of the process. With --no-restart, also prints how to restart it manually. */
  #watch(service: Service, advice: readonly string[]): void {
    if (this.#options.restart) return this.#supervisor.watch(service);
    const { child } = service;
    void child.exited.then((exit) => {
      if (this.#ending.signal.aborted) return;
      this.#sayEnd(child, exit);
      this.#cli.say(`  ${advice.join("  ")}`);
    });
  }

  #workerCommand(id: string): string {
    const own = ["--data", this.#dataDir, "--id", id, ...wordsForWorkers(this.#options)];
    return `skein worker ${own.map(shellWord).join(" ")}`;
  }

  #createSupervisor(): Supervisor {
    const { symbols } = this.#cli.err;
    return new Supervisor({
      services: () => this.#cluster.services,
      signal: this.#ending.signal,
      onEnd: (child, exit, waitMs) => {
        this.#sayEnd(child, exit);
        if (waitMs !== undefined) this.#cli.say(`  Restarting it in ${duration(waitMs)}.`);
      },
      onLeave: ({ id, child }) =>
        this.#cli.say(
          `The ${child.name} was drained and has left. To restart it:  ${this.#workerCommand(id)}`,
        ),
      onBack: ({ child }) =>
        this.#cli.say(`${symbols.ok} The ${child.name} is running again (pid ${child.pid}).`),
    });
  }

  #sayEnd({ name, pid }: Child, { how }: Exit): void {
    this.#cli.say(`${this.#cli.err.symbols.fail} The ${name} (pid ${pid}) exited: ${how}.`);
  }

  /** Resolves to undefined when asked to stop, or to the last exit when restarts have been given up. */
  #untilOver(shutdown: ShutdownRequests): Promise<Exit | undefined> {
    const over = this.#options.restart ? this.#lost() : this.#allDead();
    return Promise.race([shutdown.asked.then(() => undefined), over]);
  }

  async #lost(): Promise<Exit> {
    const { kind, exit } = await this.#supervisor.lost;
    const often = `${failuresMax} times in a row`;
    this.#cli.say(`Cannot keep a ${kind} running: it exited ${often}. Stopping the cluster.`);
    return exit;
  }

  async #allDead(): Promise<undefined> {
    await Promise.all(this.#cluster.children.map(({ exited }) => exited));
    if (this.#ending.signal.aborted) return;
    this.#cli.say("All cluster processes have exited.");
    throw new Quit(exitCodes.failed);
  }

  async #end(shutdown: ShutdownRequests): Promise<void> {
    this.#ending.abort();
    const cluster = this.#cluster;
    cluster.announceEnd();
    if (this.#options.exitWithStdin) return cluster.endNow();
    let forced = false;
    const force = shutdown.insisted.then(async () => {
      forced = true;
      this.#cli.say("Forced: interrupted tasks will restart when the cluster is up again.");
      await cluster.force();
    });
    await Promise.race([this.#endGently(), force]);
    if (forced) throw new Quit(exitCodes.interrupted);
    await this.#appConsole?.flush();
    this.#note("Stopped. `skein up` resumes where it left off.");
  }

  async #endGently(): Promise<void> {
    const { tasks, calls } = await this.#cluster.running();
    const running = [tasks > 0 ? plural(tasks, "task") : [], calls > 0 ? plural(calls, "call") : []]
      .flat()
      .join(" and ");
    const { symbols } = this.#cli.err;
    const wait = `waiting up to ${timeSpan(this.#cluster.graceMs)}, press Ctrl-C again to force`;
    this.#note(running !== "" ? `\n${running} running: ${wait}` : `\nStopping ${symbols.ellipsis}`);
    await this.#cluster.end();
  }

  /** Prints a status message, unless --json is set. */
  #note(text: string): void {
    if (!this.#options.json) this.#cli.say(text);
  }
}
