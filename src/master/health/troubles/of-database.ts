// Says that Skein's tables in PostgreSQL are full, or will be within a day, and what the operator can do (O19).

import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { plural, sizeText } from "../../../protocol/text.ts";
import type { RoomFacts } from "../../storage/disk/database-quota.ts";
import type { Master } from "../../wiring/parts.ts";
import { asTrouble, bad, warn, type Problem } from "./problem.ts";

const hourMs = 3_600_000;

export const roomNow =
  "Delete jobs with `skein job delete`, remove named data, or start the masters with a higher `--database-max`.";
export const roomChoices =
  "Start the masters with a bucket (`--store`), a higher `--database-max` or a smaller `--archive`, or set `--keep` on busy queues.";

export function ofDatabase(room: RoomFacts | undefined): Problem[] {
  if (!room) return [];
  const full = fullDatabase(room);
  if (full) {
    const problem = bad(`${full.text} ${full.todo}`, null, "/masters");
    return [asTrouble(problem, { name: "DatabaseFull", about: "", size: room.bytes })];
  }
  const hours = Math.max(1, Math.ceil((room.fullInMs ?? Infinity) / hourMs));
  if (hours > 24 && room.bytes / room.bytesMax <= pastLimits.diskFullShare) return [];
  const when =
    hours > 24
      ? `At ${limits.refuseSubmitsAt * 100} %, submits will be rejected.`
      : `At the current rate, submits will be rejected within ${plural(hours, "hour")}.`;
  const problem = warn(`${taken(room)}. ${when} ${roomChoices}`, null, "/masters");
  return [asTrouble(problem, { name: "DatabaseFilling", about: "", size: room.bytes })];
}

/** Undefined while the database has room for submits. */
export function fullDatabase(room: RoomFacts | undefined) {
  if (!room || room.bytes / room.bytesMax < limits.refuseSubmitsAt) return undefined;
  const stopped = room.bytes / room.bytesMax >= limits.stopDispatchAt ? " and no tasks start" : "";
  const late = room.leavingBytes - room.bytesMax * limits.databaseLeavingShare;
  const soon = late > 0 ? ` Deleted data will free ${sizeText(late)} within two hours.` : "";
  return { text: `${taken(room)}, so submits are rejected${stopped}.${soon}`, todo: roomNow };
}

/** Says why no task or step starts, if the journal lacks room (J7). */
export function whyNoRoom({ usage, database }: Master): string | undefined {
  const { share } = usage();
  if (share < limits.stopDispatchAt) return undefined;
  const full = fullDatabase(database?.room.facts);
  if (full) return `${full.text} ${full.todo}`;
  const percent = Math.min(100, Math.round(share * 100));
  return `No tasks can start: the journal or its disk is ${percent} % full. Free up space.`;
}

function taken({ bytes, bytesMax }: RoomFacts): string {
  return `Skein is using ${Math.floor((100 * bytes) / bytesMax)} % of its ${sizeText(bytesMax)} in the database`;
}
