// What the members of a gang need to reach each other (R3): their hosts, a port and a secret.

import { createHmac } from "node:crypto";
import { workerOf } from "../../core/columns.ts";
import type { Job } from "../../core/state.ts";
import { isLoopback } from "../../lib/tls/dialer.ts";
import type { Round } from "../../protocol/messages.ts";

/** With the ranks added, the ports stay below those that Linux gives to outgoing connections. */
const ports = { first: 21_000, count: 10_000 };

/** Every master derives the same values from the cluster's token, so the journal holds nothing secret. */
export function roundOf(clusterToken: string, job: Job, attempt: number): Round {
  const derive = (what: string) =>
    createHmac("sha256", clusterToken).update(`skein gang ${what} ${job.id} ${attempt}`).digest();
  return {
    secret: derive("secret").toString("hex"),
    hosts: job.gang?.hosts ?? [],
    port: ports.first + (derive("port").readUInt32BE() % ports.count),
    workers: workersOf(job),
  };
}

/** A start order may be resent after some members have ended, and must still list the same workers. */
function workersOf(job: Job): number[] {
  const workers = Array.from({ length: job.tasks.count }, (_, rank) => workerOf(job.tasks, rank));
  for (const { task, worker } of job.gang?.ends ?? []) workers[task] = worker;
  return workers;
}

export interface WorkerAddresses {
  /** The host:port that the worker's session comes from. */
  readonly remote: string;
  /** The URL at which the worker's port has answered. It follows `--advertise`. */
  readonly probed: string | undefined;
  /** The host under which other machines reach this master, if it listens for them. */
  readonly ownHost: string | undefined;
}

/** The host at which other machines reach a worker. An IPv6 address has no brackets. */
export function reachableHost({ remote, probed, ownHost }: WorkerAddresses): string {
  const from = bare(remote.replace(/:\d+$/, ""));
  const host = probed === undefined ? from : bare(new URL(probed).hostname);
  return isLoopback(host) ? bare(ownHost ?? host) : host;
}

function bare(host: string): string {
  return host.replace(/^\[(.*)\]$/, "$1");
}
