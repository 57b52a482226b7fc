/**
 * Three hosts, each with an etcd member, a master and a worker, built by the lines of docs/reference/etcd.md.
 *
 *      await using network = await Network.make();
 *      const servers = await ThreeServers.start(network);
 *      const victim = await servers.leader();
 *      await victim.loseDisk();
 *      await servers.bringBack(victim);
 *
 * Everything ends with the network.
 */
import { existsSync } from "node:fs";
import type { Client } from "../../src/client/index.ts";
import type { Said } from "../faults/tools.ts";
import type { Host, Network } from "../tools/hosts.ts";
import { bringMemberBack, moveEtcdLeader, startEtcd } from "./etcd-members.ts";
import { eventually, invite } from "./fleet.ts";

export interface ThreeServersOptions {
  /** Workers on each host. The default is 1. */
  readonly workers?: number;
  readonly env?: Readonly<Record<string, string>>;
  /** Is told each line that is typed. The words may include an invitation. */
  readonly onTyped?: (host: Host, words: readonly string[]) => void;
}

type Three = readonly [Host, Host, Host];

export class ThreeServers {
  /** atlas, borealis and cassini. The master of atlas is m1, and all else is named after its host. */
  readonly hosts: Three;
  /** The latest `skein up` or `skein join` of each host. */
  readonly running = new Map<Host, Said>();
  readonly #options: ThreeServersOptions;
  /** The hosts that have joined, as opposed to the one that began. */
  readonly #joined = new Set<Host>();

  private constructor(hosts: Three, options: ThreeServersOptions) {
    this.hosts = hosts;
    this.#options = options;
  }

  static async start(network: Network, options: ThreeServersOptions = {}): Promise<ThreeServers> {
    const servers = await ThreeServers.startFirst(network, options);
    const [first, ...others] = servers.hosts;
    const args = ["--role", "master", "--uses", "2"];
    options.onTyped?.(first, ["invite", ...args]);
    const line = await invite(first, args);
    await Promise.all(others.map((host) => servers.join(host, line)));
    await servers.whole();
    return servers;
  }

  /** Starts etcd on all three hosts, and Skein only on the first. */
  static async startFirst(
    network: Network,
    options: ThreeServersOptions = {},
  ): Promise<ThreeServers> {
    const first = await network.add("atlas");
    const hosts = [first, await network.add("borealis"), await network.add("cassini")] as const;
    const servers = new ThreeServers(hosts, options);
    const words = ["journal", "move", await startEtcd(hosts)];
    options.onTyped?.(first, words);
    await eventually(async () => {
      const { child, stderr } = await first.skein(words);
      // On a busy machine etcd may answer too late. The command then asks to be run again.
      if (child.exitCode !== 0 && child.exitCode !== 7) throw new Error(stderr);
      return child.exitCode === 0;
    });
    await servers.#run(first, ["up", "--listen"], /master.* ready/);
    return servers;
  }

  get urls(): string[] {
    return this.hosts.map(urlOf);
  }

  /** A client on one of the three hosts that knows all masters. */
  client(on: Host): Client {
    return on.client([urlOf(on), ...this.urls]);
  }

  /** The other two hosts. */
  without(host: Host): readonly [Host, Host] {
    const [a, b, c] = this.hosts;
    return [host === a ? b : a, host === c ? b : c];
  }

  /** Waits until a master on one of these hosts leads, and returns its host. */
  leader(among: readonly Host[] = this.hosts): Promise<Host> {
    return eventually(async () => {
      const leads = await Promise.all(among.map(async (host) => statusIfLeading(host)));
      return among[leads.findIndex((status) => status !== undefined)];
    });
  }

  /** Makes the member on this host the leader of etcd. */
  leadEtcdFrom(host: Host): Promise<void> {
    return moveEtcdLeader(host);
  }

  /** Waits until one master leads, two stand by, and the workers of all three hosts are active. */
  async whole(): Promise<void> {
    const workers = 3 * (this.#options.workers ?? 1);
    await eventually(async () =>
      (await Promise.all(this.hosts.map(statusIfLeading))).some(
        (status) => status?.masters.standingBy.length === 2 && status.workers.active >= workers,
      ),
    );
    // `skein up` restarts what dies, which would hide a crash. Node ends its report of one with its version.
    for (const [{ name }, { stderr }] of this.running) {
      if (/Node\.js v\d/.test(stderr)) throw new Error(`a process crashed on ${name}:\n${stderr}`);
    }
  }

  /** Pastes a master's invitation, or goes on with `["join"]`, and waits until the master stands by. */
  join(host: Host, line: readonly string[]): Promise<Said> {
    this.#joined.add(host);
    return this.#run(host, line, /master \S+ is (a standby|the leader)\./);
  }

  /** Boots a host after `powerOff` or `loseDisk`, and types what its operator would. */
  async bringBack(host: Host): Promise<void> {
    const [survivor] = this.without(host);
    await host.boot();
    await bringMemberBack(host, survivor);
    if (!existsSync(host.dataDir)) {
      const name = host === this.hosts[0] ? ["m1"] : [];
      await this.join(host, await invite(survivor, [...name, "--role", "master"]));
    } else if (this.#joined.has(host)) await this.join(host, ["join"]);
    else await this.#run(host, ["up", "--listen"], /master.* ready/);
    await this.whole();
  }

  async #run(host: Host, line: readonly string[], ready: RegExp): Promise<Said> {
    const { workers, env, onTyped } = this.#options;
    const words = workers === undefined ? line : [...line, "--workers", String(workers)];
    onTyped?.(host, words);
    const said = host.start(words, env);
    this.running.set(host, said);
    await eventually(async () => {
      if (said.child.exitCode !== null) throw new Error(`${host.name} gave up:\n${said.stderr}`);
      return ready.test(said.stderr);
    });
    return said;
  }
}

const urlOf = ({ address }: Host): string => `https://${address}:7420`;

async function statusIfLeading(host: Host) {
  try {
    const status = await host.client().status({ strong: true, retryMs: 0 });
    return status.master.leads && status.master.address === urlOf(host) ? status : undefined;
  } catch {
    return undefined; // The host is off, or its master does not lead.
  }
}
