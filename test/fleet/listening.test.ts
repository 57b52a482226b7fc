import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { cli, until } from "../processes/process-cluster.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { changeAddress, onlyIpv6 } from "../tools/wires.ts";
import { eventually, invite, joinAsWorker, listenOn } from "./fleet.ts";

const leads = (host: Host) => eventually(async () => (await host.client().status()).master.leads);

async function masterOn(host: Host, ...args: string[]) {
  const master = host.start(["master", "--log-format", "text", ...args]);
  await master.says(/leader elected/);
  return master;
}

async function variablesFor(host: Host, role: string) {
  const { stdout } = await host.skein(["token", "create", role, "--role", role]);
  const [, url = "", token = ""] = /SKEIN_URL=(\S+) SKEIN_TOKEN=(\S+)/.exec(stdout) ?? [];
  return { SKEIN_URL: url, SKEIN_TOKEN: token };
}

describe.skipIf(!mayNetwork)("a master that listens (needs root and namespaces)", () => {
  test("redirects plain HTTP, and serves a backup while it closes 2,000 silent connections", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    await masterOn(a, "--host", a.address);
    const [admin, viewer] = [await variablesFor(a, "admin"), await variablesFor(a, "viewer")];
    const crowd = b.startProgram(join(import.meta.dirname, "silent-crowd.ts"), [a.address, "2000"]);
    await crowd.says(/2000 are open/);

    const curl = `curl -si --noproxy '*' -H 'authorization: Bearer ${a.ownToken()}' http://${a.address}:7420`;
    expect(b.sh(`${curl}/v1/jobs`)).toMatch(/ 307 [^]*https:\/\/10.77.0.1:7420\/v1\/jobs/);
    const upgrade = "-H 'host: localhost' -H 'connection: upgrade' -H 'upgrade: websocket'";
    expect(b.sh(`${curl}/v1/session ${upgrade}`)).toMatch(/^HTTP\/1.1 307 /);

    const file = join(b.home, "cluster.backup");
    const refused = await b.skein(["backup", file], viewer);
    expect(refused.stderr).toMatch(/only an admin/);
    expect(refused.child.exitCode).toBe(4);
    expect((await b.skein(["backup", file], admin)).stderr).toMatch(/up to batch/);
    expect((await b.skein(["restore", file, "--data", b.dataDir])).child.exitCode).toBe(0);
    await masterOn(b, "--listen");
    await crowd.says(/all were closed/);
  });

  test("leads after a reboot and a move, and a copy or old backup beside it refuses to start", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    await masterOn(a, "--listen");
    await a.client().setQueue("night", { paused: true });
    await a.powerOff();
    cpSync(a.dataDir, b.dataDir, { recursive: true });
    await a.boot();
    const original = await masterOn(a, "--listen");
    await leads(a);

    const backup = await b.skein(["master", "--listen"]);
    expect(backup.stderr).toMatch(/m1 at https:\/\/10.77.0.1:7420[^]*older\s+backup/);
    expect(backup.child.exitCode).toBe(5);
    rmSync(b.dataDir, { recursive: true });
    original.signal("SIGSTOP");
    cpSync(a.dataDir, b.dataDir, { recursive: true });
    original.signal("SIGCONT");
    const copy = await b.skein(["master", "--listen"]);
    original.child.kill("SIGCONT"); // The launcher, nsenter, stops itself when its child stops.
    expect(copy.stderr).toContain("https://10.77.0.1:7420");
    expect(copy.child.exitCode).toBe(5);

    await a.powerOff();
    rmSync(b.dataDir, { recursive: true });
    renameSync(a.dataDir, b.dataDir);
    await masterOn(b, "--listen");
    await leads(b);
    expect((await b.client().status()).leader?.address).toBe("https://10.77.0.2:7420");
  });

  test("prints the default route's address, takes ports from 7422, and follows a change", async () => {
    await using network = await Network.make();
    const a = await network.add("atlas");
    a.sh(`ip link add docker0 up type veth peer wlan0; ip link set wlan0 up
      ip addr add 172.17.0.1/16 dev docker0; ip addr add 10.88.0.1/24 dev wlan0
      ip route add default dev wlan0`);
    await masterOn(a, "--data", join(a.home, "other"), "--port", "7422");
    const up = await listenOn(a, ["--masters", "2"]);
    await up.says(/Add a machine: {2}skein invite/);
    expect(up.stderr).toMatch(/https:\/\/10.88.0.1:7420[^]*https:\/\/10.88.0.1:7423/);
    expect(up.stderr).not.toContain("skn_");

    a.sh("ip -4 addr flush dev eth0; ip -4 addr flush dev wlan0");
    const run = await a.skein(["run", "--url", "http://127.0.0.1:7423", "--", "echo", "offline"]);
    expect(run.stdout, run.stderr).toBe("offline\n");
    changeAddress(a, "10.77.0.9");
    await eventually(async () => {
      const { items } = await a.client().masters();
      const { leader } = await a.client().status();
      return [leader, ...items].every((one) => one?.address.startsWith("https://10.77.0.9:"));
    });
    expect(await invite(a)).toContain("10.77.0.9");
    expect(up.stderr).not.toMatch(
      /lost connection to a master|master unreachable|does not answer|is not responding|did not respond/,
    );
  });

  test("invites on a terminal, by IPv6, and is missed by its workers the next day", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    for (const host of [a, b]) onlyIpv6(host);
    const command = `${process.execPath} ${cli} up --listen --workers 0`;
    const terminal = a.spawn(["script", "-qfc", command, "/dev/null"], { stdio: "pipe" });
    let screen = "";
    terminal.stdout?.on("data", (text: Buffer) => (screen += text.toString()));
    await until(() => screen.includes("First job"), 120_000);
    const printed =
      /valid for one hour\):\s+curl .* 'https:\/\/\[fd77::1\]:7420\/skein\.tgz' .*\s+skein (join) (fd77::1) (skn_\S+)/;
    expect(screen).toMatch(printed);
    await joinAsWorker(b, printed.exec(screen)?.slice(1) ?? []);

    await a.powerOff();
    await a.boot();
    const up = a.start(["up", "--workers", "0"]);
    await up.says(/borealis has joined and cannot reach this master.*skein up --listen/);
  });

  test("explains an address that its machine lacks, and starts without a network", async () => {
    await using network = await Network.make();
    const a = await network.add("atlas");
    a.sh("ip addr flush dev eth0");
    const wrong = await a.skein(["master", "--listen", a.address]);
    expect(wrong.stderr).toMatch(/not one of this machine's addresses[^]*--advertise/);
    const shared = await a.skein(["up", "--listen", "--masters", "2", "--advertise", "atlas:9000"]);
    expect(shared.stderr).toMatch(/2 masters cannot all be reached at atlas:9000/);
    const master = await masterOn(a, "--listen");
    await master.says(/no network address[^]*master ready {2}https:\/\/atlas:7420/);
    changeAddress(a, a.address);
    await master.says(/address has changed.*skein join 10.77.0.1/);
  });
});
