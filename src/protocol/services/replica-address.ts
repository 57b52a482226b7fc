// The addresses at which replicas accept calls on their own machine. A gateway dials the address that a worker reports,
// so masters accept only these forms. A compromised worker then cannot point gateways at a database or at Docker.

/** These ports lie below those that kernels pick for outgoing connections. */
export const replicaPorts = { first: 20_000, count: 6_000 } as const;

/** A worker names at most this many addresses beyond loopback for one replica. */
export const exposedMax = 8;

export const replicaSocketName = "skein-replica.sock";

/** The longest path of a Unix socket on macOS. Linux allows 107 bytes. */
const socketPathBytesMax = 103;

export function portAddress(port: number): string {
  return `127.0.0.1:${port}`;
}

export function isReplicaPort(port: unknown): port is number {
  const { first, count } = replicaPorts;
  return Number.isInteger(port) && Number(port) >= first && Number(port) < first + count;
}

/** Whether this is "127.0.0.1:PORT" with a port for replicas, or the absolute path of a replica's socket. */
export function isReplicaAddress(local: string): boolean {
  if (!local.startsWith("/"))
    return isReplicaPort(Number(/^127\.0\.0\.1:(\d{5})$/.exec(local)?.[1]));
  // The kernel would end the path at a NUL, or cut it at its limit.
  const isPlain = /^[ -~]+$/.test(local) && local.length <= socketPathBytesMax;
  return isPlain && local.endsWith(`/${replicaSocketName}`);
}
