// A planner on the real core, with clocks that tests move. The journal is a list of encoded batches, so a new
// leader knows only what was appended.

import { apply } from "../../../core/apply.ts";
import { plainSpec, lines } from "../../../core/cluster.fixture.ts";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import type { Effect } from "../../../core/effect.ts";
import { present } from "../../../core/invariants.ts";
import { decide, openTurn, type AnswerOf, type Request } from "../../../core/machine.ts";
import { createState, type Job, type State } from "../../../core/state.ts";
import { expire } from "../../../core/timeouts.ts";
import { openBatch, type BatchPosition, type Turn } from "../../../core/turn.ts";
import type { Schedule, ScheduleSettings } from "../../../core/schedules/schedule.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { noteText } from "../../storage/archive/timeline/timeline-text.ts";
import { labelsOf } from "../../../core/jobs/kinds.ts";
import { decodeEntries, encodeEntries, entriesFormat } from "../../deciding/state-machine/codec.ts";
import { calendar } from "./calendar.ts";
import { Planner } from "./planner.ts";

export const every = (everyMs: number) => ({ kind: "every", everyMs }) as const;
export const cron = (text: string, timezone = "UTC") =>
  ({ kind: "cron", cron: text, timezone }) as const;

/** The moments at which a leader can die while it makes a run. */
export const deaths = ["before the decision", "before the append", "before the answer"] as const;

export const ana = { by: "ana", anyOwner: false, key: null };
export const owner = { by: "token", anyOwner: true, key: null };

export class Leader {
  state: State = emptyState();
  readonly clock: HandClock;
  /** How far the wall clock has stepped. */
  stepMs = 0;
  isFull = false;
  fullStorage: Turn["fullStorage"];
  /** Set this to kill the leader at its next request. It is cleared when that has happened. */
  dies: (typeof deaths)[number] | undefined;
  /** The sentences of the timeline, and the number of the planner's requests in each batch. */
  readonly said: string[] = [];
  readonly asked: number[] = [];
  readonly #journal: { readonly at: BatchPosition; readonly bytes: Uint8Array }[] = [];
  #planner: Planner | undefined;
  #waiting: { readonly request: Request; readonly done: (answer: never) => void }[] = [];
  #ids = 0;

  constructor(start: string) {
    this.clock = new HandClock(Date.parse(start));
    this.elect();
  }

  get wall(): number {
    return this.clock.wall() + this.stepMs;
  }

  get batches(): number {
    return this.#journal.length;
  }

  /** Starts a new master, which replays the journal unless it is given a state. */
  elect(state = this.replayed()): void {
    this.kill();
    this.state = state;
    const { clock } = this;
    const leads = () => this.#planner === planner;
    const planner: Planner = new Planner({
      clock: {
        now: () => clock.now(),
        wall: () => this.wall,
        after: (...call) => clock.after(...call),
      },
      loop: {
        get leads() {
          return leads();
        },
        rebuilding: false,
        peek: (select) => select(this.state),
        request: (request, _bytes, done) => {
          if (this.#waiting.push({ request, done }) === 1) clock.after(0, () => this.#turn());
        },
      },
      newJobId: () => this.newId(),
      isFull: () => this.isFull,
    });
    this.#planner = planner;
    planner.start();
  }

  kill(): void {
    this.#planner = undefined;
    this.#waiting = [];
  }

  replayed(): State {
    const state = emptyState();
    for (const { at, bytes } of this.#journal) {
      openBatch(state, at);
      for (const entry of decodeEntries(bytes, entriesFormat)) apply(state, entry, []);
    }
    return state;
  }

  newId(): string {
    return (++this.#ids).toString(16).padStart(8, "0").padEnd(16, "0");
  }

  ask<R extends Request>(request: R): AnswerOf<R> {
    const turn = this.#open();
    const answer = decide(turn, request);
    this.#append(turn);
    return answer;
  }

  set(more: Partial<ScheduleSettings>, name = "s", who = owner) {
    const spec = { ...(more.spec ?? plainSpec), by: who.by };
    const usual = { timing: every(60_000), missed: "last", overlap: "allow" } as const;
    const given = { ...usual, input: lines(1), ...more, spec };
    const settings = { ...given, fingerprint: JSON.stringify(given) };
    return this.ask({ kind: "setSchedule", name, ...who, settings, calendar });
  }

  pause(paused: string | null, name = "s") {
    return this.ask({ kind: "pauseSchedule", name, ...owner, paused, calendar });
  }

  schedule(name = "s"): Schedule {
    return present(this.state.schedules.get(name), name);
  }

  jobs(): Job[] {
    return [...this.state.jobs.values()];
  }

  /** The time that each job stands for, without its year and seconds: "03-28T01:00". */
  runs(): string[] {
    return this.jobs().map((job) => labelsOf(job)["scheduled"]?.slice(5, 16) ?? "");
  }

  #open(): Turn {
    return openTurn(this.state, 1, this.clock.now(), this.wall);
  }

  #turn(): void {
    const taken = this.#waiting.splice(0);
    const { dies } = this;
    this.dies = undefined;
    this.asked.push(taken.length);
    if (dies === "before the decision") return this.kill();
    const turn = { ...this.#open(), fullStorage: this.fullStorage };
    const answers = taken.map(({ request }) => decide(turn, request));
    if (dies === "before the append") return this.kill();
    if (dies === "before the answer") this.kill();
    this.#append(turn);
    // Each answer is that of its own request.
    if (!dies) for (const [i, { done }] of taken.entries()) done(answers[i] as never);
  }

  #append(turn: Turn): void {
    expire(turn);
    const { index, term, time, wall, entries, effects } = turn;
    if (entries.length === 0) return;
    this.#journal.push({ at: { index, term, time, wall }, bytes: encodeEntries(entries).slice() });
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: Effect): void {
    if (effect.kind === "schedule") this.#planner?.changed(effect.name);
    if (effect.kind !== "note" || !effect.note.about.startsWith("schedule.")) return;
    this.said.push(noteText(effect.note, { id: "", queue: "" }).text);
  }
}

function emptyState(): State {
  return Object.assign(createState("test"), { featureLevel: featureLevels[1] });
}
