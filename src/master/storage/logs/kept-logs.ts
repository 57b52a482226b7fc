// Reads stored logs for the API, from this master and from the others (docs/internals/logs.md).

import { unlessAborted } from "../../../lib/abort.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { getFromPeer, peerLogPaths, type PeerAccess } from "../../masters/peers/peer-http.ts";
import type { LogAddress, LogBytes, LogExtent, DamagedRange, LogRead } from "./log-calls.ts";
import { lineId } from "./log-calls.ts";
import type { LogStore } from "./log-store.ts";
import type { GatheredLines, GatherQuery, GivenAsk, MasterLines } from "./merged-lines.ts";
import { idsOnOneMaster, merge, describeDamage } from "./merged-lines.ts";

export interface KeptLogsOptions extends PeerAccess {
  /** This master's id. */
  readonly id: string;
  readonly store: LogStore;
  /** The addresses of the other masters. */
  readonly others: () => readonly string[];
  /** Fetches the logs that other masters have left in the database. */
  readonly refresh?: () => Promise<void> | undefined;
  readonly log: Log;
  readonly clock: Clock;
}

/** A healthy master starts responding within this time. */
const beginMs = 1_500;
/** The most line ids per request. They have to fit in a URL. */
const askedMax = 400;

export class KeptLogs {
  readonly store: LogStore;
  readonly #o: KeptLogsOptions;

  constructor(options: KeptLogsOptions) {
    this.#o = options;
    this.store = options.store;
  }

  extent(address: LogAddress): Promise<LogExtent> {
    return this.store.extent(address);
  }

  /**
   * Reads from a position, trying this master first and then the others. If none has that position, returns
   * the first bytes after the gap. Masters that do not respond are added to `silent` and skipped from then
   * on.
   */
  async next(ask: LogRead, silent: Set<string>): Promise<LogBytes | null> {
    await this.#o.refresh?.();
    let best = await this.store.read(ask);
    if (best && follows(best, ask)) return best;
    for (const address of this.#o.others()) {
      if (silent.has(address)) continue;
      try {
        best = better(best, await this.#fetch(address, ask));
        if (best && follows(best, ask)) return best;
      } catch (error) {
        silent.add(address);
        this.#o.log.info("master did not respond to a log request", { address, error });
      }
    }
    return best;
  }

  /** Returns a page of this master's lines. */
  async ownLines({ from, to, ...query }: GatherQuery): Promise<MasterLines> {
    const { id, store } = this.#o;
    const after = from[id] ?? 0;
    // A master that missed the first page contributes nothing until the next query.
    const upTo = to === null ? null : (to[id] ?? after);
    return { ...(await store.lines({ ...query, pieceIds: { after, upTo } })), master: id };
  }

  /** Returns a merged page of all masters' lines. */
  async lines(query: GatherQuery): Promise<GatheredLines> {
    await this.#o.refresh?.();
    const silent: string[] = [];
    const asked = this.#o.others().map((address) =>
      this.#fetchJson<MasterLines>(address, peerLogPaths.lines, query).catch(() => {
        silent.push(address);
        return undefined;
      }),
    );
    const answers = [await this.ownLines(query), ...(await Promise.all(asked))];
    const pages = answers.flatMap((page) => page ?? []);
    const missing: string[] = [];
    for (const part of pages.flatMap(({ damaged }) => damaged)) {
      if (!(await this.#has(query.job, part, new Set(silent)))) missing.push(describeDamage(part));
    }
    const to = Object.fromEntries(pages.map(({ master, came }) => [master, came]));
    const { lines, upTo } = merge(pages, query.limit);
    const given = await this.#given(query, idsOnOneMaster(lines, pages), silent);
    const fresh = lines.filter(({ place }) => !given.has(lineId(place)));
    return { lines: fresh, upTo, to, silent, missing };
  }

  /** Returns which of the given lines a follower has already received from this master. */
  async ownGiven({ from, ...query }: GivenAsk): Promise<readonly string[]> {
    return this.store.given({ ...query, pieceIdMax: from[this.#o.id] ?? 0 });
  }

  /**
   * Returns which lines a follower has already received from any master. A worker pushes to two masters, and
   * one may get a piece much later. So a line that is new on only one master may already have been read from
   * the other.
   */
  async #given(
    { job, from }: GatherQuery,
    lines: readonly string[],
    silent: readonly string[],
  ): Promise<ReadonlySet<string>> {
    const given = new Set<string>();
    if (Object.keys(from).length === 0) return given;
    const others = this.#o.others().filter((address) => !silent.includes(address));
    for (let at = 0; at < lines.length; at += askedMax) {
      const ask = { job, from, lines: lines.slice(at, at + askedMax) };
      const asked = others.map((address) =>
        // If this fails, some lines may be delivered twice (see docs/internals/logs.md).
        this.#fetchJson<string[]>(address, peerLogPaths.given, ask).catch(() => undefined),
      );
      const answers = [await this.ownGiven(ask), ...(await Promise.all(asked))];
      for (const id of answers.flatMap((ids) => ids ?? [])) given.add(id);
    }
    return given;
  }

  async #has(job: string, part: DamagedRange, silent: Set<string>): Promise<boolean> {
    const { task, attempt, from } = part;
    const found = await this.next({ job, task, attempt, from }, silent);
    return found !== null && found.offset === from && found.bytes.length > 0;
  }

  async #fetch(address: string, ask: LogRead): Promise<LogBytes | null> {
    const answer = await this.#get(address, peerLogPaths.bytes, ask);
    if (answer === undefined) return null;
    const offset = Number(answer.headers["skein-log-offset"]);
    const end = answer.headers["skein-log-end"];
    const bytes = await collect(answer.body);
    return { offset, bytes, end: end === undefined ? null : Number(end) };
  }

  /** Returns undefined if the master does not have this route. */
  async #fetchJson<T>(address: string, path: string, ask: object): Promise<T | undefined> {
    const answer = await this.#get(address, path, ask);
    if (answer === undefined) return undefined;
    return JSON.parse((await collect(answer.body)).toString()) as T;
  }

  async #get(address: string, path: string, ask: object) {
    const { token, dialer, clock } = this.#o;
    const full = `${path}?ask=${encodeURIComponent(JSON.stringify(ask))}`;
    // A dead machine does not even refuse the connection, so the time to connect counts too.
    const late = new AbortController();
    const cancel = clock.after(beginMs, () => late.abort(new Error("the request timed out")));
    const sent = getFromPeer(address, full, { token, dialer, signal: late.signal });
    const answer = await unlessAborted(sent, late.signal).finally(cancel);
    if (answer.status === 200) return answer;
    answer.body.on("error", () => {}); // The rest of the body is not needed.
    answer.body.destroy();
    if (answer.status === 404) return undefined;
    throw new Error(`${address} returned status ${answer.status} for ${path}`);
  }
}

/** Whether the result starts at the requested position, or shows that the log ends by then. */
function follows({ offset, bytes, end }: LogBytes, { from }: LogRead): boolean {
  return bytes.length > 0 ? offset === from : end !== null && end <= from;
}

function better(a: LogBytes | null, b: LogBytes | null): LogBytes | null {
  if (!a || !b) return a ?? b;
  const end = a.end ?? b.end;
  if (a.bytes.length === 0 || b.bytes.length === 0) {
    return { ...(a.bytes.length > 0 ? a : b), end };
  }
  return { ...(a.offset <= b.offset ? a : b), end };
}

async function collect(body: AsyncIterable<unknown>): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  // A stream without an encoding gives buffers.
  for await (const piece of body) pieces.push(piece as Uint8Array);
  return Buffer.concat(pieces);
}
