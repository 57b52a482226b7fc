// Parses the body of a submit into a head (the job's spec and options) and input lines, which stay bytes
// (K2).

import { z } from "zod";
import type { Parent } from "../../../core/flows/flow.ts";
import { stringifyExact } from "../../../text/exact-json.ts";
import { mustKeepSpelling, parseSpelled } from "../../../protocol/data/spellings.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import {
  jobSpecSchema,
  optionalShape,
  submitSchema,
  type Resume,
} from "../../../protocol/job-spec.ts";
import { limits } from "../../../protocol/limits.ts";
import {
  commandsLabel,
  filesLabel,
  type Code,
  type JobSpec,
  sentFiles,
  stepsLabel,
} from "../../../protocol/model.ts";
import type { GivenOptions } from "../../../protocol/model/apps.ts";
import { ownTokenName } from "../../../protocol/model/cluster.ts";
import { sharedNeeds } from "../../../protocol/sharing.ts";
import { splitSpec } from "../../../protocol/own-fields.ts";
import { ownOptionNames } from "../../../protocol/model/job-options.ts";
import type { MemoryClaim } from "../http/request-memory.ts";
import { isObject, parseBody, parseJson } from "../http/validation.ts";
import { givenSchema, namedSpecSchema } from "../../../protocol/apps/given-options.ts";
import { computeNeeds, hashLayers } from "./environment.ts";
import { checkMemoryMax, checkUndo } from "../../../options/policy-spec.ts";
import { checkCache } from "../../../protocol/compute/cache.ts";

export interface SubmitHead {
  /** `spec.after` may still contain id prefixes. */
  readonly spec: JobSpec;
  /** Set for a submit by name. `spec` then has only the task's name and the submitter (see named-head.ts). */
  readonly given: GivenOptions | undefined;
  readonly key: string | undefined;
  readonly open: boolean;
  readonly payloads: readonly string[];
  /** What a child takes from its parent, because the submit does not name it. */
  readonly inherits: Parent["inherits"];
  readonly outlive: boolean;
  readonly inheritsTenant: boolean | undefined;
  readonly resume: Resume | undefined;
}

export interface SubmitBody {
  readonly head: SubmitHead;
  /** The input lines. The last one may lack its newline. */
  readonly lines: Uint8Array;
  /** The default of an open job. It is not in the spec, which a key may compare. */
  readonly ifClientGone?: JobSpec["ifClientGone"] | undefined;
}

type Common = Pick<SubmitHead, "spec" | "given" | "inherits">;

const newline = 10;
const headSchema = submitSchema.omit({ inputs: true });
const defaultsSchema = jobSpecSchema.omit({ code: true, environment: true });
const namedHeadSchema = headSchema.extend({ spec: namedSpecSchema });
/** A head whose spec has only own fields. They get no defaults, because the common part has those. */
const ownHeadSchema = z.compile(
  headSchema.extend({ spec: z.object(optionalShape(ownOptionNames)) }),
);
/** The same for a submit by name, whose options may leave fields to the task's definition. */
const ownNamedHeadSchema = z.compile(headSchema.extend({ spec: givenSchema }));
const commonsMax = 1_024;

/**
 * Validated specs, by submitter and the JSON of their common part. All submits of one task definition thus share
 * the objects inside their specs, which must not be modified.
 */
const commons = new Map<string, Common>();

/** `claim` may be omitted only for a body of at most 1 MiB. */
export function readSubmit(
  bytes: Uint8Array,
  isLines: boolean,
  by: string,
  claim?: MemoryClaim,
): SubmitBody {
  const { head, lines } = isLines ? fromLines(bytes, claim) : fromJson(bytes, claim);
  const body = toSubmitBody(head, lines, by);
  // A job whose client dies must not succeed with only some of its inputs, unless the client has asked for that.
  const hasDefault = body.head.open && Object(head).spec.ifClientGone === undefined;
  return hasDefault ? { ...body, ifClientGone: "cancel" } : body;
}

/** `head` is parsed JSON that is not validated yet. */
export function toSubmitBody(head: unknown, lines: Uint8Array, by: string): SubmitBody {
  return withLines(headOf(head, by), lines);
}

/** Like `toSubmitBody`, for a head whose spec has only own fields. Returns undefined if it needs the whole check. */
export function toMemberBody(
  commonText: string,
  head: unknown,
  lines: Uint8Array,
  by: string,
): SubmitBody | undefined {
  const known = commons.get(nameOf(commonText, by));
  return known && withLines(withOwn(known, head), lines);
}

function withLines(head: SubmitHead, lines: Uint8Array): SubmitBody {
  const body = { head, lines };
  // The first part keeps a command's files from being freed, so there must be one.
  if (body.head.open && body.lines.length === 0 && piecesOf(body.head.spec).length > 0) {
    throw new SkeinError(
      "invalid",
      "An open job with files must be submitted with its first input.",
    );
  }
  return body;
}

function fromLines(bytes: Uint8Array, claim: MemoryClaim | undefined) {
  const end = bytes.indexOf(newline);
  const line = end < 0 ? bytes : bytes.subarray(0, end);
  const lines = end < 0 ? new Uint8Array(0) : bytes.subarray(end + 1);
  return { head: parseJson(line, claim), lines };
}

/** Converts an array of inputs to lines, so that later code handles only one format. */
function fromJson(bytes: Uint8Array, claim: MemoryClaim | undefined) {
  const body = parseJson(bytes, claim, 2);
  if (!isObject(body)) {
    throw new SkeinError("invalid", "The body must be a JSON object with a spec.");
  }
  const { inputs = [], ...rest } = body;
  if (!Array.isArray(inputs)) {
    const fields = [{ pointer: "/inputs", detail: "an array of inputs" }];
    throw new SkeinError("invalid", "The body: inputs must be an array.", { fields });
  }
  return { head: rest, lines: Buffer.from(inputLines(inputs, bytes)) };
}

/** Writes the `inputs` of a body as lines. They are read again from its bytes if parsing may have changed them. */
export function inputLines(inputs: readonly unknown[], body: Uint8Array): string {
  const text = new TextDecoder().decode(body);
  if (inputs.length === 0 || !mustKeepSpelling(text)) {
    return inputs.map((input) => `${JSON.stringify(input)}\n`).join("");
  }
  const exact = parseSpelled(text) as { readonly inputs: readonly unknown[] }; // the same body
  return exact.inputs.map((input) => `${stringifyExact(input)}\n`).join("");
}

function headOf(value: unknown, by: string): SubmitHead {
  if (!isObject(value) || !isObject(value["spec"])) return parseHead(value, by);
  const { common, own } = splitSpec(value["spec"]);
  const name = nameOf(JSON.stringify(common), by);
  const known = commons.get(name);
  return known ? withOwn(known, { ...value, spec: own }) : remember(name, parseHead(value, by));
}

/** JSON never contains a newline, so no spec can produce the cache key of another submitter. */
function nameOf(commonText: string, by: string): string {
  return by === ownTokenName ? commonText : `${by}\n${commonText}`;
}

function withOwn(known: Common, head: unknown): SubmitHead {
  const parsed = known.given ? parseBody(ownNamedHeadSchema, head) : parseBody(ownHeadSchema, head);
  const { key, open, payloads, outlive = false, inheritsTenant, resume } = parsed;
  const given = known.given && Object.assign({ ...known.given }, parsed.spec);
  const spec = given ? known.spec : Object.assign({ ...known.spec }, parsed.spec);
  const { inherits } = known;
  return { spec, given, key, open, payloads, inherits, outlive, inheritsTenant, resume };
}

function isNamed(head: unknown): boolean {
  const spec = isObject(head) ? head["spec"] : undefined;
  return isObject(spec) && isObject(spec["code"]) && spec["code"]["kind"] === "app";
}

function parseNamedHead(value: unknown, by: string): SubmitHead {
  const parsed = parseBody(namedHeadSchema, value);
  const { spec: sent, key, open, payloads, outlive = false, inheritsTenant, resume } = parsed;
  const { task, code: _code, ...given } = sent;
  const defaults = defaultsSchema.parse({ task });
  const spec: JobSpec = { ...defaults, code: { kind: "app", app: "" }, by, retryOf: null };
  const inherits = { queue: given.queue === undefined, priority: given.priority === undefined };
  return { spec, given, key, open, payloads, inherits, outlive, inheritsTenant, resume };
}

function parseHead(value: unknown, by: string): SubmitHead {
  if (isNamed(value)) return parseNamedHead(value, by);
  const parsed = parseBody(headSchema, value);
  const { key, open, outlive = false, inheritsTenant, resume } = parsed;
  const { environment, ...plain } = parsed.spec;
  const spec = { ...plain, ...(environment && { environment: hashLayers(environment) }) };
  // The schema has filled in defaults. The cast is safe, because it has also found a spec there.
  const { spec: given } = value as { readonly spec: Partial<JobSpec> };
  const pieces = piecesOf(spec);
  const command = spec.code.kind === "command" ? spec.code : undefined;
  checkWorkingDirectory(spec.code);
  if (open && command?.pieces?.length) {
    throw new SkeinError("invalid", "A job with its own stdin cannot be submitted as an open job.");
  }
  checkMemoryMax(spec);
  checkCache(spec);
  if (spec.undo) checkUndo(spec);
  else if (spec.undoRetry) {
    throw new SkeinError("invalid", "undoRetry is set, but the task has no undo.", {
      hint: "Set undo, or remove undoRetry.",
    });
  }
  const payloads = [...parsed.payloads, ...pieces];
  return {
    spec: { ...spec, by, retryOf: null, needs: computeNeeds(needsOf(spec), spec) },
    given: undefined,
    key,
    open,
    payloads,
    inherits: { queue: given.queue === undefined, priority: given.priority === undefined },
    outlive,
    inheritsTenant,
    resume,
  };
}

export function checkWorkingDirectory(code: Code): void {
  if (code.kind !== "command" || !code.files?.length || code.cwd === undefined) return;
  throw new SkeinError("invalid", "A command cannot have both files and a cwd.", {
    hint: "Omit the cwd. The files are placed in the command's working directory.",
  });
}

/** Returns the payloads that the job's settings name: stdin and files. They stay as long as its inputs. */
export function piecesOf(spec: Pick<JobSpec, "code" | "environment">): readonly string[] {
  const pieces = [
    ...((spec.code.kind === "command" && spec.code.pieces) || []),
    ...sentFiles(spec),
  ];
  return [...new Set(pieces.map(({ hash }) => hash))];
}

/** Adds the hidden labels of an undo and of a command's optional fields. Stored specs have them, and the cache key includes them. */
function needsOf(
  spec: Pick<JobSpec, "code" | "needs" | "gang" | "perSlot" | "undo">,
): JobSpec["needs"] {
  const { code } = spec;
  const needs = spec.perSlot === undefined ? spec.needs : sharedNeeds(spec);
  const requiring = ({ name, value }: { name: string; value: string }) => ({
    ...needs,
    required: { ...needs.required, [name]: value },
  });
  if (code.kind !== "command") return spec.undo ? requiring(stepsLabel) : needs;
  if ((code.fill ?? code.cwd ?? code.pieces ?? code.files) === undefined) return needs;
  return requiring(code.files ? filesLabel : commandsLabel);
}

/** A later spec with the same name has the same own fields, so it replaces all that this one had. */
function remember(name: string, head: SubmitHead): SubmitHead {
  const { spec, given, inherits } = head;
  if (name.length > limits.groupSpecCharsMax || piecesOf(spec).length > 0) return head;
  if (commons.size >= commonsMax) commons.clear();
  // V8 keeps zod's result as a dictionary. Parsed JSON has one shape for all tasks, and is copied ten times faster.
  commons.set(name, { spec: JSON.parse(JSON.stringify(spec)) as JobSpec, given, inherits });
  return head;
}
