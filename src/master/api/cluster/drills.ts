// The routes under /v1/drills: begin a drill, if the cluster is fit for it (X27), and end one.

import { delay } from "../../../lib/abort.ts";
import { networkId } from "../../../lib/network-id.ts";
import { may } from "../../../protocol/access/may.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { canTakeOver } from "../../masters/leading/leadership.ts";
import { drillWorkers } from "../../../protocol/model/drills.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { requireAccess } from "../../access/bearer.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { checkCapacity } from "../jobs/submit.ts";
import { shownAlerts } from "../../health/alerts/health-checks.ts";

const pollMs = 20;

export async function handleBeginDrill(
  { master, watch }: ApiContext,
  { bearer, params, body }: Call<"beginDrill">,
): Promise<RouteResponse<"beginDrill">> {
  const { argv, hashes, network } = body;
  if (!master.loop.leads) throw notLeading(master);
  checkCapacity(master);
  const standby = body.leader ? await successorOf(master) : null;
  const request = { kind: "beginDrill", actor: bearer, id: params.drill, argv, hashes } as const;
  const { job } = await propose(master, request, 2_048 + argv.join("").length);
  watch.opened(job);
  const seesExit = network !== "" && network === networkId();
  const lostAfterMs = seesExit ? 0 : master.sessions.lostAfterMs;
  return { lostAfterMs, term: await readState(master, ({ term }) => term), standby };
}

/** Alerts about an app's own code can stay open for days, and do not make a handover risky. */
function isOfApp({ name, facts }: Alert): boolean {
  if (name === "TaskFailing") return facts?.["isNamed"] === true;
  return (
    name === "TaskDown" ||
    name === "ManyTasksFailing" ||
    name === "JobsParked" ||
    name === "AbortIgnored" ||
    name === "UndoFailing" ||
    name === "UndoFailed" ||
    name === "ScheduleStopped" ||
    name === "WorkStalled"
  );
}

/** Returns a standby that has applied all batches so far. @throws SkeinError `conflict` if a hand-over is risky */
async function successorOf(master: Master): Promise<string> {
  const { index, isAlone, texts } = await readState(master, (state, time) => {
    const present = shownAlerts(master, state, time).filter(
      (alert) => !alert.isOfOneTask && !isOfApp(alert),
    );
    const open = [...state.alerts.values()].filter((alert) => !isOfApp(alert));
    const all = present.length > 0 ? present : open;
    return {
      index: state.index,
      isAlone: state.masters.size < 2,
      texts: all.map(({ text }) => text),
    };
  });
  if (texts.length > 0) {
    const alert = texts.slice(0, pastLimits.alertsEachMax).join(" ");
    throw new SkeinError(
      "conflict",
      `The leader does not hand over while an alert is open. ${alert}`,
      {
        hint: "Fix that first, or omit --leader. An alert stays open for a minute after its cause is resolved.",
      },
    );
  }
  // A standby reports its progress only a few times a second, and needs a moment to dial a new leader.
  for (let waited = 0; !isAlone && waited < limits.suspectAfterMs; waited += pollMs) {
    if (!master.loop.leads) throw notLeading(master);
    const standby = master.peers.live().find((one) => one.applied >= index && canTakeOver(one));
    if (standby) return standby.id;
    await delay(pollMs);
  }
  throw new SkeinError(
    "conflict",
    `${master.identity.id} is the leader, and no standby is up to date.`,
    {
      hint: "`skein master list` shows the masters. Start another one, or omit --leader.",
    },
  );
}

export async function handleEndDrill(
  { master, requests }: ApiContext,
  { bearer, params: { drill: id }, reply }: Call<"endDrill">,
): Promise<RouteResponse<"endDrill">> {
  // A drill's worker ends the drill if the command was killed. The first batch ends its token, which must not abort this
  // request.
  if (drillWorkers(id).includes(bearer.name)) requests.spare(reply.raw);
  else requireAccess(bearer, { may: may.operate, act: "end a drill" });
  const request = { kind: "endDrill", id, by: bearer.name } as const;
  // The first request leaves no worker alive, so the second one forgets them all.
  if (!(await propose(master, request, 1_024)).done) await propose(master, request, 1_024);
  return { id, done: true };
}
