// The members of gangs in their slots, and the checks of rounds (R1, R5 to R7). A member runs only when all ranks
// of its round have begun, and it fails when the worker of another dies.

import type { Assigned, Entry } from "../../../src/core/entry.ts";
import type { AttemptName } from "../../../src/core/flows/flow.ts";
import type { RoundEnded } from "../../../src/core/gangs/gang.ts";
import { endReasons } from "../../../src/protocol/model.ts";
import { exempt } from "../../exemptions.ts";
import type { Process } from "../process.ts";
import type { SimWork } from "../world.ts";

const contactMs = 60_000;
/** Faults may still do harm for this long after they are over. */
const lateFaultsMs = 20_000;

interface Round {
  readonly attempt: number;
  readonly size: number;
  /** By rank: the workers of the members whose end the journal does not have yet. */
  readonly running: Map<number, number>;
  isBroken: boolean;
  /** A member was lost or given back. */
  isExcused: boolean;
}

export interface Member {
  readonly name: AttemptName;
  readonly node: string;
  readonly process: Process;
  readonly isRunning: () => boolean;
  readonly run: () => void;
  readonly fail: () => void;
}

export class SimGangs {
  readonly #work: SimWork;
  /** The latest round of each gang. */
  readonly #rounds = new Map<number, Round>();
  /** By "job#attempt": the members that have begun. */
  readonly #members = new Map<string, Member[]>();
  /** The "job/task#attempt" of members that were given up with their worker, and may still run there. */
  readonly #lost = new Set<string>();

  constructor(work: SimWork) {
    this.#work = work;
  }

  // ── members ────────────────────────────────────────────────────────────────────────────

  meet(member: Member, size: number): void {
    const { world } = this.#work;
    const { job, attempt } = member.name;
    const members = [...this.#membersOf(member.name), member];
    this.#members.set(`${job}#${attempt}`, members);
    if (members.length === size) {
      for (const one of members)
        one.process.later(1, "has met", () => one.isRunning() && this.#run(one));
      return this.#mayKillOne(members);
    }
    const isCalm = world.timeline.now > world.knobs.faultsMs + lateFaultsMs && !world.knobs.poison;
    member.process.later(contactMs, "meets nobody", () => {
      if (this.#membersOf(member.name).length === size || !member.isRunning()) return;
      world.check(!isCalm, `R1: only a part of round ${attempt} of gang ${job} begins`);
      member.fail();
    });
  }

  /** By chance alone, few faults would hit a round that spans workers. */
  #mayKillOne(members: readonly Member[]): void {
    const { world, random } = this.#work;
    const nodes = [...new Set(members.map(({ node }) => node))];
    if (world.calm || world.knobs.profile !== "everything" || nodes.length < 2) return;
    if (random.chance(0.5)) return;
    world.timeline.after(20, "kills a member", () =>
      world.killWorker(random.pick(nodes), "machine"),
    );
  }

  #run(member: Member): void {
    member.run();
    this.#watchPeers(member);
  }

  #watchPeers(member: Member): void {
    member.process.later(400, "hears its peers", () => {
      if (!member.isRunning()) return;
      if (this.#membersOf(member.name).every(({ process }) => process.alive))
        this.#watchPeers(member);
      else member.fail();
    });
  }

  #membersOf({ job, attempt }: AttemptName): Member[] {
    return this.#members.get(`${job}#${attempt}`) ?? [];
  }

  /** Whether the journal says that the member's round can no longer succeed. */
  isUnsuccessful({ job, attempt }: AttemptName): boolean {
    const round = this.#rounds.get(job);
    return round?.attempt === attempt && round.isBroken;
  }

  // ── the journal ────────────────────────────────────────────────────────────────────────

  before(entry: Entry, batch: readonly Entry[]): void {
    const { shadow } = this.#work.world.checker;
    if (entry.kind === "assigned" && shadow.jobs.get(entry.job)?.spec.gang)
      this.#assigned(entry, batch);
    else if (entry.kind === "workerLost") this.#loseMembers(entry.worker);
    else if (entry.kind === "roundEnded") this.#ended(entry);
    else if (entry.kind === "gangReserved" && entry.job !== 0) this.#work.counts.gangReservations++;
    else if (entry.kind === "memberEnded") {
      const round = this.#roundOf(entry.job);
      this.#check(round.running.delete(entry.task), `R5: ${entry.job}/${entry.task} ends twice`);
      round.isBroken ||= entry.code !== 0;
      round.isExcused ||= [endReasons.givenBack.code, endReasons.drained.code].includes(entry.code);
    }
  }

  #assigned({ job, attempt }: Assigned, batch: readonly Entry[]): void {
    const { world, counts } = this.#work;
    const before = this.#rounds.get(job);
    if (before?.attempt === attempt) return;
    const { tasks, open } = world.checker.shadow.jobs.get(job) ?? world.fail(`gang ${job} is gone`);
    const running = new Map<number, number>();
    for (const one of batch) {
      if (one.kind !== "assigned" || one.job !== job || one.attempt !== attempt) continue;
      for (let i = 0; i < one.count; i++) running.set(one.first + i, one.worker);
    }
    const size = tasks.count;
    this.#check(!open && running.size === size, `R1: ${running.size} of gang ${job} start`);
    for (const { name, isRunning } of before ? this.#membersOf({ job, task: 0, ...before }) : []) {
      const member = `${job}/${name.task}#${name.attempt}`;
      this.#check(
        !isRunning() || exempt("lost worker", this.#lost.has(member)),
        `R6: ${member} runs beside round ${attempt}`,
      );
    }
    this.#rounds.set(job, { attempt, size, running, isBroken: false, isExcused: false });
    counts[before ? "laterRounds" : "firstRounds"]++;
  }

  #loseMembers(worker: number): void {
    for (const [job, round] of this.#rounds) {
      for (const [task, where] of round.running) {
        if (where !== worker) continue;
        round.running.delete(task);
        round.isBroken = round.isExcused = true;
        this.#lost.add(`${job}/${task}#${round.attempt}`);
      }
    }
  }

  #ended({ job, verdict }: RoundEnded): void {
    const { running, isBroken, isExcused } = this.#roundOf(job);
    this.#check(running.size === 0, `R5: the round of gang ${job} ends while members run`);
    this.#check(isBroken !== (verdict.kind === "succeeded"), `R5: gang ${job} is ${verdict.kind}`);
    const isCharged =
      verdict.kind === "again"
        ? verdict.blamed !== null
        : verdict.kind === "failed" && verdict.reason !== endReasons.poison.code;
    this.#check(!(isCharged && isExcused), `R7: gang ${job} is charged for a lost member`);
    if (isExcused) this.#work.counts.excusedRounds++;
  }

  /** All members get their outcomes in one batch. */
  committed(): void {
    for (const [job, { size }] of this.#rounds) {
      const ended = this.#work.world.checker.jobs.get(job)?.outcomes.size ?? 0;
      this.#check(ended === 0 || ended === size, `R5: ${ended} of gang ${job} have an outcome`);
    }
  }

  #roundOf(job: number): Round {
    return this.#rounds.get(job) ?? this.#work.world.fail(`R1: gang ${job} has had no round`);
  }

  #check(condition: boolean, what: string): void {
    this.#work.world.check(condition, what);
  }
}
