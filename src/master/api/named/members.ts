// Parses the body of an enqueue. Each member is validated separately, but a policy that several share is validated once.

import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { z } from "zod";
import type { PartInput } from "../../../core/jobs/create.ts";
import type { RequestKey } from "../../../core/jobs/request-key.ts";
import type { JobOutline } from "../../../core/tenancy/inheritance.ts";
import type { OutboxRow } from "../../../journal/postgres/outbox.ts";
import { checkCallerId } from "../../../protocol/apps/caller-id.ts";
import { checkKeepFirst } from "../../../protocol/apps/keep-first.ts";
import { checkNames } from "../../../options/checker/check-call.ts";
import { enqueuedJobSchema, messageSchema } from "../../../protocol/routes/enqueue-routes.ts";
import { givenSchema } from "../../../protocol/apps/given-options.ts";
import { isWhole, JsonNumber } from "../../../text/exact-json.ts";
import { parseExact } from "../../../text/exact-json.ts";
import { mustKeepSpelling, parseToRespell } from "../../../protocol/data/spellings.ts";
import type { Respelled } from "../../../protocol/data/spellings.ts";
import { exactTime } from "../../../protocol/units/time.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { namePattern } from "../../../protocol/ids.ts";
import { limits } from "../../../protocol/limits.ts";
import type { GivenOptions } from "../../../protocol/model/apps.ts";
import { durationOptions, enqueueOptions } from "../../../protocol/model/job-options.ts";
import { addressOf, subscriberJobId, topicAt } from "../../../protocol/model/topics.ts";
import { callerNameProblem } from "../../../protocol/model/caller-names.ts";
import { withOlderNames } from "../../../options/older-names.ts";
import type { TaskPolicy } from "../../../options/policy.ts";
import { checkFitsNamed } from "../../../options/fits-named.ts";
import { givenSpec } from "../../../options/policy-spec.ts";
import { parseDelay, type Duration } from "../../../protocol/units/duration.ts";
import type { Sequence } from "../../deciding/loop/sequence.ts";
import { checkRoomToParse, type RequestMemory } from "../http/request-memory.ts";
import { isDeeper, isObject, parseBody, parseText } from "../http/validation.ts";
import { refuseTags, textOf } from "../http/validation.ts";
import { checkWidths } from "../http/wide-objects.ts";
import { toLargeInput, type LargeInput } from "./large-inputs.ts";
import { withSqlValues } from "./row-options.ts";
import { splitBody } from "./split-body.ts";

type Fields = Readonly<Record<string, unknown>>;

export interface Member {
  /** For a message, its topic's address. */
  readonly task: string;
  /** Only a message has one. */
  readonly topic: string | undefined;
  /** Undefined if the caller gave none. */
  readonly id: string | undefined;
  readonly reusesId: boolean;
  readonly callKey: string | undefined;
  readonly keepsFirst: boolean;
  readonly input: MemberInput;
  /** Says which part of the input the SDK has converted, if any. */
  readonly converted?: string | undefined;
  readonly atWall: number | undefined;
  /** Whether `atWall` comes from a delay, which counts from `calledWall`. */
  readonly isDelay: boolean;
  readonly calledWall: number;
  /** The options that make its kind. Members with the same ones have the same object. */
  readonly policy: GivenOptions;
  /** The options that differ between most jobs, if it has any. */
  readonly own: GivenOptions | undefined;
  readonly traceparent: string | undefined;
  /** The receipt of a row of the outbox. */
  readonly key?: RequestKey;
  /** Seeds the job's keys: the random id of that row, or the key of a task's call (Q13). */
  readonly cause?: string;
  /** The id of the job whose task claims to enqueue it. */
  readonly sender?: string | undefined;
  /** That job's tenant, unless the call has opted out of inheriting it. */
  readonly senderTenant?: string | undefined;
  /** For a row, during an erasure: the sender's job. */
  readonly senderJob?: JobOutline | undefined;
  /** When that row was inserted. */
  readonly trigger?: { readonly wall: number };
  /** The rows with its ordered key. None is enqueued after one of them has been refused (I9). */
  readonly sequence?: Sequence | undefined;
}

interface MemberInput {
  readonly part: PartInput;
  /** The payload that the part refers to. It must be stored before the job is submitted. */
  readonly large: LargeInput | undefined;
}

const bodySchema = z.compile(
  z.strictObject({ jobs: z.array(z.unknown()).max(limits.enqueueJobsMax) }),
);
const memberNames = Object.keys(enqueuedJobSchema.shape);
const messageNames = Object.keys(messageSchema.shape);
const knownNames = new Set([...memberNames, "topic"]);
/** `timeOf` reads the delay, because a named job has a start time instead. */
const scopes = new Map<string, "kind" | "job">(
  enqueueOptions.filter(({ name }) => name !== "delay").map(({ name, scope }) => [name, scope]),
);
const optionsSchema = z.compile(givenSchema);
/** About 128 bits. */
const causeChars = 22;
const noOptions: GivenOptions = {};

/** A longer body is parsed job by job, which is slower for small jobs. */
const wholeBodyCharsMax = 512 * 1024;

/** An invalid member is returned as an error at its index. @throws SkeinError if the body as a whole is invalid */
export function readMembers(
  bytes: Uint8Array,
  wall: number,
  memory: RequestMemory,
): (Member | SkeinError)[] {
  const text = textOf(bytes);
  const { outline = text, parts = [] } = text.length > wholeBodyCharsMax ? splitBody(text) : {};
  const body = parseTwice(outline, memory);
  // A bad member must fail by itself, so `parseBody` does not get to see the members.
  parseBody(bodySchema, withoutMembers(body.given));
  // The schema has checked this.
  const [given, exact] = [body.given, body.value] as [Jobs, Jobs];
  const { stringify } = body;
  const reading = { wall, policies: new Map<string, GivenOptions>(), isLong: parts.length > 0 };
  return given.jobs.map((job, i) => {
    try {
      const part = Array.isArray(job) ? parts[Number(job[0])] : undefined;
      const member = part
        ? parseTwice(part, memory)
        : { given: job, value: exact.jobs[i], stringify };
      return readMember(member, reading);
    } catch (error) {
      if (error instanceof SkeinError && !isOfRequest(error)) return error;
      throw error;
    }
  });
}

/** Parses a typical job and discards it. */
export function warmUpEnqueue(): void {
  parseBody(bodySchema, { jobs: [null] });
  const job = { task: "a", id: "a", input: {}, labels: { a: "a" }, priority: 1 };
  readMember(asGiven(job), { wall: 0, policies: new Map() });
}

interface Jobs {
  readonly jobs: readonly unknown[];
}

/** `value` is the same as `given`, with its dates and all digits of its numbers. */
interface Parsed extends Respelled {
  readonly given: unknown;
}

const asGiven = (given: unknown): Parsed => ({ given, value: given, stringify: JSON.stringify });

/** A member keeps only bytes, so it needs no claim that outlasts the parsing. */
function parseTwice(json: string, memory: RequestMemory): Parsed {
  const isLossy = mustKeepSpelling(json);
  checkRoomToParse(memory, json, isLossy);
  const given = parseText(json);
  return isLossy ? { given, ...parseToRespell(json) } : asGiven(given);
}

/** Whether the error fails the entire request. No later member may overtake a member that only has to wait for memory. */
function isOfRequest({ code }: SkeinError): boolean {
  return code === "bad_request" || code === "overloaded";
}

/** The table's types guarantee that `input` is JSON, and that `options` is. @throws SkeinError `overloaded` */
export function readRow(
  row: OutboxRow,
  reading: Reading,
  memory: RequestMemory,
): Member | SkeinError {
  const options: unknown = JSON.parse(row.options);
  if (!isObject(options) || ["task", "topic", "id", "input"].some((name) => name in options)) {
    const hint = "Pass those as function arguments.";
    return invalid("The options must be an object without task, topic, id or input.", hint);
  }
  try {
    const exact = mustKeepSpelling(row.options) ? (parseExact(row.options) as Fields) : options; // the same object
    const given = withSqlValues(options, exact, reading.wall);
    const isLossy = mustKeepSpelling(row.input);
    checkRoomToParse(memory, row.input, isLossy);
    const topic = topicAt(row.task);
    const target = topic === undefined ? { task: row.task } : { topic };
    const member = { ...given, ...target, id: row.id, input: JSON.parse(row.input) };
    // PostgreSQL takes JSON that is too deep for the exact parser.
    if (!isLossy || isDeeper(member, limits.nestingMax + 1))
      return readMember(asGiven(member), reading);
    const { value: input, stringify } = parseToRespell(row.input);
    return readMember({ given: member, value: { ...member, input }, stringify }, reading);
  } catch (error) {
    if (error instanceof SkeinError && error.code === "overloaded") throw error;
    if (error instanceof SkeinError) return error;
    // A request would get status 500 here. But a row would be read again in every round, and block all other rows.
    return invalid("The options are invalid.", "See GET /v1/reference for the valid values.");
  }
}

function withoutMembers(body: unknown): unknown {
  if (!isObject(body) || !Array.isArray(body["jobs"])) return body;
  return { ...body, jobs: body["jobs"].slice(0, limits.enqueueJobsMax + 1).map(() => null) };
}

interface Reading {
  readonly wall: number;
  /** The checked policies of this request, by their JSON. */
  readonly policies: Map<string, GivenOptions>;
  /** The body is long enough for options that are expensive to convert, which precedes their validation. */
  readonly isLong?: boolean;
}

function readMember(parsed: Parsed, { wall, policies, isLong }: Reading): Member {
  const { given: member, value: exact, stringify } = parsed;
  if (!isObject(member) || !isObject(exact)) {
    throw invalid("A job must be an object.", 'For example: {"task": "order", "input": 7}.');
  }
  if (isDeeper(member, limits.nestingMax + 1)) {
    const message = `The job is nested deeper than ${limits.nestingMax} levels.`;
    throw invalid(message, "Send the deeply nested part as a string.");
  }
  if (isLong) checkWidths(enqueuedJobSchema, member);
  let policy: Record<string, unknown> | undefined;
  let own: Record<string, unknown> | undefined;
  for (const name of Object.keys(member)) {
    if (!knownNames.has(name)) {
      checkFitsNamed(member);
      checkNames("", member, memberNames);
    }
    // Many languages write an option that is not set as null.
    if (member[name] === null) continue;
    const scope = scopes.get(name);
    if (scope === "kind") (policy ??= {})[name] = member[name];
    else if (scope === "job") (own ??= {})[name] = member[name];
  }
  const { traceparent, converted, sender, senderTenant } = member;
  const id = idOf(exact["id"] ?? undefined);
  const topic = (member["topic"] ?? null) === null ? undefined : topicIn(member, id);
  const task = topic === undefined ? member["task"] : addressOf(topic);
  if (typeof task !== "string" || (topic === undefined && !namePattern.test(task)))
    throw badName(task);
  const { reusesId, callKey } = reuseOf(member);
  if (reusesId && id === undefined) throw invalid("reuseId requires id.", "Add the id.");
  const cause = causeOf(task, id, member);
  const read: Member = {
    task,
    topic,
    id,
    reusesId,
    callKey,
    keepsFirst: "keepFirst" in member && keepsFirst(id, member),
    input: inputOf(stringify(exact["input"] ?? null), member["tagged"] === true),
    converted: typeof converted === "string" ? converted.slice(0, 400) : undefined,
    atWall: timeOf(member, wall),
    isDelay: (member["delay"] ?? null) !== null,
    calledWall: wall,
    policy: policy ? policyOf(policy, policies) : noOptions,
    own: own && ownOf(own),
    traceparent: typeof traceparent === "string" ? traceparent : undefined,
  };
  if (policy) refuseFalsyObjects(policy);
  const caused = cause === undefined ? read : { ...read, cause };
  if (typeof sender !== "string") return caused;
  if ((senderTenant ?? null) === null) return { ...caused, sender };
  return { ...caused, sender, senderTenant: ownOf({ tenant: senderTenant }).tenant };
}

function badName(task: unknown): SkeinError {
  const hint = "Use the name passed to defineTask: up to 128 letters, digits and _ . : @ # -.";
  return invalid(`The job's task name is ${task === undefined ? "missing" : "invalid"}.`, hint);
}

function topicIn(message: Fields, id = ""): string {
  const { topic } = message;
  if (typeof topic !== "string" || !namePattern.test(topic)) {
    const hint = "Use the name passed to defineTopic: up to 128 letters, digits and _ . : @ # -.";
    throw invalid("The message's topic name is invalid.", hint);
  }
  const other = Object.keys(message).find(
    (name) => message[name] !== null && !messageNames.includes(name),
  );
  if (other !== undefined) {
    const hint = "Omit it. Each subscriber's definition sets the policy of its jobs.";
    throw invalid(`A message cannot have the option ${other}.`, hint);
  }
  const address = addressOf(topic);
  if (!callerNameProblem(subscriberJobId(address, id))) return topic;
  const most = limits.callerIdCharsMax - subscriberJobId(address, "").length;
  throw invalid(
    `The id of a message to ${topic} has more than ${most} characters.`,
    "Use a hash of it.",
  );
}

/**
 * The converter rejects other types, but treats `retry: 0` as an absent option, so the task's default retries would
 * apply.
 */
export function refuseFalsyObjects(policy: Fields): void {
  for (const name of ["timeouts", "retry", "needs"])
    if (!(policy[name] ?? true))
      throw invalid(`${name} must be an object.`, "See GET /v1/reference for its fields.");
}

function reuseOf({ reuseId = null, callKey = null }: Fields): Pick<Member, "reusesId" | "callKey"> {
  if (reuseId !== null && typeof reuseId !== "boolean")
    throw invalid("reuseId must be true or false.", "Pass the id itself as the option id.");
  if (callKey === null) return { reusesId: reuseId === true, callKey: undefined };
  if (!reuseId) throw invalid("callKey requires reuseId.", "Without it, the id alone is enough.");
  if (typeof callKey === "string" && namePattern.test(callKey)) return { reusesId: true, callKey };
  throw invalid("callKey is invalid.", "Use up to 128 letters, digits and _ . : @ # -.");
}

function keepsFirst(id: string | undefined, { keepFirst = null }: Fields): boolean {
  if (keepFirst !== null && typeof keepFirst !== "boolean")
    throw invalid("keepFirst must be true or false.", "Pass the id itself as the option id.");
  checkKeepFirst(keepFirst, id);
  return keepFirst === true;
}

/**
 * The cause includes the task and the id, so that no caller can give its job the keys of another job. A suffix after a
 * dot in the seed gives the job different keys, but still identifies the same call.
 */
function causeOf(task: string, id: string | undefined, { seed = null }: Fields) {
  if (seed === null) return undefined;
  if (id !== undefined && typeof seed === "string" && namePattern.test(seed)) {
    const call = callOfCause(seed);
    const digest = hash("sha256", `${task} ${call} ${id}`, "base64url");
    return digest.slice(0, causeChars) + seed.slice(call.length);
  }
  throw invalid("seed is invalid, or the job has no id.", "Omit it, because only workers need it.");
}

export function callOfCause(cause: string): string {
  return cause.split(".", 1)[0] ?? "";
}

function idOf(id: unknown): string | undefined {
  if (id === undefined) return undefined;
  if (id instanceof JsonNumber) return checkCallerId(isWhole(id.text) ? id.text : undefined);
  // This number has all its digits, or it would be a `JsonNumber`.
  return checkCallerId(typeof id === "number" && isWhole(String(id)) ? String(id) : id);
}

const noPayloads: readonly string[] = [];

/** Most inputs are journaled with their jobs, because a payload costs fsyncs and a round of copies of its own. */
function inputOf(json: string, isTagged: boolean): MemberInput {
  const line = `${json}\n`;
  refuseTags(line, "The input", isTagged);
  const bytes = Buffer.from(line);
  if (bytes.length - 1 <= limits.enqueueInlineBytesMax)
    return { part: partOf(bytes, noPayloads), large: undefined };
  return storedInput(bytes.subarray(0, -1));
}

export function storedInput(json: Uint8Array): MemberInput {
  const large = toLargeInput(json);
  return { part: partOf(Buffer.from(`${large.reference}\n`), [large.hash]), large };
}

function partOf(bytes: Uint8Array, payloads: readonly string[]): PartInput {
  return { bytes, count: 1, sum: crc32(bytes), payloads };
}

function timeOf({ at = null, delay = null }: Fields, wall: number): number | undefined {
  if (delay === null) return at === null ? undefined : readAt(at, wall);
  if (at !== null) throw invalid("A job cannot have both at and delay.", "Omit one of them.");
  const delayMs = parseDelay(delay as Duration, "delay"); // it checks the type
  return delayMs === 0 ? undefined : notTooFar("delay", wall + delayMs, wall);
}

/** Returns the wall-clock time that `at` names. @throws SkeinError `invalid` */
export function readAt(at: unknown, wall: number): number {
  const atWall = at === "now" ? 0 : typeof at === "string" ? exactTime(at) : undefined;
  if (atWall !== undefined) return notTooFar("at", atWall, wall);
  const shown = JSON.stringify(at).slice(0, 64);
  throw invalid(
    `at: ${shown} is not a timestamp with a time zone.`,
    'Use a format such as "2027-03-01T09:00:00Z" or "2027-03-01T10:00:00+01:00". Without a time zone, the time is ambiguous.',
  );
}

function notTooFar(what: string, atWall: number, wall: number): number {
  if (atWall - wall <= limits.enqueueAheadMaxMs) return atWall;
  throw invalid(
    `${what} is more than 5 years in the future.`,
    "Check the unit, or use a schedule.",
  );
}

function policyOf(fields: Fields, known: Reading["policies"]): GivenOptions {
  const text = JSON.stringify(fields);
  const policy = known.get(text) ?? parseBody(optionsSchema, specOf(fields));
  known.set(text, policy);
  return policy;
}

function ownOf(own: Record<string, unknown>): GivenOptions {
  for (const { name, field } of durationOptions) {
    const given = own[name];
    if (given === undefined) continue;
    delete own[name];
    own[field] = specOf({ [name]: given })[field];
  }
  const { after, concurrency } = own;
  if (concurrency !== undefined) own["concurrency"] = specOf({ concurrency }).concurrency;
  if (after !== undefined) {
    own["after"] = [after].flat().map((job) => (typeof job === "string" ? { job } : job));
  }
  return parseBody(optionsSchema, own);
}

/** Reads options as the SDK spells them. A schema checks the result. */
export function specOf(fields: Fields): ReturnType<typeof givenSpec> {
  try {
    return givenSpec(withOlderNames(fields as TaskPolicy)); // it is made for programs without types
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause;
    const names = Object.keys(fields).join(", ");
    const hint = "See GET /v1/reference for each option's valid values.";
    throw new SkeinError("invalid", `A value in ${names} has the wrong type.`, { hint, cause });
  }
}

function invalid(message: string, hint: string): SkeinError {
  return new SkeinError("invalid", message, { hint });
}
