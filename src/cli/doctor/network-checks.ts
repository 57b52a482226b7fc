// The checks for a cluster on several machines: pure functions of what network.ts measures.

import type { WhoamiView, WorkerView } from "../../client/index.ts";
import { duration } from "../../text/format.ts";
import { adviceOf, reasonsOf, type Reached } from "./cluster-checks.ts";
import { bad, ok, unknown, warn, type CheckResult } from "./check-result.ts";

/** Why an address does not answer. A `stalled` one accepts a connection and then says nothing. */
export type Cause = "name" | "refused" | "route" | "reset" | "silent" | "stalled";

const lowerMtu =
  "Lower the MTU of this machine's interface or VPN, as in `ip link set eth0 mtu 1280`, " +
  "or enable TCP MSS clamping on the router.";

export function adviceFor(cause: Cause, port: number): string {
  const moved = "If the cluster has moved: `skein join NEW-ADDRESS`.";
  return {
    name: "The name does not resolve here. Check its spelling and the name server, or use the IP address.",
    refused: `The machine is reachable, but nothing is listening on port ${port}. Was the master started with --listen?`,
    route: `Is that machine running, and on a network or VPN that this one can reach? ${moved}`,
    reset:
      "The connection is being dropped, perhaps by a firewall or a forwarded port with no master behind it.",
    silent: `Does a firewall block TCP port ${port}, or is that machine off? ${moved}`,
    stalled: `The port accepts connections but does not respond. The master is overloaded or paused, or large packets are being dropped. ${lowerMtu}`,
  }[cause];
}

/** Counts addresses, not masters, because one master may have several. At least one address has responded. */
export function checkAddresses(
  reached: readonly Reached[],
  advertised: readonly string[],
): CheckResult[] {
  const silent = reached.filter(({ ms }) => ms === undefined);
  const stale = silent.filter(({ address }) => !advertised.includes(address));
  const closed = silent.filter(({ address }) => advertised.includes(address));
  const answers = reached
    .flatMap(({ address, ms }) =>
      ms === undefined ? [] : `${address} responds in ${duration(ms)}`,
    )
    .join(", ");
  const masters =
    stale.length === 0
      ? ok("masters", answers)
      : warn("masters", `only ${answers}`, reasonsOf(stale), adviceOf(stale));
  if (advertised.length === 0) return [masters];
  if (closed.length === 0)
    return [masters, ok("addresses", "all advertised addresses are reachable")];
  const what = `${closed.map(({ address }) => address).join(", ")} is advertised, but cannot be reached from here`;
  const why = `${reasonsOf(closed)}\nInvitations contain this address, and others connect to it when that master is the leader.`;
  const todo = `If the address is wrong or has changed, restart that master with --advertise ADDRESS.\n${adviceOf(closed)}`;
  return [masters, warn("addresses", what, why, todo)];
}

/** Which messages arrived: 1 KB in both directions, 64 KB out to the master, and 64 KB back from it. */
export interface PacketProbe {
  readonly address: string;
  readonly small: boolean;
  readonly out: boolean;
  readonly back: boolean;
}

export function checkPackets(all: readonly PacketProbe[]): CheckResult {
  const check = "large packets";
  if (all.length === 0) return unknown(check, "no master accepted the probe");
  const failed = all.find(({ out, back }) => !out || !back);
  if (!failed) return ok(check, "64 KB gets through in both directions");
  const { address, small, out, back } = failed;
  const way = out ? "from" : back ? "to" : "to and from";
  return bad(
    check,
    `${small ? "1 KB gets through" : "a short request gets through"}, but 64 KB ${way} ${address} does not`,
    "A link along the path, often a VPN, has a smaller MTU and silently drops large packets. " +
      "Workers connect, but inputs, results and logs hang.",
    lowerMtu,
  );
}

export function checkBearer({ name, role, invitation, expires }: WhoamiView): CheckResult {
  if (!invitation) return ok("token", `${name}, ${role}${expires ? `, until ${expires}` : ""}`);
  const why = "An invitation can only be exchanged for a token.";
  return bad("token", "this is an invitation", why, "skein join ADDRESS INVITATION");
}

/** `worker` is undefined if the cluster does not list this machine's worker. */
export function checkOwnWorker(name: string, worker: WorkerView | undefined): CheckResult {
  if (worker?.connected) return ok("this worker", `${name} is connected and ${worker.state}`);
  const why = "This machine can reach the cluster, but its worker has no session.";
  return warn(
    "this worker",
    `${name} is not connected`,
    why,
    "Start it with `skein join`, or read its log.",
  );
}
