// skein up: runs a local cluster in the foreground until Ctrl-C. The next run resumes from the same state.

import { writeSync } from "node:fs";
import { rm } from "node:fs/promises";
import { resolve } from "node:path";
import { Option, type Command } from "commander";
import { systemClock } from "../../lib/clock.ts";
import { readJoinedMaster } from "../../lib/joined-master.ts";
import { isPostgresUrl, readJournalUrl, shownUrl } from "../../lib/journal-file.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { shellWord } from "../../protocol/command-line.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { gatewayPort } from "../../protocol/services/calls.ts";
import { defaultDataDir, secretVariable, type Environment } from "../../sdk/locate.ts";
import { mastersInProject } from "../connection/project.ts";
import { appOptions, appWords, type AppFlags } from "../daemon/app-flags.ts";
import { AppConsole, appOutputModes, type AppConsoleOptions } from "../daemon/app-console.ts";
import { ChildFailed, type Child, type Exit } from "../daemon/children.ts";
import { deviceOption, deviceWords, type DeviceFlag } from "../daemon/device-flag.ts";
import { featureLevelOf, featureLevelOption, type LevelFlag } from "../daemon/level-flag.ts";
import type { Cli } from "../invocation/cli.ts";
import { levelOption, ownedOption, listenForShutdown } from "../daemon/daemon.ts";
import type { ShutdownRequests } from "../daemon/daemon.ts";
import { Quit } from "../text/errors.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { duration, plural, timeSpan } from "../../protocol/text.ts";
import { spaceOptions, spaceWords, type SpaceFlags } from "../daemon/space-flags.ts";
import { graceMsOf, withGrace } from "../daemon/grace-flag.ts";
import { LaptopCluster } from "../daemon/laptop-cluster.ts";
import {
  checkSharedFlags,
  listenOptions,
  listenWords,
  shutOutText,
  type ListenFlags,
} from "../daemon/listen-flags.ts";
import {
  collected,
  described,
  jsonOption,
  oneOf,
  showOptions,
  wholeNumber,
} from "../invocation/options.ts";
import { lifetimeOptions, lifetimeWords, type LifetimeFlags } from "../daemon/lifetime-flags.ts";
import { limitOptions, limitWords, type LimitFlags } from "../daemon/limit-flags.ts";
import { offerOptions, offerWords, type OfferFlags } from "../daemon/offer-flags.ts";
import { prepareOptions, prepareWords, type PrepareFlags } from "../daemon/prepare-flags.ts";
import { proxyOption, proxyPortOf, type ProxyFlag } from "../daemon/proxy-flag.ts";
import {
  journalKeys,
  sandboxOptions,
  sandboxWords,
  type SandboxFlags,
} from "../daemon/sandbox-flag.ts";
import { storeOptions, storeWords, type StoreFlags } from "../daemon/store-flags.ts";
import { failuresMax, Supervisor, type Service } from "../daemon/supervisor.ts";
import { takesOptions, takesWords, type TakesFlags } from "../daemon/takes-flags.ts";
import { firstJob, joinedText, lossText } from "../daemon/up-texts.ts";
import { idOfHost, offer } from "../daemon/worker-offer.ts";
import { homePath } from "../text/render.ts";
import { secretFiles } from "../../sdk/secret-names.ts";
import { defaultMasterId, isOnPostgres } from "../daemon/master-id.ts";
import { givenJournal, givenJournalFile, withListenVariables } from "../daemon/variables.ts";

interface UpOptions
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

export function defineUp(up: Command, cli: Cli): void {
  described(up, "Run a cluster of masters and workers on this machine, in the foreground.", [
    "skein up",
    "skein up --app ./jobs.ts        load an app, and reload it on changes",
    "skein up --listen               let other machines join",
    "skein up --label zone=office    also --cpus and other worker options",
    "skein up --masters 3            survive the loss of any two masters",
    "skein up --journal postgres://user@host/db    store the state in PostgreSQL",
    "skein up --workers 2 --data /tmp/try --port 0",
  ]);
  jsonOption(up, "when ready, print one line of JSON")
    .option("--data <dir>", "data directory (SKEIN_DATA)")
    .option("--journal <url>", "store the cluster's state in PostgreSQL or etcd (SKEIN_JOURNAL)")
    .option(
      "--port <port>",
      "port of the first master; 0 picks a free one",
      wholeNumber(0, 65_535),
      7420,
    )
    .addOption(proxyOption())
    .addOption(featureLevelOption())
    .option(
      "--gateway-port <port>",
      `port for calls to services; 0 picks a free one (default: ${gatewayPort} or the next free one)`,
      wholeNumber(0, 65_535),
    )
    .option(
      "--masters <n>",
      "master processes: one leader, and the rest standbys",
      wholeNumber(1, 7),
      1,
    )
    .option(
      "--workers <n>",
      "worker processes, which split the machine's resources",
      wholeNumber(0, 64),
      1,
    )
    .option(
      "--grace <time>",
      "how long tasks may keep running after Ctrl-C (SKEIN_GRACE, default: 10s)",
    )
    .option(
      "--app-output <mode>",
      "the app's output and errors: labeled, raw or none (default: labeled on a terminal)",
      oneOf(...appOutputModes),
    )
    .option("--allow-host <name>", "a Host header to accept; may be repeated", collected)
    .option("--no-restart", "do not restart processes that die; print the restart command instead")
    // For a parent process that may die before it can clean up.
    .addOption(new Option("--remove-data", "remove the data directory on exit").hideHelp())
    .addOption(
      new Option("--loss-fd <fd>", "where to report what --remove-data discards (default: stderr)")
        .argParser(wholeNumber(3))
        .hideHelp(),
    );
  prepareOptions(limitOptions(sandboxOptions(spaceOptions(listenOptions(appOptions(up))))));
  storeOptions(deviceOption(up));
  lifetimeOptions(takesOptions(offerOptions(up)));
  showOptions(ownedOption(levelOption(up, "warn"))).action((options: UpOptions) =>
    runUp(mastersInProject(options, cli.io.env), cli),
  );
}

export function runUp(options: UpOptions, cli: Cli): Promise<void> {
  const { env } = cli.io;
  const journal = givenJournal(options.journal, env);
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
  // Otherwise the token is a person's, and the masters need the one in their directory.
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
  const hold = level === undefined ? [] : ["--feature-level", String(level)];
  return [...spaceWords(options), ...storeWords(options), ...hosts, ...hold];
}

function wordsForWorkers(options: UpOptions): string[] {
  // A cluster that is confined to one network must not serve its data on the others.
  const listen = typeof options.listen === "string" ? ["--listen", options.listen] : [];
  const grace = options.grace === undefined ? [] : ["--grace", `${graceMsOf(options)}ms`];
  return [
    ...grace,
    ...sandboxWords(options),
    ...limitWords(options),
    ...prepareWords(options),
    ...deviceWords(options),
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
    // Two machines may have one host name, but their masters cannot. The first machine's master is m1.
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
        ...wordsForWorkers(withGrace(options, cli.io.env)),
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

  /** The loss is told first, because a program that is exiting waits only until the directory is gone. */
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
    this.#tellMasters((await cluster.leader())?.id);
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
        [
          `skein worker --data ${this.#dataDir} --id ${id}`,
          ...wordsForWorkers(this.#options).map(shellWord),
        ].join(" "),
      ]);
    }
    if (shutOut) this.#cli.say(`${symbols.warn} ${shutOutText(shutOut, "up")}`);
    if (this.#options.listen !== undefined && !this.#options.json) await this.#tellHowToJoin();
    await this.#tellReady(ready[0]?.app?.name);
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
  async #tellHowToJoin(): Promise<void> {
    const { data } = this.#options;
    const later = `Add a machine:  skein invite${data === undefined ? "" : ` --data ${this.#dataDir}`}`;
    if (!this.#cli.io.stderr.isTTY) return this.#note(later);
    try {
      const lines = await this.#cluster.inviteWorkers();
      // The lines are not wrapped, so that they can be copied.
      this.#cli.raw(`Add a machine (valid for one hour):\n  ${lines.join("\n  ")}\n`);
    } catch (error) {
      if (!(error instanceof SkeinError)) throw error;
      this.#note(
        `${this.#cli.err.symbols.warn} Could not create an invitation. ${error.message} ${error.hint}`,
      );
      this.#note(later);
    }
  }

  #tellMasters(leader: string | undefined): void {
    const { masters } = this.#cluster;
    const { symbols } = this.#cli.err;
    const place = `(data: ${homePath(this.#dataDir, this.#cli.io.env["HOME"])})`;
    const joined = readJoinedMaster(this.#dataDir);
    const room = Math.max(...masters.map(({ url, address = url }) => address.length));
    for (const [i, service] of masters.entries()) {
      const { id, url, address = url } = service;
      const several = masters.length > 1;
      const name = several
        ? `master ${id} ready  ${address.padEnd(room)}`
        : `master ready  ${address}`;
      const role = several ? `   ${id === leader ? "leader" : "standby"}` : "";
      const where = i === 0 ? `   ${place}` : "";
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

  async #tellReady(app: string | undefined): Promise<void> {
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

  #createSupervisor(): Supervisor {
    const { symbols } = this.#cli.err;
    return new Supervisor({
      services: () => this.#cluster.services,
      signal: this.#ending.signal,
      onEnd: (child, exit, waitMs) => {
        this.#sayEnd(child, exit);
        if (waitMs !== undefined) this.#cli.say(`  Restarting it in ${duration(waitMs)}.`);
      },
      onLeave: ({ name }) => this.#cli.say(`The ${name} was drained and has left.`),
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
