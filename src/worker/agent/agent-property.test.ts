import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { AttemptRange } from "../../protocol/messages.ts";
import { endsIn, jobOf, namesIn, rangeOf, startOf, World } from "./agent.fixture.ts";

// Runs an agent against a correct leader, with lossy sessions and unreliable slots. The leader's records are
// the oracle: every assigned attempt must start at most once, end exactly once, and appear in registrations.
// Attempts sleep exactly when the leader says so, and no slot gets work while the worker has too much.

const jobs = [
  jobOf(1),
  jobOf(2, { cpu: 2_000 }),
  jobOf(3, { cpu: 500, memory: 1_000 }),
  jobOf(4, { cpu: 500, gpu: 1_000 }),
];
const capacity = { cpu: 3_000, memory: 2_000, gpu: 1_000 };

class Leader {
  readonly world = new World({ amounts: capacity, slotsMax: 8 });
  /** Attempts assigned to this worker whose outcome is not recorded. */
  readonly open = new Map<string, AttemptRange>();
  readonly outcomes = new Map<string, number>();
  readonly returned = new Map<string, number>();
  /** The attempts that the worker was told to let sleep, and those that sleep by the leader's records. */
  #told = new Set<string>();
  readonly #lent = new Map<string, AttemptRange>();
  #hasWoken = false;
  session = 0;
  term = 0;
  #read = 0;
  #nextTask = 0;
  #recorded = 0;

  constructor() {
    this.world.onGive = (slot) => {
      expect(slot.isAsleep).toBe(false);
      // A slot that was starting when an attempt woke has its amounts already.
      if (slot.running) expect(this.#fits).toBe(true);
    };
  }

  get #fits(): boolean {
    const { used } = this.world.agent.attempts;
    return Object.entries(capacity).every(([name, amount]) => (used.get(name) ?? 0) <= amount);
  }

  /** A new connection; in a new term, or the same one. */
  connect(newTerm: boolean, kill = false): void {
    if (this.session > 0) this.world.agent.closed(this.session);
    this.session++;
    if (newTerm || this.term === 0) this.term++;
    this.#read = this.world.sent.length;
    this.world.deliver(this.session, { kind: "lead", term: this.term });
    this.#judge(kill);
  }

  disconnect(): void {
    if (this.session > 0) this.world.agent.closed(this.session);
  }

  get connected(): boolean {
    return this.world.agent.leader === this.session && this.session > 0;
  }

  /** Processes the registration and resends the attempts it does not list, with the same numbers. */
  #judge(kills: boolean): void {
    const register = this.world.registrations().at(-1);
    if (!register) throw new Error("no registration");
    const named = new Set([
      ...namesIn(register.held),
      ...endsIn(register.reports).map((end) => end.split(" ")[0] ?? ""),
      ...register.reports.flatMap(({ returned }) => namesIn(returned)),
    ]);
    for (const name of this.open.keys()) {
      const range = this.open.get(name);
      if (range && !named.has(name)) this.#sendStart(range);
    }
    for (const name of named) expect(this.open.has(name) || this.#ended(name)).toBe(true);
    for (const report of register.reports) this.#book(report.n, [report]);
    const recorded = this.#recorded;
    const kill = kills ? register.held.slice(0, 2) : [];
    const lent = [...this.#lent.values()];
    this.world.deliver(this.session, { kind: "verdict", term: this.term, kill, recorded, lent });
    this.#told = new Set(this.#lent.keys());
  }

  /** Names an attempt that has started. It may have ended since, and the order may be lost or repeated. */
  lend(on: boolean, pick: number): void {
    const name = this.world.starts.at(-1 - (pick % 4));
    if (name === undefined) return;
    const [job = 0, first = 0, attempt = 0] = name.split(/[/#]/).map(Number);
    const range = { job, first, count: 1, attempt };
    if (on) this.#lent.set(name, range);
    else this.#lent.delete(name);
    this.#hasWoken ||= !on;
    if (!this.connected) return;
    this.world.deliver(this.session, { kind: "lend", term: this.term, ranges: [range], on });
    if (on) this.#told.add(name);
    else this.#told.delete(name);
  }

  #ended(name: string): boolean {
    return this.outcomes.has(name) || this.returned.has(name);
  }

  assign(job: number, count: number, delivered: boolean): void {
    const first = this.#nextTask;
    this.#nextTask += count;
    const range = { job, first, count, attempt: 1 };
    for (const name of namesIn([range])) {
      const task = Number(/\/(\d+)#/.exec(name)?.[1]);
      this.open.set(name, { job, first: task, count: 1, attempt: 1 });
    }
    if (delivered && this.connected) this.#sendStart(range);
  }

  #sendStart({ job, first, count, attempt }: AttemptRange): void {
    const range = rangeOf(job, first, count, attempt);
    this.world.deliver(this.session, startOf(this.term, jobs, range));
  }

  drain(on: boolean): void {
    if (!this.connected) return;
    const order = { on, exit: false, deadlineMs: 50 };
    this.world.deliver(this.session, { kind: "drain", term: this.term, ...order });
  }

  /** Resends an open attempt, as a leader may when it is unsure. */
  resend(pick: number): void {
    const range = [...this.open.values()][pick % Math.max(1, this.open.size)];
    if (range && this.connected) this.#sendStart(range);
  }

  order(kind: "recall" | "cancel" | "stale", pick: number): void {
    const range = [...this.open.values()][pick % Math.max(1, this.open.size)];
    if (!range || !this.connected) return;
    const { term, session, world } = this;
    if (kind === "recall")
      world.deliver(session, { kind, term, job: range.job, count: 1 + (pick % 5) });
    else if (kind === "cancel") world.deliver(session, { kind, term, ranges: [range], reason: 32 });
    else world.deliver(session, startOf(term - 1, jobs, rangeOf(1, 1_000_000 + pick, 1)));
  }

  /** Reads the received reports and records some of them, or none if the journal is slow. */
  record(some: boolean): void {
    if (!this.connected) return;
    const news = this.world.sent.slice(this.#read);
    this.#read = this.world.sent.length;
    for (const { session, message } of news) {
      if (session === this.session && message.kind === "report") this.#book(message.n, [message]);
    }
    if (!some) return;
    this.world.deliver(this.session, { kind: "recorded", term: this.term, n: this.#recorded });
  }

  #book(n: number, reports: Parameters<typeof endsIn>[0]): void {
    if (n <= this.#recorded) return;
    expect(n).toBe(this.#recorded + 1);
    this.#recorded = n;
    for (const end of endsIn(reports)) this.#count(this.outcomes, end.split(" ")[0] ?? "");
    for (const { returned } of reports) {
      for (const name of namesIn(returned)) this.#count(this.returned, name);
    }
  }

  #count(counters: Map<string, number>, name: string): void {
    counters.set(name, (counters.get(name) ?? 0) + 1);
    this.open.delete(name);
  }

  check(): void {
    const { world } = this;
    world.clock.pass(0);
    expect(new Set(world.starts).size).toBe(world.starts.length);
    this.#checkAmounts();
    // Known = held + ended and not recorded.
    const reports = world.agent.unrecorded;
    const ended = endsIn(reports).length + reports.flatMap((r) => namesIn(r.returned)).length;
    expect(world.agent.attempts.known).toBe(world.agent.attempts.held + ended);
    expect(world.agent.attempts.held).toBeGreaterThanOrEqual(0);
  }

  #checkAmounts(): void {
    const { used } = this.world.agent.attempts;
    // An attempt that ends in its sleep wakes, and so does its slot if it has more work.
    if (!this.#hasWoken && this.#lent.size === 0) expect(this.#fits).toBe(true);
    expect(used.get("gpu") ?? 0).toBeLessThanOrEqual(capacity.gpu);
    let cpuOfAwake = 0;
    for (const { job, running, isAsleep } of this.world.alive) {
      if (!running) continue;
      expect(isAsleep).toBe(this.#told.has(`${job.number}/${running.task}#${running.attempt}`));
      if (!isAsleep) cpuOfAwake += job.needs.amounts["cpu"] ?? 0;
    }
    expect(used.get("cpu") ?? 0).toBeGreaterThanOrEqual(cpuOfAwake);
  }

  /** Lets everything end. */
  settle(): void {
    this.connect(true);
    this.drain(false);
    for (let i = 0; i < 4_000 && this.open.size > 0; i++) {
      this.world.turn();
      for (const slot of this.world.alive) slot.finish(3);
      this.world.clock.pass(100);
      this.record(true);
    }
  }
}

const pick = fc.nat(1_000);
const step = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("assign" as const),
      job: fc.integer({ min: 1, max: 4 }),
      count: fc.integer({ min: 1, max: 30 }),
      delivered: fc.boolean(),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("connect" as const),
      newTerm: fc.boolean(),
      kill: fc.boolean(),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("drain" as const), on: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("disconnect" as const) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("resend" as const), pick }) },
  {
    weight: 5,
    arbitrary: fc.record({ kind: fc.constant("lend" as const), on: fc.boolean(), pick }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("order" as const),
      order: fc.constantFrom("recall" as const, "cancel" as const, "stale" as const),
      pick,
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("record" as const), some: fc.boolean() }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("wait" as const), ms: fc.nat(120) }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("turn" as const) }) },
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant("slot" as const),
      at: fc.nat(7),
      does: fc.constantFrom("ready", "begin", "finish", "short", "die"),
      count: fc.nat(40),
    }),
  },
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

function act(leader: Leader, step: Step): void {
  const { world } = leader;
  switch (step.kind) {
    case "assign":
      return leader.assign(step.job, step.count, step.delivered);
    case "connect":
      return leader.connect(step.newTerm, step.kill);
    case "drain":
      return leader.drain(step.on);
    case "disconnect":
      return leader.disconnect();
    case "resend":
      return leader.resend(step.pick);
    case "order":
      return leader.order(step.order, step.pick);
    case "lend":
      return leader.lend(step.on, step.pick);
    case "record":
      return leader.record(step.some);
    case "wait":
      return world.clock.pass(step.ms);
    case "turn":
      return world.turn();
    case "slot":
      return actOnSlot(world, step);
    default:
      step satisfies never;
  }
}

function actOnSlot(world: World, { at, does, count }: Extract<Step, { kind: "slot" }>): void {
  const slot = world.alive[at % Math.max(1, world.alive.length)];
  if (does === "ready") slot?.ready();
  else if (does === "die" && count > 30) slot?.die("chance");
  if (!slot?.isReady) return;
  if (does === "begin") slot.begin();
  else if (does === "finish") slot.finish(1 + (count % 3));
  else if (does === "short") slot.finish(count, 0, 3);
}

test("any mix of orders, losses and slots: each attempt starts at most once and ends exactly once", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 120, size: "max" }), (steps) => {
      const leader = new Leader();
      leader.connect(true);
      for (const step of steps) {
        act(leader, step);
        leader.check();
      }
      leader.settle();
      leader.check();
      expect([...leader.open.keys()]).toEqual([]);
      for (const count of [...leader.outcomes.values(), ...leader.returned.values()]) {
        expect(count).toBe(1);
      }
      for (const name of leader.returned.keys()) {
        expect(leader.outcomes.has(name)).toBe(false);
        expect(leader.world.starts).not.toContain(name);
      }
      expect(leader.world.agent.attempts.held).toBe(0);
      for (const amount of leader.world.agent.attempts.used.values()) expect(amount).toBe(0);
    }),
    { numRuns: 300 },
  );
});
