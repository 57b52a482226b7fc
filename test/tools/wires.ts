/**
 * Changes how a host of hosts.ts is connected: through a NAT router, by IPv6 alone, under another address, or by
 * a slow wire. Each change lasts until the host is powered off.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { mayNetwork, shellOn, type Host, type Network } from "./hosts.ts";
import { skipBecause } from "./skips.ts";

export interface Nat {
  /** The other hosts see this host's address. */
  readonly router: Host;
  /** The private address of the host behind the router. */
  readonly address: string;
  /** Puts the host behind the router again, after a boot. */
  plug(): void;
  /** Silently drops all further packets of the connections that are open now, as a router does with idle ones. */
  forget(): void;
  /** Forwards a TCP port of the router to the host. */
  forward(outer: number, inner: number): void;
}

/** Adds a router to the network and moves the host behind it. Nothing can then connect to the host. */
export async function behindNat(network: Network, host: Host): Promise<Nat> {
  const { hub } = network;
  const router = await network.add(`${host.name}-router`);
  const [lan, subnet] = [`lan${host.number}`, `192.168.${host.number}`];
  const address = `${subnet}.2`;
  const ends = `${lan}up netns ${hub.pid} type veth peer eth1 netns ${router.machine.pid}`;
  execFileSync("ip", ["link", "add", ...ends.split(" ")]);
  shellOn(hub, `ip link add ${lan} up type bridge; ip link set ${lan}up master ${lan} up`);
  router.sh(`ip addr add ${subnet}.1/24 dev eth1; ip link set eth1 up
    echo 1 > /proc/sys/net/ipv4/ip_forward
    nft 'add table ip router
      add chain ip router inward { type nat hook prerouting priority -100; }
      add chain ip router outward { type nat hook postrouting priority 100; }
      add chain ip router through { type filter hook forward priority 0; }
      add rule ip router outward oifname eth0 masquerade'
    until ip link show eth1 | grep -q 'state UP'; do sleep 0.02; done`);
  const plug = () => {
    shellOn(hub, `ip link set ${host.port} master ${lan}`);
    changeAddress(host, address);
    host.sh(`ip route add default via ${subnet}.1`);
  };
  plug();
  const rule = (text: string) => void router.sh(`nft 'add rule ip router ${text}'`);
  return {
    router,
    address,
    plug,
    forget() {
      const open = host.sh(`ss -Htn state established src ${address}`);
      const ports = [...open.matchAll(/^\d+\s+\d+\s+\S+:(\d+)/gm)].map(([, port]) => port).join();
      for (const end of ["sport", "dport"]) rule(`through tcp ${end} { ${ports} } drop`);
    },
    forward: (outer, inner) =>
      rule(`inward iifname eth0 tcp dport ${outer} dnat to ${address}:${inner}`),
  };
}

/** Replaces the host's IPv4 address. Its open connections hear nothing of it. */
export function changeAddress(host: Host, address: string): void {
  host.sh(`ip -4 addr flush dev eth0; ip addr add ${address}/24 dev eth0`);
}

/** Replaces the host's IPv4 address by an IPv6 address, and returns that. */
export function onlyIpv6(host: Host): string {
  const address = `fd77::${host.number}`;
  host.sh(`ip -4 addr flush dev eth0; ip addr add ${address}/64 dev eth0 nodad`);
  return address;
}

/** Limits the bytes that the host's link carries in each direction, headers included. */
export function limitWire({ hub }: Network, host: Host, bytesPerSecond: number): void {
  const bucket = `root tbf rate ${bytesPerSecond}bps burst 128k latency 50ms`;
  host.sh(`tc qdisc add dev eth0 ${bucket}`);
  shellOn(hub, `tc qdisc add dev ${host.port} ${bucket}`);
}

/**
 * Delays each packet to and from the host, so a round trip takes twice `oneWayMs` longer. Not every kernel has
 * netem, so the packets pass through VDE's wirefilter. Check `mayDelay` first.
 */
export function delayWire({ hub }: Network, host: Host, oneWayMs: number): void {
  const [bridge, near, far] = ["wire", "near", "far"].map((name) => name + host.number);
  const sockets = join(host.home, ".wire");
  const quietly = `< /dev/null >> ${sockets}.log 2>&1`;
  shellOn(
    hub,
    `ip link add ${bridge} up type bridge mcast_snooping 0
     ip tuntap add ${near} mode tap; ip link set ${near} master ${bridge} up
     ip tuntap add ${far} mode tap; ip link set ${far} master br0 up
     vde_switch --daemon --hub --tap ${near} --sock ${sockets} ${quietly}
     until [ -S ${sockets}/ctl ]; do sleep 0.02; done
     setsid -f sh -c 'sleep infinity | wirefilter -v ${sockets}:tap://${far} -d ${oneWayMs}' ${quietly}
     for tap in ${near} ${far}; do
       until bridge link show dev $tap | grep -q forwarding; do sleep 0.02; done
     done
     ip link set ${host.port} master ${bridge}`,
  );
}

/** Whether wires can be delayed here. */
export function mayDelay(): boolean {
  const probe = "command -v vde_switch && command -v wirefilter && test -c /dev/net/tun";
  const works = mayNetwork && spawnSync("sh", ["-c", probe]).status === 0;
  return works || skipBecause("delays need VDE: `apt-get install vde-switch vde-wirefilter`");
}
