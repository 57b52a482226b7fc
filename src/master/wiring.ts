// Creates the parts of a master and connects them. Their ports look up the other parts only when called.

import { asError } from "../lib/as-error.ts";
import { systemClock } from "../lib/clock.ts";
import { networkId } from "../lib/network-id.ts";
import { stopOf } from "../lib/own-process.ts";
import { Hub } from "./hub.ts";
import { Absences } from "./leading/absences.ts";
import { handOverIfCutOff } from "./leading/cut-off.ts";
import { Leadership } from "./leading/leadership.ts";
import { StoppedWriters } from "./leading/stopped-writer.ts";
import { admit } from "./loop/admission.ts";
import { Loop } from "./loop/loop.ts";
import { headTerm, journalPorts } from "./loop/journal-ports.ts";
import { Tail } from "./loop/tail.ts";
import { Metrics } from "./metrics/metrics.ts";
import { traceQueued } from "./metrics/queued-spans.ts";
import { Series } from "./metrics/series.ts";
import { WorkerEnds } from "./metrics/worker-ends.ts";
import { otherMasters, wireCopies, wirePeers } from "./peers/peer-wiring.ts";
import { namesakeAnswers } from "./peers/who-answers.ts";
import { adopted, perform } from "./performing.ts";
import type { The, Wired, WiringOptions } from "./wired.ts";
import { exitDial } from "./workers/exit-probe.ts";
import { LogRelay } from "./workers/log-relay.ts";
import { Sessions } from "./workers/sessions.ts";

export async function wire(options: WiringOptions): Promise<Wired> {
  const { kept } = options;
  const the: The = () => wired;
  const metrics = new Metrics();
  const ports = loopPorts(options, the, metrics);
  const loop = new Loop(await options.ground(), options.identity, ports);
  const logs = new LogRelay((worker, message) => the().sessions.sendTo(worker, message));
  const peers = wirePeers(options, the);
  const wired: Wired = {
    kept,
    loop,
    tail: wireTail(options, loop),
    leadership: wireLeadership(options, loop, the),
    stoppedWriters: wireStoppedWriters(options, loop, the),
    peers,
    copies: wireCopies(options, loop, peers),
    sessions: wireSessions(options, loop, logs, the),
    absences: new Absences({
      clock: systemClock,
      loop,
      own: options.identity.id,
      live: () => peers.live(),
    }),
    hub: new Hub(),
    logs,
    log: options.log,
    series: new Series({ clock: systemClock, peek: (see) => loop.peek(see) }),
    workerEnds: new WorkerEnds(systemClock),
    metrics,
  };
  kept.journal.follow?.(() => wired.tail.look());
  kept.snapshots.serve(loop, {
    live: () => peers.live(),
    addresses: () =>
      loop.peek((state) => otherMasters(state, options.identity.id, options.others())),
  });
  return wired;
}

/** Passes the loaded state to all parts, and allows this master to stand for election. */
export function start(wired: Wired): void {
  wired.leadership.start();
  wired.loop.peek((state) => adopted(wired, state));
}

function loopPorts(
  options: WiringOptions,
  the: The,
  metrics: Metrics,
): ConstructorParameters<typeof Loop>[2] {
  const { kept, usage, log, halt } = options;
  const ofJournal = journalPorts(kept.journal, halt);
  return {
    clock: systemClock,
    log,
    ...ofJournal,
    append: metrics.timed(ofJournal.append),
    look: (done) => the().tail.look(done),
    perform(durable) {
      const { loop } = the();
      perform(the(), durable, halt);
      loop.peek((state) => {
        metrics.performed(state, durable, loop.leads);
        the().workerEnds.performed(state, durable.effects);
        if (loop.leads) traceQueued(state, durable);
      });
    },
    rebuild: (why) => void rebuild(options, the(), why),
    stuck: () => the().stoppedWriters?.stuck(),
    deposed: () => the().sessions.deposed(),
    leaderElsewhere: () => the().leadership.leaderElsewhere(),
    halt,
    admit: (request, turn) => admit(request, turn, (hash) => kept.payloads.has(hash)),
    dispatchMax: () => usage.dispatchMax(),
    recalling: () => the().sessions.recalls.recalling(),
    resting() {
      const { conditions, recalls } = the().sessions;
      return conditions.resting(recalls.resting());
    },
  };
}

/** Any journal error halts the master, except for an unavailable engine, which the load waits for. */
async function rebuild(
  { ground, log, halt }: WiringOptions,
  wired: Wired,
  why: string,
): Promise<void> {
  const { loop } = wired;
  log.warn("the state is built again", { why });
  try {
    const grounded = await ground();
    loop.adopt(grounded);
    loop.peek((state) => adopted(wired, state));
  } catch (error) {
    halt(asError(error));
  }
}

function wireTail({ kept, log, halt }: WiringOptions, loop: Loop): Tail {
  const { journal } = kept;
  return new Tail({
    clock: systemClock,
    log,
    loop,
    readAfter: (index, done) => void journal.readAfter(index).then(done, done),
    head: (done) => void journal.head().then(({ index }) => done(index), done),
    overtaken: (why) => loop.overtaken(why),
    halt,
  });
}

function wireLeadership(options: WiringOptions, loop: Loop, the: The): Leadership {
  const { kept, log, identity } = options;
  return new Leadership({
    clock: systemClock,
    log,
    loop,
    identity,
    look: (done) => lookNow(the(), done),
    headAt: () => the().tail.headAt,
    live: () => the().peers.live(),
    leaderCutMs: () => the().peers.leaderCutMs(),
    askNamesake: (leader, done) => {
      const { token } = options;
      const asks = { token, journalId: kept.journal.journalId, identity };
      void namesakeAnswers(leader.addresses, asks).then(done, () => done(false));
    },
    halt: options.halt,
    standing: () => the().stoppedWriters?.standing(),
    survivesStopped: () => kept.journal.engine !== "sqlite" || identity.process !== undefined,
  });
}

function wireStoppedWriters(
  { kept, log, identity }: WiringOptions,
  loop: Loop,
  the: The,
): StoppedWriters | undefined {
  const { journal } = kept;
  if (journal.engine !== "sqlite") return undefined;
  return new StoppedWriters({
    clock: systemClock,
    log,
    stands: () => loop.stands,
    ready: () => !loop.leads && !loop.halted && !loop.rebuilding && loop.doubts === 0,
    silentMs: () => the().leadership.silentMs(),
    look: (done) => lookNow(the(), done),
    others: () =>
      loop.peek(({ masters }) =>
        [...masters.values()].flatMap(({ id, process: name }) =>
          id === identity.id || name === null ? [] : [{ id, process: name }],
        ),
      ),
    lockedBy: () => journal.lockedBy?.(),
    stopOf,
    kill: (pid) => void process.kill(pid, "SIGKILL"),
  });
}

/** Makes the tail read the journal. Calls `done(false)` if the journal did not answer. */
function lookNow({ tail }: Wired, done: (answered: boolean) => void): void {
  const asked = systemClock.now();
  tail.look(() => done(tail.answeredAt >= asked));
}

function wireSessions(options: WiringOptions, loop: Loop, logs: LogRelay, the: The): Sessions {
  const { kept, log, version, identity, lostAfterMs } = options;
  return new Sessions({
    clock: systemClock,
    log,
    loop,
    journalId: kept.journal.journalId,
    version,
    identity,
    lostAfterMs,
    headTerm: (done) => headTerm(kept.journal, done),
    dial: exitDial(networkId()),
    onBraked: (silent) => handOverIfCutOff(the(), silent),
    onLogChunk: (worker, chunk) => logs.chunk(worker, chunk),
    onWorkerGone: (worker) => logs.gone(worker),
  });
}
