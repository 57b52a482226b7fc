/** The containers of a deployment from one database URL. Each has a new address, which falls silent when it stops. */
import { appendFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { builtProgram } from "../../../bench/lib/built-app.ts";
import { Said } from "../../faults/tools.ts";
import { hasEnded } from "../../processes/tools.ts";
import { root } from "../../suites/projects.ts";
import type { Host } from "../../tools/hosts.ts";
import { postgresPassword } from "../../tools/postgres.ts";
import { eventually } from "../fleet.ts";
import type { Env } from "../manifests.ts";
import { outputOn, type Container, type Platform } from "../platform.ts";
import { publicName, startFront, type Front } from "./front.ts";

export type Instance = Pick<Container, "host" | "process">;

export interface SiteOptions {
  /** Only nginx can reach the masters. Otherwise there is a private network. */
  readonly router: boolean;
  /** Parcels per second and instance. `FlowLoad` sends half as many jobs. */
  readonly rate: number;
  /** Holds the ledger and the logs, and is the only folder to which the application can write. */
  readonly folder: string;
}

const [webPort, mainPort] = [8080, 7420];
const DATABASE_URL = `postgres://shop:${postgresPassword}@database/postgres`;

export class Site {
  /** All processes that have run, including the commands. */
  readonly instances: Instance[] = [];
  readonly ledger: string;
  readonly #platform: Platform;
  readonly #operator: Host;
  readonly #o: SiteOptions;
  readonly #front: Front | undefined;
  readonly #env: Env;
  readonly #program = builtProgram(new URL("./shop.ts", import.meta.url));

  constructor(platform: Platform, operator: Host, options: SiteOptions) {
    this.#platform = platform;
    this.#operator = operator;
    this.#o = options;
    this.ledger = join(options.folder, "ledger");
    if (options.router) {
      const { port } = platform.services;
      platform.network.drop(`iifname != ${port} oifname != ${port} ether type != arp`);
      platform.network.drop(`tcp dport ${mainPort}`);
      this.#front = startFront(platform, join(options.folder, "nginx.log"));
    }
    this.#env = { DATABASE_URL, ...(this.#front && { NODE_EXTRA_CA_CERTS: this.#front.ca }) };
    symlinkSync(join(root, "node_modules/pg"), join(this.#program, "../node_modules/pg"));
  }

  /** Resolves when its readiness probe passes. */
  async startMaster(): Promise<Instance> {
    const host = await this.#platform.addHost("master");
    const flags = this.#front ? ["--public-url", `https://${publicName}`] : [];
    const env = { DATABASE_URL, PORT: String(webPort), TMPDIR: host.home };
    const master = this.#add(host, host.start(["master", "--database", ...flags], env));
    await untilRunning(master, () => this.#isReady(master));
    return master;
  }

  async #isReady({ host }: Instance): Promise<boolean> {
    return (await this.#platform.get(`http://${host.address}:${webPort}/readyz`)) !== undefined;
  }

  /** Has no effect on a private network. */
  async route(...masters: readonly Instance[]): Promise<void> {
    await this.#front?.route(masters.map(({ host }) => `${host.address}:${webPort}`));
  }

  /** The same requests must succeed on a private network, so their failure is due to the firewall. */
  async checkFirewall(from: Instance, to: Instance): Promise<void> {
    const { router } = this.#o;
    const check = async (scheme: string, port: number) => {
      const url = `${scheme}://${to.host.address}:${port}/livez`;
      const curl = ["curl", "-sk", "--noproxy", "*", "-m", router ? "1" : "60", url];
      const isReached = (await outputOn(from.host, curl)) !== undefined;
      if (isReached === router)
        throw new Error(`${from.host.name} ${isReached ? "can" : "cannot"} reach ${url}`);
    };
    await Promise.all([check("http", webPort), check("https", mainPort)]);
  }

  /** Returns before the instance is ready. */
  async startShop(): Promise<Instance> {
    const { folder, rate } = this.#o;
    const host = await this.#platform.addHost("shop");
    host.sh(`mount --bind ${folder} ${folder}
      for path in / /tmp ${host.home}; do mount -o remount,bind,ro "$(stat -c %m $path)"; done
      test ! -w /tmp; test ! -w ${host.home}`);
    // The traits of a job depend on its number's remainders, which a prime varies among short-lived instances.
    const args = [host.number * 100_003, rate].map(String);
    const env = { ...host.env, ...this.#env, TEST_NOTES: this.ledger };
    return this.#add(host, new Said(args, env, "pipe", host.machine.enter, [this.#program]));
  }

  /** Runs a command with `--database` on a host of its own. */
  async command<Result>(line: string): Promise<Result> {
    const words = [...line.split(" "), "--json", "--database"];
    const { process } = this.#add(this.#operator, await this.#operator.skein(words, this.#env));
    if (process.child.exitCode === 0) return JSON.parse(process.stdout) as Result;
    throw new Error(`skein ${line} failed: ${process.stdout} ${process.stderr}`);
  }

  #add(host: Host, process: Said): Instance {
    const log = (text: string) => appendFileSync(join(this.#o.folder, `${host.name}.log`), text);
    process.child.stderr?.on("data", log);
    this.instances.push({ host, process });
    return { host, process };
  }
}

export function ready(shop: Instance): Promise<void> {
  return untilRunning(shop, () => shop.process.stdout.includes("shop ready"));
}

export function serve(shop: Instance): void {
  shop.process.child.stdin?.write("\n");
}

/** Ends the instance's load, and waits for its open calls. Its worker keeps running. */
export function drain(shop: Instance): Promise<void> {
  shop.process.child.stdin?.end();
  return untilRunning(shop, () => shop.process.stdout.includes("shop drained"));
}

export async function stop({ host, process }: Instance): Promise<void> {
  if (hasEnded(process.child)) throw new Error(`${host.name} has exited on its own`);
  process.signal("SIGTERM");
  const code = await process.ended();
  if (code !== 0) throw new Error(`${host.name} exited with ${code} after SIGTERM`);
  await host.loseDisk();
}

export function isConnectedToDatabase({ host }: Instance): boolean {
  return host.sh("ss -Htn state established dport = 5432") !== "";
}

async function untilRunning({ host, process }: Instance, holds: () => boolean | Promise<boolean>) {
  await eventually(async () => {
    if (hasEnded(process.child)) throw new Error(`${host.name} has exited: ${process.stderr}`);
    return holds();
  });
}
