// Validates a worker's messages at the edge, so that nothing from a broken worker reaches a decision or the
// journal.
//
// - A session belongs to one incarnation of one worker: the registration must match the hello.
// - Ranges are limited to what a worker can hold, so that looping over their tasks cannot stall the master.
// - A block of outcomes must decode and use known reasons, because the journal stores it verbatim (W11).
// - An invalid message causes a refusal, because the worker would send it again. Human-readable text that is
//   merely too long is truncated.

import { defaultVersion } from "../../hashes/default-version.ts";
import { manifestSchema } from "../../protocol/apps/manifest-schema.ts";
import { withSchemas } from "../../protocol/apps/task-schemas.ts";
import { blobNews } from "../../protocol/data/blob-messages.ts";
import { limits } from "../../protocol/limits.ts";
import { byKind, isValid, textMax } from "../../protocol/message-schema.ts";
import {
  protocolVersionMin,
  shortenedUnstored,
  type AttemptRange,
  type OutcomeBlock,
  type WorkerHello,
  type WorkerLoad,
  type WorkerMessage,
  type WorkerRegister,
  type WorkerReport,
} from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import type { Manifest } from "../../protocol/model/apps.ts";
import {
  decodeOutcomes,
  decodeStored,
  outcomeItem,
  storedBit,
} from "../../protocol/outcome-block.ts";
import * as fromWorker from "../../protocol/session/from-worker.ts";
import { truncateText } from "../../text/format.ts";
import { checkMessage, kindOf, MessageError, shown } from "../access/sockets/check-message.ts";

const { all, hello, helloOfAnyVersion } = fromWorker;
const schemas = byKind([...all, ...blobNews]);
/** Tasks that one message may name in ranges: all slots of a large machine, sent ahead in full. */
const rangeTasksMax = limits.aheadPerSlotMax * 4_096;
const reasonCodes: ReadonlySet<number> = new Set(Object.values(endReasons).map(({ code }) => code));

/** Checks the messages of one session, in their order. */
export class WorkerMessages {
  #hello: WorkerHello | undefined;

  /** Validates the messages of one frame. @throws MessageError */
  check(messages: readonly unknown[]): readonly WorkerMessage[] {
    return messages.map((message) => shortened(this.#checkMessage(message)));
  }

  #checkMessage(given: unknown): WorkerMessage {
    const kind = kindOf(given);
    if (kind === "hello") return this.#checkHello(given);
    const schema = schemas.get(kind);
    if (!schema) throw new MessageError(`unknown message kind: ${shown(kind)}`, "protocol_version");
    const message = checkMessage(schema, given);
    if (message.kind === "report") checkReport(message);
    else if (message.kind === "register") checkRegister(message, this.#hello);
    else if (message.kind === "progress")
      for (const name of ["started", "active", "advanced"] as const)
        checkRanges(message[name] ?? [], name);
    return message;
  }

  #checkHello(given: unknown): WorkerHello {
    if (this.#hello) throw new MessageError("duplicate hello message");
    const common = checkMessage(helloOfAnyVersion, given);
    // The session refuses an outdated worker, and reads none of the fields that it may lack.
    const isOutdated = common.protocol[1] < protocolVersionMin;
    return (this.#hello = isOutdated
      ? { ...common, position: null, term: 0 }
      : checkMessage(hello, given));
  }
}

/** Uses the schemas of the messages that a new leader receives first. */
export function warmUpWorkerSchemas(): void {
  const { register, progress, report } = fromWorker;
  for (const schema of [register, progress, report]) isValid(schema, undefined);
  const task = { name: "a", needs: {}, timeouts: {}, retry: {} };
  parseManifest({ app: "a", version: "1", tasks: [task] });
}

function checkRegister(register: WorkerRegister, first: WorkerHello | undefined): void {
  const { info, manifest, data } = register;
  if (info.id !== first?.id || info.incarnation !== first.incarnation)
    throw new MessageError("the registration does not match the hello");
  if (manifest === undefined && (info.app !== undefined || info.hosted))
    throw new MessageError("a worker with an app must send its manifest");
  // A hosted worker runs the tasks of its app, and offers nothing else.
  if (info.hosted && (Object.keys(info.amounts).length > 0 || info.devices || data))
    throw new MessageError("a hosted worker cannot offer amounts, devices or blob storage");
  checkRanges(register.held, "held");
  checkRanges(register.started, "started");
  for (const report of register.reports) checkReport(report);
}

function checkReport({ blocks, returned }: WorkerReport): void {
  for (const block of blocks) checkOutcomes(block);
  checkRanges(returned, "returned");
}

function checkOutcomes({ bytes }: OutcomeBlock): void {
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

function checkRanges(ranges: readonly AttemptRange[], name: string): void {
  const tasks = ranges.reduce((sum, { count }) => sum + count, 0);
  if (tasks > rangeTasksMax) throw new MessageError(`${name} lists ${tasks} tasks`);
}

/** The result has its fields in one order, so that equal manifests have the same text. */
function parseManifest(manifest: unknown): Manifest {
  const { data, error } = manifestSchema.safeParse(manifest);
  if (data) return data;
  const [issue] = error.issues;
  const [field, index] = issue?.path ?? [];
  // A hosted worker does not validate the settings of its tasks, so this error must be readable by a user.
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
