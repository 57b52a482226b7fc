// Connects the store, the kept logs, retention and the repair of the archive.

import { present } from "../../core/invariants.ts";
import { canTakeOver } from "../masters/leading/leadership.ts";
import { StoredPayloads } from "../masters/payloads/stored-payloads.ts";
import { sourcesAmong } from "../masters/peers/addresses.ts";
import { archiveLimit, isArchiveCrowded } from "../storage/disk/archive-limit.ts";
import { InputRetention } from "../storage/disk/input-retention.ts";
import { lastKnownWall, MasterRetention } from "../storage/disk/retention.ts";
import { KeptLogs } from "../storage/logs/kept-logs.ts";
import { ArchiveRepair } from "../storage/repair/archive-repair.ts";
import { surveyArchives } from "../storage/repair/peer-archives.ts";
import { RepairFiles } from "../storage/repair/repair-files.ts";
import { Store } from "../storage/store/store.ts";
import type { Wiring } from "./context.ts";
import type { Master } from "./parts.ts";

export function wireStore({ stores, loop, log, parts, clock }: Wiring): Store | undefined {
  const { objects, retentionClock, trashMs } = stores;
  if (!objects.database && !objects.bucket) return undefined;
  return new Store({
    clock,
    retentionClock,
    log,
    loop,
    objects,
    graceMs: trashMs,
    checkpointKeys: async () => (await stores.checkpoints?.keys()) ?? [],
    refill: (hash) => parts().copies.secure([hash]),
    struck: (hash) => parts().blobs.term?.recheck(hash),
  });
}

export function storedPayloads({ stores, loop, log, parts }: Wiring): StoredPayloads | undefined {
  const { objects, payloads } = stores;
  if (!objects.database && !objects.bucket) return undefined;
  return new StoredPayloads({
    loop,
    log,
    payloads,
    store: () => present(parts().store, "the store"),
    keepsAll: objects.database !== undefined,
    isBlob: (hash) => parts().blobs.isBlob(hash),
  });
}

export function wireKeptLogs(wiring: Wiring): KeptLogs {
  const { identity, stores, token, dialer, parts, log, clock } = wiring;
  const store = stores.logStore;
  const others = () => sourcesAmong(wiring.otherAddresses(), parts());
  const refresh = () => parts().database?.logs.refresh();
  return new KeptLogs({ id: identity.id, store, token, dialer, others, refresh, log, clock });
}

export function startRetention(master: Master): MasterRetention {
  master.retentionClock.beginAt(master.loop.peek(lastKnownWall) ?? master.clock.wall());
  return new MasterRetention({
    ...master,
    archiveLimit: () => archiveLimit(master),
    isArchiveCrowded: () => isArchiveCrowded(master),
    inputs: new InputRetention(master),
    logs: master.logStore,
  });
}

export function wireRepair(wiring: Wiring): Pick<Master, "repair" | "repairFiles"> {
  const { identity, loop, token, dialer, log, dir, parts, otherAddresses, clock } = wiring;
  const { journal, archive, history } = wiring.stores;
  const repairFiles = new RepairFiles({ dir, journal, archive, history, token, dialer, log });
  const access = { token, dialer, journalId: journal.journalId };
  const repair = new ArchiveRepair({
    clock,
    log,
    own: identity.id,
    loop,
    missing: () => archive.lacks,
    survey: (done) => void surveyArchives(otherAddresses(), access).then(done),
    prepare: (plan, done) => repairFiles.prepare(plan, done),
    successors: () =>
      parts()
        .peers.live()
        .filter(canTakeOver)
        .map(({ id }) => id),
    handOver: (to) => parts().leadership.stepDown(to, () => {}),
  });
  return { repair, repairFiles };
}
