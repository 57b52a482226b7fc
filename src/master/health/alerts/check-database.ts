// Says that Skein's tables in PostgreSQL are full, or will be within a day, and what the operator can do (O19).

import type { Alert } from "../../../protocol/model/alerts.ts";
import { alertTable } from "../../../protocol/alerts.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { plural, sizeText } from "../../../text/format.ts";
import { admissionShare } from "../../storage/disk/database-quota.ts";
import type { DatabaseQuota, RoomFacts } from "../../storage/disk/database-quota.ts";
import { stopsWork } from "../../storage/disk/usage-watch.ts";
import type { Master } from "../../wiring/parts.ts";
import { raise } from "./raise.ts";

const hourMs = 3_600_000;

const eviction = `At ${limits.databaseEvictsAt * 100} %, the oldest finished jobs are removed with their large values, but not within a day or any queue's \`--keep\`.`;

type Room = Pick<DatabaseQuota, "facts" | "isExhausted">;

export function checkDatabase(room: Room | undefined): Alert[] {
  const facts = room?.facts;
  if (!facts) return [];
  const full = fullDatabase(room);
  const fields = { link: "/masters", size: facts.bytes };
  if (full) return [raise("DatabaseFull", `${full.text} ${full.todo}`, fields)];
  const hours = Math.max(1, Math.ceil((facts.fullInMs ?? Infinity) / hourMs));
  if (hours > 24 && admissionShare(facts) <= pastLimits.diskFullShare) return [];
  const when =
    hours > 24
      ? `At ${limits.refuseSubmitsAt * 100} %, submits will be rejected.`
      : `At the current rate, submits will be rejected within ${plural(hours, "hour")}.`;
  const text = `${taken(facts)}. ${when} ${eviction} ${alertTable.DatabaseFilling.advice}`;
  return [raise("DatabaseFilling", text, fields)];
}

/** Undefined while the database has room for submits. */
export function fullDatabase(room: Room | undefined) {
  const facts = room?.facts;
  if (!facts || admissionShare(facts) < limits.refuseSubmitsAt) return undefined;
  const rest = room.isExhausted ? " and no tasks start." : ". Accepted jobs continue to run.";
  const late = facts.leavingBytes - facts.bytesMax * limits.databaseLeavingShare;
  const soon = late > 0 ? ` Deleted data will free ${sizeText(late)} within two hours.` : "";
  return {
    text: `${taken(facts)}, so submits are rejected${rest}${soon}`,
    todo: alertTable.DatabaseFull.advice,
  };
}

/** Says why no task or step starts, if the journal lacks room (J7). */
export function whyNoRoom({ usage, database }: Master): string | undefined {
  if (!stopsWork(usage())) return undefined;
  const full = database?.room.isExhausted && fullDatabase(database.room);
  if (full) return `${full.text} ${full.todo}`;
  const { share, ownShare = share } = usage();
  const percent = Math.min(100, Math.round(ownShare * 100));
  return `No tasks can start: the journal or its disk is ${percent} % full. Free up space.`;
}

function taken({ bytes, committedBytes, bytesMax }: RoomFacts): string {
  const percent = (part: number) => `${Math.floor((100 * part) / bytesMax)} %`;
  const [used, committed] = [percent(bytes), percent(committedBytes)];
  const isAhead = committedBytes > bytes && committed !== used;
  const ahead = isAhead ? `, and its current jobs will need ${committed}` : "";
  return `Skein is using ${used} of its ${sizeText(bytesMax)} in the database${ahead}`;
}
