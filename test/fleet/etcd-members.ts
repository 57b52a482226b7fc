/** Runs etcd on hosts as deploy/etcd says: with the script's certificates and the unit's command line. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { findEtcd, howToGetEtcd } from "../tools/find-etcd.ts";
import type { Host } from "../tools/hosts.ts";
import { eventually } from "./fleet.ts";

export const deployEtcd = join(import.meta.dirname, "..", "..", "deploy", "etcd");
const callProgram = join(import.meta.dirname, "etcd-call.ts");
/** Hosts share the file system. This path stands for /etc/skein-etcd, and each host mounts its own there. */
const etcOf = (host: Host) => join(dirname(host.home), "etc");
const madeFor = (host: Host) => join(dirname(host.home), "certificates", host.name);

/** The folder on the host's own disk that it sees as /etc/skein-etcd. */
export const etcdFilesOf = (host: Host): string => join(host.home, "etc-skein-etcd");

/** Starts a member on each host, and returns the journal's URL once they have a leader. */
export async function startEtcd(hosts: readonly [Host, ...Host[]]): Promise<string> {
  const [first] = hosts;
  const members = hosts.map(({ name, address }) => `${name}=${address}`);
  const args = [join(deployEtcd, "make-certificates.sh"), dirname(madeFor(first)), ...members];
  const url = execFileSync("sh", args, { encoding: "utf8", stdio: "pipe" });
  for (const host of hosts) {
    cpSync(madeFor(host), etcdFilesOf(host), { recursive: true });
    startMember(host);
  }
  await etcdLeader(first, hosts);
  return url.trim().replaceAll("/etc/skein-etcd", etcOf(first));
}

/** Does what systemd does at a boot. */
export function startMember(host: Host): void {
  const binary = findEtcd();
  if (binary === undefined) throw new Error(`no etcd to start: ${howToGetEtcd}`);
  mkdirSync(etcOf(host), { recursive: true });
  host.sh(`mount --bind '${etcdFilesOf(host)}' '${etcOf(host)}'`);
  const unit = readFileSync(join(etcdFilesOf(host), "skein-etcd.service"), "utf8");
  const setting = (name: string) =>
    (new RegExp(`^${name}=(.*)$`, "m").exec(unit.replaceAll("\\\n", " "))?.[1] ?? "")
      .replaceAll("/etc/skein-etcd", etcOf(host))
      .replaceAll("/var/lib/skein-etcd", join(host.home, "etcd"));
  const command = `nice -n ${setting("Nice")} ${setting("ExecStart").replace("etcd", binary)}`;
  const always = `while :; do ${command}; sleep 1; done >>"$HOME/etcd.log" 2>&1`;
  host.spawn(["sh", "-c", `. ${setting("EnvironmentFile")}; ${always}`]);
}

/** Starts the member of a host that has booted. One that has lost its disk is replaced, as docs/reference/etcd.md says. */
export async function bringMemberBack(host: Host, survivor: Host): Promise<void> {
  if (!existsSync(etcdFilesOf(host))) {
    await call(survivor, "replace", host.address);
    cpSync(madeFor(host), etcdFilesOf(host), { recursive: true });
    const file = join(etcdFilesOf(host), "member.env");
    writeFileSync(file, readFileSync(file, "utf8").replace("STATE=new", "STATE=existing"));
  }
  startMember(host);
  await call(host, "leader");
}

/** Returns the host of etcd's leader, as the member on `asked` knows it. */
export function etcdLeader(asked: Host, hosts: readonly Host[]): Promise<Host> {
  return eventually(async () => {
    const address = await call(asked, "leader");
    return hosts.find((host) => host.address === address);
  });
}

export async function moveEtcdLeader(to: Host): Promise<void> {
  await call(to, "lead");
}

async function call(on: Host, ...args: readonly string[]): Promise<string> {
  const said = on.startProgram(callProgram, [etcOf(on), ...args]);
  if ((await said.ended(180_000)) === 0) return said.stdout.trim();
  const log = readFileSync(join(on.home, "etcd.log"), "utf8").slice(-3_000);
  throw new Error(`etcd did not do "${args.join(" ")}":\n${said.stderr.slice(-1_000)}\n${log}`);
}
