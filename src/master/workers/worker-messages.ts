// Validates a worker's messages at the edge, so that nothing from a broken worker reaches a decision or the
// journal.
//
// - A session belongs to one incarnation of one worker: the registration must match the hello.
// - Ranges are limited to what a worker can hold, so that looping over their tasks cannot stall the master.
// - A block of outcomes must decode and use known reasons, because the journal stores it verbatim (W11).
// - An invalid message causes a refusal, because the worker would send it again. Human-readable text that is
//   merely too long is truncated.

import { devicesFault } from "../../protocol/compute/devices.ts";
import { loadUseSchema } from "../../protocol/compute/slot-samples.ts";
import type { BlobNews } from "../../protocol/data/blob-messages.ts";
import { blockHashesMax, hashBytes, isHashBlock } from "../../protocol/data/hash-block.ts";
import { devicesSchema } from "../../protocol/fields.ts";
import {
  hashPattern,
  namePattern,
  workerIdPattern,
  type Incarnation,
  type WorkerId,
} from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { truncateText } from "../../protocol/text.ts";
import {
  protocolVersionMin,
  shortenedUnstored,
  type WorkerLoad,
  type WorkerMessage,
} from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import type { Manifest } from "../../protocol/model/apps.ts";
import {
  decodeOutcomes,
  decodeStored,
  outcomeItem,
  storedBit,
} from "../../protocol/outcome-block.ts";
import { exposedMax, isReplicaAddress } from "../../protocol/services/replica-address.ts";
import {
  asFields,
  checkText,
  checkWhole,
  incarnationPattern,
  isWhole,
  list,
  MessageError,
  shown,
  textMax,
  wrong,
  type Fields,
} from "../access/sockets/message-fields.ts";
import { hostedSchema, manifestSchema } from "../../protocol/apps/manifest-schema.ts";
import { takesSchema } from "../../protocol/job-spec.ts";
import { factsSchema } from "../../protocol/compute/facts.ts";
import { isStepName } from "../../protocol/apps/step-name.ts";
import { followUpKinds } from "../../protocol/model/steps.ts";
import { defaultVersion } from "../../lib/default-version.ts";
import { withSchemas } from "../../protocol/apps/task-schemas.ts";

interface WorkerIncarnation {
  readonly id: WorkerId;
  readonly incarnation: Incarnation;
}

/** Tasks that one message may name in ranges: all slots of a large machine, sent ahead in full. */
const rangeTasksMax = limits.aheadPerSlotMax * 4_096;
const reasonCodes: ReadonlySet<number> = new Set(Object.values(endReasons).map(({ code }) => code));

/** Checks the messages of one session, in their order. */
export class WorkerMessages {
  #life: WorkerIncarnation | undefined;

  /** Validates the messages of one frame. @throws MessageError */
  check(messages: readonly unknown[]): readonly WorkerMessage[] {
    for (const message of messages) this.#message(asFields(message, "a message"));
    return (messages as readonly WorkerMessage[]).map(shortened);
  }

  #message(message: Fields): void {
    switch (message["kind"]) {
      case "hello":
        return this.#hello(message);
      case "register":
        return this.#register(message);
      case "report":
        return checkReport(message);
      case "progress":
        return checkProgress(message);
      case "logChunk":
        return checkLogChunk(message);
      case "serving":
        return checkServing(message);
      case "leaving":
        return checkLeaving(message);
      case "goodbye":
        return checkText(message, "reason", Infinity);
      case "have":
      case "made":
      case "release":
      case "seek":
      case "spare":
      case "stock":
        return checkBlobNews(message["kind"], message);
      default: {
        const what = `unknown message kind: ${shown(message["kind"])}`;
        throw new MessageError(what, "protocol_version");
      }
    }
  }

  #hello(hello: Fields): void {
    if (this.#life) throw new MessageError("duplicate hello message");
    const [min, max] = list(hello, "protocol");
    if (!isWhole(min) || !isWhole(max)) throw wrong("protocol", hello["protocol"], "[min, max]");
    checkText(hello, "version");
    if (hello["journalId"] !== null) checkText(hello, "journalId");
    this.#life = lifeOf(hello);
    // An outdated worker may send no more than this, and must learn why it is refused.
    if (max < protocolVersionMin) return;
    checkPosition(hello);
    checkWhole(hello, "term");
  }

  #register(message: Fields): void {
    checkWhole(message, "term");
    checkWhole(message, "recorded");
    const info = asFields(message["info"], "info");
    checkInfo(info);
    if (info["app"] !== undefined) asFields(message["manifest"], "manifest");
    if (info["hosted"] !== undefined) checkHosted(message, info);
    const { id, incarnation } = lifeOf(info);
    if (id !== this.#life?.id || incarnation !== this.#life.incarnation) {
      throw new MessageError("the registration does not match the hello");
    }
    checkRanges(list(message, "held"), "held");
    checkRanges(list(message, "started"), "started");
    for (const report of list(message, "reports")) checkReport(asFields(report, "reports"));
    if (message["processesMax"] !== undefined) checkWhole(message, "processesMax");
    const { leaving, data } = message;
    if (data !== undefined) checkOffer(asFields(data, "data"));
    if (leaving !== undefined) checkLeaving(asFields(leaving, "leaving"));
    checkPosition(message);
  }
}

function checkLeaving(leaving: Fields): void {
  checkWhole(leaving, "deadlineMs");
  checkFlag(leaving, "handsOverBlobs");
}

/** A fresh worker sends null. */
function checkPosition({ position }: Fields): void {
  if (position === null) return;
  const said = asFields(position, "position");
  checkWhole(said, "term");
  checkWhole(said, "index");
  checkText(said, "incarnation");
  if (said["electedWall"] !== undefined) checkWhole(said, "electedWall");
}

function lifeOf(of: Fields): WorkerIncarnation {
  const { id, incarnation } = of;
  if (typeof id !== "string" || !workerIdPattern.test(id)) throw wrong("id", id, "a name");
  if (typeof incarnation !== "string" || !incarnationPattern.test(incarnation)) {
    throw wrong("incarnation", incarnation, "letters and digits");
  }
  return { id, incarnation };
}

function checkInfo(info: Fields): void {
  for (const name of ["version", "hostname", "node", "platform", "address", "pool"] as const) {
    checkText(info, name);
  }
  checkText(info, "namespace");
  if (info["network"] !== undefined) checkText(info, "network");
  checkText(info, "by");
  checkWhole(info, "protocol");
  checkWhole(info, "pid");
  if (info["slotsMax"] !== undefined) checkWhole(info, "slotsMax");
  if (!takesSchema.optional().safeParse(info["takes"]).success)
    throw wrong("takes", info["takes"], "queue names and a priority range");
  for (const [name, amount] of Object.entries(asFields(info["amounts"], "amounts"))) {
    if (!namePattern.test(name) || !isWhole(amount)) {
      throw wrong(`amounts.${name}`, amount, "an integer number of thousandths with a valid name");
    }
  }
  if (info["devices"] !== undefined) checkDevices(info["devices"]);
  const labels = Object.entries(asFields(info["labels"], "labels"));
  if (labels.length > limits.labelsMax) throw new MessageError("too many labels");
  for (const [name, value] of labels) {
    const fits = typeof value === "string" && value.length <= limits.labelCharsMax;
    if (!namePattern.test(name) || !fits) throw wrong(`labels.${name}`, value, "a short string");
  }
}

/** A hosted worker runs the tasks of its app, and offers nothing else. */
function checkHosted({ manifest, data }: Fields, { hosted, amounts, devices }: Fields): void {
  if (!hostedSchema.safeParse(hosted).success) {
    throw new MessageError(
      `a hosted worker can set a concurrency of 0 to ${limits.placesMax} for at most ${limits.placeLimitsMax} queues and as many tasks`,
    );
  }
  asFields(manifest, "manifest");
  if (Object.keys(asFields(amounts, "amounts")).length > 0 || (devices ?? data) !== undefined)
    throw new MessageError("a hosted worker cannot offer amounts, devices or blob storage");
}

function checkDevices(value: unknown): void {
  const { data } = devicesSchema.safeParse(value);
  if (!data || devicesFault(data, {})) throw wrong("devices", value, "distinct names by kind");
}

function checkReport(report: Fields): void {
  checkWhole(report, "n");
  for (const block of list(report, "blocks")) checkBlock(asFields(block, "a block"));
  checkRanges(list(report, "returned"), "returned");
  for (const one of report["followUps"] === undefined ? [] : list(report, "followUps"))
    checkFollowUp(asFields(one, "a follow-up"));
}

function checkFollowUp(followUp: Fields): void {
  const { kind, name } = followUp;
  for (const field of ["job", "task", "attempt"]) checkWhole(followUp, field);
  if (!followUpKinds.some((one) => one === kind)) throw wrong("kind", kind, "a follow-up's kind");
  if (name !== "" && !isStepName(name)) throw wrong("name", name, "a step name");
}

function checkBlock(block: Fields): void {
  checkWhole(block, "job");
  if (block["payloads"] !== undefined) {
    for (const hash of list(block, "payloads")) {
      if (typeof hash !== "string" || !hashPattern.test(hash))
        throw wrong("payloads", hash, "a hash");
    }
  }
  for (const facts of block["facts"] === undefined ? [] : list(block, "facts")) {
    if (!factsSchema.safeParse(facts).success) throw wrong("facts", facts, "an attempt's facts");
  }
  for (const one of block["suspensions"] === undefined ? [] : list(block, "suspensions")) {
    const suspension = asFields(one, "a suspension");
    for (const field of ["task", "attempt", "seen"]) checkWhole(suspension, field);
  }
  const { bytes } = block;
  if (!(bytes instanceof Uint8Array)) throw wrong("a block's bytes", bytes, "bytes");
  try {
    const columns = decodeOutcomes(bytes);
    for (let i = 0; i < columns.count; i++) {
      const code = columns.codes[i] ?? 0;
      if (!reasonCodes.has(code & ~storedBit)) {
        throw new MessageError(`unknown end reason ${code & ~storedBit}`, "protocol_version");
      }
      if ((code & storedBit) !== 0) decodeStored(outcomeItem(columns, i).value);
    }
  } catch (error) {
    if (error instanceof MessageError) throw error;
    throw new MessageError(`failed to parse a block: ${(error as Error).message}`);
  }
}

function checkProgress(progress: Fields): void {
  checkRanges(list(progress, "started"), "started");
  for (const name of ["active", "advanced"])
    if (progress[name] !== undefined) checkRanges(list(progress, name), name);
  for (const task of list(progress, "tasks")) {
    const of = asFields(task, "tasks");
    for (const name of ["job", "task", "attempt"]) checkWhole(of, name);
    const { percent, message } = of;
    if (typeof percent !== "number" || !(percent >= 0 && percent <= 100)) {
      throw wrong("percent", percent, "0 to 100");
    }
    if (message !== undefined) checkText(of, "message", Infinity);
  }
  for (const step of progress["steps"] === undefined ? [] : list(progress, "steps")) {
    const of = asFields(step, "steps");
    for (const name of ["job", "task", "attempt", "afterMs", "runMs"]) checkWhole(of, name);
    if (of["timeoutMs"] !== undefined) checkWhole(of, "timeoutMs");
    checkText(of, "name", limits.stepNameCharsMax);
  }
  const load = asFields(progress["load"], "load");
  for (const name of ["slotsBusy", "slots", "spoolBytes", "memoryFreeMiB", "diskFreeBytes"]) {
    checkWhole(load, name);
  }
  if (load["ailing"] !== undefined) checkText(load, "ailing", Infinity);
  if (load["replicas"] !== undefined) checkReplicaLoads(load);
  for (const one of load["copying"] === undefined ? [] : list(load, "copying")) {
    for (const name of ["job", "task", "attempt"]) checkWhole(asFields(one, "copying"), name);
  }
  for (const one of load["overdue"] === undefined ? [] : list(load, "overdue")) {
    for (const name of ["job", "task", "attempt", "reason", "ms"])
      checkWhole(asFields(one, "overdue"), name);
  }
  for (const one of load["preparing"] === undefined ? [] : list(load, "preparing")) {
    checkText(asFields(one, "preparing"), "hash", 64);
    checkWhole(asFields(one, "preparing"), "ms");
  }
  for (const one of load["devices"] === undefined ? [] : list(load, "devices")) {
    checkDevices(asFields(one, "devices")["names"]);
  }
  if (!loadUseSchema.safeParse(load).success)
    throw new MessageError("failed to parse the resource usage in a load report");
  if (load["unstored"] === undefined) return;
  for (const result of list(load, "unstored")) {
    const of = asFields(result, "unstored");
    for (const name of ["job", "task", "attempt"]) checkWhole(of, name);
    checkText(of, "why", Infinity);
  }
}

function checkLogChunk(chunk: Fields): void {
  checkWhole(chunk, "request");
  checkWhole(chunk, "offset");
  const { bytes, end, problem } = chunk;
  if (!(bytes instanceof Uint8Array)) throw wrong("a log chunk's bytes", bytes, "bytes");
  if (typeof end !== "boolean") throw wrong("end", end, "true or false");
  if (problem !== undefined) checkText(chunk, "problem", Infinity);
}

function checkRanges(ranges: readonly unknown[], name: string): void {
  let tasks = 0;
  for (const range of ranges) {
    const { job, first, count, attempt } = asFields(range, name);
    if (!isWhole(job) || !isWhole(first) || !isWhole(count) || !isWhole(attempt)) {
      throw wrong(name, range, "{job, first, count, attempt}");
    }
    tasks += count;
  }
  if (tasks > rangeTasksMax) throw new MessageError(`${name} lists ${tasks} tasks`);
}

/** The result has its fields in one order, so that equal manifests have the same text. */
function parseManifest(manifest: unknown): Manifest {
  const { data, error } = manifestSchema.safeParse(manifest);
  if (data) return data;
  const [issue] = error.issues;
  const [field, index] = issue?.path ?? [];
  // A hosted worker does not check the settings of its tasks, so a person reads this.
  const task: unknown = field === "tasks" && Object(manifest).tasks?.[index ?? ""]?.name;
  const of = typeof task === "string" ? ` of task ${truncateText(task, 128)}` : "";
  throw new MessageError(`manifest.${issue?.path.join(".")}${of} is invalid: ${issue?.message}`);
}

/** Truncates human-readable text, and parses a manifest. */
function shortened(message: WorkerMessage): WorkerMessage {
  if (message.kind === "register" && message.manifest !== undefined) {
    const manifest = parseManifest(message.manifest);
    const isUnversioned = manifest.version === defaultVersion(message.manifest.tasks);
    const info = isUnversioned ? { ...message.info, isUnversioned } : message.info;
    const tasks = withSchemas(manifest.tasks, message.schemas);
    return { ...message, info, manifest: { ...manifest, tasks } };
  }
  if (message.kind === "goodbye")
    return { ...message, reason: truncateText(message.reason, textMax) };
  if (message.kind === "logChunk" && message.problem !== undefined) {
    return { ...message, problem: truncateText(message.problem, limits.errorBytesMax) };
  }
  if (message.kind !== "progress") return message;
  const tasks = message.tasks.map((task) =>
    task.message === undefined
      ? task
      : { ...task, message: truncateText(task.message, limits.errorBytesMax) },
  );
  return { ...message, tasks, load: shortenedLoad(message.load) };
}

function shortenedLoad({ ailing, unstored = [], ...load }: WorkerLoad): WorkerLoad {
  const said = shortenedUnstored(unstored);
  return {
    ...load,
    ...(ailing === undefined ? {} : { ailing: truncateText(ailing, textMax) }),
    ...(said.length === 0
      ? {}
      : { unstored: said.map((one) => ({ ...one, why: truncateText(one.why, textMax) })) }),
  };
}

// ── blobs ────────────────────────────────────────────────────────────────────────────────

function checkBlobNews(kind: BlobNews["kind"], message: Fields): void {
  checkWhole(message, "term");
  switch (kind) {
    case "have":
      return checkHave(message);
    case "made":
      checkHash(message);
      checkWhole(message, "seen");
      checkWhole(message, "size");
      checkWhole(message, "n");
      return checkFlag(message, "scratch");
    case "seek":
      checkHash(message);
      return checkFlag(message, "slice");
    case "spare":
      checkWhole(message, "bytes");
      return void countHashes(message, "hashes");
    case "release":
      return void countHashes(message, "hashes");
    case "stock":
      return checkStock(message);
  }
}

export function checkOffer(offer: Fields): void {
  checkPort(offer);
  checkFlag(offer, "declined");
  checkFlag(offer, "temporary");
  checkRoom(offer);
}

function checkPort(offer: Fields): void {
  const { port } = offer;
  if (!isWhole(port) || port < 1 || port > 65_535) throw wrong("port", port, "1 to 65535");
  for (const name of ["advertise", "pin"]) if (offer[name] !== undefined) checkText(offer, name);
}

function checkHave(have: Fields): void {
  checkWhole(have, "seen");
  countHashes(have, "gone");
  checkFlag(have, "last");
  const sizes = list(have, "sizes");
  if (sizes.length !== countHashes(have, "hashes") || !sizes.every(isWhole)) {
    throw wrong("sizes", sizes, "one size for each hash");
  }
}

function checkStock(stock: Fields): void {
  checkRoom(stock);
  checkWhole(stock, "sentBytes");
  checkWhole(stock, "receivedBytes");
  for (const item of list(stock, "fetching")) {
    const progress = asFields(item, "fetching");
    checkHash(progress);
    checkWhole(progress, "size");
    checkWhole(progress, "bytes");
    for (const id of list(progress, "from")) {
      if (typeof id !== "string" || !namePattern.test(id)) throw wrong("from", id, "a name");
    }
  }
}

function checkRoom(of: Fields): void {
  const room = asFields(of["room"], "room");
  checkWhole(room, "bytes");
  const { percent } = room;
  if (typeof percent !== "number" || !(percent >= 0 && percent <= 100)) {
    throw wrong("percent", percent, "0 to 100");
  }
}

function countHashes(of: Fields, name: string): number {
  const block = of[name];
  if (!isHashBlock(block)) throw wrong(name, block, `a block of at most ${blockHashesMax} hashes`);
  return block.length / hashBytes;
}

function checkHash({ hash }: Fields): void {
  if (typeof hash !== "string" || !hashPattern.test(hash)) throw wrong("hash", hash, "a hash");
}

function checkFlag(of: Fields, name: string): void {
  const flag = of[name];
  if (flag !== undefined && typeof flag !== "boolean") throw wrong(name, flag, "true or false");
}

// ── replicas ─────────────────────────────────────────────────────────────────────────────

/** What a worker says about its replicas goes into the journal, and gateways dial it. */
function checkServing(serving: Fields): void {
  if (serving["port"] !== undefined) checkPort(asFields(serving["port"], "port"));
  for (const item of list(serving, "replicas")) {
    const replica = asFields(item, "replicas");
    const { state, local } = replica;
    for (const name of ["job", "task", "attempt"]) checkWhole(replica, name);
    if (state !== "ready" && state !== "sick") throw wrong("state", state, "ready or sick");
    if (typeof local !== "string" || !isReplicaAddress(local)) {
      throw wrong("local", local, "the loopback port or the socket of a replica");
    }
    checkFunctions(list(replica, "functions"));
    if (replica["exposed"] !== undefined) checkExposed(list(replica, "exposed"));
  }
}

function checkExposed(exposed: readonly unknown[]): void {
  const isAddress = (one: unknown) => typeof one === "string" && /^[\da-f:.[\]]{1,64}$/.test(one);
  if (exposed.length > exposedMax || !exposed.every(isAddress)) {
    throw wrong("exposed", exposed, `at most ${exposedMax} IP addresses with ports`);
  }
}

function checkFunctions(functions: readonly unknown[]): void {
  const { functionsMax } = limits;
  if (functions.length > functionsMax)
    throw wrong("functions", functions.length, `at most ${functionsMax}`);
  for (const item of functions) {
    const { name, repeatable } = asFields(item, "functions");
    if (typeof name !== "string" || !namePattern.test(name) || typeof repeatable !== "boolean") {
      throw wrong("functions", item, "{name, repeatable}");
    }
  }
}

function checkReplicaLoads(load: Fields): void {
  for (const item of list(load, "replicas")) {
    const replica = asFields(item, "replicas");
    for (const name of ["job", "task", "attempt", "cpu"]) checkWhole(replica, name);
  }
}
