// Decides what happens when a replica's attempt ends. The replica's task never gets an outcome (V6). It restarts, with
// a growing backoff if it keeps exiting (V7). A new version whose replicas keep exiting has failed (V2).

import { limits } from "../../protocol/limits.ts";
import { endReason, endReasons, isFailedBuild, type EndReason } from "../../protocol/model.ts";
import { storedBit } from "../../protocol/outcome-block.ts";
import { delayAfter, type CheckedItem } from "../data/absent.ts";
import type { ReplicaRecord, Service } from "./service.ts";
import { replicaKey } from "./service.ts";
import type { Job } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { changeReplica, failNext, runningRecord, serviceOf, setRecord } from "./service-record.ts";
import { parseError } from "../jobs/parse-error.ts";
import { endFacts } from "../jobs/facts.ts";

const noValue = new Uint8Array(0);

export function replicaEnded(turn: Turn, worker: number, job: Job, item: CheckedItem): void {
  const { task, attempt, micros, logBytes, lacked } = item;
  const service = serviceOf(turn.state, job);
  const record = service && runningRecord(service, job, task);
  const reason = reasonOf(item, record);
  const isOfBuild = isFailedBuild(reason.code);
  const isOwnFault = reason.charged || isOfBuild || reason === endReasons.payloadGone;
  const hasServed = record && turn.time - record.readyTime >= limits.restartsForgottenMs;
  const before = service?.replicas.get(replicaKey(job.number, task))?.ends ?? 0;
  const count = (hasServed ? 0 : before) + 1;
  const error = reason.code === item.code ? item.value : noValue;
  const last = isOwnFault ? (isOfBuild ? buildFailureText : lastOutput)(reason, error) : "";
  // This comes first, while the columns still say where the attempt ran.
  if (service && record?.state !== "leaving" && record?.state !== "stopping") {
    const ends = isOwnFault && { ends: { count, last } };
    changeReplica(turn, { job: job.number, task, attempt, state: "ended", ...ends });
  }
  emit(turn, {
    kind: "attemptFailed",
    v: 1,
    job: job.number,
    task,
    attempt,
    worker,
    reason: reason.code,
    charged: isOwnFault,
    until: turn.time + (isOwnFault ? restartDelay(count) : delayAfter(job, item)),
    micros,
    logBytes,
    error,
    ...(lacked !== undefined && { v: 2, lacked }),
    ...endFacts(item, 3),
  });
  if (service && isOwnFault && service.record.next === job.spec.serves?.version) {
    countAgainstNext(turn, service, job, { reason, last });
  }
}

/** Ends the attempt of a replica that is stopping, and that its worker does not have. */
export function replicaStopped(
  turn: Turn,
  worker: number,
  job: Job,
  attempt: Pick<CheckedItem, "task" | "attempt">,
): void {
  const { code } = endReasons.unwanted;
  replicaEnded(turn, worker, job, { ...attempt, code, micros: 0, logBytes: 0, value: noValue });
}

function reasonOf(item: CheckedItem, record: ReplicaRecord | undefined): EndReason {
  if (record?.state === "leaving" || record?.state === "stopping") return endReasons.unwanted;
  const reason = endReason(item.code & ~storedBit);
  // A server that exits with 0 has failed all the same.
  return reason.state === "succeeded" ? endReasons.crashed : reason;
}

function restartDelay(ends: number): number {
  if (ends < 2) return 0;
  return Math.min(limits.restartMs << Math.min(ends - 2, 16), limits.restartMaxMs);
}

function countAgainstNext(
  turn: Turn,
  service: Service,
  job: Job,
  { reason, last }: { readonly reason: EndReason; readonly last: string },
): void {
  const nextEnds = service.record.nextEnds + 1;
  const anotherIsReady = [...service.replicas.values()].some(
    (one) => one.job === job.number && one.state === "ready",
  );
  const isLast = nextEnds >= limits.versionEndsMax || reason === endReasons.environmentFailed;
  if (reason === endReasons.notReady && !anotherIsReady) {
    failNext(turn, service, { kind: "not_ready", text: last });
  } else if (isLast && isFailedBuild(reason.code)) {
    const text = `its environment could not be built (${last})`;
    failNext(turn, service, { kind: "not_ready", text });
  } else if (isLast) {
    const text = `it ended ${nextEnds} times, most recently with \`${last}\``;
    failNext(turn, service, { kind: "ended", text });
  } else setRecord(turn, { ...service.record, nextEnds, completeSince: -1 }, { kind: "noted" });
}

/** An installer prints the cause of a failure a few lines before the end of its output. */
const buildLinesMax = 8;

function buildFailureText(reason: EndReason, error: Uint8Array): string {
  const lines = linesOf(parseError(error).tail).slice(-buildLinesMax);
  return [lastOutput(reason, error), ...lines.map(shortened)].join(" | ");
}

const outputCharsMax = 300;
/** Node and Python print an uncaught error's own line among others, such as the stack and Node's version. */
const errorLine = /^(Uncaught )?[\w.]*(Error|Exception)\b.*: ./;

/** The one line that best says why an attempt ended. */
export function lastOutput(reason: EndReason, error: Uint8Array): string {
  const { message, tail } = parseError(error);
  const isOwnExit = reason === endReasons.exit || reason === endReasons.crashed;
  const lines = linesOf(isOwnExit ? tail : undefined);
  const [headline] = linesOf(message);
  // If a signal killed the program, its last output does not explain why.
  const printed = /\bSIG[A-Z]+\b/.test(headline ?? "") ? undefined : lines.at(-1);
  const line = lines.findLast((one) => errorLine.test(one)) ?? printed ?? headline ?? reason.text;
  return shortened(line);
}

function shortened(line: string): string {
  const letters = Array.from(line.replace(/\.$/, ""));
  return letters.length > outputCharsMax
    ? `${letters.slice(0, outputCharsMax).join("")}…`
    : letters.join("");
}

function linesOf(text: unknown): string[] {
  if (typeof text !== "string") return [];
  // oxlint-disable-next-line no-control-regex -- colours and other control characters are removed here
  const plain = text.replaceAll(/\u001B\[[\d;]*m|[^\P{C}\n]/gu, "");
  return plain
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "");
}
