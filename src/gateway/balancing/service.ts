// A gateway's state for one service: its entry in the routing table, and the counters that persist across tables.

import { limits } from "../../protocol/limits.ts";
import type { TableService, TableWorker } from "../../protocol/services/gateway-views.ts";
import { Replica } from "./call.ts";
import { WaitQueue } from "./wait-queue.ts";
import { Load } from "./load.ts";
import { Resends } from "./resend.ts";

export class Service {
  entry: TableService;
  /** False once a table has left it out. Its counters stay, because the name may come back. */
  isListed = true;
  /** The replicas that get calls. */
  replicas: readonly Replica[] = [];
  /** The replicas that have left the table and still have calls. */
  readonly leaving = new Set<Replica>();
  readonly waitQueue = new WaitQueue();
  readonly resends = new Resends();
  readonly load = new Load();

  constructor(entry: TableService) {
    this.entry = entry;
  }

  /** How long a call may look for a replica. */
  get waitMs(): number {
    const { wakes, versions } = this.entry;
    return Math.max(limits.callWaitMs, ...(wakes ? versions.map((one) => one.startMs) : []));
  }

  get allReplicas(): readonly Replica[] {
    return [...this.replicas, ...this.leaving];
  }

  update(entry: TableService, workers: ReadonlyMap<string, TableWorker>): void {
    const before = new Map(this.allReplicas.map((one) => [keyOf(one.listing.entry), one]));
    for (const replica of before.values()) replica.isListed = false;
    this.entry = entry;
    this.replicas = entry.replicas.flatMap((listed) => {
      const version = entry.versions.find(({ number }) => number === listed.version);
      if (!version) return [];
      const listing = { entry: listed, version, worker: workers.get(listed.worker) };
      const replica = before.get(keyOf(listed)) ?? new Replica(listing);
      replica.listing = listing;
      replica.isListed = true;
      return [replica];
    });
    this.leaving.clear();
    for (const one of before.values()) {
      if (!one.isListed && one.calls.size > 0) this.leaving.add(one);
    }
  }
}

/** After a restore, an id may name another process. */
function keyOf({ id, worker, local }: TableService["replicas"][number]): string {
  return `${id} ${worker} ${local}`;
}
