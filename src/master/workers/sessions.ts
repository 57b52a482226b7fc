// A master's sessions with workers: hello, registration, orders and reports. The simulator runs this same
// code.
//
// Owns: sessions, the sending of orders, and hints (started, progress, load).
// Does not own: task state (core/), when a worker is lost (liveness.ts), rests (rest.ts), sockets (session-server.ts).
//
// - Orders go only to a session that has completed its registration in this term. The verdict resends
//   whatever was decided earlier (W3), so no order is lost.
// - At most one session is bound to a worker. A newer registration replaces the older one.
// - A worker's token holds sessions only under its own name, and only until it ends (D9).

import { checkToken } from "../../core/tokens/token-table.ts";
import type { StartedAttempt } from "../../core/workers/worker.ts";
import type { Effect } from "../../core/effect.ts";
import type { Recall } from "../../core/placement/recall.ts";
import type { Answer } from "../../core/refusal.ts";
import type { State } from "../../core/state.ts";
import { isBlobNews } from "../../protocol/data/blob-messages.ts";
import { limits } from "../../protocol/limits.ts";
import type {
  SentMessage,
  WorkerHello,
  WorkerMessage,
  WorkerLeaving,
  WorkerProgress,
  WorkerRegister,
  WorkerReport,
} from "../../protocol/messages.ts";
import { Activity } from "./activity.ts";
import { DuplicateWorkers, numberOf } from "./duplicate-workers.ts";
import { Conditions, lendForRoom, lendWaitingResults } from "./conditions.ts";
import { announcedBy, checkHello, welcome } from "./greeting.ts";
import { Hints } from "./hints.ts";
import { lossBytes, WorkerLiveness } from "./liveness.ts";
import { newOrderMessages, type AssignedRange } from "./orders.ts";
import { takeOverdue } from "./overdue-attempts.ts";
import { Reach } from "./reach.ts";
import { Recalls } from "./recalls.ts";
import { restPeriodMs, SessionRest } from "./rest.ts";
import { RetiredJobs } from "./retired-jobs.ts";
import { ServingReplicas } from "./serving.ts";
import type { WorkerConnection, WorkerSession, SessionsPorts } from "./session-ports.ts";
import { WorkersAhead } from "./workers-ahead.ts";
import { cancelMessage, drainMessage, lendMessage, registration } from "./verdict.ts";
import { isFinalRefusal, verdictMessages, withData } from "./verdict.ts";
import { mayDelay, recordedDelayMs } from "./report-delay.ts";
import { journalBytes, reportRequest } from "./report-request.ts";
import { claimId, withinRights } from "./session-rights.ts";

export class WorkerSessions {
  readonly #ports: SessionsPorts;
  readonly #sessions = new Map<WorkerConnection, WorkerSession>();
  readonly #bound = new Map<number, WorkerSession>();
  readonly liveness: WorkerLiveness;
  readonly recalls: Recalls;
  readonly reach: Reach;
  readonly #workersAhead: WorkersAhead;
  readonly #clones: DuplicateWorkers;
  readonly conditions: Conditions;
  readonly activity: Activity;
  readonly lostAfterMs: number;
  readonly serving: ServingReplicas;
  #hints = new Hints();
  #term = 0;

  constructor(ports: SessionsPorts) {
    this.#ports = ports;
    this.lostAfterMs = ports.lostAfterMs ?? limits.lostAfterMs;
    this.recalls = new Recalls(ports.clock);
    this.reach = new Reach(ports.clock, () => this.#sessions.values());
    this.#workersAhead = new WorkersAhead(ports);
    this.#clones = new DuplicateWorkers(ports);
    this.conditions = new Conditions(ports.clock);
    this.activity = new Activity(ports);
    this.serving = new ServingReplicas(ports, (one) => this.#bound.get(one.worker) === one);
    this.liveness = new WorkerLiveness(ports, {
      isBound: (worker) => this.#bound.has(worker),
      startedBy: (worker) => this.#hints.startedBy(worker),
      lost: (worker, incarnation, reason) => this.#lost(worker, incarnation, reason),
      tick: () => {
        if (this.recalls.restIsOver()) ports.loop.poke();
        return this.recalls.isAnyResting;
      },
    });
  }

  stop(): void {
    this.liveness.stop();
    this.#ports.blobs?.deposed();
    for (const { connection } of [...this.#sessions.values()])
      connection.close("the master is shutting down");
  }

  // ── queries from the API ───────────────────────────────────────────────────────────────

  isConnected(state: State, worker: number): boolean {
    // A standby's sessions are idle, so it knows only whether it hears the worker.
    if (!this.#ports.loop.leads) return this.hears(state, [worker]).length > 0;
    return this.#bound.get(worker)?.phase === "active";
  }

  /** The hash of the token with which the worker is connected. Only the leader knows it. */
  tokenOf(worker: number): string | undefined {
    return this.#bound.get(worker)?.token;
  }

  /** The address that the worker's session comes from. Only the leader knows it. */
  remoteOf(worker: number): string | undefined {
    return this.#bound.get(worker)?.connection.remote;
  }

  /** Whether a worker of this id was recently heard, even if it has not registered with this leader yet. */
  hearsId(id: string): boolean {
    const since = this.#ports.clock.now() - limits.suspectAfterMs;
    return [...this.#sessions.values()].some((one) => one.hello?.id === id && one.heardAt >= since);
  }

  get hints(): Pick<Hints, "progressOf" | "stepsOf" | "onProgress"> {
    return this.#hints;
  }

  isStarted(worker: number, attempt: StartedAttempt): boolean {
    return this.#hints.isStarted(worker, attempt);
  }

  /** False when the worker has no session. */
  sendTo(worker: number, message: SentMessage, waitMs?: number): boolean {
    const session = this.#bound.get(worker);
    if (session?.phase !== "active") return false;
    session.rest.send([message], waitMs);
    return true;
  }

  // ── events from the loop ───────────────────────────────────────────────────────────────

  /** This master now leads: all deadlines restart, and every worker must register (W1). */
  elected(term: number, state: State): void {
    this.#term = term;
    this.#ports.log.info("became the leader; notifying workers", { term });
    this.#bound.clear();
    this.recalls.clear();
    this.liveness.elected(state);
    this.#ports.blobs?.elected(term);
    for (const session of this.#sessions.values()) {
      if (session.hello === null) continue;
      session.phase = "greeted";
      session.rest.reset();
      this.#workersAhead.lead(session, term);
    }
  }

  /** This master no longer leads. It sends no more orders, and workers register with the next leader. */
  deposed(): void {
    for (const worker of this.#bound.keys()) this.#ports.onWorkerGone(worker);
    this.liveness.deposed();
    this.reach.deposed();
    this.#ports.blobs?.deposed();
    this.#bound.clear();
    this.recalls.clear();
    this.#hints = new Hints();
    this.activity.clear();
    for (const session of this.#sessions.values()) {
      if (session.hello !== null) session.phase = "greeted";
      session.early.length = 0;
      session.rest.dropOrders();
      session.connection.onDeposed?.();
    }
  }

  /** Sends workers the new list of masters, because they keep a session with each. */
  mastersChanged(masters: readonly string[]): void {
    for (const { hello, connection } of this.#sessions.values()) {
      if (hello !== null) connection.send([{ kind: "masters", masters }]);
    }
  }

  /**
   * Closes the sessions whose tokens are revoked or expired. The worker reconnects, and the auth check gives it the
   * reason.
   */
  tokensChanged(state: State): void {
    for (const session of this.#sessions.values()) {
      if (!this.#isAdmitted(state, session)) this.#cut(session);
    }
  }

  #isAdmitted(state: State, { token }: WorkerSession): boolean {
    return token === undefined || !checkToken(state.tokens.get(token), this.#ports.clock.wall());
  }

  /** No entry records an expiry, and a token may become invalid between the auth check and the hello. */
  #cutIfSpent(session: WorkerSession): void {
    const isAdmitted = (state: State) => this.#isAdmitted(state, session);
    this.#ports.loop.readDecided(isAdmitted, (admitted) =>
      admitted ? undefined : this.#cut(session),
    );
  }

  /** The worker cannot reconnect, so its tasks need not wait for the silence timeout. */
  #cut(session: WorkerSession): void {
    const { connection, worker, incarnation } = session;
    const reason = "its token is no longer valid";
    if (this.#bound.get(worker) === session)
      this.liveness.lose(worker, incarnation, reason, "goodbye");
    this.closed(connection, reason);
    connection.close(reason);
  }

  /** Returns those of the workers that were recently heard on any session. */
  hears(state: State, workers: readonly number[]): number[] {
    const since = this.#ports.clock.now() - limits.suspectAfterMs;
    const heard = [...this.#sessions.values()].filter(({ heardAt }) => heardAt >= since);
    const ids = new Set(heard.map(({ hello }) => hello?.id ?? ""));
    return workers.filter((worker) => ids.has(state.workers.get(worker)?.info.id ?? ""));
  }

  /** Wakes the resting workers that will get orders once this batch is durable. */
  deciding(effects: readonly Effect[]): void {
    for (const effect of effects)
      if (effect.kind === "start") this.#bound.get(effect.worker)?.rest.expectOrder();
  }

  /** Sends the orders of a durable batch, in order. */
  perform(state: State, effects: readonly Effect[], recalls: readonly Recall[]): void {
    const starts = new Map<WorkerSession, AssignedRange[]>();
    for (const effect of effects) {
      if (effect.kind === "start") this.#collect(state, starts, effect);
      else if (effect.kind === "cancel") {
        this.#flush(state, starts);
        this.sendTo(effect.worker, { ...cancelMessage(this.#term, effect), index: state.index });
      } else if (effect.kind === "lend") {
        this.#flush(state, starts);
        this.sendTo(effect.worker, lendMessage(state, effect));
      } else if (effect.kind === "drain") this.#drain(state, effect.worker);
      else if (effect.kind === "recorded") this.#acknowledge(state, effect.worker, effect.n);
    }
    this.#hints.follow(effects);
    const ordered = [...starts.keys()];
    this.#flush(state, starts);
    // The workers begin while this master feeds the archive and the history.
    for (const { connection } of ordered) connection.flush?.();
    for (const recall of recalls) {
      const { worker, job, count } = recall;
      if (!this.sendTo(worker, { kind: "recall", term: this.#term, job, count })) continue;
      this.recalls.asked(worker);
    }
  }

  #collect(
    state: State,
    starts: Map<WorkerSession, AssignedRange[]>,
    start: AssignedRange & { readonly worker: number },
  ): void {
    const session = this.#bound.get(start.worker);
    if (session?.phase !== "active") return; // the verdict will resend it
    // Tasks assigned to a new incarnation must not go to the old incarnation's session.
    if (session.incarnation !== state.workers.get(start.worker)?.info.incarnation) return;
    const list = starts.get(session) ?? [];
    list.push(start);
    starts.set(session, list);
  }

  #flush(state: State, starts: Map<WorkerSession, AssignedRange[]>): void {
    for (const [session, list] of starts) {
      const worker = state.workers.get(session.worker);
      if (worker) session.rest.order(newOrderMessages(state, worker, list, this.#ports), list);
    }
    starts.clear();
  }

  #drain(state: State, number: number): void {
    const worker = state.workers.get(number);
    if (worker) this.sendTo(number, drainMessage(state, worker));
    this.#ports.blobs?.term?.drainSent(number);
  }

  // ── messages from workers ──────────────────────────────────────────────────────────────

  opened(connection: WorkerConnection, token?: string): void {
    const { clock } = this.#ports;
    const isBound = () => this.#bound.get(session.worker) === session;
    const rest = new SessionRest({
      clock,
      send: (messages, waitMs) => connection.send(messages, waitMs),
      onEnd: () => {
        session.heardAt = Math.min(session.heardAt, clock.now());
        if (isBound()) this.liveness.restEnded(session.worker);
      },
      onSlow: () => this.#bound.forEach((other) => other.rest.wake()),
      // Once another session is bound, its verdict has sent the same attempts.
      onOverdue: (unsent) => void (isBound() && this.liveness.overslept(session, unsent)),
    });
    const session: WorkerSession = {
      connection,
      token,
      hello: null,
      worker: 0,
      incarnation: "",
      phase: "dialled",
      early: [],
      openedAt: clock.now(),
      heardAt: clock.now(),
      rest,
      retired: new RetiredJobs(),
    };
    this.#sessions.set(connection, session);
  }

  /** Call this on every tick of `limits.pingMs`. Returns whether the session rests, and so needs no ping. */
  rests(connection: WorkerConnection): boolean {
    const session = this.#sessions.get(connection);
    if (session?.hello?.mayRest !== true) return false;
    const { loop } = this.#ports;
    const facts = { id: session.hello.id, leads: loop.leads, isPublic: !!connection.isPublic };
    const isSettled = session.phase === (loop.leads ? "active" : "greeted");
    return session.rest.tick(isSettled ? loop.peek((state) => restPeriodMs(state, facts)) : 0);
  }

  /** Any frame, even a ping or one during registration, is a sign of life. */
  heard(connection: WorkerConnection): void {
    const session = this.#sessions.get(connection);
    if (!session) return;
    if (session.token !== undefined) this.#cutIfSpent(session);
    session.heardAt = session.rest.heard();
    if (session.phase === "registering") {
      const select = (state: State) =>
        numberOf(state, session.hello?.id ?? "", session.incarnation);
      this.liveness.heardRegistering(this.#ports.loop.peek(select));
    } else if (session.worker !== 0 && this.#bound.get(session.worker) === session) {
      this.liveness.heard(session.worker, session.incarnation, session.heardAt);
    }
  }

  received(connection: WorkerConnection, sent: WorkerMessage): void {
    const session = this.#sessions.get(connection);
    const message = session && withinRights(session, sent);
    if (!message || session.phase === "closed") return;
    if (message.kind === "hello") return this.#greet(session, message);
    if (session.hello === null)
      return this.#refuse(session, "bad_request", "The first message must be hello.");
    if (message.kind === "register") return this.#register(session, message);
    if (isBlobNews(message)) {
      return this.#ports.blobs?.term?.received(connection, session.hello, message);
    }
    // Other messages count only on the worker's bound session. Those that follow a registration wait for it,
    // because a dropped report would later be mistaken for recorded.
    if (session.worker === 0 || this.#bound.get(session.worker) !== session) {
      if (session.phase === "registering") session.early.push(message);
      return;
    }
    if (message.kind === "report") this.#report(session, message);
    else if (message.kind === "progress") this.#progress(session, message);
    else if (message.kind === "serving") this.serving.take(session, message);
    else if (message.kind === "logChunk") this.#ports.onLogChunk(session.worker, message);
    else if (message.kind === "leaving") this.#leaves(session, message);
    else if (message.kind === "goodbye")
      this.liveness.lose(session.worker, session.incarnation, message.reason, "goodbye");
  }

  /** The worker has sent a frame that this master cannot accept. */
  invalid(connection: WorkerConnection): void {
    const hello = this.#sessions.get(connection)?.hello;
    if (hello && this.#ports.loop.leads) this.reach.rejected(hello.id);
  }

  closed(connection: WorkerConnection, reason: string): void {
    const session = this.#sessions.get(connection);
    if (!session) return;
    this.#sessions.delete(connection);
    session.phase = "closed";
    session.rest.closed();
    this.#ports.blobs?.term?.closed(connection);
    const { worker } = session;
    if (worker === 0 || this.#bound.get(worker) !== session) return;
    this.#bound.delete(worker);
    this.#ports.onWorkerGone(worker);
    this.liveness.confirmExit(worker, session.incarnation, reason);
  }

  #greet(session: WorkerSession, hello: WorkerHello): void {
    const { journalId, loop } = this.#ports;
    const forbidden = claimId(this.#ports, session, hello.id);
    if (forbidden !== undefined) return this.#refuse(session, "forbidden", forbidden);
    const refusal = checkHello(hello, journalId);
    if (refusal) return this.#refuse(session, refusal.code, refusal.message);
    session.hello = hello;
    session.incarnation = hello.incarnation;
    session.phase = "greeted";
    const greeter = { ...this.#ports, masters: announcedBy(this.#ports) };
    const port = this.#ports.forPort(hello, session.appToken);
    session.connection.send([welcome(hello, greeter, port)]);
    if (!loop.leads) return;
    const term = this.#term;
    const holder = this.#bound.get(loop.peek((state) => state.workerNumbers.get(hello.id) ?? 0));
    this.#clones.greeted(session, holder, () => {
      const isDue = session.phase === "greeted" && loop.leads && term === this.#term;
      if (isDue) this.#workersAhead.lead(session, term);
    });
  }

  #refuse(session: WorkerSession, code: string, message: string): void {
    session.connection.send([{ kind: "refuse", code, message }]);
    session.connection.close(message);
  }

  // ── registration ───────────────────────────────────────────────────────────────────────

  /** Passes the registration, its reports and the verdict through the loop, in that order (W2). */
  #register(session: WorkerSession, message: WorkerRegister): void {
    const { loop } = this.#ports;
    if (!loop.leads || message.term !== this.#term) return;
    if (this.#workersAhead.registers(session, message)) return;
    const known = loop.peek((state) => state.workerNumbers.get(message.info.id) ?? 0);
    const other = this.#bound.get(known);
    const sameLife = other?.incarnation === message.info.incarnation;
    const otherAnswers =
      other !== undefined &&
      other !== session &&
      !sameLife &&
      this.liveness.isHeard(known) &&
      !this.#clones.isMute(other);
    this.#clones.registers(session, other);
    session.phase = "registering";
    session.rest.reset();
    const enrolment = this.#ports.blobs?.term?.enrolment;
    enrolment?.registers(session.connection, message);
    session.early.length = 0;
    const started = this.#hints.startedBy(known);
    const { info, reports } = message;
    const request = { ...registration(message), otherAnswers, started };
    // The registration may also declare the previous incarnation lost.
    const own = 1_024 + (message.manifest ? JSON.stringify(message.manifest).length : 0);
    const least = own + loop.peek((state) => lossBytes(state, known, info.incarnation));
    const bytes = request.ends.reduce((sum, block) => sum + journalBytes(block), least);
    loop.request(request, bytes, (answer) => {
      if (session.phase !== "registering") {
        this.#ousted(info);
        // A worker that leaves does not wait for this answer, and would otherwise be reported as lost.
        const goodbye = session.early.find((early) => early.kind === "goodbye");
        if (answer.ok && goodbye)
          this.liveness.lose(answer.worker, info.incarnation, goodbye.reason, "goodbye");
        return;
      }
      if (!answer.ok) {
        if (answer.code === "not_leading") return;
        this.reach.rejected(info.id);
        if (answer.code === "worker_id_in_use" && other) this.#clones.refuse(session, other);
        else if (isFinalRefusal(answer, message))
          this.#refuse(session, answer.code, `${answer.message} ${answer.hint}`);
        else session.connection.close(answer.message);
        return;
      }
      this.#bind(session, answer.worker, info.incarnation);
      this.activity.registered(answer.worker);
      enrolment?.bound(session.connection, answer.worker);
      for (const report of reports) this.#report(session, report);
      this.#settle(session, message);
      for (const early of session.early.splice(0)) this.received(session.connection, early);
    });
  }

  /** A dead incarnation's late registration may have displaced the live one, which must register again. */
  #ousted({ id, incarnation }: WorkerRegister["info"]): void {
    const session = this.#bound.get(
      this.#ports.loop.peek((state) => numberOf(state, id, incarnation)),
    );
    if (session?.incarnation === incarnation) return;
    session?.connection.close("another incarnation of this worker registered");
  }

  #bind(session: WorkerSession, worker: number, incarnation: string): void {
    const before = this.#bound.get(worker);
    if (before && before !== session) {
      before.phase = "closed";
      before.rest.reset();
      before.connection.close("replaced by a newer session from the same worker");
      // The old session may never have ended on this side, and readers of logs are still waiting on it.
      this.#ports.onWorkerGone(worker);
    }
    session.worker = worker;
    session.incarnation = incarnation;
    this.#bound.set(worker, session);
    this.#hints.forgetWorker(worker);
    this.serving.forget(session);
    this.recalls.forget(worker);
    this.liveness.watch(worker, this.#ports.clock.now());
  }

  #settle(session: WorkerSession, message: WorkerRegister): void {
    const { blobs, loop } = this.#ports;
    const { worker, incarnation } = session;
    const request = { kind: "releaseForgotten", worker, incarnation, held: message.held } as const;
    loop.request(request, 64, (answer) => {
      // After a refusal, the worker's next registration repeats the information.
      if (!answer.ok) {
        if (answer.code !== "not_leading") session.connection.close(answer.message);
        return;
      }
      const go = () => this.#giveVerdict(session, message);
      if (blobs?.term) blobs.term.enrolment.whenChecked(session.connection, go);
      else go();
    });
  }

  #giveVerdict(session: WorkerSession, message: WorkerRegister): void {
    const { blobs, log, loop } = this.#ports;
    const { worker, incarnation } = session;
    const select = (state: State): SentMessage[] | undefined => {
      const found = state.workers.get(worker);
      if (found?.info.incarnation !== incarnation) return undefined;
      const retired = session.retired.acknowledge(state, found.reports, message.held);
      return verdictMessages(state, found, message.held, this.#ports).map((one) =>
        one.kind === "verdict" ? { ...one, ...retired } : one,
      );
    };
    loop.read(select, (verdict) => {
      if (session.phase !== "registering" || this.#bound.get(worker) !== session) return;
      if (!verdict) return session.connection.close("another process replaced this worker");
      session.phase = "active";
      this.reach.accepted(message.info.id);
      const send = (data: boolean) => session.connection.send(data ? withData(verdict) : verdict);
      if (blobs?.term) blobs.term.enrolment.verdict(session.connection, send);
      else send(false);
      log.info("worker registered", { worker: session.hello?.id, term: this.#term });
      const said = { started: message.started, tasks: [] };
      loop.peek((state) => this.#hints.take(state, worker, said));
      loop.poke();
    });
  }

  #acknowledge(state: State, worker: number, n: number): void {
    const session = this.#bound.get(worker);
    if (session?.phase !== "active") return; // the verdict will acknowledge it
    const recorded = { kind: "recorded", term: this.#term, n, index: state.index } as const;
    const retired = session.retired.acknowledge(state, n);
    session.rest.send(
      [retired ? { ...recorded, ...retired } : recorded],
      recordedDelayMs(session, n),
    );
  }

  #report(session: WorkerSession, report: WorkerReport): void {
    session.retired.reported(report);
    const { request, bytes } = reportRequest(session, report, this.conditions.building());
    const { worker, n, returned } = request;
    // Work that is returned with a registration may have been recalled by an earlier leader.
    if (returned.length > 0 && session.phase === "active") this.recalls.returned(worker);
    const mayWait = session.phase === "active" && mayDelay(this.#ports, request, bytes);
    if (!mayWait) session.urgentReport = n;
    const done = (answer: Answer) => {
      // The entry's effect sends `recorded`. If the term has ended, the worker reports to the next leader.
      if (answer.ok || answer.code === "not_leading") return;
      this.#ports.log.warn("report rejected", { worker, n, why: answer.message });
      session.connection.close(answer.message);
    };
    this.#ports.loop.request(request, bytes, done, { mayWait });
  }

  #progress({ worker, incarnation }: WorkerSession, message: WorkerProgress): void {
    const { loop, clock } = this.#ports;
    const { steps } = message;
    loop.peek((state) => this.#hints.take(state, worker, message));
    if (steps) loop.peek((state) => this.#hints.takeSteps(state, worker, steps, clock.wall()));
    this.activity.take(worker, message);
    this.serving.takeLoads(worker, message.load.replicas);
    if (this.conditions.take(worker, incarnation, message.load)) loop.poke();
    lendWaitingResults(this.#ports, worker, message.load);
    lendForRoom(this.#ports, worker, message.load);
    takeOverdue(this.#ports, worker, message.load, (order) => this.sendTo(worker, order));
  }

  /** The worker drains itself. No leader can undo that, and it does not affect the next incarnation. */
  #leaves({ worker, incarnation, connection }: WorkerSession, leaving: WorkerLeaving): void {
    this.#ports.blobs?.term?.leaves(connection, leaving);
    const wish = { deadlineMs: leaving.deadlineMs, exit: true, undo: false };
    this.#ports.loop.request({ kind: "drain", worker, incarnation, ...wish }, 64, () => {});
  }

  #lost(worker: number, incarnation: string, reason: string): void {
    this.#hints.forgetWorker(worker);
    const session = this.#bound.get(worker);
    // A newer incarnation may have registered meanwhile.
    if (!session || session.incarnation === incarnation) this.activity.forget(worker);
    if (session?.incarnation !== incarnation) return;
    this.#bound.delete(worker);
    this.#ports.onWorkerGone(worker);
    this.#ports.blobs?.term?.closed(session.connection);
    session.connection.close(reason);
  }
}
