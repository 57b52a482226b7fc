/**
 * A head node and two compute nodes that share one home directory, with Debian's sshd and Slurm.
 *
 * `.ci/run install` unpacks those packages, because installing them would start their services. Each host mounts them
 * over its own /usr, and a temporary configuration with new keys over its own /etc. The machine's files stay unchanged.
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { cli } from "../processes/process-cluster.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { skipBecause } from "../tools/skips.ts";
import { eventually } from "./fleet.ts";

const packages = fileURLToPath(new URL("../../.cache/lab", import.meta.url));
export const nodeNames = ["node1", "node2"];

export const mayRunLab: boolean =
  mayNetwork && (existsSync(packages) || skipBecause("sshd and Slurm need `.ci/run install`"));

const slurmConf = `ClusterName=lab
SlurmctldHost=head
SlurmUser=root
AuthType=auth/munge
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
MpiDefault=none
MailProg=/bin/true
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
SchedulerParameters=batch_sched_delay=0,sched_interval=1
SlurmdParameters=config_overrides
StateSaveLocation=/run/slurmctld
SlurmdSpoolDir=/run/slurmd
NodeName=${nodeNames.join()} CPUs=8 RealMemory=16384
PartitionName=all Nodes=ALL Default=YES State=UP
`;

export class Lab implements AsyncDisposable {
  readonly #folder = mkdtempSync(join(tmpdir(), "skein-lab-"));
  readonly home = join(this.#folder, "home");
  readonly #network: Network;

  private constructor(network: Network) {
    this.#network = network;
  }

  static async make(): Promise<Lab> {
    const lab = new Lab(await Network.make());
    try {
      for (const name of ["head", ...nodeNames]) await lab.#network.add(name, lab.home);
      lab.#configure();
      for (const host of lab.#network.hosts) lab.#mount(host);
      return lab;
    } catch (error) {
      await lab[Symbol.asyncDispose]();
      throw error;
    }
  }

  get head(): Host {
    const [head] = this.#network.hosts;
    if (!head) throw new Error("the lab has no hosts");
    return head;
  }

  get nodes(): Host[] {
    return this.#network.hosts.slice(1);
  }

  /** Runs a script in the home directory of the head node, with the few variables of a fresh login. */
  sh(script: string): string {
    const path = "/usr/local/bin:/usr/bin:/bin";
    const variables = [`HOME=${this.home}`, `PATH=${path}`, `TMPDIR=${this.#folder}`];
    const command = ["env", "-i", ...variables, "sh", "-ec", `cd; ${script}`];
    const [program = "", ...words] = [...this.head.machine.enter, ...command];
    return execFileSync(program, words, { encoding: "utf8", stdio: "pipe", timeout: 120_000 });
  }

  startSshd(): void {
    for (const node of this.nodes) node.sh("/usr/sbin/sshd");
  }

  async startSlurm(): Promise<void> {
    const log = (host: Host) => `-L ${this.home}/slurm-${host.name}.log`;
    const munged = "munged --force --log-file /run/munge/log --seed-file /run/munge/seed";
    for (const host of this.#network.hosts) host.sh(munged);
    this.head.sh(`slurmctld ${log(this.head)}`);
    for (const node of this.nodes) node.sh(`slurmd ${log(node)}`);
    await eventually(async () => this.sh("sinfo -h -o '%t %D'") === "idle 2\n", 60_000);
  }

  #configure(): void {
    const write = (path: string, content: string | Uint8Array, mode = 0o600) => {
      mkdirSync(dirname(join(this.#folder, path)), { recursive: true });
      writeFileSync(join(this.#folder, path), content, { mode });
    };
    const newKey = (path: string) => {
      const file = join(this.#folder, path);
      execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", file]);
      return readFileSync(`${file}.pub`, "utf8");
    };
    const hosts = this.#network.hosts.map(({ address, name }) => `${address} ${name}\n`);
    write("etc/hosts", `127.0.0.1 localhost\n${hosts.join("")}`);
    const users = [`root:*:0:0::${this.home}:/bin/sh`, "sshd:*:99:99::/run/sshd:/bin/false"];
    write("etc/passwd", `${users.join("\n")}\nnobody:*:65534:65534::/:/bin/false\n`);
    write("etc/shadow", "root:*:::::::\n");
    write("etc/munge/munge.key", randomBytes(128));
    write("etc/slurm/slurm.conf", slurmConf);
    write("etc/slurm/cgroup.conf", "CgroupPlugin=cgroup/v1\n");
    write("etc/ssh/sshd_config", "HostKey /etc/ssh/lab_key\nStrictModes no\n");
    write("home/.ssh/known_hosts", `${nodeNames.join()} ${newKey("etc/ssh/lab_key")}`);
    write("home/.ssh/authorized_keys", newKey("home/.ssh/id_ed25519"));
    write("usr/local/bin/skein", `#!/bin/sh\nexec "${process.execPath}" "${cli}" "$@"\n`, 0o755);
    // The packages' install scripts would create these links.
    mkdirSync(join(this.#folder, "usr/sbin"));
    for (const name of ["slurmctld", "slurmd", "slurmstepd"])
      symlinkSync(`${name}-wlm`, join(this.#folder, "usr/sbin", name));
  }

  #mount(host: Host): void {
    host.sh(`mount -t overlay -o lowerdir=${this.#folder}/usr:${packages}/usr:/usr lab /usr
      mount -t overlay -o lowerdir=${this.#folder}/etc:/etc lab /etc
      mount -t tmpfs -o mode=755 lab /run
      mount -t tmpfs lab /sys/fs/cgroup
      mkdir /run/sshd /run/munge /run/slurmctld /run/slurmd`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#network[Symbol.asyncDispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
