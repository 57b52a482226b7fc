/**
 * `npm run bench -- fleet [--quick] [--only join,tls,payloads,worker,token,leader]`
 *
 * Measures a cluster on several hosts, which are network namespaces joined by veth pairs. It needs root. The hosts
 * share this machine's cores, disk and clock, and their link has no delay.
 */
import { mayNetwork } from "../../test/tools/hosts.ts";
import { runSuite } from "../suite.ts";
import { leaderSilent, payloadCopies, tokenEnded } from "./three-hosts.ts";
import { joining, tlsAgainstPlain, workerKilled } from "./two-hosts.ts";

export function runFleet(args: readonly string[]): Promise<void> {
  if (!mayNetwork) throw new Error("This benchmark needs Linux, root, iproute2 and nftables.");
  return runSuite("fleet", args, (quick) => ({
    join: () => joining(5),
    tls: () => tlsAgainstPlain(quick ? 3 : 15),
    payloads: () => payloadCopies(5),
    worker: () => workerKilled(quick ? 5 : 100),
    token: () => tokenEnded(5),
    leader: () => leaderSilent(quick ? 4 : 50),
  }));
}
