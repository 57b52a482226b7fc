// Connects the repair of the archive to this master's files and to the other masters.

import { canTakeOver } from "../masters/leading/leadership.ts";
import { ArchiveRepair } from "../storage/repair/archive-repair.ts";
import { surveyArchives } from "../storage/repair/peer-archives.ts";
import { RepairFiles } from "../storage/repair/repair-files.ts";
import type { Master, Stores } from "./parts.ts";

interface RepairWiring extends Pick<
  Master,
  "identity" | "loop" | "token" | "dialer" | "log" | "clock"
> {
  readonly dir: string;
  readonly stores: Stores;
  readonly parts: () => Master;
  readonly otherAddresses: () => readonly string[];
}

export function wireRepair(wiring: RepairWiring): Pick<Master, "repair" | "repairFiles"> {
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
