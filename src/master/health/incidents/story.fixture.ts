// A timeline that a test tells second by second. Its rows have the words that a master would write.

import type { Note } from "../../../core/note.ts";
import type { AlertName } from "../../../protocol/alerts.ts";
import { holds } from "../../../protocol/filter.ts";
import type { Facts } from "../../../protocol/model/cluster.ts";
import type { TimelineQuery, TimelineRow } from "../../storage/archive/archive.ts";
import { noteText } from "../../storage/archive/timeline/timeline-text.ts";
import type { Arrival } from "./arrivals.ts";
import type { Incident } from "./group.ts";
import { listIncidents } from "./incident-list.ts";

export const noon = Date.parse("2026-11-17T12:00:00Z");

interface Arriving {
  /** The master's process. It is 1 until a test restarts the master. */
  readonly process?: number;
  /** The seconds since the batch before. */
  readonly gap?: number;
  readonly isOld?: boolean;
}

export class Story {
  readonly rows: TimelineRow[] = [];
  readonly arrivals = new Map<number, Arrival>();
  /** The masters that run now, with their processes, and those that are known not to. */
  running: Record<string, number> = {};
  down: string[] = [];
  hasHistory = true;
  /** The second at which the leader last saw each open alert that has stopped, by its name. */
  stopped: Record<string, number> = {};
  readonly #elected = new Map<number, string>();
  #wall = noon;

  /** The first master leads, and the others stand by. */
  constructor(...[leader = "m1", ...standbys]: string[]) {
    this.elected(leader);
    for (const id of standbys) this.joined(id);
  }

  /** Advances to this many seconds after noon. */
  at(seconds: number): this {
    this.#wall = noon + seconds * 1_000;
    return this;
  }

  note(note: Note): this {
    const words = noteText(note, { id: "", queue: "" });
    this.rows.push({ ...words, index: this.rows.length + 1, n: 1, wall: this.#wall });
    return this;
  }

  elected(master: string, how: Arriving = {}): this {
    this.#elected.set(this.rows.length + 1, `${master}-${how.process ?? 1}`);
    return this.note({ about: "master.elected", master, term: this.#elected.size }).#arrived(
      master,
      how,
    );
  }

  joined(master: string, how: Arriving = {}): this {
    return this.note({ about: "master.joined", master }).#arrived(master, how);
  }

  resigned(master: string): this {
    return this.note({ about: "master.resigned", master, to: null });
  }

  worker(what: "joined" | "back" | "suspect", ...ids: string[]): this {
    for (const worker of ids) this.note({ about: `worker.${what}`, worker });
    return this;
  }

  lost(worker: string, reason = "its process has ended (the connection was cut)", tasks = 1): this {
    return this.note({ about: "worker.lost", worker, reason, tasks });
  }

  /** Records the beginning of an alert, or its end if `until` is given. Times are in seconds. */
  alert(
    name: AlertName,
    about: string,
    said: { since: number; until?: number; text?: string; hint?: string; facts?: Facts },
  ): this {
    const { text = `${name} of ${about}.`, hint = null, facts } = said;
    const alert = {
      name,
      about,
      level: "warn",
      text,
      hint,
      ...(facts && { facts }),
      since: noon + said.since * 1_000,
    } as const;
    const until = said.until === undefined ? null : noon + said.until * 1_000;
    return this.note({ about: until === null ? "trouble.began" : "trouble.ended", alert, until });
  }

  async incidents(): Promise<readonly Incident[]> {
    const { incidents } = await listIncidents({
      archive: { timeline: (query) => Promise.resolve(this.#page(query)) },
      arrivals: (indexes) =>
        Promise.resolve(
          new Map(
            [...this.arrivals].filter(([index]) => this.hasHistory && indexes.includes(index)),
          ),
        ),
      elected: this.#elected,
      running: new Map(
        Object.entries(this.running).map(([id, process]) => [id, `${id}-${process}`]),
      ),
      down: new Set(this.down),
      stoppedAt: ({ name }) => {
        const second = this.stopped[name];
        return second === undefined ? undefined : noon + second * 1_000;
      },
      now: this.#wall,
    });
    return incidents;
  }

  /** For each incident, the kind and the subjects of each finding. */
  async kinds(): Promise<string[][]> {
    const incidents = await this.incidents();
    return incidents.map(({ findings }) =>
      findings.map(({ kind, about }) => `${kind} ${about.join()}`.trim()),
    );
  }

  /** The first line of each incident, with times of day. */
  async lines(): Promise<string[]> {
    const incidents = await this.incidents();
    return incidents.map(
      ({ findings }) => findings[0]?.text.replaceAll(/2026-11-17T(.{8})Z/g, "$1") ?? "",
    );
  }

  #arrived(master: string, { process = 1, gap = 0.1, isOld = false }: Arriving): this {
    const index = this.rows.length;
    const incarnations = { [master]: `${master}-${process}` };
    this.arrivals.set(index, {
      index,
      incarnations,
      wallBefore: this.#wall - gap * 1_000,
      followsOld: isOld,
      isOld,
    });
    return this;
  }

  #page({ terms, limit }: TimelineQuery) {
    const rows = this.rows.filter((row) => holds(terms, () => row.kind)).toReversed();
    return { rows: rows.slice(0, limit), total: rows.length, floor: { index: 0, n: 0 } };
  }
}
