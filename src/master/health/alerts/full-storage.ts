// Says why the journal, its disk or the database has no room for new jobs, and whether a reserve is left (J7).

import { refuse, type Refusal } from "../../../core/refusal.ts";
import type { FullStorage } from "../../../core/turn.ts";
import { limits } from "../../../protocol/limits.ts";
import { shortageText, type Usage } from "../../storage/disk/usage-watch.ts";
import type { Master } from "../../wiring/parts.ts";
import { fullDatabase } from "./check-database.ts";

type Storage = Pick<Master, "usage" | "database">;

/** Undefined while new jobs have room. */
export function fullStorage(master: Storage): FullStorage | undefined {
  const usage = master.usage();
  if (usage.share < limits.refuseSubmitsAt) return undefined;
  return { refusal: storageRefusal(master), hasReserve: hasReserve(usage) };
}

export function storageRefusal({ usage, database }: Storage): Refusal {
  const retryAfter = 10;
  const full = fullDatabase(database?.room);
  if (full) return refuse("journal_full", full.text, { hint: full.todo, retryAfter });
  const { shortage, share } = usage();
  if (shortage) {
    const message = `The master's disk is too full for more jobs: ${shortageText(shortage)}.`;
    const hint = "Free up space on that disk or enlarge it, add workers, or cancel jobs.";
    return refuse("journal_full", message, { hint, retryAfter });
  }
  const percent = Math.floor(share * 100);
  return refuse("journal_full", `The journal or its disk is ${percent} % full.`, { retryAfter });
}

/** Small queues may use half of the space that is left for accepted work. */
function hasReserve({ share, ownShare = share, shortage }: Usage): boolean {
  const { refuseSubmitsAt, stopDispatchAt, databaseStopsAt } = limits;
  return (
    ownShare < (refuseSubmitsAt + stopDispatchAt) / 2 &&
    share < (refuseSubmitsAt + databaseStopsAt) / 2 &&
    (!shortage || shortage.freeBytes > shortage.neededBytes / 2)
  );
}
