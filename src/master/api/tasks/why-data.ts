// The sentences of `skein why` for a task that waits for data. Only the leader knows about copies and transfers.

import { stateOf, workerOf } from "../../../core/columns.ts";
import type { Reason } from "../../../core/explain/explain.ts";
import { isSuitable } from "../../../core/placement/filters.ts";
import type { Job, State } from "../../../core/state.ts";
import type { FetchProgress } from "../../../protocol/data/blob-messages.ts";
import { filesIn } from "../../../protocol/lines.ts";
import { taskState, sentFiles } from "../../../protocol/model.ts";
import { shortId, sizeText } from "../../../text/format.ts";
import type { HolderFacts } from "../../data/blobs/blobs.ts";
import type { Master } from "../../wiring/parts.ts";
import { whereText } from "../../data/relay/error-text.ts";
import { inputLine } from "./view.ts";

export interface TaskInState {
  readonly state: State;
  readonly job: Job;
  readonly task: number;
}

const fetchesMax = 5;

/** The transfers of an assigned task's inputs to its worker, and of results to the store. */
export function fetchReasons(master: Master, found: TaskInState): Reason[] {
  const { job, task } = found;
  if (stateOf(job.tasks, task) !== taskState.assigned) return [];
  const reasons: Reason[] = [];
  for (const progress of master.blobs.progressOf(workerOf(job.tasks, task))) {
    const name = inputName(found, progress.hash);
    if (name === undefined) continue;
    const text = isReadable(master, progress.hash)
      ? fetchText(name, progress)
      : absentText(master, found, progress.hash);
    if (reasons.push({ rule: "input", text, workers: [] }) === fetchesMax) break;
  }
  // A worker does not say to which of its tasks a blob belongs.
  const error = master.blobs.term?.replication.errorFor(workerOf(job.tasks, task));
  const text = `Its worker's large results are waiting for the store. ${error?.message}`;
  return error ? [...reasons, { rule: "store", text, workers: [] }] : reasons;
}

export function fetchText(
  name: string,
  { bytes, size, from }: Omit<FetchProgress, "hash">,
): string {
  const done = `${sizeText(bytes)} of ${sizeText(size)}`;
  const shown = from.length > 3 ? [...from.slice(0, 2), `${from.length - 2} others`] : from;
  const peers = shown.join(", ").replace(/, (?=[^,]*$)/, " and ");
  return `It is fetching ${name}: ${done}${peers === "" ? "" : `, from ${peers}`}.`;
}

/** Says why a worker cannot get this input. */
export function absentText(master: Master, found: TaskInState, hash: string): string {
  const { blobs } = master;
  const keptAs = () => [...found.state.names.values()].find((one) => one.payloads.includes(hash));
  const name = inputName(found, hash) ?? keptAs()?.name ?? `the file ${hash.slice(0, 8)}`;
  const waits = `It is waiting for ${name}.`;
  const fault = master.relay.finder.storeFault(hash);
  if (fault !== undefined && !isReadable(master, hash)) return `${waits} ${fault}`;
  if (!blobs.isReady) return waits;
  if (!isReadable(master, hash)) return `${waits} ${whereText(blobs.whereabouts(hash))}`;
  const size = blobs.facts.size(hash);
  const worker = blobs.worker(found.job.data?.lacks.get(found.task)?.worker ?? 0);
  if (!worker || worker.room.bytes >= size) return `${waits} Its worker could not fetch it.`;
  const { state, job } = found;
  const mayRun = ({ number, serves }: HolderFacts) => {
    const one = state.workers.get(number);
    return serves && one !== undefined && isSuitable(state, job, one);
  };
  const isHeld = blobs.copiesOf(hash).some(mayRun);
  return `${waits} ${roomText(size, worker, isHeld ? [] : blobs.summary().workers.filter(mayRun))}`;
}

/** `fetchers` are the workers that may run the task, if each of them would have to fetch the input. */
export function roomText(
  size: number,
  last: HolderFacts,
  fetchers: readonly HolderFacts[],
): string {
  const [best] = fetchers.toSorted((a, b) => b.room.bytes - a.room.bytes);
  const has = `It is ${sizeText(size)}`;
  if (!best || best.room.bytes >= size) {
    return `${has}, and ${last.id} has ${sizeText(last.room.bytes)} free.`;
  }
  const most = `The most free space is on ${best.id}: ${sizeText(best.room.bytes)}.`;
  const todo =
    "Free up space with `skein data rm JOB`, add a worker with a larger disk or --data-max, or cancel the job.";
  return `${has}, which does not fit on any eligible worker. ${most} ${todo}`;
}

function isReadable({ blobs, payloads, relay, store }: Master, hash: string): boolean {
  const isServed = blobs.copiesOf(hash).some(({ serves }) => serves);
  const isStored = store?.has(hash) === true && relay.finder.storeFault(hash) === undefined;
  return isServed || isStored || payloads.has(hash) || relay.leftovers.has(hash);
}

/** What the user calls this payload. Undefined if the task is not known to need it. */
function inputName({ state, job, task }: TaskInState, hash: string): string | undefined {
  const { code, after } = job.spec;
  if (code.kind === "function" && code.bundle === hash) return "its code";
  if (code.kind === "command" && code.pieces?.some((one) => one.hash === hash)) return "its stdin";
  const line = Buffer.from(inputLine(job, task));
  const files = [...filesIn(line), ...sentFiles(job.spec)];
  const name = files.find((file) => file.hash === hash)?.name;
  if (name === ".") return "its directory";
  // The line of a stored input lists its files without their names.
  if (name === hash) return "one of its input files";
  if (name !== undefined) return name.slice(0, 200).replace(/\p{C}/gu, "?");
  if (line.includes(hash)) return "its input";
  const made = after.find(({ job: id }) =>
    state.jobs.get(state.jobNumbers.get(id) ?? 0)?.payloads.has(hash),
  );
  return made && `a result of job ${shortId(made.job)}`;
}
