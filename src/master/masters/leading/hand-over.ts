// A leader hands over when it is told to stop or to step down (L6), and when it finds that it is the one that is cut
// off: its workers reach only a standby (L8), or the router prefers a standby (L14). If the two rules disagree,
// the workers take precedence, because no job runs without them.

import type { Actor } from "../../../core/audit.ts";
import type { Answer } from "../../../core/refusal.ts";
import { delay } from "../../../lib/abort.ts";
import type { PeerStanding } from "../../../protocol/peer-messages.ts";
import { plural } from "../../../text/format.ts";
import type { Master } from "../../wiring/parts.ts";
import type { Standby } from "../peers/peer-ports.ts";
import type { AnnouncedStandby } from "../peers/presence.ts";
import { cutOffAlert } from "./reach-watch.ts";

type SteppingDown = Pick<Master, "leadership" | "database" | "presence"> & {
  readonly isLeaving?: boolean;
};

/** The successor needs only one append. After this time, the standbys are left to notice by themselves. */
const handOverMs = 2_000;
const pollMs = 10;

/** Resolves once another master leads or none can. By then, held requests have been answered. */
export async function handOver(master: Master): Promise<void> {
  const { loop, database, presence } = master;
  master.isLeaving = true;
  if (database && loop.leads) await database.logs.seal();
  // Say goodbye early, so that no leader names this master as its successor from now on.
  await Promise.all([leave(master), presence?.stop()]);
  if (database) loop.stopHolding();
}

/** Waits only for a successor that is connected, because clients can be sent to no other. */
async function leave({ loop, leadership, peers }: Master): Promise<void> {
  const hasOthers = loop.leads && peers.live().length > 0;
  const until = performance.now() + handOverMs;
  const late = delay(handOverMs);
  await Promise.race([new Promise<void>((resolve) => leadership.leave(resolve)), late]);
  if (!hasOthers) return;
  while (!loop.halted && performance.now() < until) {
    if (loop.peek(({ leader }) => leader !== null) && !loop.leads) return;
    await delay(pollMs);
  }
}

/** Hands over to a standby, and keeps running as one. */
export async function stepDown(
  master: SteppingDown,
  to: string | null,
  actor?: Actor,
): Promise<Answer> {
  const { leadership, database, presence } = master;
  // The successor may be unable to ask for the last logs, and would assume that this master has stopped.
  if (presence?.standbys?.length) await presence.announce();
  if (database) await database.logs.seal();
  const answer = await new Promise<Answer>((done) => leadership.stepDown(to, done, actor));
  if (!master.isLeaving) database?.logs.unseal();
  return answer;
}

export async function handOverIfBypassed(
  master: Master,
  standbys: readonly AnnouncedStandby[],
): Promise<void> {
  const { router, loop, sessions, log } = master;
  // Such a standby would only hand the lead back.
  const isStillCutOff = ({ wasCutOff, reach }: AnnouncedStandby) =>
    wasCutOff && (reach?.workers ?? 0) < loop.peek((state) => sessions.reach.count(state)).workers;
  const to = router.judge(standbys.filter((standby) => !isStillCutOff(standby)));
  if (to === undefined || master.isLeaving) return;
  log.info("handing over, because the router sends its requests only to a standby", { to });
  if ((await stepDown(master, to)).ok) router.yielded();
}

/** Call this for each report of a standby, whether it came over a connection or through the database. */
export function handOverIfCutOff(
  master: SteppingDown &
    Pick<Master, "loop" | "sessions" | "reachWatch" | "log" | "clock"> &
    Partial<Pick<Master, "router">>,
  standby: Standby,
): void {
  const { loop, sessions, reachWatch, router, log, clock } = master;
  if (!loop.leads || loop.rebuilding || master.isLeaving) return;
  const { term, leader } = loop.peek((state) => state);
  const own = () => loop.peek((state) => sessions.reach.count(state));
  if (!reachWatch.judge(term, standby, own)) return;
  const workers = plural(standby.reach?.unserved ?? 0, "worker");
  const text = `${workers} could reach standby ${standby.id} but not leader ${leader?.id}, which therefore began a hand-over.`;
  log.warn(text);
  loop.request(cutOffAlert(text, clock.wall()), 512, () => {
    if (!loop.leads || loop.peek((state) => state.term) !== term) return;
    void stepDown(master, standby.id).then((answer) => {
      if (!answer.ok) return log.warn("failed to hand over", { why: answer.message });
      reachWatch.yielded();
      router?.yielded({ wasCutOff: true });
    });
  });
}

/** What a standby reports about its workers. One that could not serve them reports nothing. */
export function offeredReach(
  master: SteppingDown & Pick<Master, "loop" | "sessions">,
): Pick<PeerStanding, "reach"> {
  const { loop, sessions, leadership } = master;
  const isUnfit = master.isLeaving || loop.rebuilding || loop.journalWatch.outage !== undefined;
  if (isUnfit || !leadership.mayLead()) return {};
  return { reach: loop.peek((state) => sessions.reach.count(state)) };
}
