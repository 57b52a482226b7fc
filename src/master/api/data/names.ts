// The reads under /v1/data: list the names, download a kept value, and show where it is.

import { findName, noSuchName } from "../../../core/data/names.ts";
import { jobsUsing } from "../../../core/data/users.ts";
import type { KeptValue } from "../../../core/state.ts";
import type { NameDetailView } from "../../../protocol/data/data-views.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import { afterCursor, cursorOf, firstByName } from "./by-name.ts";
import { answered, JsonText } from "../http/handler.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { copiesView, requireLists } from "./copies.ts";
import { sendPayload } from "./downloads.ts";
import { nameView, readLine } from "./kept-line.ts";

const jobsMax = 100;
/** A page ends early if its values are long, because each must be searched for files. */
const pageCharsMax = 2 * 2 ** 20;

export async function handleNames(
  { master, clock }: ApiContext,
  { query: { limit, cursor, prefix = "" } }: Call<"names">,
): Promise<RouteResponse<"names">> {
  const after = afterCursor(cursor);
  const wall = clock.wall();
  const all = await readState(master, (state) =>
    [...state.names.values()].filter(
      ({ name }) => name.startsWith(prefix) && findName(state, name, wall),
    ),
  );
  const rest = all.filter(({ name }) => name > after);
  let chars = 0;
  const items = firstByName(rest, limit)
    .filter(({ value }) => (chars += value.length) <= pageCharsMax)
    .map(nameView);
  const last = items.length < rest.length ? items.at(-1) : undefined;
  return { items, total: all.length, nextCursor: last ? cursorOf(last.name) : null };
}

export async function handleKept(
  context: ApiContext,
  call: Call<"kept">,
): Promise<RouteResponse<"kept">> {
  const { name, value } = await keptAs(context, call.params.name);
  // A name can get another value, so a cache must ask each time.
  const headers = { "cache-control": "private, no-cache" };
  if (call.query.as === "line") {
    call.reply.headers(headers).type("application/x-ndjson").send(`${value}\n`);
    return answered;
  }
  const { stored, file } = readLine(value);
  if (stored) return sendPayload(context, call, { ...stored, type: "application/json", headers });
  if (!file) return new JsonText(value);
  const saved = attachment(file.encoding === "tar" ? `${name}.tar` : name);
  return sendPayload(context, call, {
    hash: file.hash,
    headers: { ...headers, "content-disposition": saved },
  });
}

/** Names the file as RFC 6266 specifies: in plain letters for old clients, and in full. */
function attachment(name: string): string {
  const escape = (char: string) => `%${char.charCodeAt(0).toString(16)}`;
  const full = encodeURIComponent(name).replace(/['()*]/g, escape);
  return `attachment; filename="${name.replace(/[^\w .-]/gu, "_")}"; filename*=UTF-8''${full}`;
}

export async function handleNameInfo(
  context: ApiContext,
  { params }: Call<"nameInfo">,
): Promise<NameDetailView> {
  const { master } = context;
  const kept = await keptAs(context, params.name);
  if (kept.payloads.length > 0) await requireLists(master);
  const { stored, files } = readLine(kept.value);
  const payloads = [...(stored ? [{ ...stored, name: null }] : []), ...files];
  const jobs = await readState(master, (state) =>
    jobsUsing(state, kept.payloads).flatMap(({ id }) => id ?? []),
  );
  return {
    ...nameView(kept),
    payloads: payloads.map(({ hash, size, name }) => ({ ...copiesView(master, hash), size, name })),
    jobs: jobs.slice(0, jobsMax),
  };
}

async function keptAs({ master, clock }: ApiContext, name: string): Promise<KeptValue> {
  const [kept, hidden] = await readState(master, (state) => [
    findName(state, name, clock.wall()),
    state.names.get(name),
  ]);
  if (kept) return kept;
  if (!hidden) throw toError(noSuchName(name));
  const hint = `It expired at ${sentenceTime(hidden.untilWall)}. If the master's clock is wrong, correct it to restore the name.`;
  throw toError({ ...noSuchName(name), hint });
}
