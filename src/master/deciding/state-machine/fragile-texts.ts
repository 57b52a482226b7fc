// Masters before 0.7.0 change some texts when they store them (see lib/msgpack.ts), so their replay differs
// from what their leader applied. This file keeps such texts from them, and recognizes the journals that they
// have left behind (J9).

import { checkLevel, appsLevel } from "../../../core/masters/feature-level.ts";
import type { Request } from "../../../core/machine.ts";
import type { Refusal } from "../../../core/refusal.ts";
import type { State } from "../../../core/state.ts";
import { isFragile } from "../../../lib/msgpack.ts";

/** The requests whose texts count in the digest. */
const digested: ReadonlySet<Request["kind"]> = new Set([
  "submit",
  "keep",
  "setService",
  "setSchedule",
]);

/** Refuses a request that an older master would store wrongly, until all masters are upgraded. */
export function checkTexts(state: State, request: Request): Refusal | undefined {
  if (state.featureLevel >= appsLevel || !digested.has(request.kind)) return undefined;
  if (!hasText(request, isFragile)) return undefined;
  return checkLevel(state, appsLevel, "a long string with a lone surrogate or a byte order mark");
}

/**
 * Whether a digest that an older leader wrote may differ from this state's only because of such a text. The
 * original is lost, so the digest cannot be computed again. The hash chain still proves the batches.
 */
export function mayHaveChangedText(state: State): boolean {
  if (state.featureLevel >= appsLevel) return false;
  const services = [...state.services.values()].map(({ record }) => record);
  const classKeys = Array.from(state.jobs.values(), ({ classKey }) => classKey);
  const texts = [classKeys, services, [...state.userKeys.keys()], [...state.troubles.keys()]];
  if (hasText(texts, (text) => /[\ufffd\ufeff]/.test(text))) return true;
  // An old snapshot keeps no trace of a dropped byte order mark, but only a long label can have lost one.
  return classKeys.some((key) => hasText(JSON.parse(key), (text) => isFragile(`\ufeff${text}`)));
}

function hasText(value: unknown, matches: (text: string) => boolean): boolean {
  if (typeof value === "string") return matches(value);
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return false;
  return Object.entries(value).some(([key, item]) => matches(key) || hasText(item, matches));
}
