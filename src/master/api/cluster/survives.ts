// Describes which failures the cluster can survive, given its journal engine, its live masters and the
// copies of its blobs.

import { awaitsRepair } from "../../../protocol/masters/archive-gaps.ts";
import { plural } from "../../../text/format.ts";
import { freshLeader } from "../../masters/leading/known-leader.ts";
import { standbysOf } from "../../masters/peers/addresses.ts";
import type { Master } from "../../wiring/parts.ts";
import { storeView, bucketText, databaseText } from "./store-status.ts";

/** A cluster on several machines can look redundant, so this warning is shown if the cluster has a TLS key. */
const oneDisk =
  "If the master's disk fails, the cluster is lost: run `skein backup` on another machine, or move the journal to etcd or PostgreSQL.";

export function survives(master: Master): string {
  const { journal, loop, leadership } = master;
  if (journal.engine === "memory") return "Nothing survives a restart: the journal is in memory.";
  if (!loop.leads) {
    const leader = freshLeader(master);
    if (!leader) return "There is no known leader, so fault tolerance is unknown.";
    return `This master is a standby. Ask the leader, ${leader.id}, about fault tolerance.`;
  }
  const live = 1 + spares(master).length;
  const store = storeView(master);
  if (store && journal.engine === "postgres") {
    const apart = spares(master).filter(({ isUnreachable }) => isUnreachable);
    const notes = apart.map(
      ({ id }) =>
        `Standby ${id} has no connection to the leader, and follows it through PostgreSQL.`,
    );
    return [databaseText(store, live), ...notes].join(" ");
  }
  const hasFleet = journal.engine === "etcd" && (master.tls !== undefined || hasMoved(master));
  const words = hasFleet
    ? machinesText(master)
    : engineText(journal.engine, live, journal.members?.());
  const stopped = live > 1 && !leadership.survivesStopped();
  return [
    words,
    ...(master.keyWatch && journal.engine === "sqlite" ? [oneDisk] : []),
    ...(store ? [bucketText(store)] : []),
    ...(stopped
      ? ["The cluster cannot replace a leader whose process is frozen but has not exited."]
      : []),
    ...(journal.inMemory === undefined
      ? []
      : [`All data will be lost on reboot: the journal is in memory (${journal.inMemory}).`]),
  ].join(" ");
}

function spares(master: Master) {
  return standbysOf(master).filter(({ gaps }) => !awaitsRepair(gaps));
}

function hasMoved({ loop }: Master): boolean {
  return loop.peek(({ moved }) => moved !== null);
}

/** Counts machines by the masters' addresses, because the masters of one machine fail together. */
function machinesText(master: Master): string {
  const { identity, journal, loop } = master;
  const begin = loop.peek(({ trimIndex }) => trimIndex - 1);
  // A master whose snapshot does not reach the journal could not start again by itself.
  const standbys = spares(master).filter(({ snapshot }) => snapshot >= begin);
  const hosts = [identity, ...standbys].map(({ addresses: [address = ""] }) =>
    URL.canParse(address) ? new URL(address).hostname : "",
  );
  const machines = new Set(hosts).size;
  if (machines === 1) {
    const todo = "Add masters with `skein invite --role master`.";
    return `Losing one machine would lose the cluster: the snapshot is on one machine only. ${todo}`;
  }
  const members = journal.members?.();
  const masters = `Masters are running on ${machines} machines`;
  if (!members) return `${masters}; the number of etcd members is unknown.`;
  if (members < 3) return `${masters}, but etcd cannot lose any member: it has only ${members}.`;
  // If every etcd member's machine has a live master, only this check shows that a member is down.
  const [silent] = machines < members ? [] : (journal.silentMembers ?? []);
  if (silent !== undefined) {
    return `${masters}, but etcd is not responding at ${silent}, so another failure may stop the cluster.`;
  }
  const risk = riskOfBlobs(master);
  if (risk !== undefined) return `${masters}, but ${risk}.`;
  // If a master's machine is down, it has usually taken an etcd member down with it.
  const can = machines < members ? `, if all ${members} etcd members are up` : "";
  return `Can lose 1 of ${machines} machines${can}.`;
}

function riskOfBlobs({ blobs, loop }: Master): string | undefined {
  if (loop.peek(({ copiesWanted }) => copiesWanted === 0)) return undefined;
  const { isCurrent, exposed, missing } = blobs.summary();
  if (!isCurrent) return "blob copies are still being counted";
  if (exposed + missing === 0) return undefined;
  const count = exposed || missing;
  const what = plural(count, "blob");
  if (exposed === 0) return `${what} cannot be read`;
  return `losing one machine can lose data: ${what} ${count === 1 ? "is" : "are"} on one machine only`;
}

function engineText(engine: string, live: number, members: number | undefined): string {
  const masters = live === 1 ? "no master" : `${live - 1} of ${live} masters`;
  if (engine === "sqlite") {
    return live === 1
      ? "Losing the master's machine would lose the cluster: it has one master, on SQLite. Restarting the master loses nothing."
      : `Can lose ${masters}, but no machine: all masters share one disk.`;
  }
  // A stored payload is on the disks of two masters, if there are two.
  const disks = live > 2 ? " Can lose 1 of their disks: each payload is stored on 2 of them." : "";
  // An engine that does not reveal its members reports 0.
  if (!members) return `Can lose ${masters}; the number of ${engine} members is unknown.${disks}`;
  const lost = Math.floor((members - 1) / 2);
  const which = lost === 0 ? "no" : `${lost} of ${members}`;
  return `Can lose ${masters} and ${which} ${engine} member${members > 1 ? "s" : ""}.${disks}`;
}
