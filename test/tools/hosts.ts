/**
 * Several hosts on one machine, joined by a network that can be cut.
 *
 *      await using network = await Network.make();
 *      const [a, b] = [await network.add("atlas"), await network.add("borealis")];
 *      a.start(["up", "--listen"]);
 *      network.cut(b);
 *
 * Each host is a `Machine` with a home directory that survives its reboots. A veth pair connects it to a bridge
 * in a namespace of its own. No packet can enter or leave this network, so every network uses the same addresses
 * and default ports. The test's own process is outside: it must never dial a host's address, and uses
 * `host.client` instead. Hosts need root, so check `mayNetwork` first.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from "node:child_process";
import type { SpawnOptions } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient, type Client, type Transport } from "../../src/client/index.ts";
import { Said } from "../faults/tools.ts";
import { startRelay } from "./host-transport.ts";
import { Machine, mayBoot, tsx } from "./machine.ts";
import { skipBecause } from "./skips.ts";

type Env = Readonly<Record<string, string>>;

export class Network implements AsyncDisposable {
  /** The machine that holds the bridge `br0`. Host number N is plugged into its port `portN`. */
  readonly hub: Machine;
  readonly hosts: Host[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), "skein-hosts-"));

  private constructor(hub: Machine) {
    this.hub = hub;
  }

  static async make(): Promise<Network> {
    const hub = await Machine.boot({ host: "hub" });
    shellOn(
      hub,
      `ip link add br0 up type bridge mcast_snooping 0
       nft 'add table bridge faults; add chain bridge faults links { type filter hook forward priority 0; }'`,
    );
    return new Network(hub);
  }

  /** Boots a host. The first has the address 10.77.0.1, the second 10.77.0.2, and so on. Hosts may share a home. */
  async add(name: string, home = join(this.#folder, name)): Promise<Host> {
    const host = new Host(this.hub, name, this.hosts.length + 1, home);
    this.hosts.push(host);
    await host.boot();
    return host;
  }

  /** Silently drops the IP packets that a host sends, receives, or both. */
  cut(host: Host, way: "both" | "from" | "to" = "both"): void {
    if (way !== "to") this.drop(`iifname ${host.port} ether type != arp`);
    if (way !== "from") this.drop(`oifname ${host.port} ether type != arp`);
  }

  /** Drops the frames that an nftables expression matches, such as `meta length > 1300`. */
  drop(match: string): void {
    shellOn(this.hub, `nft 'add rule bridge faults links ${match} drop'`);
  }

  /** Undoes every `cut` and `drop`. */
  heal(): void {
    shellOn(this.hub, "nft flush chain bridge faults links");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.powerOff()));
    await this.hub[Symbol.asyncDispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

export class Host {
  readonly name: string;
  readonly number: number;
  readonly home: string;
  /** Skein's default data directory on this host. */
  readonly dataDir: string;
  /** The address of `eth0` after a boot. */
  readonly address: string;
  /** The name of this host's port on the hub. */
  readonly port: string;
  readonly #hub: Machine;
  #machine: Machine | undefined;
  #relay: Promise<Transport> | undefined;

  constructor(hub: Machine, name: string, number: number, home: string) {
    this.#hub = hub;
    this.name = name;
    this.number = number;
    this.home = home;
    this.dataDir = join(home, ".local", "state", "skein");
    this.address = `10.77.0.${number}`;
    this.port = `port${number}`;
  }

  async boot(): Promise<void> {
    mkdirSync(this.home, { recursive: true });
    const machine = await Machine.boot({ host: this.name });
    this.#machine = machine;
    // The hardware address is fixed, because the other hosts remember it across a reboot.
    const mac = `02:00:00:00:00:${this.number.toString(16).padStart(2, "0")}`;
    const ends = `${this.port} netns ${this.#hub.pid} type veth peer eth0 address ${mac} netns ${machine.pid}`;
    execFileSync("ip", ["link", "add", ...ends.split(" ")]);
    shellOn(this.#hub, `ip link set ${this.port} master br0 up`);
    this.sh(`ip addr add ${this.address}/24 dev eth0; ip link set eth0 up
      until ip link show eth0 | grep -q 'state UP'; do sleep 0.02; done`);
  }

  /** Unplugs the host before its processes die, so that the others hear nothing of it. */
  async powerOff(): Promise<void> {
    const machine = this.#machine;
    if (!machine) return;
    [this.#machine, this.#relay] = [undefined, undefined];
    shellOn(this.#hub, `ip link del ${this.port}`);
    await machine[Symbol.asyncDispose]();
  }

  /** Powers off, and deletes the home directory. */
  async loseDisk(): Promise<void> {
    await this.powerOff();
    rmSync(this.home, { recursive: true, force: true });
  }

  get machine(): Machine {
    if (!this.#machine) throw new Error(`${this.name} is powered off`);
    return this.#machine;
  }

  get env(): Env {
    return { HOME: this.home, XDG_STATE_HOME: "", XDG_CONFIG_HOME: "" };
  }

  /** Starts the CLI. */
  start(args: readonly string[], env: Env = {}): Said {
    return this.machine.start(args, { ...this.env, ...env });
  }

  /** Runs the CLI and waits for it to exit. */
  async skein(args: readonly string[], env: Env = {}): Promise<Said> {
    const said = this.start(args, env);
    await said.ended(240_000);
    return said;
  }

  /** Starts a TypeScript program. */
  startProgram(file: string, args: readonly string[] = [], env: Env = {}): Said {
    const script = ["--import", tsx, file];
    return new Said(args, { ...this.env, ...env }, "pipe", this.machine.enter, script);
  }

  /** Starts any other program, such as etcd. It ends when the host is powered off. */
  spawn(argv: readonly string[], options: SpawnOptions = {}): ChildProcess {
    const [program = "", ...words] = [...this.machine.enter, ...argv];
    const env = { ...process.env, ...this.env, ...options.env };
    return spawn(program, words, { stdio: "ignore", ...options, env });
  }

  /** Runs a shell script and returns its output. Throws at the first command that fails. */
  sh(script: string): string {
    return shellOn(this.machine, script);
  }

  /** Returns a client whose requests leave from this host. By default it uses the master that runs there. */
  client(masters = ["http://127.0.0.1:7420"], token = this.ownToken()): Client {
    const transport: Transport = async (request) => {
      this.#relay ??= startRelay(this.machine, this.home, this.dataDir);
      return (await this.#relay)(request);
    };
    // With `aside`, the client notices a silent master as the SDK does.
    Object.assign(transport, { aside: transport });
    return createClient({ masters, token, transport, retryMs: 120_000 });
  }

  /** The cluster's own token, on a master's host. */
  ownToken(): string {
    return readFileSync(join(this.dataDir, "token"), "utf8").trim();
  }
}

export function shellOn(machine: Machine, script: string): string {
  const [program, ...words] = [...machine.enter, "sh", "-ec", script];
  return execFileSync(program, words, { encoding: "utf8", stdio: "pipe", timeout: 60_000 });
}

/** Whether hosts can be made here. */
export const mayNetwork: boolean = (() => {
  const probe = ["--net", "nft", "add table bridge probe"];
  const works = mayBoot && spawnSync("unshare", probe).status === 0;
  return works || skipBecause("hosts need root and nftables: `apt-get install nftables`");
})();
