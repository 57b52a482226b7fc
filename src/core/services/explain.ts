// Explains what a service is doing or waiting for. The reasons for a replica without room come from the same
// filters that place it (S5).

import { limits } from "../../protocol/limits.ts";
import { listed, timeLeft } from "../../text/format.ts";
import type { Service } from "./service.ts";
import { isHealthy, isLeaving, needsRoom, replicasOf, servesOf } from "./replicas.ts";
import { stays, takesCalls, targetOf, type Replica } from "./replicas.ts";
import { clearsTheWay, mayStart } from "./stop-first.ts";
import { serviceState } from "./status.ts";
import type { State } from "../state.ts";
import { explain, type WorkerFacts } from "../explain/explain.ts";

export interface ServiceExplanation {
  /** One sentence. */
  readonly verdict: string;
  readonly reasons: string[];
  /** What would help. Empty if waiting is enough. */
  readonly change: { readonly text: string; readonly command: string }[];
}

/** At most this many replicas get a sentence of their own. */
const replicasShown = 10;

/** `time` is the cluster time now. The state has only that of its last batch. */
export function explainService(
  state: State,
  service: Service,
  time = state.time,
  said: WorkerFacts = {},
): ServiceExplanation {
  const all = replicasOf(state, service);
  const waits = all.find((one) => needsRoom(one) && one.version === targetOf(service)?.number);
  const notable = all.filter((one) => !needsRoom(one) && !(isHealthy(one) && stays(one)));
  const more = notable.length - replicasShown;
  const reasons = [
    ...(waits ? roomReasons(state, service, waits, said) : []),
    ...notable.slice(0, replicasShown).map((one) => replicaReason(service, one, time)),
    ...(more > 0 ? [`${more} more replicas are not ready either.`] : []),
    ...failureReason(service),
  ];
  const verdict = verdictOf(state, service, all, { time, first: reasons[0] });
  return {
    verdict,
    reasons: reasons.filter((reason) => !verdict.includes(reason)),
    change: changesFor(state, service, all, waits),
  };
}

function verdictOf(
  state: State,
  service: Service,
  all: readonly Replica[],
  { time, first = "" }: { readonly time: number; readonly first: string | undefined },
): string {
  const { name, next, completeSince, replicas } = service.record;
  const version = targetOf(service)?.number ?? 0;
  const own = all.filter((one) => isHealthy(one) && one.version === version).length;
  const ready = readyText(all.filter(isHealthy).length, replicas.wanted);
  const word = serviceState(state, service);
  if (word === "removing") return `${name} is being removed: its replicas are stopping.`;
  if (word === "failed") return `${name} has no working version. ${first}`.trimEnd();
  if (word === "deploying") {
    const progress = readyText(own, Math.max(1, replicas.wanted));
    return `v${next} is being deployed: ${progress}. ${first}`.trimEnd();
  }
  if (word === "starting") return `${name} v${version} is starting: ${ready}. ${first}`.trimEnd();
  if (word === "short") return `${name} has too few replicas: ${ready}. ${first}`.trimEnd();
  const left = timeLeft(completeSince + limits.versionProvenMs - time);
  const proving = next === 0 ? "" : ` It will become the current version in ${left}.`;
  if (word === "ready") return `${name} v${version} is ready: ${ready}.${proving}`;
  if (replicas.max === 0) return `${name} is set to 0 replicas, so it accepts no calls.`;
  return `${name} v${version} is scaled to zero until it is called.${proving}`;
}

function readyText(ready: number, wanted: number): string {
  if (ready === 0 && wanted === 1) return "no replica is ready";
  const verb = ready === 1 || wanted === 1 ? "is" : "are";
  return `${Math.min(ready, wanted)} of ${wanted} ${wanted === 1 ? "replica" : "replicas"} ${verb} ready`;
}

function roomReasons(state: State, service: Service, waits: Replica, said: WorkerFacts): string[] {
  const { job, task } = waits;
  const all = replicasOf(state, service);
  const isFirst = all.every((one) => one.job !== job || (needsRoom(one) && one.attempt === 0));
  const who = `The ${isFirst ? "first" : "next"} replica`;
  if (mayStart(service, job, all) === 0 && clearsTheWay(state, service, job, all)) {
    return [`${who} will start when the old ones have exited, because of --stop-first.`];
  }
  const { reasons } = explain(state, job, task, state.time, said);
  const texts = reasons
    .filter(({ rule }) => rule !== "order")
    .map(({ workers, text }) => (workers.length === 0 ? text : `${listed(workers)}: ${text}`));
  const [first, ...rest] = texts;
  if (first === undefined) return [`${who} will be assigned to a worker shortly.`];
  return [
    `${who} is waiting for capacity on a worker. ${first.replace(/\.$/, "")}.`,
    ...rest.map((text) => `${text}.`),
  ];
}

function replicaReason({ record }: Service, replica: Replica, time: number): string {
  const { version, task, state, since, worker, job } = replica;
  const who = `Replica ${task} of v${version}`;
  const where = `${who} on ${worker?.info.id ?? "its worker"}`;
  const { ends = 0, lastEnd = "" } = replica.record ?? {};
  const ended = `exited ${ends === 1 ? "once" : `${ends} times`}, most recently with \`${lastEnd}\``;
  if (state === "waiting") {
    const why = ends === 0 ? "is waiting for its files" : ended;
    return `${who} ${why}, and will restart in ${timeLeft(since - time)}.`;
  }
  if (worker?.state === "suspect")
    return `${where} may be unreachable: the worker is not responding.`;
  if (state === "starting") {
    const before = ends === 0 ? "" : ` It previously ${ended}.`;
    return `${where} has been starting for ${timeLeft(time - since)}.${before}`;
  }
  if (state === "sick")
    return `${where} has been failing its health checks for ${timeLeft(time - since)}.`;
  if (state === "replacing")
    return `${where} is unhealthy, and will be stopped when its replacement is ready.`;
  if (state === "ready")
    return `${where} will be stopped when its replacement is ready: the worker is draining.`;
  if (state === "stopping") return `${where} is stopping.`;
  const left = timeLeft(since + servesOf(job).drainMs - time);
  const gone = record.removed ? "" : " and receives no new calls";
  return `${where} is draining${gone}. It will stop when its calls have finished, or in ${left}.`;
}

/** Explains why the newest version failed, if it did, until another version is deployed. */
function failureReason({ record }: Service): string[] {
  const { number, failure } = record.versions.at(-1) ?? {};
  if (!failure || record.next !== 0 || record.removed) return [];
  if (failure.kind === "replaced" || failure.kind === "taken_back") return [];
  return [`v${number} did not start: ${failure.text}.`];
}

function changesFor(
  state: State,
  service: Service,
  all: readonly Replica[],
  waits: Replica | undefined,
): ServiceExplanation["change"] {
  const { name, versions } = service.record;
  const change: ServiceExplanation["change"] = [];
  const crashing = all.find((one) => !takesCalls(one) && !isLeaving(one) && one.record?.ends);
  const failed = failureReason(service).length > 0 ? versions.at(-1)?.number : undefined;
  const version = crashing?.version ?? all.find((one) => one.state === "sick")?.version ?? failed;
  if (version !== undefined) {
    change.push({ text: "Check its logs.", command: `skein logs ${name} --version ${version}` });
  }
  if (!waits || all.some(isLeaving)) return change;
  const { reasons } = explain(state, waits.job, waits.task, state.time);
  const isBlocking = (one: Replica) =>
    one.version !== waits.version &&
    reasons.some(
      ({ rule, workers }) => rule === "free" && workers.includes(one.worker?.info.id ?? ""),
    );
  if (all.some(isBlocking)) {
    const text = "Stop the old version first. Calls wait while the new one starts.";
    change.push({ text, command: `skein service set ${name} --stop-first` });
  }
  return [
    ...change,
    { text: "Add a worker with enough capacity for it.", command: "skein worker" },
  ];
}
