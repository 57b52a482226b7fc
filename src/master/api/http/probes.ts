// The probes for supervisors and load balancers. They are served before routing, so they depend only on this
// process and their headers reveal nothing about the cluster.
//
//   /livez    the event loop is running
//   /readyz   the master leads or follows a leader, can use its journal (J13), is up to date, can write its archive,
//             awaits no repair of it, and is not stopping. On PostgreSQL, a standby needs no leader, but must be able
//             to take over (L13)
//   /leaderz  the master leads, has heard from the journal within its lease, can use it (J13), and is not stopping
//
// A probe without a token gets a one-word response, because a supervisor usually has no token. If a token is
// sent, it must be valid, and /readyz then lists the failed checks. With a token and ?verbose, the probes
// list all checks.

import type { IncomingMessage, ServerResponse } from "node:http";
import { may } from "../../../protocol/access/may.ts";
import { awaitsRepair } from "../../../protocol/masters/archive-gaps.ts";
import { limits } from "../../../protocol/limits.ts";
import { bearerOf, isAmong } from "../../access/bearer.ts";
import { freshLeader, journalFailure } from "../../masters/leading/known-leader.ts";
import type { Master } from "../../wiring/parts.ts";

interface Check {
  readonly name: string;
  /** Undefined if the check passed. */
  readonly failure: string | undefined;
}

type Probed = Pick<
  Master,
  "archive" | "repair" | "identity" | "leadership" | "loop" | "isLeaving" | "journal" | "presence"
>;

export type AnswerProbe = (
  request: IncomingMessage,
  response: ServerResponse,
  isKnown: boolean,
) => boolean;

/** Creates a handler that returns false for other requests. `isKnown` means that the caller is authenticated. */
export function createProbes(master: Probed): AnswerProbe {
  return (request, response, isKnown) => {
    if (isKnown ? !isProbe(request) : !isBare(request)) return false;
    const url = request.url ?? "";
    const probe = probes.find(({ path }) => url.startsWith(path)) ?? probes[0];
    const checks: readonly Check[] = probe.check(master);
    const wrong = checks.filter(({ failure }) => failure !== undefined);
    const word = wrong.length > 0 ? probe.bad : probe.good;
    const mayView = isKnown && isAmong(bearerOf(request), may.view);
    const shown = !mayView ? [] : isVerbose(url) ? checks : wrong;
    const lines = [word, ...shown.map(({ name, failure }) => `${name}: ${failure ?? "good"}`)];
    respond(response, wrong.length === 0, lines);
    return true;
  };
}

/** Answers for a master that has no state yet, and so can check no token. Returns false for other requests. */
export function answerWhileStarting(request: IncomingMessage, response: ServerResponse): boolean {
  const probe = isProbe(request) && probes.find(({ path }) => request.url?.startsWith(path));
  if (!probe) return false;
  const isGood = probe.path === "/livez";
  respond(response, isGood, [isGood ? probe.good : probe.bad]);
  return true;
}

function respond(response: ServerResponse, isGood: boolean, lines: readonly string[]): void {
  response.statusCode = isGood ? 200 : 503;
  response.setHeader("content-type", "text/plain; charset=utf-8");
  response.setHeader("cache-control", "no-store");
  response.end(`${lines.join("\n")}\n`);
}

/** Returns the first reason why /readyz fails, if it does. */
export function whyUnready(master: Probed): string | undefined {
  const failed = readiness(master).find(({ failure }) => failure !== undefined);
  return failed && `${failed.name}: ${failed.failure}`;
}

function readiness(master: Probed): Check[] {
  const { archive, leadership, loop } = master;
  const ageMs = leadership.newsAgeMs();
  const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;
  const stopped = loop.halted ? "this master has stopped" : undefined;
  const isRepairing = !loop.leads && awaitsRepair(master.repair.gaps);
  const gap = isRepairing ? "it is incomplete, and awaits a repair" : undefined;
  const lag = `its state may be ${seconds(ageMs)} old, which exceeds ${seconds(limits.readyLagMs)}`;
  return [
    journalCheck(master),
    { name: "leader", failure: stopped ?? (loop.leads ? undefined : failureOfStandby(master)) },
    { name: "state", failure: loop.rebuilding ? "it is being rebuilt" : undefined },
    { name: "lag", failure: ageMs < limits.readyLagMs ? undefined : lag },
    {
      name: "archive",
      failure: archive.failure ? `it cannot be written: ${archive.failure.message}` : gap,
    },
    { name: "leaving", failure: master.isLeaving ? "this master is shutting down" : undefined },
  ];
}

function journalCheck(master: Probed): Check {
  const failure = master.loop.journalWatch.outage && journalFailure(master);
  return { name: "journal", failure: failure && `${failure.text} ${failure.todo}` };
}

function failureOfStandby(master: Probed): string | undefined {
  const { presence, leadership, loop, journal } = master;
  if (!presence) return freshLeader(master) ? undefined : "there is no known leader";
  if (journal.failure) return journal.failure.text;
  if (!leadership.mayLead() || loop.disputedIndex > 0)
    return "this master cannot take over; its log says why";
  // A rolling update stops the leader once this master is ready, so the leader must know its successor by then.
  return presence.isNoticed ? undefined : "no leader has recorded this master yet";
}

/** A leader that is cut off from the journal cannot learn that it was deposed, so its lease counts too. */
function leading(master: Probed): Check[] {
  const { loop, leadership, isLeaving } = master;
  const isFresh = leadership.newsAgeMs() <= limits.leaseMs;
  return [
    {
      name: "leads",
      failure: loop.leads && !loop.halted ? undefined : "this master is not the leader",
    },
    journalCheck(master),
    { name: "lease", failure: isFresh ? undefined : "the journal did not respond in time" },
    { name: "leaving", failure: isLeaving ? "this master is shutting down" : undefined },
  ];
}

function isVerbose(url: string): boolean {
  return new URLSearchParams(url.split("?", 2)[1]).has("verbose");
}

const probes = [
  {
    path: "/livez",
    good: "alive",
    bad: "dead",
    check: () => [{ name: "loop", failure: undefined }],
  },
  { path: "/readyz", good: "ready", bad: "unready", check: readiness },
  { path: "/leaderz", good: "leader", bad: "standby", check: leading },
] as const;
const paths: readonly string[] = probes.map(({ path }) => path);

function isProbe({ method, url = "" }: IncomingMessage): boolean {
  if (method !== "GET" && method !== "HEAD") return false;
  return paths.includes(url.split("?", 1)[0] ?? "");
}

function isBare(request: IncomingMessage): boolean {
  const { authorization } = request.headers;
  return isProbe(request) && paths.includes(request.url ?? "") && authorization === undefined;
}
