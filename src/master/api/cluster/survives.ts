// Describes which failures the cluster can survive, given its journal engine and its live masters.

import type { Master } from "../../parts.ts";
import { freshLeader } from "../http/not-leading.ts";

/** Several machines can look like redundancy, so a cluster with a key is told what it lacks. */
const oneDisk =
  "If the master's disk dies, the cluster is gone: run `skein backup` on another machine, or move the journal to etcd.";

export function survives(master: Master): string {
  const { journal, loop, peers, leadership } = master;
  if (journal.engine === "memory") return "Nothing survives: the journal is in memory.";
  if (!loop.leads) {
    const leader = freshLeader(master);
    if (!leader) return "No master is known to lead, so fault tolerance is unknown.";
    return `This master stands by: ${leader.id}, which leads, knows what can be lost.`;
  }
  const live = 1 + peers.live().length;
  const words = wordsFor(journal.engine, live, journal.members?.());
  const stopped = live > 1 && !leadership.survivesStopped();
  return [
    words,
    ...(master.keyWatch && journal.engine === "sqlite" ? [oneDisk] : []),
    ...(stopped ? ["The cluster cannot replace a leader that is stopped but not dead."] : []),
    ...(journal.inMemory === undefined
      ? []
      : [`All is lost at a reboot: the journal is in memory (${journal.inMemory}).`]),
  ].join(" ");
}

function wordsFor(engine: string, live: number, members: number | undefined): string {
  const masters = live === 1 ? "no master" : `${live - 1} of ${live} masters`;
  if (engine === "sqlite") {
    return live === 1
      ? "No machine may be lost: one master on SQLite. A restart of the master loses nothing."
      : `Can lose ${masters}, and no machine: all masters share one disk.`;
  }
  // A stored payload is on the disks of two masters, if there are two.
  const disks = live > 2 ? " Can lose 1 of their disks: a stored payload is on 2 of them." : "";
  // An engine that does not reveal its members reports 0.
  if (!members) return `Can lose ${masters}; the number of ${engine} members is unknown.${disks}`;
  const lost = Math.floor((members - 1) / 2);
  const which = lost === 0 ? "no" : `${lost} of ${members}`;
  return `Can lose ${masters} and ${which} ${engine} member${members > 1 ? "s" : ""}.${disks}`;
}
